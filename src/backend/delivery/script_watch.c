/* script_watch.c - scripts are compiled without the cache, so that a scan does not evict those that deliveries use. */
#include "script_watch.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "event_queue.h"
#include "event_script.h"
#include "filter.h"
#include "imap_event.h"
#include "mailbox_type.h"
#include "outbox.h"
#include "registry.h"
#include "scripts.h"
#include "sieve_check.h"
#include "site_table.h"
#include "thread.h"
#include "view_scripts.h"

#define WATCH_IDLE_MS 500
#define SCAN_STEP_MS 10  /* in one view */
#define SCAN_PAUSE_MS 20 /* between steps: a scan takes a third of a core */

/* If any of it changes, all scripts are read again. */
struct scan_basis {
	uint64_t epochs, global_scripts;
	sieve_extensions_t extensions;
};

struct script_watch {
	struct backend *backend;
	pthread_t thread;
	atomic_bool is_stopping, is_scanning, has_server_changed;
	atomic_uint failing_files; /* of the operator */

	/* The thread's own. */
	bool is_master;
	struct scan_basis basis;
	const struct sieve_config *config; /* with which the server was checked; a reload replaces it */
	mailbox_id_t scanned;              /* the scan continues after this one */

	pthread_mutex_t lock; /* guards all below */
	pthread_cond_t woken;
	struct map changed; /* mailbox -> enum store_change_bit */
	struct map failing; /* a set of mailboxes; 0 is the server */
};

static void note_changed_mailbox(struct script_watch *w, mailbox_id_t mailbox, uint32_t what)
{
	const struct bytes key = bytes_make(&mailbox, sizeof(mailbox));

	(void)pthread_mutex_lock(&w->lock);
	(void)map_put(&w->changed, key, (void *)((uintptr_t)map_get(&w->changed, key) | what));
	(void)pthread_cond_signal(&w->woken);
	(void)pthread_mutex_unlock(&w->lock);
}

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

static void set_failing(struct script_watch *w, mailbox_id_t id, bool fails)
{
	(void)pthread_mutex_lock(&w->lock);
	if (fails)
		(void)map_put(&w->failing, bytes_make(&id, sizeof(id)), w);
	else
		(void)map_take(&w->failing, bytes_make(&id, sizeof(id)));
	(void)pthread_mutex_unlock(&w->lock);
}

/* The folders of a user may name the scripts of INBOX. */
static void examine_folders_later(struct script_watch *w, struct store_view *v, struct bytes inbox)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	for (store_view_names(v, inbox, &it); view_names_next(&it, &name, &id);) {
		if (names_is_below(name, inbox))
			note_changed_mailbox(w, id, STORE_CHANGE_NAME);
	}
	view_names_end(&it);
}

/* WHAT has changed; 0: it is not known. */
static void examine_for_scripts(struct script_watch *w, struct store_view *v, mailbox_id_t id, uint32_t what)
{
	struct mailbox m, home;
	struct fault why;
	const bool exists = store_view_mailbox_by_id(v, id, &m, &why) == STORE_OK;
	const bool is_served = exists && !names_is_moving(m.name) && !names_is_deleted(m.name, NULL, NULL);
	const bool is_inbox = is_served && names_is_user_root(m.name);

	if (exists && mailbox_type_of(m.acl) == MAILBOX_JMAP_SUBMISSIONS)
		outbox_examine_submissions(w->backend->outbox, id);
	if (is_served && m.deleted > 0 && mailbox_type_of(m.acl) == MAILBOX_CALENDAR &&
	    store_view_mailbox(v, names_above(m.name), &home, &why) == STORE_OK)
		outbox_examine_calendars(w->backend->outbox, home.id);
	if (is_served && store_view_has_events(v, id))
		event_queue_add(w->backend->event_queue, id, m.name);
	if (what != 0 && (what & ~(uint32_t)(STORE_CHANGE_EVENTS | STORE_CHANGE_ACL)) == 0)
		return;
	set_failing(w, id,
	            (is_inbox && !script_watch_check(w->backend, v, id, &why)) ||
	                    (is_served && !script_watch_check_entries(w->backend, v, &m, &why)));
	if (is_inbox && (what & STORE_CHANGE_SCRIPTS) != 0)
		examine_folders_later(w, v, m.name);
}

/* ---- the thread ---- */

static mailbox_id_t mailbox_of_key(struct bytes key)
{
	mailbox_id_t id;

	memcpy(&id, key.p, sizeof(id));
	return id;
}

static void examine_changed_mailboxes(struct script_watch *w)
{
	struct map_iter it = { 0 };
	struct map changed;
	struct bytes key;
	struct fault why;
	void *value;

	(void)pthread_mutex_lock(&w->lock);
	changed = w->changed;
	w->changed = (struct map){ 0 };
	(void)pthread_mutex_unlock(&w->lock);
	while (w->is_master && !w->is_stopping && map_next(&changed, &it, &key, &value)) {
		struct store_view *v = backend_view(w->backend, &why);

		if (v != NULL)
			examine_for_scripts(w, v, mailbox_of_key(key), (uint32_t)(uintptr_t)value);
		store_view_close(&v);
	}
	map_fini(&changed);
}

static uint64_t hash_of_global_scripts(struct store_view *v)
{
	struct registry_txn *t = registry_read();
	uint64_t hash = registry_version(t, SITE_RECORDS, bytes_of(site_scripts.head)); /* each change writes it */
	struct view_scripts it;

	registry_end(&t);
	for (store_view_scripts(v, 0, &it); view_scripts_next(&it);)
		hash = (hash * 31 + map_hash(it.name)) * 31 + map_hash(it.text);
	(void)view_scripts_end(&it);
	return hash;
}

static void examine_server_scripts(struct script_watch *w, struct store_view *v)
{
	unsigned failing_files = 0;
	struct fault why;

	w->config = scripts_config(w->backend);
	set_failing(w, 0, !script_watch_check_entries(w->backend, v, NULL, &why));
	for (size_t i = 0; i < SCRIPTS_AT_DELIVERY; i++)
		failing_files += !script_watch_check_file(w->backend, v, (enum delivery_script)i, &why);
	w->failing_files = failing_files;
}

/* False: the index cannot be read. */
static bool read_scan_basis(struct script_watch *w, struct scan_basis *basis_r)
{
	const struct store_set *stores = w->backend->stores;
	struct fault why;

	*basis_r = (struct scan_basis){ .global_scripts = w->basis.global_scripts,
		                        .extensions = scripts_config(w->backend)->extensions };
	for (size_t i = 0; i < stores->count; i++) {
		const bool hashes = i == 0 && (atomic_exchange(&w->has_server_changed, false) || !w->is_master);
		struct store_view *v = store_view_open(stores->stores[i], &why);

		if (v == NULL)
			return false;
		basis_r->epochs += store_view_epoch(v);
		if (hashes)
			basis_r->global_scripts = hash_of_global_scripts(v);
		if (hashes || (i == 0 && scripts_config(w->backend) != w->config))
			examine_server_scripts(w, v);
		store_view_close(&v);
	}
	return true;
}

/* The count of an earlier scan remains until the new one corrects it, unless this member was a replica in between. */
static void begin_scan_if_needed(struct script_watch *w)
{
	const bool was_master = w->is_master;
	struct scan_basis basis;

	w->is_master = backend_may_serve(w->backend) && read_scan_basis(w, &basis);
	if (!w->is_master) {
		w->is_scanning = true;
		w->failing_files = 0;
		(void)pthread_mutex_lock(&w->lock);
		map_fini(&w->failing);
		(void)pthread_mutex_unlock(&w->lock);
	} else if (!was_master || memcmp(&basis, &w->basis, sizeof(basis)) != 0) {
		w->basis = basis;
		w->scanned = 0;
		w->is_scanning = true;
	}
}

static void continue_scan(struct script_watch *w)
{
	const uint64_t until = clock_mono_ms() + SCAN_STEP_MS;
	struct fault why;
	struct store_view *v = backend_view(w->backend, &why);

	while (v != NULL && w->is_scanning && clock_mono_ms() < until) {
		w->scanned = store_view_next_with_attributes(v, w->scanned);
		if (w->scanned != 0)
			examine_for_scripts(w, v, w->scanned, 0);
		else
			w->is_scanning = false;
	}
	store_view_close(&v);
}

static void *watch_scripts(void *arg)
{
	struct script_watch *w = arg;
	uint64_t next_step_ms = 0;

	while (!w->is_stopping) {
		struct timespec until;

		begin_scan_if_needed(w);
		examine_changed_mailboxes(w);
		if (w->is_master && w->is_scanning && clock_mono_ms() >= next_step_ms) {
			continue_scan(w);
			next_step_ms = clock_mono_ms() + SCAN_PAUSE_MS;
		}
		until = clock_deadline(w->is_master && w->is_scanning ? SCAN_PAUSE_MS : WATCH_IDLE_MS);
		(void)pthread_mutex_lock(&w->lock);
		if (w->changed.n == 0 && !w->is_stopping)
			(void)pthread_cond_timedwait(&w->woken, &w->lock, &until);
		(void)pthread_mutex_unlock(&w->lock);
	}
	return NULL;
}

struct script_watch *script_watch_new(struct backend *b, struct fault *why)
{
	struct script_watch *w = must_calloc(1, sizeof(*w));
	pthread_condattr_t monotonic;

	w->backend = b;
	w->is_scanning = true;
	(void)pthread_mutex_init(&w->lock, NULL);
	(void)pthread_condattr_init(&monotonic);
	(void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	(void)pthread_cond_init(&w->woken, &monotonic);
	(void)pthread_condattr_destroy(&monotonic);
	if (!thread_start(&w->thread, "script-watch", watch_scripts, w, why))
		script_watch_free(&w);
	return w;
}

void script_watch_join(struct script_watch *w)
{
	if (w == NULL)
		return;
	(void)pthread_mutex_lock(&w->lock);
	w->is_stopping = true;
	(void)pthread_cond_signal(&w->woken);
	(void)pthread_mutex_unlock(&w->lock);
	(void)pthread_join(w->thread, NULL);
}

void script_watch_free(struct script_watch **w)
{
	if (*w == NULL)
		return;
	map_fini(&(*w)->changed);
	map_fini(&(*w)->failing);
	(void)pthread_cond_destroy(&(*w)->woken);
	(void)pthread_mutex_destroy(&(*w)->lock);
	free(*w);
	*w = NULL;
}

/* ---- for other threads ---- */

void script_watch_examine(struct script_watch *w, mailbox_id_t mailbox)
{
	note_changed_mailbox(w, mailbox, STORE_CHANGE_EVENTS);
}

void script_watch_changed(struct script_watch *w, size_t partition, const struct store_changes *changes)
{
	/* A mailbox with jobs can get its type back, which is part of its ACL (type_conversion.c). */
	const uint32_t relevant = STORE_CHANGE_CREATED | STORE_CHANGE_DELETED | STORE_CHANGE_NAME |
	                          STORE_CHANGE_SCRIPTS | STORE_CHANGE_EVENTS | STORE_CHANGE_ACL;

	for (const struct store_change *c = changes->of; c != NULL && c < changes->of + changes->n; c++) {
		if ((c->what & relevant) == 0)
			continue;
		if (c->mailbox == STORE_CHANGE_OF_SERVER)
			w->has_server_changed = true;
		else
			note_changed_mailbox(w, tagged(partition, c->mailbox), c->what & relevant);
	}
}

uint64_t script_watch_count(struct script_watch *w)
{
	uint64_t count;

	(void)pthread_mutex_lock(&w->lock);
	count = w->failing.n + w->failing_files;
	(void)pthread_mutex_unlock(&w->lock);
	return count;
}

size_t script_watch_list(struct script_watch *w, mailbox_id_t *to, size_t max)
{
	struct map_iter it = { 0 };
	struct bytes key;
	size_t count = 0;
	void *value;

	(void)pthread_mutex_lock(&w->lock);
	while (count < max && map_next(&w->failing, &it, &key, &value))
		to[count++] = mailbox_of_key(key);
	(void)pthread_mutex_unlock(&w->lock);
	return count;
}

bool script_watch_is_scanning(struct script_watch *w)
{
	return w->is_scanning;
}
