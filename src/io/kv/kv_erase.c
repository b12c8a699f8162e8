/* kv_erase.c - first the write buffers are wiped, so that all pages written afterwards are clean. The older pages are
 * then either live in a snapshot, which keeps the writer away from them, or free (kv_free.c). */
#include "kv_erase.h"

#include <stdlib.h>
#include <sys/file.h>
#include <time.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "kv_cache.h"
#include "kv_page.h"
#include "kv_private.h"
#include "thread.h"

/* The buffers that hold the tree during one pass are likely to hold values during another. */
#define WIPE_PASSES 3
#define MIN_WIPED 400
/* LMDB would write the pages of a larger transaction to the file. */
#define MAX_WIPED 100000
#define PAUSE_POLL_MS 100
#define READER_WAIT_MS 2000
#define READER_POLL_US 10000

static bool check_running(const struct kv *kv, const atomic_bool *is_stopping, struct fault *why)
{
	return !atomic_load(is_stopping) ||
	       fault_set(why, FAULT_TRANSIENT, "%s/data.mdb: the erasure was interrupted", kv->dir);
}

bool kv_pause_writer(struct kv *kv, const atomic_bool *is_stopping, struct fault *why)
{
	(void)pthread_mutex_lock(&kv->turnstile);
	while (check_running(kv, is_stopping, why)) {
		const int64_t us = clock_wall_us() + PAUSE_POLL_MS * 1000;
		const struct timespec until = { us / 1000000, us % 1000000 * 1000 };

		if (pthread_mutex_timedlock(&kv->write_lock, &until) == 0)
			return true;
	}
	(void)pthread_mutex_unlock(&kv->turnstile);
	return false;
}

void kv_resume_writer(struct kv *kv)
{
	(void)pthread_mutex_unlock(&kv->write_lock);
	(void)pthread_mutex_unlock(&kv->turnstile);
}

bool kv_write_zeros(const struct kv *kv, uint64_t offset, uint64_t n, struct fault *why)
{
	static uint8_t zeros[65536];

	for (size_t written; n > 0; offset += written, n -= written) {
		struct iovec v = { zeros, n < sizeof(zeros) ? n : sizeof(zeros) };

		if (!file_pwritev(kv->fd, &v, 1, (off_t)offset, kv->dir, &written, why))
			return false;
	}
	return true;
}

bool kv_wait_for_reader(struct kv *kv, uint64_t since_ms, struct fault *why)
{
	int dead;

	if (clock_mono_ms() > since_ms + READER_WAIT_MS)
		return fault_set(why, FAULT_TRANSIENT, "%s: a backup or a dump still reads the old pages", kv->dir);
	(void)mdb_reader_check(kv->env, &dead);
	thread_sleep_us(READER_POLL_US);
	return true;
}

/* This comes first, so that retries do not read the entire file for as long as such a reader lasts. */
static bool await_older_readers(struct kv *kv, struct fault *why)
{
	const uint64_t since_ms = clock_mono_ms();
	MDB_envinfo info = { 0 };

	(void)mdb_env_info(kv->env, &info);
	while (kv_lagging_reader(kv) < info.me_last_txnid) {
		if (!kv_wait_for_reader(kv, since_ms, why))
			return false;
	}
	return true;
}

/* ---- the write buffers ---- */

/* LMDB never frees a buffer, so a small file must not get MIN_WIPED. No commit has used more than the file's pages. */
static uint32_t min_wiped_buffers(struct kv *kv)
{
	MDB_envinfo info = { 0 };

	(void)mdb_env_info(kv->env, &info);
	return info.me_last_pgno < MIN_WIPED ? (uint32_t)info.me_last_pgno + 1 : MIN_WIPED;
}

/* Store values that fill a page each, in a transaction that is aborted: COUNT of them, or if COUNT is 0, until LMDB has
 * run out of used buffers and hands out new ones, which are zero. Returns the number of values. */
static uint32_t overwrite_buffers(struct kv *kv, uint32_t count)
{
	const uint32_t min_count = min_wiped_buffers(kv);
	uint32_t done = 0, new_buffers = 0;
	MDB_txn *txn;

	if (mdb_txn_begin(kv->env, NULL, 0, &txn) != 0)
		return 0;
	while (count != 0 ? done < count : done < MAX_WIPED && (done < min_count || new_buffers < 2)) {
		uint8_t key[] = { 0xff, (uint8_t)(done >> 16), (uint8_t)(done >> 8), (uint8_t)done };
		MDB_val k = { sizeof(key), key }, v = { kv->page_size - PAGE_HEAD, NULL };

		if (mdb_put(txn, kv->names_dbi, &k, &v, MDB_RESERVE | MDB_APPEND) != 0)
			break;
		new_buffers = bytes_is_zero(bytes_make(v.mv_data, v.mv_size)) ? new_buffers + 1 : 0;
		memset(v.mv_data, 0xff, v.mv_size);
		done++;
	}
	mdb_txn_abort(txn);
	return done;
}

static bool wipe_buffers(struct kv *kv, const atomic_bool *is_stopping, struct fault *why)
{
	uint64_t used, room;
	uint32_t count = 0;

	/* This reads the list of free pages, which the transactions need. */
	kv_measure(kv, &used, &room);
	if (!kv_pause_writer(kv, is_stopping, why))
		return false;
	for (int pass = 0; pass < WIPE_PASSES; pass++)
		KV_CALL(kv, count, overwrite_buffers(kv, count));
	kv_resume_writer(kv);
	return true;
}

/* ---- the unused parts of live pages ---- */

struct gap_walk {
	struct kv *kv;
	uint64_t last_page;
	const atomic_bool *is_stopping;
	struct fault *why;
};

static bool clear_gap(const struct gap_walk *w, const uint8_t *from, const uint8_t *to)
{
	return bytes_is_zero(bytes_make(from, (size_t)(to - from))) ||
	       kv_write_zeros(w->kv, (uint64_t)(from - w->kv->base), (uint64_t)(to - from), w->why);
}

static bool report_bad_page(const struct gap_walk *w, uint64_t number)
{
	return kv_is_damaged(w->kv, w->why, "page %llu is damaged", (unsigned long long)number);
}

/* NULL unless it is that page, of that kind. */
static const uint8_t *page_of_kind(const struct gap_walk *w, uint64_t number, uint16_t kind)
{
	const uint8_t *page = number < 2 || number > w->last_page ? NULL : w->kv->base + number * w->kv->page_size;

	return page != NULL && u64_at(page) == number && u16_at(page + 10) == kind ? page : NULL;
}

static bool clear_overflow(const struct gap_walk *w, uint64_t number, uint32_t length)
{
	const uint8_t *page = page_of_kind(w, number, PAGE_OVERFLOW);
	const uint64_t count = page == NULL ? 0 : u32_at(page + 12), size = count * w->kv->page_size;

	if (size < PAGE_HEAD + (uint64_t)length || number + count - 1 > w->last_page)
		return report_bad_page(w, number);
	return clear_gap(w, page + PAGE_HEAD + length, page + size);
}

static bool clear_tree(const struct gap_walk *w, uint64_t number, unsigned levels);

static bool clear_database(const struct gap_walk *w, const uint8_t *record)
{
	const struct database d = database_at(record);

	return d.root == NO_PAGE || clear_tree(w, d.root, d.depth);
}

static bool clear_value(const struct gap_walk *w, const uint8_t *node)
{
	const uint8_t *value = node + NODE_HEAD + u16_at(node + 6);

	if (u16_at(node + 4) == NODE_BIG)
		return clear_overflow(w, u64_at(value), u32_at(node));
	return u16_at(node + 4) != NODE_TABLE || clear_database(w, value);
}

/* Whether the gap lies between the page's offsets and its nodes. Otherwise zeros would add to the damage. */
static bool has_valid_gap(const uint8_t *page, size_t page_size)
{
	const size_t lower = u16_at(page + 12), upper = u16_at(page + 14);
	bool ok = lower >= PAGE_HEAD && lower <= upper && upper <= page_size;

	for (size_t at = PAGE_HEAD; ok && at < lower; at += 2)
		ok = u16_at(page + at) >= upper && u16_at(page + at) <= page_size - NODE_HEAD;
	return ok;
}

/* The file is mapped without read-ahead, so each page would be a request of its own. */
static void load_children(const struct gap_walk *w, const uint8_t *branch)
{
	const uint32_t period = kv_cache_period();
	struct kv_misses misses = { 0 };

	for (size_t at = PAGE_HEAD; at < u16_at(branch + 12); at += 2) {
		const uint64_t child = node_child(branch + u16_at(branch + at));

		if (child <= w->last_page)
			(void)kv_cache_has(w->kv, period, child, &misses);
	}
	kv_misses_load(&misses);
}

static bool clear_tree(const struct gap_walk *w, uint64_t number, unsigned levels)
{
	const uint8_t *page = page_of_kind(w, number, levels == 1 ? PAGE_LEAF : PAGE_BRANCH);

	if (page == NULL || levels == 0 || levels > DEPTH_MAX || !has_valid_gap(page, w->kv->page_size))
		return report_bad_page(w, number);
	if (levels > 1)
		load_children(w, page);
	for (size_t at = PAGE_HEAD; at < u16_at(page + 12); at += 2) {
		const uint8_t *node = page + u16_at(page + at);

		if (levels == 1 ? !clear_value(w, node) : !clear_tree(w, node_child(node), levels - 1))
			return false;
	}
	return check_running(w->kv, w->is_stopping, w->why) &&
	       clear_gap(w, page + u16_at(page + 12), page + u16_at(page + 14));
}

static bool clear_live_pages(struct kv *kv, const atomic_bool *is_stopping, struct fault *why)
{
	struct gap_walk w = { .kv = kv, .is_stopping = is_stopping, .why = why };
	uint8_t head[HEAD_SIZE];
	struct kv_txn *snapshot;
	bool ok;

	if (!kv_pause_writer(kv, is_stopping, why))
		return false;
	snapshot = kv_read(kv, why);
	memcpy(head, newest_head(kv->base, kv->page_size), sizeof(head));
	kv_resume_writer(kv);
	if (snapshot == NULL)
		return false;
	w.last_page = u64_at(head + HEAD_LAST_PAGE);
	KV_CALL(kv, ok, clear_database(&w, head + HEAD_FREE) && clear_database(&w, head + HEAD_TABLES));
	kv_end(&snapshot);
	return ok;
}

bool kv_erase(struct kv *kv, bool releases, const atomic_bool *is_stopping, struct fault *why)
{
	return await_older_readers(kv, why) && wipe_buffers(kv, is_stopping, why) &&
	       clear_live_pages(kv, is_stopping, why) && kv_clear_free_pages(kv, releases, is_stopping, why) &&
	       kv_sync(kv, why);
}

/* A process that starts meanwhile waits for its shared lock. A failed conversion of the lock may have released it. */
bool kv_erase_shared(struct kv *kv, const atomic_bool *is_stopping, struct fault *why)
{
	const bool ok = flock(kv->fd, LOCK_EX | LOCK_NB) == 0
	                        ? kv_erase(kv, false, is_stopping, why)
	                        : fault_set(why, FAULT_TRANSIENT, "%s: another process still writes it", kv->dir);

	(void)flock(kv->fd, LOCK_SH);
	(void)file_remove_in(kv->dir, "data.mdb.damaged", NULL);
	return ok;
}
