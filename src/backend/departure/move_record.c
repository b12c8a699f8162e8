/* move_record.c - the file is replaced whenever it differs from the state in memory. Only a freeze and a commit wait
 * for that, because an outdated entry merely keeps a tree closed until the directory answers.
 *
 * The file names the term for which it is complete. A new master learns of earlier commits from the directory, so it
 * cannot resume its term before it has recorded them. */
#include "move_record.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "log.h"
#include "move_gate.h"
#include "move_source_private.h"
#include "store.h"

#define RECORD_HEAD "roost-moves 1\n"
#define MAX_RECORD_BYTES (64u << 20)
#define RECORD_RETRY_MS 5000

enum { RECORD_FROZEN = 'F', RECORD_REFUSED = 'R' };

struct move_record {
	struct backend *backend;
	char *path;
	atomic_bool is_unconfirmed;
	bool is_syncing; /* for the tick; on the first shard's loop */

	/* On the member's loop. */
	uint64_t granted_epoch;   /* 0: the directory names another master */
	uint64_t inherited_epoch; /* up to this one, an earlier process may have frozen trees that the file lacks */
	bool has_jobs;            /* on this connection */

	pthread_mutex_t file_lock; /* held while the file is changed */

	/* Guarded by the lock of move_source. */
	uint64_t epoch;
	bool is_master;
	struct buffer written; /* the file's content; empty: it is missing or unknown */
	uint64_t retry_ms;     /* after a failed write; 0: the last one succeeded */
};

/* ---- the format ---- */

static void encode_refused(void *to, struct bytes root)
{
	buffer_add_u8(to, RECORD_REFUSED);
	buffer_add_bytes32(to, root);
}

static void encode_frozen(const struct leaving *l, struct buffer *to)
{
	buffer_add_u8(to, RECORD_FROZEN);
	buffer_add_bytes32(to, bytes_of(l->root));
	buffer_add_bytes32(to, bytes_of(l->id));
	buffer_add_bytes32(to, bytes_of(l->target));
	buffer_add_bytes32(to, bytes_of(l->kept == PARTITION_NONE ? "" : l->moves->backend->stores->names[l->kept]));
	buffer_add_u64le(to, l->departure.attempt);
}

/* A tree that has left is also recorded as frozen, in case the directory loses the commit. Under the lock. */
static void encode_record(const struct move_record *r, struct buffer *to)
{
	buffer_add_str(to, RECORD_HEAD);
	buffer_add_u64le(to, r->epoch);
	MAP_EACH (entry, &r->backend->move_source->all) {
		const struct leaving *l = entry.value;

		if (l->departure.state != DEPARTURE_COPYING)
			encode_frozen(l, to);
	}
	move_gate_each_moved(r->backend->move_gate, encode_refused, to);
	buffer_add_u64le(to, entry_hash(buffer_bytes(to)));
}

static bool restore_entry(struct move_record *r, struct cursor *c)
{
	struct user_job_line job = { .kind = USER_JOB_MOVE };
	struct bytes partition;
	uint8_t kind;

	if (!cursor_u8(c, &kind) || !cursor_bytes32(c, MAX_RECORD_BYTES, &job.from))
		return false;
	atomic_store(&r->is_unconfirmed, true);
	if (kind == RECORD_REFUSED) {
		move_gate_close(r->backend->move_gate, job.from, BYTES_NONE, MOVE_GATE_FOR_RESTART);
		return true;
	}
	if (kind != RECORD_FROZEN || !cursor_bytes32(c, MAX_RECORD_BYTES, &job.id) ||
	    !cursor_bytes32(c, MAX_RECORD_BYTES, &job.target) || !cursor_bytes32(c, MAX_RECORD_BYTES, &partition) ||
	    !cursor_u64le(c, &job.attempt))
		return false;
	leaving_restore(r->backend->move_source, &job, store_set_find(r->backend->stores, partition));
	return true;
}

static bool restore_record(struct move_record *r, struct bytes content)
{
	const size_t size = content.n < sizeof(uint64_t) ? 0 : content.n - sizeof(uint64_t);
	const struct bytes body = bytes_sub(content, 0, size), head = BYTES_LIT(RECORD_HEAD);
	struct cursor c = cursor_of(bytes_from(content, size));
	uint64_t hash, epoch;

	if (!cursor_u64le(&c, &hash) || hash != entry_hash(body) || !bytes_starts(body, head))
		return false;
	c = cursor_of(bytes_from(body, head.n));
	if (!cursor_u64le(&c, &epoch))
		return false;
	while (!cursor_at_end(&c)) {
		if (!restore_entry(r, &c))
			return false;
	}
	r->epoch = epoch;
	return true;
}

/* ---- writing ---- */

static bool remove_record(const struct move_record *r, struct fault *why)
{
	if (unlink(r->path) != 0 && errno != ENOENT)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot remove", r->path);
	return file_sync_dir(r->backend->own.at[0].dir, why);
}

/* Append the current state to TO. True: the file differs. Under the lock. */
static bool is_record_outdated(const struct move_record *r, struct buffer *to)
{
	encode_record(r, to);
	return !bytes_equal(buffer_bytes(to), buffer_bytes(&r->written));
}

static bool replace_record(struct move_record *r, struct bytes content, struct fault *why)
{
	pthread_mutex_t *lock = &r->backend->move_source->lock;
	const bool is_written = file_replace(r->path, content, 0600, why);
	bool has_failed_before;

	(void)pthread_mutex_lock(lock);
	has_failed_before = r->retry_ms != 0;
	r->retry_ms = is_written ? 0 : clock_mono_ms() + RECORD_RETRY_MS;
	buffer_clear(&r->written);
	if (is_written)
		buffer_add(&r->written, content);
	(void)pthread_mutex_unlock(lock);
	if (!is_written && !has_failed_before)
		log_event(LOG_WARNING, "backend.move.unrecorded", LOG_FAULT(why));
	return is_written || remove_record(r, why);
}

bool move_record_sync(struct move_record *r, struct fault *why)
{
	struct buffer content = { 0 };
	bool is_outdated, ok;

	(void)pthread_mutex_lock(&r->file_lock);
	(void)pthread_mutex_lock(&r->backend->move_source->lock);
	is_outdated = is_record_outdated(r, &content);
	(void)pthread_mutex_unlock(&r->backend->move_source->lock);
	ok = !is_outdated || replace_record(r, buffer_bytes(&content), why);
	(void)pthread_mutex_unlock(&r->file_lock);
	buffer_fini(&content);
	return ok;
}

static void sync_record(void *record)
{
	struct fault why;

	(void)move_record_sync(record, &why);
}

static void record_synced(void *arg)
{
	struct move_record *r = arg;

	r->is_syncing = false;
	(void)move_record_tick(r);
}

bool move_record_tick(struct move_record *r)
{
	struct buffer content = { 0 };
	bool is_outdated, is_due;

	if (r->is_syncing)
		return true;
	(void)pthread_mutex_lock(&r->backend->move_source->lock);
	is_outdated = r->is_master && is_record_outdated(r, &content);
	is_due = is_outdated && clock_mono_ms() >= r->retry_ms;
	(void)pthread_mutex_unlock(&r->backend->move_source->lock);
	buffer_fini(&content);
	if (is_due) {
		r->is_syncing = true;
		loop_work(loop_current(), sync_record, record_synced, r);
	}
	return is_outdated;
}

/* ---- the directory's news ---- */

/* The directory sends a term before its list of jobs, but after every later commit that precedes the term. */
static void advance_record(struct move_record *r)
{
	(void)pthread_mutex_lock(&r->backend->move_source->lock);
	r->is_master = r->granted_epoch != 0 && r->has_jobs;
	if (r->is_master && r->granted_epoch > r->inherited_epoch)
		r->epoch = r->granted_epoch;
	(void)pthread_mutex_unlock(&r->backend->move_source->lock);
}

void move_record_expect_jobs(struct move_record *r)
{
	r->has_jobs = false;
}

void move_record_note_term(struct move_record *r, uint64_t epoch, struct bytes master)
{
	const bool is_master = bytes_equal_str(master, r->backend->member);

	if (!is_master && master.n > 0 && epoch > r->epoch)
		leaving_end_restored(r->backend->move_source);
	if (epoch != 0 && epoch < r->inherited_epoch)
		r->inherited_epoch = epoch;
	r->granted_epoch = is_master ? epoch : 0;
	advance_record(r);
}

void move_record_note_jobs(struct move_record *r)
{
	if (atomic_load(&r->is_unconfirmed)) {
		move_gate_open_restored(r->backend->move_gate);
		atomic_store(&r->is_unconfirmed, false);
	}
	r->has_jobs = true;
	advance_record(r);
}

bool move_record_is_unconfirmed(const struct move_record *r)
{
	return atomic_load(&r->is_unconfirmed);
}

/* ---- life ---- */

uint64_t move_record_resumable_epoch(const struct move_record *r)
{
	return r->epoch;
}

struct move_record *move_record_open(struct backend *b)
{
	struct move_record *r = must_calloc(1, sizeof(*r));
	struct fault why;
	int error = 0;

	r->backend = b;
	r->inherited_epoch = store_last_lsn(b->stores->stores[0]) > 0 ? UINT64_MAX : 0;
	r->path = must_printf("%s/moves", b->own.at[0].dir);
	(void)pthread_mutex_init(&r->file_lock, NULL);
	if (file_read_all(r->path, MAX_RECORD_BYTES, &r->written, &error, &why) &&
	    (restore_record(r, buffer_bytes(&r->written)) ||
	     fault_set(&why, FAULT_OPERATOR, "%s: damaged, or of a newer version", r->path)))
		return r;
	if (error != ENOENT)
		log_event(LOG_WARNING, "backend.move.unrecorded", LOG_FAULT(&why));
	buffer_clear(&r->written);
	return r;
}

void move_record_close(struct move_record **rp)
{
	struct move_record *r = *rp;

	if (r == NULL)
		return;
	*rp = NULL;
	if (r->is_master)
		sync_record(r);
	(void)pthread_mutex_destroy(&r->file_lock);
	buffer_fini(&r->written);
	free(r->path);
	free(r);
}
