/* dir_mirror.c - one write transaction that is open from the first put to the commit, and the changes in it. */
#include "dir_mirror.h"

#include <stdlib.h>

#include "alloc.h"
#include "buffer.h"
#include "cursor.h"
#include "log.h"
#include "record_store.h"

#define SWEEP_MAX 4096

struct dir_mirror {
	struct kv *kv;
	struct kv_txn *txn; /* NULL: nothing is put */
	struct dir_change *first, **last;
	size_t count;
	bool is_listing, has_seen_frontends;
	struct buffer swept; /* the name that the sweep has come to */
};

struct dir_mirror *dir_mirror_new(struct kv *kv)
{
	struct dir_mirror *m = must_calloc(1, sizeof(*m));

	m->kv = kv;
	m->last = &m->first;
	return m;
}

static void drop(struct dir_mirror *m)
{
	kv_end(&m->txn);
	while (m->first != NULL) {
		struct dir_change *c = m->first;

		m->first = c->next;
		change_free(&c);
	}
	m->last = &m->first;
	m->count = 0;
}

void dir_mirror_free(struct dir_mirror **mp)
{
	struct dir_mirror *m = *mp;

	if (m == NULL)
		return;
	*mp = NULL;
	drop(m);
	buffer_fini(&m->swept);
	free(m);
}

static bool begin(struct dir_mirror *m, struct fault *why)
{
	if (m->txn == NULL)
		m->txn = kv_write(m->kv, why);
	return m->txn != NULL;
}

static bool failed(struct dir_mirror *m, struct fault *why)
{
	drop(m);
	return fault_set(why, FAULT_OPERATOR, "the copy of the directory cannot be written: see the line before");
}

static void push(struct dir_mirror *m, struct dir_change *c)
{
	*m->last = c;
	m->last = &c->next;
	m->count++;
}

static bool is_same(const struct record *a, const struct record *b)
{
	return a->state == b->state && bytes_equal(a->location, b->location) && bytes_equal(a->acl, b->acl);
}

/* Make NAME be RECORD; KV_OK with a change pushed where it was not. */
static enum kv_result set_record(struct dir_mirror *m, struct bytes name, const struct record *record)
{
	struct record now;
	struct dir_change *c;
	enum kv_result result = record_get(m->txn, name, &now);

	if (result != KV_OK || is_same(&now, record))
		return result;
	c = change_of_record(name, &now, record);
	push(m, c);
	history_add(m->txn, c->name);
	c->history_serial = history_end(m->txn).serial;
	return kv_has_failed(m->txn) ? KV_FAILED : record_put(m->txn, c->name, &c->after);
}

bool dir_mirror_put(struct dir_mirror *m, struct bytes name, const struct record *record, struct bytes deleted_by,
                    struct fault *why)
{
	enum kv_result result;

	if (name.n == 0 || name.n > RECORD_NAME_MAX) {
		log_event(LOG_WARNING, "directory.copy.name_skipped", LOG_BYTES("mbox", name));
		return true;
	}
	if (!begin(m, why))
		return false;
	result = set_record(m, name, record);
	if (result == KV_OK && record->state != RECORD_NONE && m->is_listing)
		result = record_mark_seen(m->txn, name);
	if (result == KV_OK && record->state == RECORD_NONE)
		result = deleted_by.n > 0 ? record_note_deleted(m->txn, name, deleted_by)
		                          : record_forget_deleted(m->txn, name);
	return result == KV_OK || failed(m, why);
}

bool dir_mirror_put_term(struct dir_mirror *m, struct bytes server, const struct term *term, struct fault *why)
{
	struct term now;
	enum kv_result result;

	if (!begin(m, why))
		return false;
	result = term_get(m->txn, server, &now);
	if (result == KV_OK && (now.epoch != term->epoch || !bytes_equal(now.master, term->master) ||
	                        !bytes_equal(now.in_sync, term->in_sync) || now.is_awaited != term->is_awaited ||
	                        now.held_epoch != term->held_epoch)) {
		push(m, change_of_term(server, term));
		result = term_put(m->txn, server, term);
	} else if (result == KV_OK && !bytes_equal(now.partitions, term->partitions)) {
		result = term_put(m->txn, server, term); /* nobody is told of those */
	}
	return result == KV_OK || failed(m, why);
}

/* While a list comes, jobs that are in it are marked as mailboxes are, under names that those do not have. */
static struct bytes seen_job(struct buffer *to, struct bytes scope)
{
	buffer_add_u8(to, 1);
	buffer_add(to, scope);
	return buffer_bytes(to);
}

/* Make SCOPE's job be JOB; who follows is told once, though a job may stand under two. */
static enum kv_result set_job(struct dir_mirror *m, struct bytes scope, const struct job *job)
{
	struct job now;
	struct bytes scopes[2];
	struct buffer old = { 0 }, new = { 0 };
	enum kv_result result = job_get(m->txn, scope, &now);
	bool had = now.id.n > 0, has = job->id.n > 0;

	if (result == KV_OK && had)
		job_encode(&old, &now);
	if (has)
		job_encode(&new, job);
	if (result == KV_OK && !bytes_equal(buffer_bytes(&old), buffer_bytes(&new))) {
		now.missing = BYTES_NONE;
		(void)job_scopes(has ? job : &now, scopes);
		if (bytes_equal(scopes[0], scope))
			push(m, change_of_job(has ? job : &now));
		result = job_put(m->txn, scope, job);
	}
	buffer_fini(&old);
	buffer_fini(&new);
	return result;
}

bool dir_mirror_put_job(struct dir_mirror *m, struct bytes scope, const struct job *job, struct fault *why)
{
	struct buffer mark = { 0 };
	enum kv_result result;

	if (!begin(m, why))
		return false;
	result = set_job(m, scope, job);
	if (result == KV_OK && m->is_listing && job->id.n > 0)
		result = record_mark_seen(m->txn, seen_job(&mark, scope));
	buffer_fini(&mark);
	return result == KV_OK || failed(m, why);
}

static enum kv_result set_frontends(struct dir_mirror *m, struct bytes list)
{
	struct bytes now;
	enum kv_result result = frontends_get(m->txn, &now);
	struct dir_change *c;

	if (result != KV_OK || bytes_equal(now, list))
		return result;
	c = change_new(CHANGE_FRONTEND);
	c->is_ok = true;
	push(m, c);
	return frontends_put(m->txn, list);
}

bool dir_mirror_put_frontends(struct dir_mirror *m, struct bytes list, struct fault *why)
{
	m->has_seen_frontends = true;
	return begin(m, why) && (set_frontends(m, list) == KV_OK || failed(m, why));
}

static void add_scopes(void *arg, const struct job *job)
{
	struct bytes scopes[2];
	size_t n = job_scopes(job, scopes);

	for (size_t i = 0; i < n; i++)
		buffer_add_bytes32(arg, scopes[i]);
}

/* The jobs that were not in the list are done. */
static enum kv_result sweep_jobs(struct dir_mirror *m)
{
	static const struct job none = { .id = BYTES_NONE };
	struct buffer scopes = { 0 };
	enum kv_result result = job_each(m->txn, add_scopes, &scopes) ? KV_OK : KV_FAILED;
	struct cursor c = cursor_of(buffer_bytes(&scopes));
	struct bytes scope;

	while (result == KV_OK && cursor_bytes32(&c, UINT32_MAX, &scope)) {
		struct buffer mark = { 0 };

		if (!record_was_seen(m->txn, seen_job(&mark, scope)))
			result = set_job(m, scope, &none);
		buffer_fini(&mark);
	}
	buffer_fini(&scopes);
	return result;
}

static void add_name(void *arg, struct bytes server, const struct term *term)
{
	(void)term;
	buffer_add_bytes32(arg, server);
}

bool dir_mirror_forget(struct dir_mirror *m, struct fault *why)
{
	static const struct term none = { 0 };
	struct buffer names = { 0 };
	struct cursor c;
	struct bytes name;
	bool ok = begin(m, why) && (term_each(m->txn, add_name, &names) || failed(m, why));

	if (ok)
		history_clear(m->txn);
	c = cursor_of(buffer_bytes(&names));
	while (ok && cursor_bytes32(&c, UINT32_MAX, &name))
		ok = dir_mirror_put_term(m, name, &none, why);
	buffer_fini(&names);
	return ok;
}

bool dir_mirror_list_begin(struct dir_mirror *m, struct fault *why)
{
	m->is_listing = true;
	m->has_seen_frontends = false;
	buffer_clear(&m->swept);
	return dir_mirror_set_source(m, BYTES_NONE, why) && (record_clear_seen(m->txn) == KV_OK || failed(m, why));
}

/* The next name at or after m->swept that was not seen, into m->swept; false: none. */
static bool next_unseen(struct dir_mirror *m)
{
	struct record_cursor c;
	struct record record;
	struct bytes name;
	bool found = false;

	record_cursor_open(m->txn, buffer_bytes(&m->swept), false, &c);
	while (!found && record_cursor_get(&c, &name, &record)) {
		if (!record_was_seen(m->txn, name)) {
			buffer_clear(&m->swept);
			buffer_add(&m->swept, name);
			found = true;
		}
		record_cursor_next(&c);
	}
	(void)record_cursor_close(&c); /* damage of a copy ends the process */
	return found;
}

bool dir_mirror_list_end(struct dir_mirror *m, bool *more_r, struct fault *why)
{
	static const struct record none = { .state = RECORD_NONE };
	enum kv_result result = KV_OK;

	*more_r = false;
	if (!begin(m, why))
		return false;
	for (size_t n = 0; result == KV_OK && next_unseen(m); n++) {
		if (n == SWEEP_MAX) {
			*more_r = true;
			return true;
		}
		result = set_record(m, buffer_bytes(&m->swept), &none);
	}
	if (result == KV_OK)
		result = sweep_jobs(m);
	if (result == KV_OK && !m->has_seen_frontends)
		result = set_frontends(m, BYTES_NONE);
	if (result == KV_OK)
		result = record_clear_seen(m->txn);
	m->is_listing = false;
	return result == KV_OK || failed(m, why);
}

bool dir_mirror_mark(struct dir_mirror *m, const struct history_mark *mark, struct fault *why)
{
	if (!begin(m, why))
		return false;
	if (mark == NULL) {
		history_seal(m->txn);
	} else {
		history_add_mark(m->txn, *mark);
		push(m, change_new(CHANGE_NONE)); /* followers get the new position even if nothing has changed */
	}
	return !kv_has_failed(m->txn) || failed(m, why);
}

bool dir_mirror_set_source(struct dir_mirror *m, struct bytes source, struct fault *why)
{
	if (!begin(m, why))
		return false;
	history_set_source(m->txn, source);
	return !kv_has_failed(m->txn) || failed(m, why);
}

size_t dir_mirror_pending(const struct dir_mirror *m)
{
	return m->count;
}

bool dir_mirror_commit(struct dir_mirror *m, struct dir_change **first_r, struct fault *why)
{
	*first_r = NULL;
	if (m->txn != NULL && !kv_commit(&m->txn, why)) {
		drop(m);
		return false;
	}
	*first_r = m->first;
	m->first = NULL;
	m->last = &m->first;
	m->count = 0;
	return true;
}
