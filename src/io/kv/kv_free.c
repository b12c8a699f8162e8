/* kv_free.c - LMDB's free pages are overwritten or become holes, and holes get their space back before they are used.
 *
 * The list of free pages has one record for each commit, and the writer uses the oldest first. It may use a page at any
 * time, so a page is cleared only while the writer is paused, and only if the current list has it. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "buffer.h"
#include "clock.h"
#include "file.h"
#include "kv_erase.h"
#include "kv_page.h"
#include "kv_private.h"
#include "thread.h"

#define PAUSE_NS 2000000
#define MAX_RUN_PAGES 256
/* On a disk with less than TIGHT_BYTES, the next BACKED_BYTES of free pages are allocated before each transaction. */
#define TIGHT_BYTES (32u << 20)
#define BACKED_BYTES (2u << 20)

/* A cursor over the list, in a snapshot of its own. */
struct free_list {
	MDB_txn *txn;
	MDB_cursor *cursor;
	int rc;
	uint64_t commit;      /* that freed the pages of the current record */
	const uint8_t *pages; /* their numbers, the highest first */
	size_t count;
};

static void open_free_list(struct kv *kv, struct free_list *l)
{
	*l = (struct free_list){ 0 };
	l->rc = mdb_txn_begin(kv->env, NULL, MDB_RDONLY, &l->txn);
	if (l->rc == 0)
		l->rc = mdb_cursor_open(l->txn, 0, &l->cursor);
}

/* False with WHY if an access has failed. */
static bool close_free_list(struct kv *kv, struct free_list *l, struct fault *why)
{
	if (l->cursor != NULL)
		mdb_cursor_close(l->cursor);
	if (l->txn != NULL)
		mdb_txn_abort(l->txn);
	return l->rc == 0 || fault_set(why, FAULT_OPERATOR, "%s/data.mdb: cannot read the list of free pages: %s",
	                               kv->dir, mdb_strerror(l->rc));
}

/* MDB_SET_KEY seeks l->commit. */
static bool step_free_list(struct kv *kv, struct free_list *l, MDB_cursor_op op)
{
	MDB_val k = { sizeof(l->commit), &l->commit }, v;
	int rc;

	if (l->rc != 0)
		return false;
	KV_CALL(kv, rc, mdb_cursor_get(l->cursor, &k, &v, op));
	if (rc == 0 && (k.mv_size != 8 || v.mv_size < 8 || u64_at(v.mv_data) > v.mv_size / 8 - 1))
		rc = MDB_CORRUPTED;
	if (rc != 0) {
		l->rc = rc == MDB_NOTFOUND ? 0 : rc;
		return false;
	}
	l->commit = u64_at(k.mv_data);
	l->count = u64_at(v.mv_data);
	l->pages = (const uint8_t *)v.mv_data + 8;
	return true;
}

/* In ascending order. */
static uint64_t free_page_at(const struct free_list *l, size_t i)
{
	return u64_at(l->pages + 8 * (l->count - 1 - i));
}

/* The number of consecutive pages from position I on. */
static size_t free_run_at(const struct free_list *l, size_t i)
{
	size_t n = 1;

	while (n < MAX_RUN_PAGES && i + n < l->count && free_page_at(l, i + n) == free_page_at(l, i) + n)
		n++;
	return n;
}

static bool punch_pages(struct kv *kv, uint64_t first, uint64_t count)
{
	atomic_store(&kv->has_holes, true);
	return fallocate(kv->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)(first * kv->page_size),
	                 (off_t)(count * kv->page_size)) == 0;
}

/* ---- clearing ---- */

struct clearing {
	struct kv *kv;
	bool releases;
	const atomic_bool *is_stopping;
	struct fault *why;

	uint8_t *pending; /* a bit for each page that may have old bytes */
	uint64_t page_count, pending_count;
	struct buffer commits; /* u64 each: the records that had pending pages */
	size_t next_commit;    /* an offset in COMMITS */
	size_t next_page;      /* a position in that record */
};

static bool is_pending_page(const struct clearing *c, uint64_t page)
{
	return page >= 2 && page < c->page_count && (c->pending[page / 8] >> page % 8 & 1) != 0;
}

static void mark_pages(uint8_t *bits, uint64_t first, uint64_t end, bool value)
{
	for (uint64_t page = first; page < end; page++)
		bits[page / 8] = (uint8_t)((bits[page / 8] & ~(1u << page % 8)) | (unsigned)value << page % 8);
}

/* Begin with all pages of the file that are not holes. */
static bool begin_clearing(struct clearing *c)
{
	const off_t page_size = (off_t)c->kv->page_size, size = lseek(c->kv->fd, 0, SEEK_END);

	if (size < 0)
		return fault_errno(c->why, FAULT_OPERATOR, errno, "%s/data.mdb", c->kv->dir);
	c->page_count = (uint64_t)(size / page_size);
	c->pending = must_alloc(c->page_count / 8 + 1);
	memset(c->pending, 0xff, c->page_count / 8 + 1);
	for (off_t at = 0, hole; at < size && (hole = lseek(c->kv->fd, at, SEEK_HOLE)) >= 0 && hole < size;) {
		at = lseek(c->kv->fd, hole, SEEK_DATA);
		if (at < 0 && errno != ENXIO)
			break;
		at = at < 0 || at > size ? size : at;
		mark_pages(c->pending, (uint64_t)((hole + page_size - 1) / page_size), (uint64_t)(at / page_size),
		           false);
	}
	return true;
}

/* Keep only the pages that are free now. The writer has overwritten the others, or they were live. */
static bool list_pending(struct clearing *c)
{
	uint8_t *still = must_calloc(c->page_count / 8 + 1, 1);
	struct free_list l;

	buffer_clear(&c->commits);
	c->pending_count = c->next_commit = c->next_page = 0;
	for (open_free_list(c->kv, &l); step_free_list(c->kv, &l, MDB_NEXT);) {
		const uint64_t before = c->pending_count;

		for (size_t i = 0; i < l.count; i++) {
			const uint64_t page = free_page_at(&l, i);

			if (is_pending_page(c, page)) {
				mark_pages(still, page, page + 1, true);
				c->pending_count++;
			}
		}
		if (c->pending_count > before)
			buffer_add_u64le(&c->commits, l.commit);
	}
	free(c->pending);
	c->pending = still;
	return close_free_list(c->kv, &l, c->why);
}

/* Clear the pending pages at c->next_page of L's record, and advance. */
static bool clear_run(struct clearing *c, const struct free_list *l)
{
	const uint64_t first = free_page_at(l, c->next_page), size = c->kv->page_size;
	const size_t run = is_pending_page(c, first) ? free_run_at(l, c->next_page) : 0;
	size_t n = 0;

	while (n < run && is_pending_page(c, first + n))
		n++;
	c->next_page += n > 0 ? n : 1;
	mark_pages(c->pending, first, first + n, false);
	return n == 0 || (c->releases && punch_pages(c->kv, first, n)) ||
	       kv_write_zeros(c->kv, first * size, n * size, c->why);
}

/* The writer is paused. A reader needs the pages that later commits have freed. */
static bool clear_some(struct clearing *c)
{
	const uint64_t until = clock_mono_ns() + PAUSE_NS, reader = kv_lagging_reader(c->kv);
	struct free_list l;
	bool ok = true;

	open_free_list(c->kv, &l);
	do {
		l.commit = u64_at(c->commits.p + c->next_commit);
		if (l.commit <= reader && step_free_list(c->kv, &l, MDB_SET_KEY) && c->next_page < l.count) {
			ok = clear_run(c, &l);
		} else {
			c->next_commit += 8;
			c->next_page = 0;
		}
	} while (ok && c->next_commit < c->commits.n && clock_mono_ns() < until);
	return close_free_list(c->kv, &l, c->why) && ok;
}

static bool clear_listed(struct clearing *c)
{
	bool ok = true;

	while (ok && c->next_commit < c->commits.n) {
		if (!kv_pause_writer(c->kv, c->is_stopping, c->why))
			return false;
		ok = clear_some(c);
		kv_resume_writer(c->kv);
		if (c->next_commit < c->commits.n)
			thread_sleep_us(PAUSE_NS / 1000);
	}
	return ok;
}

/* The writer moves pages between records, so this repeats until a snapshot has no pending page. */
static bool clear_pending(struct clearing *c)
{
	uint64_t progress_ms = clock_mono_ms();

	while (c->pending_count > 0) {
		const uint64_t before = c->pending_count;

		if (!clear_listed(c) || !list_pending(c))
			return false;
		if (c->pending_count < before)
			progress_ms = clock_mono_ms();
		else if (!kv_wait_for_reader(c->kv, progress_ms, c->why))
			return false;
	}
	return true;
}

/* A commit that failed may have written pages behind the last one. */
static bool clear_tail(struct clearing *c)
{
	struct kv *kv = c->kv;
	uint64_t end, size;
	bool ok;

	if (!kv_pause_writer(kv, c->is_stopping, c->why))
		return false;
	end = (u64_at(newest_head(kv->base, kv->page_size) + HEAD_LAST_PAGE) + 1) * kv->page_size;
	size = c->page_count * kv->page_size;
	ok = size <= end || kv_write_zeros(kv, end, size - end, c->why);
	kv_resume_writer(kv);
	return ok;
}

static bool end_clearing(struct clearing *c, bool ok)
{
	free(c->pending);
	buffer_fini(&c->commits);
	return ok;
}

bool kv_clear_free_pages(struct kv *kv, bool releases, const atomic_bool *is_stopping, struct fault *why)
{
	struct clearing c = { .kv = kv, .releases = releases, .is_stopping = is_stopping, .why = why };

	return end_clearing(&c, begin_clearing(&c) && clear_tail(&c) && list_pending(&c) && clear_pending(&c));
}

bool kv_trim(struct kv *kv, uint64_t min_bytes, const atomic_bool *is_stopping, struct fault *why)
{
	struct clearing c = { .kv = kv, .releases = true, .is_stopping = is_stopping, .why = why };
	uint64_t used, room;
	struct stat file;

	kv_measure(kv, &used, &room);
	if (min_bytes < used / 4)
		min_bytes = used / 4;
	if (fstat(kv->fd, &file) != 0 || (uint64_t)file.st_blocks * 512 < used + min_bytes)
		return true;
	return end_clearing(&c, begin_clearing(&c) && list_pending(&c) &&
	                                (c.pending_count * kv->page_size < min_bytes || clear_pending(&c)));
}

/* ---- holes on a full disk ---- */

bool kv_find_holes(const struct kv *kv)
{
	const off_t hole = lseek(kv->fd, 0, SEEK_HOLE);

	return hole >= 0 && hole < lseek(kv->fd, 0, SEEK_END);
}

/* Call fallocate() with MODE for about BACKED_BYTES of the pages that no reader needs: the oldest if OP is MDB_NEXT,
 * and the newest if it is MDB_PREV. False: the disk is full. */
static bool allocate_free_pages(struct kv *kv, MDB_cursor_op op, int mode)
{
	const uint64_t reader = kv_lagging_reader(kv), size = kv->page_size;
	struct free_list l;
	uint64_t bytes = 0;
	bool ok = true;

	for (open_free_list(kv, &l); ok && bytes < BACKED_BYTES && step_free_list(kv, &l, op);) {
		for (size_t i = 0, n; ok && l.commit <= reader && i < l.count && bytes < BACKED_BYTES; i += n) {
			n = free_run_at(&l, i);
			bytes += n * size;
			ok = fallocate(kv->fd, mode, (off_t)(free_page_at(&l, i) * size), (off_t)(n * size)) == 0 ||
			     (errno != ENOSPC && errno != EDQUOT);
		}
	}
	(void)close_free_list(kv, &l, NULL);
	return ok;
}

/* A commit frees about as many pages as it uses, so the space of the newest free pages can serve the oldest. */
void kv_back_holes(struct kv *kv)
{
	if (file_space(kv->dir).available >= TIGHT_BYTES)
		return;
	if (allocate_free_pages(kv, MDB_NEXT, FALLOC_FL_KEEP_SIZE))
		return;
	(void)allocate_free_pages(kv, MDB_PREV, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE);
	if (allocate_free_pages(kv, MDB_NEXT, FALLOC_FL_KEEP_SIZE))
		return;
	kv_release_room(kv);
	(void)allocate_free_pages(kv, MDB_NEXT, FALLOC_FL_KEEP_SIZE);
}
