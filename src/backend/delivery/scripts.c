/* scripts.c - which scripts run: those of the store, and the operator's files. */
#include "scripts.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "file.h"
#include "log.h"
#include "registry.h"
#include "reload_state.h"
#include "script_cache.h"
#include "sieve_records.h"
#include "site_table.h"

/* Replaced as one on SIGHUP. */
struct script_settings {
	struct sieve_config config;
	const struct sieve_script *before, *preset, *after; /* each may be NULL */
};

struct scripts {
	struct script_cache cache;
	struct arena kept; /* all settings so far, since a delivery may still use any; the main thread's */
	const struct script_settings *_Atomic settings;
};

static bool load_script_file(struct scripts *s, const struct config *c, const char *key, sieve_extensions_t allowed,
                             const struct sieve_script **script_r, struct fault *why)
{
	const char *path = config_string(c, key);
	struct buffer text = { 0 };
	struct arena a = { 0 };
	struct fault what;

	if (path == NULL)
		return true;
	if (file_read_all(path, SIEVE_SCRIPT_MAX, &text, NULL, &what)) {
		*script_r = script_cache_get(&s->cache, script_record(buffer_bytes(&text), &a), allowed, NULL, &s->kept,
		                             &what);
		if (*script_r == NULL)
			(void)fault_context(&what, "%s", path);
	}
	arena_fini(&a);
	buffer_fini(&text);
	return *script_r != NULL || config_fault(c, key, why, "%s", what.what);
}

static bool load_script_settings(struct scripts *s, const struct config *c, struct fault *why)
{
	struct script_settings *t = arena_zalloc(&s->kept, sizeof(*t));

	if (!sieve_config_read(c, &t->config, why) ||
	    !load_script_file(s, c, "sieve_before", t->config.extensions, &t->before, why) ||
	    !load_script_file(s, c, "sieve_default", t->config.extensions, &t->preset, why) ||
	    !load_script_file(s, c, "sieve_after", t->config.extensions, &t->after, why))
		return false;
	atomic_store(&s->settings, t);
	return true;
}

struct scripts *scripts_new(const struct config *c, struct fault *why)
{
	struct scripts *s = must_calloc(1, sizeof(*s));

	script_cache_init(&s->cache, (size_t)config_number(c, "sieve_cache"));
	if (!load_script_settings(s, c, why))
		scripts_free(&s);
	return s;
}

void scripts_free(struct scripts **s)
{
	if (*s == NULL)
		return;
	arena_fini(&(*s)->kept);
	script_cache_fini(&(*s)->cache);
	free(*s);
	*s = NULL;
}

bool scripts_check_config(const struct config *c, struct fault *why)
{
	struct scripts *s = scripts_new(c, why);
	bool ok = s != NULL;

	scripts_free(&s);
	return ok;
}

void scripts_reload(struct backend *b)
{
	struct fault why;
	const bool ok = load_script_settings(b->scripts, b->cfg, &why);

	reload_state_set(RELOAD_SIEVE_SCRIPTS, ok ? NULL : "sieve_default, sieve_before or sieve_after");
	if (!ok)
		log_event(LOG_ERROR, "backend.scripts.unreadable", LOG_FAULT(&why));
}

void scripts_metrics(struct backend *b, struct buffer *to)
{
	script_cache_metrics(&b->scripts->cache, to);
}

const struct sieve_config *scripts_config(const struct backend *b)
{
	return &atomic_load(&b->scripts->settings)->config;
}

const struct sieve_script *scripts_of_operator(const struct backend *b, enum delivery_script which, const char **key_r)
{
	static const char *const keys[SCRIPTS_AT_DELIVERY] = { "sieve_before", "sieve_default", "sieve_after" };
	const struct script_settings *t = atomic_load(&b->scripts->settings);

	*key_r = keys[which];
	return which == SCRIPT_BEFORE ? t->before : which == SCRIPT_OWN ? t->preset : t->after;
}

const struct sieve_options *scripts_options(const struct backend *b)
{
	return &scripts_config(b)->options;
}

enum store_result scripts_active(struct store_view *v, mailbox_id_t inbox, struct bytes *name_r, struct fault *why)
{
	const struct attribute of = { .user = BYTES_LIT(SCRIPTS_USER), .name = BYTES_LIT(SCRIPT_ACTIVE) };

	return store_view_attribute(v, inbox, &of, name_r, why);
}

/* False: the store decides, because this server's scripts are not migrated and the registry has never had NAME. */
static bool read_site_script(const struct backend *b, struct bytes name, struct arena *a, struct bytes *record_r,
                             enum store_result *result_r)
{
	struct registry_txn *t = registry_read();
	struct buffer record = { 0 };
	const enum site_lookup found = site_table_get(t, &site_scripts, name, &record);
	const bool is_decided = found != SITE_MISSING || registry_version(t, site_scripts.kind, name) != 0 ||
	                        site_scripts_are_migrated(t, b->server);

	*result_r = found == SITE_MISSING                                   ? STORE_NO_MAILBOX
	            : found == SITE_FOUND && record.n >= SCRIPT_DIGEST_SIZE ? STORE_OK
	                                                                    : STORE_FAILED;
	*record_r = arena_adopt(a, &record);
	registry_end(&t);
	return is_decided;
}

enum store_result scripts_record(const struct backend *b, struct store_view *v, mailbox_id_t inbox, struct bytes name,
                                 struct arena *a, struct bytes *record_r, struct fault *why)
{
	uint8_t key[1 + SCRIPT_NAME_MAX] = { SCRIPT_MARK };
	const struct attribute of = { .user = BYTES_LIT(SCRIPTS_USER), .name = { key, 1 + name.n } };
	enum store_result result;

	if (name.n == 0 || name.n > SCRIPT_NAME_MAX)
		return STORE_NO_MAILBOX;
	if (inbox == 0 && read_site_script(b, name, a, record_r, &result)) {
		if (result == STORE_FAILED)
			(void)fault_set(why, FAULT_TRANSIENT, "it cannot be read from the registry");
		return result;
	}
	memcpy(key + 1, name.p, name.n);
	return store_view_attribute(v, inbox, &of, record_r, why);
}

const struct sieve_script *scripts_find(struct backend *b, struct store_view *v, mailbox_id_t inbox, struct bytes name,
                                        struct arena *a, struct fault *why)
{
	return scripts_find_or_defer(b, v, inbox, name, NULL, a, why);
}

const struct sieve_script *scripts_find_or_defer(struct backend *b, struct store_view *v, mailbox_id_t inbox,
                                                 struct bytes name, bool *deferred, struct arena *a, struct fault *why)
{
	const struct sieve_script *script = NULL;
	struct bytes record;
	enum store_result result = scripts_record(b, v, inbox, name, a, &record, why);

	if (result == STORE_OK)
		script = script_cache_get(&b->scripts->cache, record, scripts_config(b)->extensions, deferred, a, why);
	if (result == STORE_NO_MAILBOX)
		why->kind = FAULT_NONE;
	else if (script == NULL)
		(void)fault_context(why, "script \"%.*s\"", BYTES_FMT(name));
	return script;
}

bool scripts_apply(struct backend *b, struct store_view *v, mailbox_id_t inbox)
{
	const struct script_settings *t = atomic_load(&b->scripts->settings);
	struct bytes name;
	struct fault why;

	return t->before != NULL || t->preset != NULL || t->after != NULL ||
	       scripts_active(v, inbox, &name, &why) != STORE_NO_MAILBOX;
}

bool scripts_for_delivery(struct backend *b, struct store_view *v, mailbox_id_t inbox, bool *deferred, struct arena *a,
                          const struct sieve_script *scripts_r[SCRIPTS_AT_DELIVERY], struct fault *why)
{
	const struct script_settings *t = atomic_load(&b->scripts->settings);
	struct bytes name;
	enum store_result result = scripts_active(v, inbox, &name, why);

	scripts_r[SCRIPT_BEFORE] = t->before;
	scripts_r[SCRIPT_OWN] = result == STORE_NO_MAILBOX ? t->preset : NULL;
	scripts_r[SCRIPT_AFTER] = t->after;
	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX;
	scripts_r[SCRIPT_OWN] = scripts_find_or_defer(b, v, inbox, name, deferred, a, why);
	if (scripts_r[SCRIPT_OWN] == NULL && why->kind == FAULT_NONE)
		(void)fault_set(why, FAULT_CLIENT, "the active script \"%.*s\" is missing", BYTES_FMT(name));
	return scripts_r[SCRIPT_OWN] != NULL;
}
