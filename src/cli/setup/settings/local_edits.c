/* local_edits.c - compares the daemons' files with the versions that setup has offered, and stores and reads the lists
 * of the hosts' edits. */
#include "local_edits.h"

#include <string.h>

#include "config_lines.h"
#include "file.h"
#include "site_files.h"
#include "site_hosts.h"
#include "words.h"

#define MAX_EDITS 200 /* of one host */

const char *local_edits_own_host(struct setup *s)
{
	const char *own = s->starts_hosts ? host_own_key_digest(s) : "";

	for (size_t i = 0; own[0] != '\0' && i < s->hosts.count; i++) {
		if (strcmp(host_key_digest(s, s->hosts.at[i]), own) == 0)
			return s->hosts.at[i];
	}
	return NULL;
}

struct setting_scope local_edit_scope(const struct setting_place *place, const char *key)
{
	struct setting_scope scope = { .host = place->host };

	if (setting_kind_of(key) == SETTING_OF_ROOST) {
		scope.role = setting_role_name(place->file);
		scope.server = place->server;
	}
	return scope;
}

static void put_edit(struct edit_collection *c, const char *key, const char *value)
{
	const struct setting_scope scope = local_edit_scope(&c->place, key);

	if (strlen(value) > MAX_SETTING_BYTES)
		value = EDIT_OF_LARGE_FILE;
	if (strpbrk(key, "\r\n") == NULL && strstr(key, ": ") == NULL && c->count++ < MAX_EDITS)
		settings_put(c->setup, &c->edits, &scope, key, value);
}

void local_edits_add_file(struct edit_collection *c, const char *path)
{
	struct setup *s = c->setup;
	const struct setting_place programs = { .file = SITE_FILE_FRONTEND, .host = c->place.host };
	const struct site_setting *setting = setting_at(s, &programs, path);
	struct buffer content = { 0 };
	const char *name = NULL;

	if (!setup_exists(path) || strchr(path, ':') != NULL)
		return;
	if (file_read_all(path, MAX_STORED_BYTES, &content, NULL, NULL))
		name = site_files_stored_name(s, buffer_bytes(&content));
	if (name != NULL && c->stores_files)
		name = site_files_store(s, buffer_bytes(&content), NULL);
	if (setting == NULL || name == NULL || strcmp(setting->value, name) != 0)
		put_edit(c, path, name != NULL ? name : EDIT_OF_LARGE_FILE);
	(void)arena_adopt(&s->arena, &content);
}

void local_edits_add(struct edit_collection *c, const char *key, const char *value)
{
	put_edit(c, key, value);
	if (setting_key_matches(HOSTS_OWN_KEYS, key))
		return;
	for (const char *const *path = site_files_named_by(c->setup, key, value); *path != NULL; path++)
		local_edits_add_file(c, *path);
}

static bool is_setting_line(const struct config_line *line)
{
	return line->verdict == CONFIG_TAKEN || line->verdict == CONFIG_TRANSLATED;
}

static const char *value_in_lines(const struct config *c, const char *key)
{
	for (const struct config_line *line = config_first_line(c); line != NULL; line = line->next) {
		if (is_setting_line(line) && strcasecmp(line->name, key) == 0)
			return line->value;
	}
	return NULL;
}

/* Setup's own words, such as the names of hosts, must not outlast their reason in a setting. */
static const char *operators_words(struct edit_collection *c, const char *key, const char *own, const char *offered)
{
	struct setup *s = c->setup;
	const struct site_setting *setting = setting_at(s, &c->place, key);
	struct bytes rest = bytes_of(offered), word;
	const char *words = "";

	while (words_next(&rest, &word)) {
		const bool is_setups = setting == NULL || !bytes_has_word(bytes_of(setting->value), word);

		if (is_setups && !bytes_has_word(bytes_of(own), word))
			return arena_printf(&s->arena, EDIT_WITHOUT_WORD "%.*s) %s", BYTES_FMT(word), own);
	}
	rest = bytes_of(own);
	while (words_next(&rest, &word)) {
		if (!bytes_has_word(bytes_of(offered), word) ||
		    (setting != NULL && bytes_has_word(bytes_of(setting->value), word)))
			words = arena_printf(&s->arena, "%s%s%.*s", words, words[0] != '\0' ? " " : "",
			                     BYTES_FMT(word));
	}
	return words;
}

static void add_changed_key(struct edit_collection *c, const struct config_line *line, const char *offered)
{
	struct setup *s = c->setup;
	const char *key = setting_usual_key(s, line->name);

	if (setting_adds_words(key))
		local_edits_add(c, key, operators_words(c, key, line->value, offered));
	else
		local_edits_add(c, key, setting_written_value(s, key, line->value));
}

/* DIR is /etc/roost or a host's folder. A file that cannot be read shows no edits; `roost config check` reports it. */
static void compare_daemon_file(struct edit_collection *c, const char *dir)
{
	struct setup *s = c->setup;
	const char *path = arena_printf(&s->arena, "%s/%s", dir, c->place.name);
	const char *offered_path = setup_offered_path(s, dir, c->place.name);
	const struct config *own, *offered;
	struct bytes own_text, offered_text;

	if (!setup_read(s, path, &own_text, NULL) || !setup_read(s, offered_path, &offered_text, NULL))
		return;
	if (bytes_equal(own_text, offered_text))
		return;
	/* Another host's edit of a folder may have arrived with a newer version than this one. */
	if (!setup_was_offered(s, &(struct setup_folder){ .path = dir },
	                       &(struct setup_file){ .name = c->place.name, .content = offered_text }))
		return;
	own = setup_parse_config(s, own_text, path, NULL);
	offered = setup_parse_config(s, offered_text, path, NULL);
	if (own == NULL || offered == NULL)
		return;
	for (const struct config_line *line = config_first_line(own); line != NULL; line = line->next) {
		const char *before = is_setting_line(line) ? value_in_lines(offered, line->name) : NULL;

		if (is_setting_line(line) && (before == NULL || strcmp(before, line->value) != 0))
			add_changed_key(c, line, before);
	}
	for (const struct config_line *line = config_first_line(offered); line != NULL; line = line->next) {
		if (is_setting_line(line) && value_in_lines(own, line->name) == NULL)
			local_edits_add(c, line->name, SETTING_DEFAULT);
	}
}

static const char *folder_of_host(struct setup *s, const char *host)
{
	return arena_printf(&s->arena, "%s/hosts/%s", s->dir, host);
}

/* A file that is merely older than the settings is no edit. */
static void compare_installed_files(struct edit_collection *c)
{
	struct setup *s = c->setup;

	for (const char *const *path = site_files_installed(s); *path != NULL; path++) {
		struct setup_file file = { .name = site_files_name(s, *path) };

		if (setup_read(s, *path, &file.content, NULL) &&
		    !setup_was_offered(s, &(struct setup_folder){ .path = INSTALLED_DIR }, &file))
			local_edits_add_file(c, *path);
	}
}

static struct site_settings *collect_own_edits(struct setup *s, const char *host, bool stores_files)
{
	struct edit_collection *c = arena_zalloc(&s->arena, sizeof(*c));

	c->setup = s;
	c->stores_files = stores_files;
	for (const struct setting_place *place = setting_places(s); place->host != NULL; place++) {
		if (strcmp(place->host, host) != 0)
			continue;
		c->place = *place;
		compare_daemon_file(c, folder_of_host(s, host));
		compare_daemon_file(c, INSTALLED_DIR);
	}
	c->place = (struct setting_place){ .file = SITE_FILE_FRONTEND, .host = host };
	compare_installed_files(c);
	if (setup_list_has(&s->frontends, host))
		program_edits_collect(c);
	return &c->edits;
}

bool local_edits_record(struct setup *s, struct fault *why)
{
	const char *host = local_edits_own_host(s), *name;
	struct bytes text, stored = BYTES_NONE;

	if (host == NULL || !site_settings_read(s, NULL))
		return true;
	name = arena_printf(&s->arena, LOCAL_EDITS_DIR "%s", host);
	text = settings_text(s, collect_own_edits(s, host, true));
	(void)setup_read(s, arena_printf(&s->arena, "%s/%s", s->dir, name), &stored, NULL);
	if (bytes_equal(text, stored))
		return true;
	if (text.n == 0 ? !file_remove_in(s->dir, name, why) : !site_copy_put(s, s->dir, name, text, why))
		return false;
	site_files_delete_unused(s);
	return true;
}

static const struct site_settings *stored_edits(struct setup *s, const char *host)
{
	const char *path = arena_printf(&s->arena, "%s/" LOCAL_EDITS_DIR "%s", s->dir, host);
	struct bytes text;

	if (!setup_read(s, path, &text, NULL))
		return NULL;
	return settings_parse(s, text, path, NULL);
}

struct site_settings *local_edits_of_site(struct setup *s, bool is_live)
{
	struct edit_collection *c = arena_zalloc(&s->arena, sizeof(*c));
	const char *own = is_live ? local_edits_own_host(s) : NULL;

	c->setup = s;
	for (const struct setting_place *place = setting_places(s); place->host != NULL; place++) {
		c->place = *place;
		c->count = 0;
		compare_daemon_file(c, folder_of_host(s, place->host));
	}
	for (size_t i = 0; i < s->hosts.count; i++) {
		const char *host = s->hosts.at[i];
		const struct site_settings *edits = host == own ? collect_own_edits(s, host, false)
		                                                : stored_edits(s, host);

		for (struct site_setting *x = edits != NULL ? edits->first : NULL; x != NULL; x = x->next) {
			x->scope.host = host; /* it may have been renamed */
			settings_put(s, &c->edits, &x->scope, x->key, x->value);
		}
	}
	return &c->edits;
}

struct setting_place local_edit_place(const struct site_setting *edit)
{
	const char *role = edit->scope.role != NULL ? edit->scope.role : "frontend";

	return (struct setting_place){ setting_role_file(role), edit->scope.host, edit->scope.server, NULL };
}

const char *local_edit_file(struct setup *s, const struct site_setting *edit)
{
	const struct setting_place own = local_edit_place(edit);

	switch (setting_kind_of(edit->key)) {
	case SETTING_OF_POSTFIX:
		return strchr(edit->key, '/') != NULL ? "master.cf" : "main.cf";
	case SETTING_OF_WEBMAIL:
		return "config.inc.php";
	case SETTING_OF_FILE:
		return strrchr(edit->key, '/') + 1;
	case SETTING_OF_ROOST:
		break;
	}
	for (const struct setting_place *place = setting_places(s); place->host != NULL; place++) {
		if (place->file == own.file && strcmp(place->host, own.host) == 0 &&
		    bytes_equal(bytes_of(place->server), bytes_of(own.server)))
			return place->name;
	}
	return "a former daemon's file";
}

bool local_edit_equals_setting(struct setup *s, const struct site_setting *edit)
{
	const struct setting_place place = local_edit_place(edit);
	const struct site_setting *setting = setting_at(s, &place, edit->key);

	if (setting == NULL)
		return false;
	return strcmp(setting_read_value(s, edit->key, setting->value),
	              setting_read_value(s, edit->key, edit->value)) == 0;
}
