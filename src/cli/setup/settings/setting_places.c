/* setting_places.c - decides which files get a setting, and writes the settings into a daemon's file. */
#include <string.h>

#include "config_keys.h"
#include "site_settings.h"
#include "words.h"

#define DAEMON_FILES (SITE_FILE_MUPDATE | SITE_FILE_BACKEND | SITE_FILE_FRONTEND)
/* On a site, clients log in only at frontends. In other daemons, these keys would weaken or break the daemons' logins.
 */
#define CLIENT_LOGIN_KEYS "allowplaintext oauth_* proxy_protocol_* sasl_* tls_login_*"
#define STORAGE_KEYS "archive_* backup_* s3_*"

static const struct {
	enum site_file file;
	const char *role;
} file_roles[] = {
	{ SITE_FILE_MUPDATE, "mupdate" }, { SITE_FILE_BACKEND, "backend" }, { SITE_FILE_FRONTEND, "frontend" },
	{ SITE_FILE_LOGIN, "login" },     { SITE_FILE_COMMANDS, "admin" },
};

const char *setting_role_name(enum site_file file)
{
	size_t i = 0;

	while (file_roles[i].file != file)
		i++;
	return file_roles[i].role;
}

enum site_file setting_role_file(const char *role)
{
	for (size_t i = 0; i < sizeof(file_roles) / sizeof(file_roles[0]); i++) {
		if (strcmp(file_roles[i].role, role) == 0)
			return file_roles[i].file;
	}
	return 0;
}

const struct setting_place *setting_places(struct setup *s)
{
	struct setting_place *all = arena_array(&s->arena, 4 * s->hosts.count + s->member_count + 1, sizeof(*all));
	struct setting_place *end = all;

	for (size_t i = 0; i < s->hosts.count; i++) {
		const char *host = s->hosts.at[i];
		const bool has_frontend = setup_list_has(&s->frontends, host);

		if (has_frontend)
			*end++ = (struct setting_place){ SITE_FILE_FRONTEND, host, NULL, "frontend.conf" };
		if (has_frontend && s->roles == SETUP_ROLES_SEPARATE)
			*end++ = (struct setting_place){ SITE_FILE_LOGIN, host, NULL, "login.conf" };
		for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
			if (strcmp(m->host, host) == 0)
				*end++ = (struct setting_place){ SITE_FILE_BACKEND, host, m->server,
					                         arena_printf(&s->arena, "backend-%s.conf", m->name) };
		}
		if (setup_list_has(&s->mupdates, host))
			*end++ = (struct setting_place){ SITE_FILE_MUPDATE, host, NULL, "mupdate.conf" };
		if (setup_has_admin_conf(s, host))
			*end++ = (struct setting_place){ SITE_FILE_COMMANDS, host, NULL, "admin.conf" };
	}
	*end = (struct setting_place){ 0 };
	return all;
}

/* Backends need LDAP only for groups and for Sieve's lists. */
static bool do_backends_use_ldap(const struct setup *s)
{
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (x->scope.role != NULL && strcmp(x->scope.role, "backend") != 0)
			continue;
		if (strcmp(x->key, "auth_mech") == 0 && strstr(x->value, "pts") != NULL)
			return true;
		if (setting_key_matches("sieve_list-*", x->key) && strstr(x->value, "ldap:") != NULL)
			return true;
	}
	return false;
}

/* The API runs commands with its frontend's file. A key of single backends would make commands take admin.conf for a
 * member's file. */
static unsigned files_that_use(const struct config_key *key)
{
	const bool is_backends = strchr(key->used_by, 'B') != NULL && strchr(key->used_by, 'F') == NULL;
	unsigned files = 0;

	if (strchr(key->used_by, 'M') != NULL)
		files |= SITE_FILE_MUPDATE;
	if (strchr(key->used_by, 'B') != NULL)
		files |= SITE_FILE_BACKEND;
	if (strchr(key->used_by, 'F') != NULL)
		files |= SITE_FILE_FRONTEND;
	if (strchr(key->used_by, 'T') != NULL && !(is_backends && config_key_has(key, KEY_OF_SERVER | KEY_OF_DAEMON)))
		files |= SITE_FILE_COMMANDS | SITE_FILE_FRONTEND;
	return files;
}

/* Without a shared storage for backups, only backends need its keys. Commands find them in the daemons' files. */
static unsigned files_that_need(const struct setup *s, const struct config_key *key)
{
	const unsigned files = files_that_use(key);

	if (setting_key_matches(STORAGE_KEYS, key->name))
		return s->backup_storage != NULL ? DAEMON_FILES : SITE_FILE_BACKEND;
	if (setting_key_matches(CLIENT_LOGIN_KEYS, key->name))
		return files & SITE_FILE_FRONTEND;
	if (setting_key_matches("ldap_*", key->name) && !do_backends_use_ldap(s))
		return files & ~(unsigned)(SITE_FILE_BACKEND | SITE_FILE_MUPDATE);
	return files;
}

unsigned setting_files_of(struct setup *s, const struct site_setting *x)
{
	const struct config_key *key = config_key_of(bytes_of(x->key));
	unsigned files;

	if (key == NULL)
		return SITE_FILE_FRONTEND;
	if (x->scope.role != NULL)
		files = setting_role_file(x->scope.role);
	else if (x->scope.server != NULL)
		files = SITE_FILE_BACKEND;
	else
		files = files_that_need(s, key);
	if (s->roles != SETUP_ROLES_SEPARATE || (files & SITE_FILE_FRONTEND) == 0)
		return files;
	if (config_key_has(key, KEY_LOGIN_ONLY | KEY_MOVED_TO_LOGIN))
		return (files & ~(unsigned)SITE_FILE_FRONTEND) | SITE_FILE_LOGIN;
	return files;
}

bool setting_reaches(struct setup *s, const struct site_setting *x, const struct setting_place *place)
{
	if (x->scope.host != NULL && strcmp(x->scope.host, place->host) != 0)
		return false;
	if (x->scope.server != NULL && !bytes_equal_str(bytes_of(place->server), x->scope.server))
		return false;
	return (setting_files_of(s, x) & place->file) != 0;
}

static unsigned rank_of_setting(const struct site_setting *x)
{
	return (x->scope.host != NULL ? 8U : 0) + (x->scope.server != NULL ? 4U : 0) +
	       (x->scope.role != NULL ? 2U : 0) + (x->is_storage ? 0 : 1U);
}

const struct site_setting *setting_at(struct setup *s, const struct setting_place *place, const char *key)
{
	const struct site_setting *best = NULL;

	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (strcmp(x->key, key) != 0 || !setting_reaches(s, x, place))
			continue;
		if (best == NULL || rank_of_setting(x) > rank_of_setting(best))
			best = x;
	}
	return best;
}

/* The key that a line of setup's sets, or "". */
static const char *key_of_own_line(struct setup *s, struct bytes line)
{
	return arena_str(&s->arena, bytes_sub(line, 0, bytes_find(line, ':')));
}

/* The words of setup's own line in TEXT, and then the further ones of X. */
static const char *value_with_own_words(struct setup *s, const struct site_setting *x, struct bytes text)
{
	struct bytes added = bytes_of(setting_read_value(s, x->key, x->value)), word;
	const char *words = "";

	while (text.n > 0) {
		const struct bytes line = bytes_cut(&text, '\n');

		if (strcmp(key_of_own_line(s, line), x->key) == 0)
			words = arena_str(&s->arena, bytes_trim(bytes_from(line, strlen(x->key) + 1)));
	}
	while (words_next(&added, &word)) {
		if (!bytes_has_word(bytes_of(words), word))
			words = arena_printf(&s->arena, "%s%s%.*s", words, words[0] != '\0' ? " " : "",
			                     BYTES_FMT(word));
	}
	return words;
}

/* Whether the status would otherwise report X as a difference. */
static bool differs_on_purpose(const struct site_setting *x)
{
	const struct config_key *key = config_key_of(bytes_of(x->key));

	if (config_key_has(key, KEY_OF_DAEMON))
		return false;
	return x->scope.host != NULL || (x->scope.server != NULL && !config_key_has(key, KEY_OF_SERVER));
}

static void add_setting_lines(struct setup *s, const struct setting_place *place, struct bytes own, struct buffer *to)
{
	const char *heading = "\n" SETTINGS_HEADING, *differing = "";

	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (setting_kind_of(x->key) != SETTING_OF_ROOST || setting_at(s, place, x->key) != x)
			continue;
		buffer_add_str(to, heading);
		heading = "";
		if (strcmp(x->value, SETTING_DEFAULT) == 0)
			buffer_addf(to, "# %s has its default.\n", x->key);
		else if (setting_adds_words(x->key))
			buffer_addf(to, "%s: %s\n", x->key, value_with_own_words(s, x, own));
		else
			buffer_addf(to, "%s: %s\n", x->key, x->value);
		if (differs_on_purpose(x))
			differing = arena_printf(&s->arena, "%s %s", differing, x->key);
	}
	if (differing[0] != '\0' && place->file != SITE_FILE_COMMANDS)
		buffer_addf(to, "differing_keys:%s\n", differing);
}

void settings_add_to_config(struct setup *s, const struct setting_place *place, struct buffer *text)
{
	const struct bytes own = arena_copy(&s->arena, buffer_bytes(text));

	buffer_clear(text);
	for (struct bytes rest = own; rest.n > 0;) {
		const struct bytes line = bytes_cut(&rest, '\n');

		if (setting_at(s, place, key_of_own_line(s, line)) == NULL)
			buffer_addf(text, "%.*s\n", BYTES_FMT(line));
	}
	add_setting_lines(s, place, own, text);
}
