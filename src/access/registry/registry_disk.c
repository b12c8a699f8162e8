/* registry_disk.c - the thread that waits for the registry's disk, and the spare copy in memory.
 *
 * LMDB's write lock belongs to a thread, so the disk's thread both begins and ends each transaction of the file. The
 * registry's thread fills it in between. The spare has no search index and drops no tombstones, so the file catches up
 * by merging the records that have changed. */
#include "registry_disk.h"

#include "clock.h"
#include "log.h"
#include "map.h"
#include "registry_shortcuts.h"
#include "registry_tables.h"
#include "registry_upkeep.h"
#include "thread.h"

/* The wait is counted in slices, so that a pause of the entire process does not look like a stalled disk. */
#define DISK_SLICE_MS 250
#define MIN_DISK_SLICES 4
/* A large copy gets more time, because its upkeep and its spare both take longer. */
#define RECORDS_PER_DISK_SLICE 25000

static struct {
	bool allows_spare, has_thread;
	pthread_t thread;
	struct kv *file;
	size_t map_size;
	_Atomic(struct kv *) spare;            /* it stays open until its last reader has finished */
	atomic_uint_fast64_t stalled_since_ms; /* 0: the file is in use */
	atomic_uint spare_readers;

	/* The registry's thread owns these. */
	struct map unwritten; /* the keys that have changed in the spare */
	uint64_t retry_ms;

	/* The disk's thread owns these during a call. */
	struct kv_txn *txn;
	bool is_committed;
	struct fault why;

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t wake;
	void (*call)(void); /* NULL: the thread is idle */
	bool is_closing;
} copy_disk = { .lock = PTHREAD_MUTEX_INITIALIZER, .wake = PTHREAD_COND_INITIALIZER };

/* The state of a copy besides its records. */
struct copy_marks {
	struct registry_horizon horizon;
	bool is_complete;
};

/* The disk's thread. */

/* A call that was given up may have begun the transaction already. */
static void begin_in_file(void)
{
	if (copy_disk.txn == NULL)
		copy_disk.txn = kv_write(copy_disk.file, &copy_disk.why);
}

static void commit_in_file(void)
{
	copy_disk.is_committed = kv_commit(&copy_disk.txn, &copy_disk.why);
}

static void *serve_disk_calls(void *unused)
{
	(void)pthread_mutex_lock(&copy_disk.lock);
	while (!copy_disk.is_closing) {
		void (*call)(void) = copy_disk.call;

		if (call == NULL) {
			(void)pthread_cond_wait(&copy_disk.wake, &copy_disk.lock);
			continue;
		}
		(void)pthread_mutex_unlock(&copy_disk.lock);
		call();
		(void)pthread_mutex_lock(&copy_disk.lock);
		copy_disk.call = NULL;
		(void)pthread_cond_signal(&copy_disk.wake);
	}
	(void)pthread_mutex_unlock(&copy_disk.lock);
	kv_end(&copy_disk.txn);
	return unused;
}

/* Returns whether the last call has ended. */
static bool await_disk(size_t slices)
{
	bool is_idle;

	(void)pthread_mutex_lock(&copy_disk.lock);
	for (; copy_disk.call != NULL && slices > 0; slices--) {
		const struct timespec deadline = clock_deadline(DISK_SLICE_MS);

		(void)pthread_cond_clockwait(&copy_disk.wake, &copy_disk.lock, CLOCK_MONOTONIC, &deadline);
	}
	is_idle = copy_disk.call == NULL;
	(void)pthread_mutex_unlock(&copy_disk.lock);
	return is_idle;
}

static size_t extra_disk_slices(void)
{
	struct kv_txn *t = kv_read(copy_disk.file, NULL);
	const size_t records = t != NULL ? registry_store_count(t) : 0;

	kv_end(&t);
	return records / RECORDS_PER_DISK_SLICE;
}

/* The thread is idle. False: CALL is still running. */
static bool call_disk(void (*call)(void))
{
	if (!copy_disk.has_thread) {
		call();
		return true;
	}
	(void)pthread_mutex_lock(&copy_disk.lock);
	copy_disk.call = call;
	(void)pthread_mutex_unlock(&copy_disk.lock);
	(void)pthread_cond_signal(&copy_disk.wake);
	return await_disk(MIN_DISK_SLICES) || await_disk(extra_disk_slices());
}

/* The spare. */

static bool uses_spare(void)
{
	return copy_disk.stalled_since_ms != 0;
}

static struct copy_marks marks_of_copy(struct kv_txn *t)
{
	return (struct copy_marks){ registry_store_horizon(t), registry_store_is_complete(t) };
}

/* Call this after the records are stored, or the horizon would refute them. */
static void put_copy_marks(struct kv_txn *t, struct copy_marks marks)
{
	registry_store_raise_horizon(t, marks.horizon);
	if (marks.is_complete)
		registry_store_set_complete(t);
}

static void put_copied_line(struct kv_txn *t, struct registry_line line)
{
	struct buffer batch = { 0 }, stored = { 0 };

	registry_batch_add(&batch, &line);
	(void)registry_store_merge(t, buffer_bytes(&batch), true, &stored);
	buffer_fini(&batch);
	buffer_fini(&stored);
}

static bool fill_spare(struct kv *spare, struct fault *why)
{
	struct kv_txn *from = kv_read(copy_disk.file, why), *to = from != NULL ? kv_write(spare, why) : NULL;
	struct bytes key, stored;
	struct kv_cursor *c;
	bool ok = to != NULL;

	if (ok) {
		registry_shortcuts_rebuild(to);
		c = kv_seek(from, T_RECORDS, BYTES_NONE, &key, &stored);
		for (bool has = c != NULL; has; has = kv_next(c, &key, &stored))
			put_copied_line(to, registry_table_decode(key, stored));
		kv_cursor_end(&c);
		put_copy_marks(to, marks_of_copy(from));
		ok = kv_has_failed(from) ? fault_set(why, FAULT_OPERATOR, "the file cannot be read")
		                         : kv_commit(&to, why);
	}
	kv_end(&to);
	kv_end(&from);
	return ok;
}

/* The file is in use. False: the spare still has readers. */
static bool close_spare(void)
{
	struct kv *spare;

	if (copy_disk.spare_readers > 0)
		return false;
	spare = atomic_exchange(&copy_disk.spare, NULL);
	kv_close(&spare);
	return true;
}

static bool switch_to_spare(void)
{
	struct fault why;
	struct kv *spare = registry_store_open_in_memory(copy_disk.map_size, &why);

	if (spare == NULL || !fill_spare(spare, &why)) {
		log_event(LOG_WARNING, "registry.spare.failed", LOG_FAULT(&why));
		kv_close(&spare);
		return false;
	}
	copy_disk.spare = spare;
	copy_disk.stalled_since_ms = copy_disk.retry_ms = clock_mono_ms();
	log_event(LOG_WARNING, "registry.disk.stalled");
	return true;
}

/* False: the spare is in use, and CALL has either not begun or not ended. */
static bool call_disk_or_switch(void (*call)(void))
{
	if (uses_spare())
		return false;
	for (bool is_done = call_disk(call); !is_done; is_done = await_disk(REGISTRY_WRITE_RETRY_MS / DISK_SLICE_MS)) {
		if (close_spare() && switch_to_spare())
			return false;
	}
	return true;
}

/* The thread is idle. Returns whether the file has accepted the spare's changes in time. */
static bool write_spare_back(void)
{
	struct kv_txn *from = kv_read(copy_disk.spare, NULL);
	bool ok = from != NULL && call_disk(begin_in_file) && copy_disk.txn != NULL;

	if (ok) {
		MAP_EACH (entry, &copy_disk.unwritten)
			put_copied_line(copy_disk.txn, registry_table_line(from, entry.key));
		put_copy_marks(copy_disk.txn, marks_of_copy(from));
		ok = call_disk(commit_in_file) && copy_disk.is_committed && !kv_has_failed(from);
	}
	kv_end(&from);
	return ok;
}

static void try_return_to_file(void)
{
	const bool is_idle = await_disk(0);

	if (is_idle && write_spare_back()) {
		log_event(LOG_INFO, "registry.disk.recovered");
		map_fini(&copy_disk.unwritten);
		copy_disk.stalled_since_ms = 0;
	}
	copy_disk.retry_ms = clock_mono_ms() + (is_idle ? REGISTRY_WRITE_RETRY_MS : DISK_SLICE_MS);
}

/* The interface. */

struct kv_txn *registry_disk_begin(struct fault *why)
{
	if (!call_disk_or_switch(begin_in_file))
		return kv_write(copy_disk.spare, why);
	if (copy_disk.txn == NULL)
		*why = copy_disk.why;
	return copy_disk.txn;
}

bool registry_disk_commit(struct kv_txn **t, struct bytes changed, struct fault *why)
{
	struct registry_line line;

	if (!uses_spare()) {
		const bool has_failed = kv_has_failed(*t);
		struct copy_marks marks = { 0 };

		if (!has_failed)
			marks = marks_of_copy(*t);
		*t = NULL;
		if (call_disk_or_switch(commit_in_file)) {
			*why = copy_disk.why;
			return copy_disk.is_committed;
		}
		if (has_failed)
			return fault_set(why, FAULT_OPERATOR, "the copy of the registry cannot be written");
		if ((*t = kv_write(copy_disk.spare, why)) == NULL)
			return false;
		for (struct bytes rest = changed; registry_batch_next(&rest, &line);)
			put_copied_line(*t, line);
		put_copy_marks(*t, marks);
	}
	if (!kv_commit(t, why))
		return false;
	while (registry_batch_next(&changed, &line))
		(void)map_put(&copy_disk.unwritten, line.key, &copy_disk);
	return true;
}

void registry_disk_maintain(void (*maintain)(void))
{
	if (uses_spare() && clock_mono_ms() >= copy_disk.retry_ms)
		try_return_to_file();
	if (call_disk_or_switch(maintain) && !close_spare())
		copy_disk.retry_ms = clock_mono_ms() + DISK_SLICE_MS;
}

uint64_t registry_disk_due_ms(void)
{
	return copy_disk.spare != NULL ? copy_disk.retry_ms : 0;
}

/* The reader is counted before the second check, so close_spare() cannot miss it. */
struct kv *registry_disk_acquire(struct kv *file)
{
	if (!uses_spare())
		return file;
	copy_disk.spare_readers++;
	if (uses_spare())
		return copy_disk.spare;
	copy_disk.spare_readers--;
	return file;
}

void registry_disk_release(struct kv *kv)
{
	if (kv != NULL && kv == copy_disk.spare)
		copy_disk.spare_readers--;
}

uint64_t registry_disk_stalled_ms(void)
{
	const uint64_t since_ms = copy_disk.stalled_since_ms;

	return since_ms != 0 ? clock_mono_ms() - since_ms + 1 : 0;
}

void registry_disk_allow_spare(void)
{
	copy_disk.allows_spare = true;
}

bool registry_disk_open(struct kv *file, size_t map_size, struct fault *why)
{
	copy_disk.file = file;
	copy_disk.map_size = map_size;
	copy_disk.is_closing = false;
	copy_disk.has_thread = copy_disk.allows_spare &&
	                       thread_start(&copy_disk.thread, "registry-disk", serve_disk_calls, NULL, why);
	return copy_disk.has_thread == copy_disk.allows_spare;
}

void registry_disk_close(void)
{
	if (!copy_disk.has_thread)
		return;
	if (uses_spare() && await_disk(SIZE_MAX))
		(void)write_spare_back(); /* otherwise the next comparison brings the changes */
	(void)pthread_mutex_lock(&copy_disk.lock);
	copy_disk.is_closing = true;
	(void)pthread_cond_signal(&copy_disk.wake);
	(void)pthread_mutex_unlock(&copy_disk.lock);
	(void)pthread_join(copy_disk.thread, NULL);
	copy_disk.has_thread = false;
	copy_disk.stalled_since_ms = 0;
	map_fini(&copy_disk.unwritten);
	(void)close_spare();
}
