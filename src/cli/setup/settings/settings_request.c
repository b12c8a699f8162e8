/* settings_request.c - what `roost config set` and `unset` change in the settings. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "config_keys.h"
#include "file.h"
#include "local_edits.h"
#include "program_settings.h"
#include "settings_change.h"
#include "settings_trial.h"
#include "settings_view.h"
#include "site_files.h"

#define RSPAMD_OPTIONS_PATH "/etc/rspamd/override.d/options.inc"
#define RSPAMD_SIZE_OPTION "max_message"

static bool check_request_scope(struct setup *s, const struct setting_scope *scope, struct fault *why)
{
	if (scope->host != NULL && !setup_list_has(&s->hosts, scope->host))
		return fault_set(why, FAULT_CLIENT, "the site has no host %.200s; see `roost host list`", scope->host);
	if (scope->server != NULL && !setup_list_has(&s->servers, scope->server))
		return fault_set(why, FAULT_CLIENT, "the site has no server %.200s; see `roost status`", scope->server);
	return true;
}

/* Some keys only work if all daemons agree. */
static bool check_key_fits_scope(struct setup *s, const struct site_setting *x, struct fault *why)
{
	const struct config_key *key = config_key_of(bytes_of(x->key));
	const bool is_limited = x->scope.host != NULL || x->scope.server != NULL || x->scope.role != NULL;

	if (is_limited && config_key_has(key, KEY_ACROSS_ROLES))
		return fault_set(why, FAULT_CLIENT, "all daemons must agree on %s; set it for the whole site", x->key);
	if (x->scope.host != NULL && config_key_has(key, KEY_OF_SERVER))
		return fault_set(why, FAULT_CLIENT, "the members of a server must agree on %s; use --server", x->key);
	if (x->scope.host != NULL && config_key_has(key, KEY_FINDS_USERS))
		return fault_set(why, FAULT_CLIENT, "all frontends must agree on %s; set it for the whole site",
		                 x->key);
	if (setting_kind_of(x->key) == SETTING_OF_WEBMAIL && s->web != SETUP_WEBMAIL)
		return fault_set(why, FAULT_CLIENT, "the site has no webmail; see webmail.md");
	if (key != NULL && x->scope.role != NULL &&
	    strchr(key->used_by, x->scope.role[0] == 'm' ? 'M' : ascii_upper((uint8_t)x->scope.role[0])) == NULL)
		return fault_set(why, FAULT_CLIENT, "the role %s does not use %s", x->scope.role, x->key);
	for (const struct setting_place *place = setting_places(s); place->host != NULL; place++) {
		if (setting_reaches(s, x, place) ||
		    (setting_kind_of(x->key) == SETTING_OF_FILE && place->server != NULL))
			return true;
	}
	return fault_set(why, FAULT_CLIENT, "no daemon or program there uses %s", x->key);
}

static const char *store_source_file(struct setup *s, const char *source, struct fault *why)
{
	struct buffer content = { 0 };
	const char *name = NULL;

	if (file_read_all(source, MAX_STORED_BYTES, &content, NULL, why))
		name = site_files_store(s, buffer_bytes(&content), why);
	(void)arena_adopt(&s->arena, &content);
	return name;
}

static bool put_copy(struct setup *s, const struct site_setting *naming, const char *path, const char *source,
                     struct fault *why)
{
	const char *name = site_files_check_path(path, why) ? store_source_file(s, source, why) : NULL;

	if (name == NULL)
		return fault_context(why, "%s (with --no-copy, each host needs its own file)", naming->key);
	settings_put(s, s->settings, &(struct setting_scope){ .host = naming->scope.host }, path, name);
	return true;
}

/* Each server and each role can have its own file for a key. */
static const char *path_of_copy(struct setup *s, const struct site_setting *x)
{
	const char *path = arena_printf(&s->arena, COPIED_FILES_DIR "%s", x->key);

	if (x->scope.server != NULL)
		path = arena_printf(&s->arena, "%s.%s", path, x->scope.server);
	if (x->scope.role != NULL)
		path = arena_printf(&s->arena, "%s+%s", path, x->scope.role);
	return path;
}

/* A file below /etc keeps its path. Daemons cannot read most other places, and packages provide /usr. */
static bool copy_named_files(struct setup *s, struct site_setting *x, struct fault *why)
{
	const char *source = setting_read_value(s, x->key, x->value), *uncopied;

	if (config_key_has(config_key_of(bytes_of(x->key)), KEY_COPIED_FILE) && source[0] != '\0' &&
	    !setting_key_matches("/etc/* /usr/share/* " SETTING_DEFAULT, source)) {
		x->value = path_of_copy(s, x);
		return put_copy(s, x, x->value, source, why);
	}
	uncopied = site_files_find_uncopied(s, x->key, x->value);
	if (uncopied != NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "%s: %.200s cannot be copied; give a full path below /etc, or add --no-copy if each "
		                 "host has the file",
		                 x->key, uncopied);
	for (const char *const *path = site_files_named_by(s, x->key, x->value); *path != NULL; path++) {
		if (!put_copy(s, x, *path, *path, why))
			return false;
	}
	return true;
}

/* The storage has always worked with a file on each host, so one that cannot be copied is no error. */
static bool copy_storage_file(struct setup *s, const struct site_setting *x)
{
	const char *path = site_files_named_by(s, x->key, x->value)[0];

	if (path == NULL || settings_find(s->settings, &x->scope, path) != NULL)
		return false;
	/* A host of an earlier release would make the run fail. A later run copies the file. */
	if (s->revision != NULL && !settings_check_hosts(s, &(struct fault){ 0 }))
		return false;
	if (put_copy(s, x, path, path, &(struct fault){ 0 }))
		return true;
	(void)printf("warning: %s cannot be copied, so each host needs its own file for %s\n", path, x->key);
	return false;
}

bool settings_copy_storage_files(struct setup *s, struct fault *why)
{
	bool has_copied = false;

	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (x->is_storage && copy_storage_file(s, x))
			has_copied = true;
	}
	return !has_copied || site_settings_write(s, why);
}

static bool stored_file_has(struct setup *s, const char *name, const char *text, struct bytes *content_r)
{
	if (!site_files_is_stored_name(name))
		return false;
	if (!setup_read(s, arena_printf(&s->arena, "%s/%s", s->dir, name), content_r, NULL))
		return false;
	return bytes_search(*content_r, bytes_of(text)) < content_r->n;
}

/* The value of a file's setting is the file that has its content. */
static bool store_file_setting(struct setup *s, struct site_setting *x, struct fault *why)
{
	struct bytes content;

	if (!setting_check_key(s, x, why))
		return false;
	if (!site_files_is_named(s, x->key) && !site_files_is_rspamds(x->key))
		return fault_set(why, FAULT_CLIENT,
		                 "no setting names %s, and it is not in Rspamd's local.d or override.d", x->key);
	x->value = store_source_file(s, x->value, why);
	if (x->value == NULL)
		return false;
	if (strcmp(x->key, RSPAMD_OPTIONS_PATH) == 0 && stored_file_has(s, x->value, RSPAMD_SIZE_OPTION, &content))
		return fault_set(why, FAULT_CLIENT,
		                 "remove " RSPAMD_SIZE_OPTION " from the file, and set maxmessagesize");
	return true;
}

/* An adopted edit for one role must not hide a later decision for the same hosts. */
static bool remove_setting(struct setup *s, const struct site_setting *x)
{
	bool has_removed = false;

	for (const struct site_setting *old = s->settings->first; old != NULL; old = old->next) {
		struct setting_scope scope = old->scope;

		if (x->scope.role == NULL ||
		    (bytes_equal_str(bytes_of(scope.role), "login") && x->scope.role[0] == 'f'))
			scope.role = x->scope.role;
		if (old->is_storage || strcmp(old->key, x->key) != 0 || !setting_scopes_equal(&scope, &x->scope))
			continue;
		has_removed = true;
		if (x->value == NULL || !setting_scopes_equal(&old->scope, &x->scope))
			settings_put(s, s->settings, &old->scope, old->key, NULL);
	}
	return has_removed;
}

static bool put_removal(struct setup *s, struct site_setting *x, struct fault *why)
{
	if (!setting_check_key(s, x, why))
		return false;
	if (remove_setting(s, x))
		return true;
	for (const struct site_setting *old = s->settings->first; old != NULL; old = old->next) {
		if (old->is_storage && strcmp(old->key, x->key) == 0)
			return fault_set(why, FAULT_CLIENT,
			                 "%s comes from the file of `roost setup --backups`; repeat that "
			                 "command without the key",
			                 x->key);
	}
	return true;
}

static bool put_change(struct setup *s, const struct settings_request *r, const struct site_setting *change,
                       struct fault *why)
{
	struct site_setting x = { .scope = r->scope, .key = change->key, .value = change->value };
	const char *warning;

	if (s->domain != NULL && strcmp(setting_usual_key(s, x.key), "site_domain") == 0)
		return fault_set(why, FAULT_CLIENT, "use `roost setup move`, which checks the domain first");
	if (x.value == NULL)
		return put_removal(s, &x, why);
	if (setting_kind_of(x.key) == SETTING_OF_FILE && !store_file_setting(s, &x, why))
		return false;
	if (!setting_check(s, &x, &warning, why) || !check_key_fits_scope(s, &x, why))
		return false;
	if (warning != NULL)
		(void)printf("warning: %s: %s\n", x.key, warning);
	if (r->copies_files && !copy_named_files(s, &x, why))
		return false;
	(void)remove_setting(s, &x);
	settings_put(s, s->settings, &x.scope, x.key, x.value);
	return true;
}

static bool request_has_key(const struct settings_request *r, const char *key)
{
	const struct site_setting *change = r->changes;

	while (change != NULL && strcasecmp(change->key, key) != 0)
		change = change->next;
	return change != NULL;
}

/* The manual of 0.5.0 put Rspamd's limit into this file, which then overrides the one from maxmessagesize. */
static bool remove_rspamd_limit(struct setup *s, struct site_setting *x, struct fault *why)
{
	struct buffer kept = { 0 };
	struct bytes rest;

	if (strcmp(x->key, RSPAMD_OPTIONS_PATH) != 0 || !stored_file_has(s, x->value, RSPAMD_SIZE_OPTION, &rest))
		return true;
	while (rest.n > 0) {
		const struct bytes line = bytes_cut(&rest, '\n');

		if (!bytes_starts(bytes_trim(line), BYTES_LIT(RSPAMD_SIZE_OPTION)))
			buffer_addf(&kept, "%.*s\n", BYTES_FMT(line));
	}
	x->value = site_files_store(s, arena_adopt(&s->arena, &kept), why);
	return x->value != NULL;
}

static bool remove_other_size_limits(struct setup *s, const struct settings_request *r, struct fault *why)
{
	for (struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (strcmp(x->key, POSTFIX_SIZE_KEY) == 0 && !request_has_key(r, POSTFIX_SIZE_KEY))
			settings_put(s, s->settings, &x->scope, x->key, NULL);
		if (!remove_rspamd_limit(s, x, why))
			return false;
	}
	return true;
}

/* Roost would bounce a message that any Postfix still accepts, so a lower limit reaches all of them first. */
static bool put_lower_postfix_limit(struct setup *s, uint64_t size, struct site_settings **first_r, struct fault *why)
{
	const char *value = arena_printf(&s->arena, "%" PRIu64, size);
	struct site_settings *complete = s->settings;

	if (!site_settings_read(s, why))
		return false;
	if (!bytes_equal_str(bytes_of(site_settings_value(s, POSTFIX_SIZE_KEY)), value)) {
		settings_put(s, s->settings, &(struct setting_scope){ 0 }, POSTFIX_SIZE_KEY, value);
		*first_r = s->settings;
	}
	s->settings = complete;
	return true;
}

static void warn_of_other_delimiters(struct setup *s)
{
	const char *postfix = site_settings_value(s, POSTFIX_DELIMITER_KEY);
	const char *own = program_settings_delimiters(s, s->frontends.at[0]);

	if (postfix != NULL && strcmp(postfix, own) != 0)
		(void)printf("warning: " POSTFIX_DELIMITER_KEY " gives Postfix the delimiters %s, but Roost has %s. "
		             "Unset it, and set recipient_delimiter, which is for both.\n",
		             postfix, own);
}

bool settings_request_put(struct setup *s, const struct settings_request *r, struct site_settings **first_r,
                          struct fault *why)
{
	const uint64_t old_size = program_settings_max_message(s, s->frontends.at[0]);
	uint64_t size;

	*first_r = NULL;
	if (!check_request_scope(s, &r->scope, why))
		return false;
	for (const struct site_setting *change = r->changes; change != NULL; change = change->next) {
		if (!put_change(s, r, change, why))
			return false;
	}
	site_files_forget_unnamed(s);
	if (request_has_key(r, "recipient_delimiter") || request_has_key(r, POSTFIX_DELIMITER_KEY))
		warn_of_other_delimiters(s);
	if (!request_has_key(r, "maxmessagesize"))
		return true;
	if (!remove_other_size_limits(s, r, why))
		return false;
	size = program_settings_max_message(s, s->frontends.at[0]);
	if (size >= old_size || !s->starts_hosts || s->domain == NULL)
		return true;
	return put_lower_postfix_limit(s, size, first_r, why);
}

static bool limits_message_size(struct setup *s, const struct site_setting *edit)
{
	const char *size = arena_printf(&s->arena, "%" PRIu64, program_settings_max_message(s, edit->scope.host));
	struct bytes content;

	if (strcmp(edit->key, POSTFIX_SIZE_KEY) == 0)
		return strcmp(edit->value, size) != 0;
	if (strcmp(edit->key, RSPAMD_OPTIONS_PATH) == 0)
		return stored_file_has(s, edit->value, RSPAMD_SIZE_OPTION, &content);
	return false;
}

static bool is_named_by_request(struct setup *s, const struct settings_request *r, const char *path)
{
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (!request_has_key(r, x->key))
			continue;
		for (const char *const *named = site_files_named_by(s, x->key, x->value); *named != NULL; named++) {
			if (strcmp(*named, path) == 0)
				return r->copies_files;
		}
	}
	return false;
}

static bool is_edit_in_scope(const struct setting_scope *scope, const struct site_setting *edit)
{
	const char *role = bytes_equal_str(bytes_of(edit->scope.role), "login") ? "frontend" : edit->scope.role;

	if (scope->host != NULL && strcmp(scope->host, edit->scope.host) != 0)
		return false;
	if (scope->server != NULL && !bytes_equal_str(bytes_of(edit->scope.server), scope->server))
		return false;
	return scope->role == NULL || bytes_equal_str(bytes_of(role), scope->role);
}

static bool concerns_edit(struct setup *s, const struct settings_request *r, const struct site_setting *edit)
{
	if (!is_edit_in_scope(&r->scope, edit))
		return false;
	if (request_has_key(r, edit->key) || is_named_by_request(s, r, edit->key))
		return true;
	if (request_has_key(r, "recipient_delimiter") && strcmp(edit->key, POSTFIX_DELIMITER_KEY) == 0)
		return strcmp(edit->value, program_settings_delimiters(s, edit->scope.host)) != 0;
	return request_has_key(r, "maxmessagesize") && limits_message_size(s, edit);
}

bool settings_request_meets_edits(struct setup *s, const struct settings_request *r)
{
	for (const struct site_setting *edit = local_edits_of_site(s, false)->first; edit != NULL; edit = edit->next) {
		if (concerns_edit(s, r, edit))
			return true;
	}
	return false;
}

/* A login process inherits its frontend's keys, and a setting of webmail overrides Roundcube's files. */
static bool overrides_setting(struct setup *s, const struct site_setting *edit)
{
	struct site_setting inherited = *edit;
	const struct setting_place place = local_edit_place(edit);
	const bool has_setting = setting_at(s, &place, edit->key) != NULL;

	if (has_setting && (setting_adds_words(edit->key) || setting_kind_of(edit->key) == SETTING_OF_WEBMAIL))
		return false;
	if (place.file == SITE_FILE_LOGIN && !has_setting)
		inherited.scope.role = "frontend";
	return !local_edit_equals_setting(s, &inherited);
}

bool settings_request_check_edits(struct setup *s, const struct settings_request *r, struct fault *why)
{
	size_t count = 0;

	for (const struct site_setting *edit = local_edits_of_site(s, false)->first; edit != NULL; edit = edit->next) {
		if (!concerns_edit(s, r, edit) || !overrides_setting(s, edit))
			continue;
		(void)printf("%s has its own %s in %s: %s\n", edit->scope.host, edit->key, local_edit_file(s, edit),
		             settings_shown_value(s, edit->key, edit->value));
		count++;
	}
	if (count == 0 || s->keeps_key_edits)
		return true;
	return fault_set(
		why, FAULT_CLIENT,
		"an edit wins over a setting. Undo it on that host and run `roost setup` there, or add --keep");
}

void settings_request_print(struct setup *s, const struct settings_request *r)
{
	for (const struct site_setting *change = r->changes; change != NULL; change = change->next) {
		bool is_set = false;

		for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
			if (strcasecmp(x->key, change->key) != 0)
				continue;
			(void)printf("%s: %s (%s)\n", x->key, settings_shown_value(s, x->key, x->value),
			             settings_origin(s, x));
			is_set = true;
		}
		if (!is_set && change->value == NULL)
			(void)printf("%s: not set\n", change->key);
	}
}
