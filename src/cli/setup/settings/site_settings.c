/* site_settings.c - reads and writes the file of the site's settings.
 *
 * It has a line "KEY: VALUE" for each setting. A line such as "[server backenda]" gives the following ones a scope. */
#include "site_settings.h"

#include <string.h>

#include "config_lines.h"
#include "file.h"
#include "local_edits.h"
#include "site_setup.h"
#include "typed_text.h"

#define MAX_SETTINGS 500

static const char *settings_path(struct setup *s)
{
	return arena_printf(&s->arena, "%s/" SITE_SETTINGS_FILE, s->dir);
}

bool setting_scopes_equal(const struct setting_scope *a, const struct setting_scope *b)
{
	return bytes_equal(bytes_of(a->role), bytes_of(b->role)) &&
	       bytes_equal(bytes_of(a->server), bytes_of(b->server)) &&
	       bytes_equal(bytes_of(a->host), bytes_of(b->host));
}

const char *setting_scope_text(struct setup *s, const struct setting_scope *scope)
{
	const char *text = "";

	if (scope->host != NULL)
		text = arena_printf(&s->arena, " host %s", scope->host);
	if (scope->server != NULL)
		text = arena_printf(&s->arena, "%s server %s", text, scope->server);
	if (scope->role != NULL)
		text = arena_printf(&s->arena, "%s role %s", text, scope->role);
	return text[0] != '\0' ? text + 1 : "site";
}

static bool has_key_and_scope(const struct site_setting *x, const struct setting_scope *scope, const char *key)
{
	return !x->is_storage && strcmp(x->key, key) == 0 && setting_scopes_equal(&x->scope, scope);
}

struct site_setting *settings_find(const struct site_settings *all, const struct setting_scope *scope, const char *key)
{
	struct site_setting *x = all->first;

	while (x != NULL && !has_key_and_scope(x, scope, key))
		x = x->next;
	return x;
}

static void append_setting(struct setup *s, struct site_settings *all, const struct site_setting *x)
{
	struct site_setting **end = &all->first;

	while (*end != NULL)
		end = &(*end)->next;
	*end = arena_alloc(&s->arena, sizeof(**end));
	**end = *x;
	(*end)->next = NULL;
}

void settings_put(struct setup *s, struct site_settings *all, const struct setting_scope *scope, const char *key,
                  const char *value)
{
	struct site_setting **at = &all->first;

	while (*at != NULL && !has_key_and_scope(*at, scope, key))
		at = &(*at)->next;
	if (*at == NULL && value != NULL)
		append_setting(s, all, &(struct site_setting){ .scope = *scope, .key = key, .value = value });
	else if (value != NULL)
		(*at)->value = value;
	else if (*at != NULL)
		*at = (*at)->next;
}

static bool parse_setting_scope(struct setup *s, struct bytes line, struct setting_scope *scope, struct fault *why)
{
	struct bytes rest = bytes_sub(line, 1, line.n > 1 ? line.n - 2 : 0), kind, name;
	bool is_valid = bytes_ends(line, BYTES_LIT("]"));

	*scope = (struct setting_scope){ 0 };
	while (is_valid && typed_next_word(&rest, &kind) && !bytes_equal_str(kind, "site")) {
		const char **member = NULL;

		if (bytes_equal_str(kind, "host"))
			member = &scope->host;
		else if (bytes_equal_str(kind, "server"))
			member = &scope->server;
		else if (bytes_equal_str(kind, "role"))
			member = &scope->role;
		is_valid = member != NULL && typed_next_word(&rest, &name);
		if (is_valid)
			*member = arena_str(&s->arena, name);
	}
	if (!is_valid || (scope->role != NULL && setting_role_file(scope->role) == 0))
		return fault_set(why, FAULT_CLIENT, "is not [site], [role ROLE], [server NAME] or [host NAME]");
	return true;
}

/* The name of a service of Postfix may contain a colon. */
static bool split_setting_line(struct setup *s, struct bytes line, struct site_setting *x, struct fault *why)
{
	size_t colon = bytes_find(line, ':');

	if (bytes_starts(line, BYTES_LIT(POSTFIX_KEY_PREFIX)) && bytes_search(line, BYTES_LIT(": ")) < line.n)
		colon = bytes_search(line, BYTES_LIT(": "));
	if (colon == line.n || bytes_find(line, '\0') < line.n)
		return fault_set(why, FAULT_CLIENT, "is not \"key: value\"; it is not shown, as it may be a password");
	x->key = arena_str(&s->arena, typed_trim(bytes_sub(line, 0, colon)));
	x->value = arena_str(&s->arena, bytes_trim(bytes_from(line, colon + 1)));
	return true;
}

static bool parse_setting_line(struct setup *s, struct bytes line, bool checks, struct site_setting *x,
                               struct site_settings *all, struct fault *why)
{
	if (line.p[0] == '[')
		return parse_setting_scope(s, line, &x->scope, why);
	if (!split_setting_line(s, line, x, why))
		return false;
	if (checks && !setting_check(s, x, &(const char *){ NULL }, why))
		return false;
	if (settings_find(all, &x->scope, x->key) != NULL)
		return fault_set(why, FAULT_CLIENT, "sets the same key as an earlier line");
	append_setting(s, all, x);
	return true;
}

/* A password may end in a backslash, so only an indented line continues LINE. */
static struct bytes with_continued_lines(struct setup *s, struct typed_text *text, struct bytes line)
{
	while (bytes_ends(line, BYTES_LIT("\\")) && line.n <= MAX_SETTING_BYTES && typed_blank(text->rest) > 0) {
		struct bytes next;

		if (text->rest.p[0] == '\n' || text->rest.p[0] == '\r' || !typed_text_line(text, &next))
			break;
		line = bytes_of(arena_printf(&s->arena, "%.*s%.*s", BYTES_FMT(bytes_sub(line, 0, line.n - 1)),
		                             BYTES_FMT(typed_trim(next))));
	}
	return bytes_trim(line);
}

static struct site_settings *parse_settings(struct setup *s, struct bytes content, const char *path, bool checks,
                                            struct fault *why)
{
	struct site_settings *all = arena_zalloc(&s->arena, sizeof(*all));
	struct site_setting x = { 0 };
	struct typed_text text;
	struct bytes line;
	size_t count = 0;
	bool ok = typed_text_open(&text, content, path, why);

	while (ok && typed_text_line(&text, &line)) {
		if (typed_is_comment(typed_trim(line)))
			continue;
		if (++count > MAX_SETTINGS)
			ok = fault_set(why, FAULT_LIMIT, "a site has at most %d settings", MAX_SETTINGS);
		else
			ok = parse_setting_line(s, with_continued_lines(s, &text, line), checks, &x, all, why);
	}
	if (ok)
		return all;
	(void)typed_text_fault(&text, why);
	return NULL;
}

struct site_settings *settings_parse(struct setup *s, struct bytes text, const char *path, struct fault *why)
{
	return parse_settings(s, text, path, false, why);
}

static void add_scope_lines(const struct site_settings *all, const struct setting_scope *scope, struct buffer *to)
{
	for (const struct site_setting *x = all->first; x != NULL; x = x->next) {
		if (!x->is_storage && setting_scopes_equal(&x->scope, scope))
			buffer_addf(to, "%s: %s\n", x->key, x->value);
	}
}

static bool is_first_of_scope(const struct site_settings *all, const struct site_setting *x)
{
	const struct site_setting *first = all->first;

	while (!setting_scopes_equal(&first->scope, &x->scope))
		first = first->next;
	return first == x;
}

struct bytes settings_text(struct setup *s, const struct site_settings *all)
{
	const struct setting_scope site = { 0 };
	struct buffer text = { 0 };

	add_scope_lines(all, &site, &text);
	for (const struct site_setting *x = all->first; x != NULL; x = x->next) {
		if (setting_scopes_equal(&x->scope, &site) || !is_first_of_scope(all, x))
			continue;
		buffer_addf(&text, "\n[%s]\n", setting_scope_text(s, &x->scope));
		add_scope_lines(all, &x->scope, &text);
	}
	return arena_adopt(&s->arena, &text);
}

/* Hosts of 0.5.0 read these keys from a file of their own, so they stay there. */
static bool add_storage_settings(struct setup *s, struct site_settings *all, struct fault *why)
{
	struct config *c = config_parse(bytes_of(s->backup_storage), "private/storage.conf", why);

	if (c == NULL)
		return false;
	for (const struct config_line *l = config_first_line(c); l != NULL; l = l->next) {
		struct site_setting x = { .is_storage = true };

		if (l->verdict != CONFIG_TAKEN && l->verdict != CONFIG_TRANSLATED)
			continue;
		x.key = setting_usual_key(s, l->name);
		x.value = setting_written_value(s, x.key, arena_str(&s->arena, bytes_of(l->value)));
		append_setting(s, all, &x);
	}
	config_free(&c);
	return true;
}

bool site_settings_read(struct setup *s, struct fault *why)
{
	const char *path = settings_path(s);
	struct bytes text = BYTES_NONE;
	struct site_settings *all;

	if (setup_exists(path) && !setup_read(s, path, &text, why))
		return false;
	all = parse_settings(s, text, path, true, why);
	if (all == NULL)
		return false;
	if (s->backup_storage != NULL && !add_storage_settings(s, all, why))
		return false;
	s->settings = all;
	return true;
}

bool site_settings_write(struct setup *s, struct fault *why)
{
	const char *text = arena_printf(&s->arena, "# Written by `roost config`, for the files of all hosts.\n%.*s",
	                                BYTES_FMT(settings_text(s, s->settings)));

	return file_replace(settings_path(s), bytes_of(text), 0600, why);
}

bool site_settings_provide(struct setup *s, struct fault *why)
{
	struct buffer text = { 0 };

	if (s->old_hosts > 0 || setup_exists(settings_path(s)))
		return site_settings_read(s, why);
	new_site_rules_add(&text, RULES_SETTINGS, ~0U);
	s->settings = settings_parse(s, arena_adopt(&s->arena, &text), "the rules of a new site", why);
	if (s->settings == NULL || !site_settings_write(s, why))
		return false;
	return site_settings_read(s, why);
}

/* Returns whether there were any. */
static bool remove_role_settings(struct setup *s, const char *key)
{
	bool has_removed = false;

	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (strcmp(x->key, key) != 0 || x->scope.role == NULL || x->scope.host != NULL)
			continue;
		settings_put(s, s->settings, &x->scope, key, NULL);
		has_removed = true;
	}
	return has_removed;
}

bool site_settings_set(struct setup *s, const char *key, const char *value, struct fault *why)
{
	struct site_setting x = { .key = key, .value = value };

	if (!site_settings_read(s, why))
		return false;
	if (value != NULL && !setting_check(s, &x, &(const char *){ NULL }, why))
		return false;
	if (!remove_role_settings(s, key) && value == NULL && settings_find(s->settings, &x.scope, key) == NULL)
		return true;
	settings_put(s, s->settings, &x.scope, x.key, x.value);
	return site_settings_write(s, why);
}

const char *site_settings_value(struct setup *s, const char *key)
{
	const struct site_setting *x;

	if (s->settings == NULL && !site_settings_read(s, &(struct fault){ 0 }))
		return NULL;
	x = settings_find(s->settings, &(struct setting_scope){ 0 }, key);
	if (x == NULL || strcmp(x->value, SETTING_DEFAULT) == 0)
		return NULL;
	return setting_read_value(s, key, x->value);
}

static bool move_stored_edits(struct setup *s, const char *old, const char *new, struct fault *why)
{
	const char *name = arena_printf(&s->arena, LOCAL_EDITS_DIR "%s", old);
	struct bytes edits;

	if (!setup_read(s, arena_printf(&s->arena, "%s/%s", s->dir, name), &edits, NULL))
		return true;
	if (new != NULL && !site_copy_put(s, s->dir, arena_printf(&s->arena, LOCAL_EDITS_DIR "%s", new), edits, why))
		return false;
	return file_remove_in(s->dir, name, why);
}

bool site_settings_move_host(struct setup *s, const char *old, const char *new, struct fault *why)
{
	bool has_changed = false;

	if (!site_settings_read(s, why))
		return false;
	if (!move_stored_edits(s, old, new, why))
		return false;
	for (struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (!bytes_equal_str(bytes_of(x->scope.host), old))
			continue;
		has_changed = true;
		if (new != NULL)
			x->scope.host = new;
		else
			settings_put(s, s->settings, &x->scope, x->key, NULL);
	}
	return !has_changed || site_settings_write(s, why);
}
