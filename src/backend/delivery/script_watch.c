/* script_watch.c - scripts are compiled without the cache, so that a scan does not evict those that deliveries use. */
#include "script_watch.h"

#include <string.h>

#include "event_script.h"
#include "filter.h"
#include "mailbox_survey.h"
#include "mailbox_walk.h"
#include "registry.h"
#include "scripts.h"
#include "sieve_check.h"
#include "site_table.h"
#include "view_find.h"
#include "view_scripts.h"

static struct {
	pthread_mutex_t lock; /* guards the rest */
	uint64_t term;
	struct map failing;     /* a set of mailboxes; 0 is the server */
	unsigned failing_files; /* of the operator */
} watched_scripts = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* ---- one mailbox ---- */

struct script_source {
	struct backend *backend;
	struct store_view *view;
	mailbox_id_t inbox;
	bool has_no_personal; /* then personal scripts are missing */
	bool is_for_any_user; /* then personal scripts count as empty */
	struct arena arena;
};

static void free_checked_script(void *arg)
{
	struct sieve_script *script = arg;

	sieve_script_free(&script);
}

static const struct sieve_script *compile_stored_script(void *arg, struct bytes name, bool is_global, struct fault *why)
{
	struct script_source *s = arg;
	struct sieve_script *script;
	struct bytes record = BYTES_LIT("");
	enum store_result result = s->has_no_personal ? STORE_NO_MAILBOX : STORE_OK;

	if (is_global || (!s->has_no_personal && !s->is_for_any_user))
		result = scripts_record(s->backend, s->view, is_global ? 0 : s->inbox, name, &s->arena, &record, why);
	if (result == STORE_NO_MAILBOX)
		why->kind = FAULT_NONE;
	if (result != STORE_OK)
		return NULL;
	script = sieve_compile(bytes_from(record, SCRIPT_DIGEST_SIZE), scripts_config(s->backend)->extensions, why);
	arena_on_free(&s->arena, free_checked_script, script);
	return script;
}

bool script_watch_check(struct backend *b, struct store_view *v, mailbox_id_t inbox, struct fault *why)
{
	struct script_source source = { .backend = b, .view = v, .inbox = inbox };
	struct bytes name;
	const enum store_result result = scripts_active(v, inbox, &name, why);
	const bool ok = result == STORE_NO_MAILBOX ||
	                (result == STORE_OK && sieve_check(name, false, compile_stored_script, &source, why));

	arena_fini(&source.arena);
	return ok;
}

/* M is NULL for the server. A user's entry that names no script is not an error (RFC 6785 section 2.3.1), but an
 * administrator's is probably a mistake. */
static bool check_event_script(struct script_source *s, const struct mailbox *m, struct fault *why)
{
	const struct event_script script = event_script_of(&s->backend->mail, s->view,
	                                                   m != NULL ? m : &(struct mailbox){ .id = 0 });
	struct mailbox inbox;
	struct bytes record;
	size_t offset;

	if (script.name.n == 0 || script.is_inherited)
		return true;
	if (m != NULL && !script.is_global) {
		const struct bytes owner = names_owner_level(m->name, &offset);

		if (store_view_mailbox(s->view, bytes_sub(m->name, 0, offset + owner.n), &inbox, why) != STORE_OK)
			return fault_set(why, FAULT_CLIENT, "the owner's INBOX is not on this server");
		s->inbox = inbox.id;
	}
	s->is_for_any_user = m == NULL;
	return (!script.is_global && scripts_record(s->backend, s->view, s->inbox, script.name, &s->arena, &record,
	                                            why) == STORE_NO_MAILBOX) ||
	       sieve_check_for_events(script.name, script.is_global, compile_stored_script, s, why);
}

bool script_watch_check_entries(struct backend *b, struct store_view *v, const struct mailbox *m, struct fault *why)
{
	struct script_source source = { .backend = b, .view = v, .inbox = m != NULL ? m->id : 0 };
	struct bytes name;
	size_t offset;
	bool ok = true;

	if (m != NULL && names_owner_level(m->name, &offset).n == 0 && filter_folder_script(b, v, m->id, &name))
		ok = sieve_check(name, true, compile_stored_script, &source, why);
	ok = ok && check_event_script(&source, m, why);
	arena_fini(&source.arena);
	return ok;
}

bool script_watch_check_file(struct backend *b, struct store_view *v, enum delivery_script which, struct fault *why)
{
	struct script_source source = { .backend = b, .view = v, .has_no_personal = true };
	const char *key;
	const struct sieve_script *script = scripts_of_operator(b, which, &key);
	const bool ok = script == NULL || sieve_check_compiled(script, compile_stored_script, &source, why);

	arena_fini(&source.arena);
	return ok || fault_context(why, "%s", key);
}

/* ---- the failing scripts ---- */

/* The findings of an earlier walk remain until the next one corrects them, unless they are of another term. */
static void lock_watched_scripts(void)
{
	uint64_t term;

	(void)pthread_mutex_lock(&watched_scripts.lock);
	term = background_term();
	if (term == 0 || term != watched_scripts.term) {
		map_fini(&watched_scripts.failing);
		watched_scripts.failing_files = 0;
		watched_scripts.term = term;
	}
}

static void set_failing(mailbox_id_t id, bool fails)
{
	lock_watched_scripts();
	if (fails)
		(void)map_put(&watched_scripts.failing, bytes_make(&id, sizeof(id)), &watched_scripts);
	else
		(void)map_take(&watched_scripts.failing, bytes_make(&id, sizeof(id)));
	(void)pthread_mutex_unlock(&watched_scripts.lock);
}

uint64_t script_watch_count(void)
{
	uint64_t count;

	lock_watched_scripts();
	count = watched_scripts.failing.n + watched_scripts.failing_files;
	(void)pthread_mutex_unlock(&watched_scripts.lock);
	return count;
}

size_t script_watch_list(mailbox_id_t *to, size_t max)
{
	struct map_iter it = { 0 };
	struct bytes key;
	size_t count = 0;
	void *value;

	lock_watched_scripts();
	while (count < max && map_next(&watched_scripts.failing, &it, &key, &value))
		memcpy(&to[count++], key.p, key.n);
	(void)pthread_mutex_unlock(&watched_scripts.lock);
	return count;
}

/* ---- the visitor ---- */

/* Any script may depend on the global scripts and on the extensions. */
static uint64_t basis_of_scripts(const struct survey_reader *r)
{
	/* Each change writes the head. */
	uint64_t hash = registry_version(r->registry, SITE_RECORDS, bytes_of(site_scripts.head));
	struct view_scripts it;

	for (store_view_scripts(r->view, 0, &it); view_scripts_next(&it);)
		hash = (hash * 31 + entry_hash(it.name)) * 31 + entry_hash(it.text);
	(void)view_scripts_end(&it);
	return hash * 31 + scripts_config(r->backend)->extensions;
}

static void examine_server_scripts(struct backend *b, struct store_view *v)
{
	unsigned failing_files = 0;
	struct fault why;

	set_failing(0, !script_watch_check_entries(b, v, NULL, &why));
	for (size_t i = 0; i < SCRIPTS_AT_DELIVERY; i++)
		failing_files += !script_watch_check_file(b, v, (enum delivery_script)i, &why);
	lock_watched_scripts();
	watched_scripts.failing_files = failing_files;
	(void)pthread_mutex_unlock(&watched_scripts.lock);
}

/* The folders of a user may name the scripts of INBOX. */
static void examine_folders_later(struct store_view *v, struct bytes inbox)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	for (store_view_tree(v, inbox, &it); view_names_next(&it, &name, &id);) {
		if (names_is_below(name, inbox))
			mailbox_walk_examine(id, STORE_CHANGE_SCRIPTS);
	}
	view_names_end(&it);
}

static bool is_served_mailbox(const struct mailbox *m)
{
	return !names_is_moving(m->name) && !names_is_deleted(m->name, NULL, NULL);
}

static bool has_failing_script(struct backend *b, struct store_view *v, const struct mailbox *m)
{
	struct fault why;

	return (names_is_user_root(m->name) && !script_watch_check(b, v, m->id, &why)) ||
	       !script_watch_check_entries(b, v, m, &why);
}

static void examine_mailbox_scripts(struct backend *b, struct store_view *v, mailbox_id_t id, uint32_t what)
{
	struct mailbox m;
	const bool is_served = store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK && is_served_mailbox(&m);

	set_failing(id, is_served && has_failing_script(b, v, &m));
	if (is_served && names_is_user_root(m.name) && (what & STORE_CHANGE_SCRIPTS) != 0)
		examine_folders_later(v, m.name);
}

static bool has_failing_folder(const struct survey_reader *r, struct bytes inbox)
{
	struct buffer prefix = { 0 };
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;
	bool has = false;

	buffer_addf(&prefix, "%.*s.", BYTES_FMT(inbox));
	for (store_view_names(r->view, buffer_bytes(&prefix), &it); !has && view_names_next(&it, &name, &id);)
		has = store_view_mailbox_by_id(r->view, id, &m, NULL) == STORE_OK &&
		      has_failing_script(r->backend, r->view, &m);
	view_names_end(&it);
	buffer_fini(&prefix);
	return has;
}

/* A mailbox that is reported as failing needs a visit even if it no longer fails. */
static bool may_have_failing_script(const struct survey_reader *r, const struct mailbox *m, uint32_t what)
{
	const uint32_t causes = MAILBOX_UNSEEN | STORE_CHANGE_CREATED | STORE_CHANGE_NAME | STORE_CHANGE_SCRIPTS;
	bool is_reported;

	lock_watched_scripts();
	is_reported = map_get(&watched_scripts.failing, bytes_make(&m->id, sizeof(m->id))) != NULL;
	(void)pthread_mutex_unlock(&watched_scripts.lock);
	if (is_reported || (what & causes) == 0 || !is_served_mailbox(m))
		return is_reported;
	return has_failing_script(r->backend, r->view, m) ||
	       ((what & STORE_CHANGE_SCRIPTS) != 0 && names_is_user_root(m->name) && has_failing_folder(r, m->name));
}

static void find_failing_scripts(struct backend *b, struct store_view *v, mailbox_id_t id, uint32_t what)
{
	if (id == 0)
		examine_server_scripts(b, v);
	else if (what == 0 || (what & ~(uint32_t)(STORE_CHANGE_EVENTS | STORE_CHANGE_ACL)) != 0)
		examine_mailbox_scripts(b, v, id, what);
}

struct background_job script_watch = {
	.name = "script-watch",
	.visit = find_failing_scripts,
	.has_work = may_have_failing_script,
	.work_basis = basis_of_scripts,
};
