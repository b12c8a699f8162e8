/* edits_adoption.c - turns the edits on which the hosts agree into settings, and names the others.
 *
 * An edit is adopted only for the kinds of files that have it, so adoption changes nothing on the present hosts. */
#include <string.h>

#include "config_keys.h"
#include "file.h"
#include "local_edits.h"
#include "program_settings.h"
#include "settings_view.h"
#include "site_files.h"
#include "site_hosts.h"

struct adoption {
	struct setup *setup;
	const struct site_settings *edits;
	const struct setting_place *places;
	struct setup_list hosts; /* that must agree */
	size_t count;
};

static const struct site_setting *edit_at(const struct adoption *a, const struct setting_place *place, const char *key)
{
	const struct setting_scope scope = local_edit_scope(place, key);

	return settings_find(a->edits, &scope, key);
}

/* The value in force at PLACE, as far as it is not setup's. */
static const char *value_at(const struct adoption *a, const struct setting_place *place, const char *key)
{
	const struct site_setting *x = edit_at(a, place, key);

	if (x == NULL)
		x = setting_at(a->setup, place, key);
	return x != NULL ? x->value : NULL;
}

static bool is_in_group(const struct adoption *a, const struct setting_place *place, enum site_file file,
                        const char *server)
{
	if (place->file != file || !setup_list_has(&a->hosts, place->host))
		return false;
	return server == NULL || bytes_equal_str(bytes_of(place->server), server);
}

/* The value of KEY in all files of one kind, or of one server. NULL: they differ, or have none. */
static const char *agreed_value(const struct adoption *a, enum site_file file, const char *server, const char *key)
{
	const char *agreed = NULL;

	for (const struct setting_place *place = a->places; place->host != NULL; place++) {
		const char *value = is_in_group(a, place, file, server) ? value_at(a, place, key) : NULL;

		if (!is_in_group(a, place, file, server))
			continue;
		if (value == NULL || (agreed != NULL && strcmp(agreed, value) != 0))
			return NULL;
		agreed = value;
	}
	return agreed;
}

static bool is_hosts_own(const struct site_setting *x)
{
	if (bytes_ends(bytes_of(x->key), BYTES_LIT("_listen")))
		return !setting_key_matches("\\*:* 127.0.0.1:* " SETTING_DEFAULT, x->value);
	if (bytes_starts(bytes_of(x->key), BYTES_LIT(POSTFIX_KEY_PREFIX "127.")))
		return false;
	return setting_key_matches(HOSTS_OWN_KEYS, x->key);
}

/* A limit that maxmessagesize gives to Postfix needs no setting, and a higher one bounces mail. */
static bool is_lower_postfix_limit(const struct adoption *a, const char *value)
{
	uint64_t size;

	return bytes_to_u64(bytes_of(value), UINT64_MAX, &size) && size > 0 &&
	       size < program_settings_max_message(a->setup, a->hosts.at[0]);
}

static bool can_be_setting(const struct adoption *a, const struct site_setting *candidate)
{
	struct site_setting x = *candidate;

	if (strcmp(x.value, EDIT_OF_LARGE_FILE) == 0 || is_hosts_own(&x))
		return false;
	if (bytes_starts(bytes_of(x.value), BYTES_LIT(EDIT_WITHOUT_WORD)))
		return false;
	if (site_files_find_uncopied(a->setup, x.key, x.value) != NULL)
		return false;
	if (strcmp(x.key, POSTFIX_SIZE_KEY) == 0 && !is_lower_postfix_limit(a, x.value))
		return false;
	if (setting_kind_of(x.key) == SETTING_OF_FILE && !file_exists_in(a->setup->dir, x.value))
		return false;
	return setting_check(a->setup, &x, &(const char *){ NULL }, NULL);
}

/* Each file that X names must be the same wherever X applies. Those hosts have reported it. */
static const char *agreed_content(const struct adoption *a, const struct site_setting *x, const char *path)
{
	const char *agreed = NULL;

	for (const struct setting_place *place = a->places; place->host != NULL; place++) {
		const struct setting_place programs = { .file = SITE_FILE_FRONTEND, .host = place->host };
		const char *content;

		if (!setup_list_has(&a->hosts, place->host) || !setting_reaches(a->setup, x, place))
			continue;
		content = value_at(a, &programs, path);
		if (content == NULL || (agreed != NULL && strcmp(agreed, content) != 0))
			return NULL;
		agreed = content;
	}
	if (agreed == NULL || !can_be_setting(a, &(struct site_setting){ .key = path, .value = agreed }))
		return NULL;
	return agreed;
}

static void put_adopted(struct adoption *a, const struct setting_scope *scope, const char *key, const char *value)
{
	const struct site_setting *before = settings_find(a->setup->settings, scope, key);

	if (before != NULL && strcmp(before->value, value) == 0)
		return;
	settings_put(a->setup, a->setup->settings, scope, key, value);
	a->count++;
}

static bool adopt_setting(struct adoption *a, const struct site_setting *x)
{
	const char *const *paths = site_files_named_by(a->setup, x->key, x->value);

	if (x->value == NULL || !can_be_setting(a, x))
		return false;
	for (const char *const *path = paths; *path != NULL; path++) {
		if (agreed_content(a, x, *path) == NULL)
			return false;
	}
	for (const char *const *path = paths; *path != NULL; path++)
		put_adopted(a, &(struct setting_scope){ 0 }, *path, agreed_content(a, x, *path));
	put_adopted(a, &x->scope, x->key, x->value);
	return true;
}

static bool adopt_in_group(struct adoption *a, enum site_file file, const char *server, const char *key)
{
	struct site_setting x = { .key = key, .value = agreed_value(a, file, server, key) };

	if (x.value == NULL)
		return false;
	if (server != NULL)
		x.scope.server = server;
	else if (setting_kind_of(key) == SETTING_OF_ROOST)
		x.scope.role = setting_role_name(file);
	return adopt_setting(a, &x);
}

/* One setting for the site replaces those for roles if it reaches the same daemons. Commands may get it as well. */
static void join_role_settings(struct adoption *a, const char *key)
{
	struct setup *s = a->setup;
	const struct site_setting joined = { .key = key };
	const unsigned wanted = setting_files_of(s, &joined);
	const char *value = NULL;
	unsigned files = 0;

	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (strcmp(x->key, key) != 0 || x->scope.role == NULL || x->scope.host != NULL)
			continue;
		if (value != NULL && strcmp(value, x->value) != 0)
			return;
		value = x->value;
		files |= setting_files_of(s, x);
	}
	if (value == NULL || (files & ~wanted) != 0 || (wanted & ~files & ~(unsigned)SITE_FILE_COMMANDS) != 0)
		return;
	if (!can_be_setting(a, &(struct site_setting){ .key = key, .value = value }))
		return;
	for (unsigned file = 1; file <= SITE_FILE_COMMANDS; file <<= 1)
		settings_put(s, s->settings, &(struct setting_scope){ .role = setting_role_name(file) }, key, NULL);
	settings_put(s, s->settings, &joined.scope, key, value);
}

/* The file of a key that is a setting already may have been changed on all hosts. */
static void adopt_named_file(struct adoption *a, const char *path)
{
	for (const struct site_setting *x = a->setup->settings->first; x != NULL; x = x->next) {
		for (const char *const *named = site_files_named_by(a->setup, x->key, x->value); *named != NULL;
		     named++) {
			if (strcmp(*named, path) == 0)
				(void)adopt_setting(a, x);
		}
	}
}

/* A higher maxmessagesize at only the frontends would make Postfix accept mail that the backends refuse. */
static bool do_roles_agree(const struct adoption *a, const struct site_setting *edit)
{
	const unsigned files = setting_files_of(a->setup, &(struct site_setting){ .key = edit->key });
	unsigned agreeing = 0;

	if (!config_key_has(config_key_of(bytes_of(edit->key)), KEY_ACROSS_ROLES))
		return true;
	for (const struct setting_place *place = a->places; place->host != NULL; place++) {
		if ((place->file & files & ~(unsigned)SITE_FILE_COMMANDS) == 0 ||
		    !setup_list_has(&a->hosts, place->host))
			continue;
		if (!bytes_equal_str(bytes_of(value_at(a, place, edit->key)), edit->value))
			return false;
		agreeing |= place->file;
	}
	return (files & (SITE_FILE_FRONTEND | SITE_FILE_BACKEND) & ~agreeing) == 0; /* a host may have only one role */
}

static void adopt_edit(struct adoption *a, const struct site_setting *edit)
{
	struct setup *s = a->setup;
	const struct setting_place place = local_edit_place(edit);
	const struct site_setting *overridden = setting_at(s, &place, edit->key);

	if (overridden != NULL && overridden->scope.host != NULL) {
		struct site_setting own = { .scope = overridden->scope, .key = edit->key, .value = edit->value };

		own.scope.role = edit->scope.role;
		if (site_files_named_by(s, own.key, own.value)[0] == NULL)
			(void)adopt_setting(a, &own);
	} else if (setting_kind_of(edit->key) == SETTING_OF_FILE && !site_files_is_rspamds(edit->key)) {
		adopt_named_file(a, edit->key);
	} else if (overridden != NULL && overridden->scope.server != NULL) {
		(void)adopt_in_group(a, place.file, place.server, edit->key);
	} else if (!adopt_in_group(a, place.file, NULL, edit->key) && place.server != NULL) {
		(void)adopt_in_group(a, place.file, place.server, edit->key);
	}
}

/* A host that has not joined has no files yet. Those that its predecessor has reported do not count. */
static void choose_agreeing_hosts(struct adoption *a, const char *only_host)
{
	struct setup *s = a->setup;
	const json_t *records = s->revision != NULL ? host_records_read(s) : NULL;
	const char *own = local_edits_own_host(s);

	for (size_t i = 0; i < s->hosts.count; i++) {
		const char *host = s->hosts.at[i];
		const json_t *planned = host_summary_find(plan_summary(s), "hosts", "name", host);
		const bool has_joined = host == own || records == NULL || host_record_of(records, planned) != NULL;

		if (only_host != NULL ? strcmp(host, only_host) == 0 : has_joined)
			a->hosts.at[a->hosts.count++] = host;
	}
}

static bool is_adoptable_now(struct adoption *a, const struct site_setting *edit)
{
	return setup_list_has(&a->hosts, edit->scope.host) && !local_edit_equals_setting(a->setup, edit);
}

static void print_adopted(struct setup *s, const struct site_settings *before)
{
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		const struct site_setting *old = settings_find(before, &x->scope, x->key);

		if (!x->is_storage && (old == NULL || strcmp(old->value, x->value) != 0))
			(void)printf("    %s: %s (%s)\n", x->key, settings_shown_value(s, x->key, x->value),
			             setting_scope_text(s, &x->scope));
	}
}

/* Roost's keys come first, because maxmessagesize decides about Postfix's limit. */
size_t edits_adopt(struct setup *s, const char *only_host)
{
	struct adoption a = { .setup = s, .edits = local_edits_of_site(s, false), .places = setting_places(s) };
	const struct site_settings *before = settings_parse(s, settings_text(s, s->settings), "", NULL);

	choose_agreeing_hosts(&a, only_host);
	for (const struct site_setting *edit = a.edits->first; edit != NULL; edit = edit->next) {
		const size_t count = a.count;

		if (setting_kind_of(edit->key) == SETTING_OF_ROOST && is_adoptable_now(&a, edit) &&
		    do_roles_agree(&a, edit))
			adopt_edit(&a, edit);
		if (a.count > count)
			join_role_settings(&a, edit->key);
	}
	for (const struct site_setting *edit = a.edits->first; edit != NULL; edit = edit->next) {
		if (setting_kind_of(edit->key) != SETTING_OF_ROOST && is_adoptable_now(&a, edit))
			adopt_edit(&a, edit);
	}
	site_files_forget_unnamed(s);
	if (a.count > 0) {
		(void)printf("\nThese edits become the site's settings, so that new hosts get them too:\n");
		print_adopted(s, before);
	}
	return a.count;
}

void edits_print_remaining(struct setup *s, FILE *to)
{
	const char *heading = "\nwarning: these edits are not settings, so a new or replaced host lacks them:\n";
	bool has_any = false;

	for (const struct site_setting *edit = local_edits_of_site(s, true)->first; edit != NULL; edit = edit->next) {
		if (local_edit_equals_setting(s, edit))
			continue;
		(void)fprintf(to, "%s    %s, %s: %s: %s\n", has_any ? "" : heading, edit->scope.host,
		              local_edit_file(s, edit), edit->key, settings_shown_value(s, edit->key, edit->value));
		has_any = true;
	}
	if (has_any)
		(void)fprintf(to,
		              "Use `roost config set`, or `roost config adopt` on the host whose edits are right.\n");
}
