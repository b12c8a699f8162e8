/* settings_view.c - the rows of `roost config show`, and their copy for the console, which cannot read the plan. */
#include "settings_view.h"

#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config_keys.h"
#include "config_lines.h"
#include "file.h"
#include "local_edits.h"
#include "site_files.h"
#include "site_hosts.h"
#include "utf8.h"

#define HIDDEN_VALUE "(secret)"
#define SHOWN_DIGEST_LENGTH 8

const char *settings_shown_value(struct setup *s, const char *key, const char *value)
{
	if (site_files_is_stored_name(value))
		return arena_printf(&s->arena, "(file %.*s)", SHOWN_DIGEST_LENGTH, value + strlen(STORED_FILES_DIR));
	if (value[0] != '\0' && strcmp(value, SETTING_DEFAULT) != 0 && setting_is_secret(key, value))
		return HIDDEN_VALUE;
	return value;
}

const char *settings_origin(struct setup *s, const struct site_setting *x)
{
	return x->is_storage ? "setup --backups" : setting_scope_text(s, &x->scope);
}

static void add_view_row(struct setup *s, json_t *rows, const char *key, const char *value, const char *origin,
                         const char *place)
{
	const char *shown = settings_shown_value(s, key, value);
	const size_t valid = utf8_valid_prefix(bytes_of(shown));

	(void)json_array_append_new(rows,
	                            json_pack("{s:s, s:s#, s:b, s:s, s:s?}", "key", key, "value", shown, (int)valid,
	                                      "secret", shown != value && strcmp(shown, HIDDEN_VALUE) == 0, "origin",
	                                      origin, "place", place));
}

static const char *place_text(struct setup *s, const char *host, const char *file)
{
	return arena_printf(&s->arena, "%s %s", host, file);
}

json_t *settings_view(struct setup *s, bool is_live)
{
	json_t *rows = setup_keep_json(s, json_array());

	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (!x->is_storage || settings_find(s->settings, &x->scope, x->key) == NULL)
			add_view_row(s, rows, x->key, x->value, settings_origin(s, x), NULL);
	}
	for (const struct site_setting *edit = local_edits_of_site(s, is_live)->first; edit != NULL;
	     edit = edit->next) {
		if (!local_edit_equals_setting(s, edit))
			add_view_row(s, rows, edit->key, edit->value, "edit",
			             place_text(s, edit->scope.host, local_edit_file(s, edit)));
	}
	return rows;
}

/* One file of one host. */
struct place_view {
	struct setup *setup;
	const struct setting_place *place;
	const struct site_settings *edits;
	const struct config *planned; /* the version in the host's folder; NULL: there is none */
	json_t *rows;
};

static const struct site_setting *viewed_edit(const struct place_view *v, const char *key)
{
	const struct setting_scope scope = local_edit_scope(v->place, key);

	return settings_find(v->edits, &scope, key);
}

static const char *planned_value(const struct place_view *v, const char *key)
{
	const struct config_line *line = v->planned != NULL ? config_first_line(v->planned) : NULL;

	while (line != NULL && (line->verdict == CONFIG_COMMENT || !bytes_equal_nocase_str(bytes_of(line->name), key)))
		line = line->next;
	return line != NULL ? line->value : NULL;
}

static const char *place_name_of_key(const struct place_view *v, const char *key)
{
	const struct site_setting like_edit = { .scope.host = v->place->host, .key = key };

	if (setting_kind_of(key) == SETTING_OF_ROOST)
		return place_text(v->setup, v->place->host, v->place->name);
	return place_text(v->setup, v->place->host, local_edit_file(v->setup, &like_edit));
}

static void add_value_in_force(const struct place_view *v, const char *key, bool shows_default)
{
	struct setup *s = v->setup;
	const struct config_key *known = config_key_of(bytes_of(key));
	const struct site_setting *edit = viewed_edit(v, key), *setting = setting_at(s, v->place, key);
	const char *planned = planned_value(v, key), *place = place_name_of_key(v, key);

	if (edit != NULL && !local_edit_equals_setting(s, edit))
		add_view_row(s, v->rows, key, edit->value, "edit", place);
	else if (setting != NULL)
		add_view_row(s, v->rows, key, planned != NULL ? planned : setting->value, settings_origin(s, setting),
		             place);
	else if (planned != NULL)
		add_view_row(s, v->rows, key, planned, "setup", place);
	else if (shows_default && known != NULL && setting_reaches(s, &(struct site_setting){ .key = key }, v->place))
		add_view_row(s, v->rows, key, known->preset != NULL ? known->preset : "", "default", place);
}

static void add_key_once(const struct place_view *v, json_t *seen, const char *key)
{
	const bool is_programs = setting_kind_of(key) != SETTING_OF_ROOST;

	if (json_object_get(seen, key) != NULL || (is_programs && v->place->file != SITE_FILE_FRONTEND))
		return;
	(void)json_object_set_new(seen, key, json_true());
	add_value_in_force(v, key, false);
}

static void add_all_values(const struct place_view *v)
{
	json_t *seen = setup_keep_json(v->setup, json_object());

	for (const struct config_line *line = v->planned != NULL ? config_first_line(v->planned) : NULL; line != NULL;
	     line = line->next) {
		if (line->verdict == CONFIG_TAKEN)
			add_key_once(v, seen, line->name);
	}
	for (const struct site_setting *x = v->setup->settings->first; x != NULL; x = x->next)
		add_key_once(v, seen, x->key);
	for (const struct site_setting *edit = v->edits->first; edit != NULL; edit = edit->next)
		add_key_once(v, seen, edit->key);
}

json_t *settings_view_of_daemons(struct setup *s, const char *key, const char *host)
{
	struct place_view v = { .setup = s,
		                .edits = local_edits_of_site(s, true),
		                .rows = setup_keep_json(s, json_array()) };

	for (v.place = setting_places(s); v.place->host != NULL; v.place++) {
		const char *path = arena_printf(&s->arena, "%s/hosts/%s/%s", s->dir, v.place->host, v.place->name);
		struct bytes text;

		if (host != NULL && strcmp(host, v.place->host) != 0)
			continue;
		v.planned = setup_read(s, path, &text, NULL) ? setup_parse_config(s, text, path, NULL) : NULL;
		if (key == NULL)
			add_all_values(&v);
		else if (setting_kind_of(key) == SETTING_OF_ROOST || v.place->file == SITE_FILE_FRONTEND)
			add_value_in_force(&v, key, true);
	}
	return v.rows;
}

/* The API runs in the login process, if the frontend has one. False: this host has neither. */
static bool find_group_of_api(gid_t *group_r)
{
	struct stat st;

	if (stat(INSTALLED_DIR "/login.conf", &st) != 0 && stat(INSTALLED_DIR "/frontend.conf", &st) != 0)
		return false;
	*group_r = st.st_gid;
	return true;
}

void settings_view_install(struct setup *s)
{
	const char *path = INSTALLED_DIR "/" INSTALLED_SETTINGS_VIEW,
		   *next = INSTALLED_DIR "/.setup/" INSTALLED_SETTINGS_VIEW;
	struct bytes present = BYTES_NONE;
	struct stat st;
	gid_t group;
	char *text;

	if (!s->starts_hosts || !find_group_of_api(&group) || !site_settings_read(s, NULL))
		return;
	text = json_dumps(settings_view(s, false), JSON_COMPACT);
	if (stat(path, &st) == 0 && st.st_gid == group)
		(void)setup_read(s, path, &present, NULL);
	if (!bytes_equal_str(present, text) && file_replace(next, bytes_of(text), 0600, NULL) &&
	    chown(next, (uid_t)-1, group) == 0 && chmod(next, 0640) == 0)
		(void)rename(next, path);
	free(text);
}
