/* pack_reclaim.c - see pack_reclaim.h. Only what an earlier commit has superseded is erased. */
#include "pack_reclaim.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "log.h"
#include "order.h"
#include "pack_cache.h"
#include "pack_check.h"
#include "pack_job.h"
#include "pack_rescue.h"

#define STEP_PACKS 16  /* that one step erases in, or moves from */
#define SMALL_PACKS 32 /* of one kind; then the smallest are merged */

void extents_free(struct extent *extents, size_t count)
{
	for (size_t i = 0; i < count; i++)
		extent_fini(&extents[i]);
	free(extents);
}

static void collect_extent(struct buffer *list, struct extent *e, bool is_wanted)
{
	if (is_wanted)
		buffer_add(list, bytes_make(e, sizeof(*e)));
	else
		extent_fini(e);
}

/* Whether the catalog counts more for PACK than LIST has. */
static bool lacks_extents(struct kv_txn *t, uint64_t pack, const struct buffer *list)
{
	const struct extent *extents = (const void *)list->p;
	struct catalog_pack row;
	uint64_t found = 0;

	for (size_t i = 0; i < list->n / sizeof(*extents); i++)
		found += extents[i].stored;
	return catalog_next_pack(t, pack, &row) && row.id == pack && found < row.live;
}

/* For a pack whose table of contents cannot be read, or is that of another pack. */
static void search_catalog(struct kv_txn *t, uint64_t pack, struct buffer *list)
{
	for (enum pack_stream stream = PACK_MESSAGES; stream <= PACK_SUMMARIES; stream++) {
		struct pack_key at = { .stream = stream }, end;
		struct bytes description;
		struct extent e;

		for (bool has = true; has && catalog_seek(t, at, &end, &description);
		     has = catalog_step_over(&at, end)) {
			if (extent_read(description, &e))
				collect_extent(list, &e, e.pack == pack);
		}
	}
}

static int by_extent_offset(const void *a, const void *b)
{
	const struct extent *x = a, *y = b;

	return (x->offset > y->offset) - (x->offset < y->offset);
}

struct extent *packs_extents_of(const struct packs *p, struct kv_txn *t, uint64_t pack, size_t *count_r)
{
	char *path = pack_path(p->dir, pack);
	struct buffer contents = { 0 }, list = { 0 };
	int fd = file_open(path, O_RDONLY, 0, NULL);
	struct extent e;

	if (fd >= 0)
		(void)pack_read_contents(fd, path, &contents, NULL);
	for (struct bytes rest = buffer_bytes(&contents); pack_next_extent(&rest, &e);)
		collect_extent(&list, &e, e.pack == pack && catalog_is_current(t, &e));
	if (lacks_extents(t, pack, &list)) {
		extents_free((void *)list.p, list.n / sizeof(e));
		list = (struct buffer){ 0 };
		search_catalog(t, pack, &list);
	}
	*count_r = list.n / sizeof(e);
	order_sort(list.p, *count_r, sizeof(e), by_extent_offset);
	buffer_fini(&contents);
	file_close(&fd);
	free(path);
	return (void *)list.p;
}

/* ---- erasing ---- */

static bool report_mismatch(const char *path, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "%s: does not match the catalog; \"roost rebuild\" recreates that", path);
}

/* The catalog's counts have no checksum, so the table of contents is consulted before a pack is deleted. */
static bool delete_pack(struct pack_job *j, uint64_t pack, const char *path, struct fault *why)
{
	size_t count = 0;
	struct extent *extents = pack_is_summary(pack) ? NULL : packs_extents_of(j->packs, j->t, pack, &count);

	extents_free(extents, count);
	if (count > 0)
		return report_mismatch(path, why);
	return unlink(path) == 0 || errno == ENOENT ||
	       fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot delete", path);
}

/* A pack that is missing has nothing to erase. Holes are made only if the extents that were found account for all
 * that the catalog counts as current. */
static bool punch_pack(struct pack_job *j, const struct catalog_pack *row, const char *path, struct fault *why)
{
	size_t count;
	struct extent *extents = packs_extents_of(j->packs, j->t, row->id, &count);
	int fd = open(path, O_WRONLY | O_CLOEXEC);
	bool ok = fd >= 0 || errno == ENOENT || fault_errno(why, FAULT_OPERATOR, errno, "%s", path);
	uint64_t at = 0, live = 0;

	for (size_t i = 0; i < count; i++)
		live += extents[i].stored;
	if (live < row->live || kv_has_failed(j->t))
		ok = report_mismatch(path, why);
	for (size_t i = 0; ok && fd >= 0 && i <= count; i++) {
		const uint64_t end = i < count ? extents[i].offset : row->size;

		ok = end <= at || pack_erase_range(fd, path, at, end - at, why);
		at = i < count ? end + extents[i].stored : at;
	}
	ok = ok && (fd < 0 || fsync(fd) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: sync", path));
	extents_free(extents, count);
	file_close(&fd);
	return ok;
}

static bool erase_in_pack(struct pack_job *j, struct catalog_pack *row, struct fault *why)
{
	char *path = pack_path(j->packs->dir, row->id);
	bool ok;

	(void)atomic_fetch_add(&j->packs->erasures, 1);
	if (row->live > 0) {
		ok = punch_pack(j, row, path, why);
		row->present = row->live;
		catalog_put_pack(j->t, row);
	} else {
		ok = delete_pack(j, row->id, path, why);
		(void)atomic_fetch_add(&j->packs->erasures, 1);
		pack_cache_forget((struct cached_key){ CACHED_FILE, j->packs->instance, row->id, 0 });
		catalog_remove_pack(j->t, row->id);
	}
	free(path);
	return ok;
}

static bool is_worth_erasing(const struct catalog_pack *row, const struct pack_reclaim *r)
{
	return row->live == 0 || row->present - row->live > (r->erases_all ? 0 : row->size / 8);
}

static bool erase_some(struct packs *p, struct pack_reclaim *r, struct fault *why)
{
	struct catalog_pack row = { 0 };
	struct pack_job j;
	size_t count = 0;
	int lock = -1;
	bool ok = true;

	if (!pack_job_begin(&j, p, &(struct pack_job_options){ 0 }, why))
		return false;
	if (packs_need_rescue(j.t) || catalog_recount_summaries(j.t)) {
		r->is_done = false;
		return pack_job_commit(&j, why);
	}
	while (ok && count < STEP_PACKS && catalog_next_pack(j.t, row.id + 1, &row)) {
		if (!is_worth_erasing(&row, r))
			continue;
		if (lock < 0 && (lock = packs_exclude_holds(p, why)) < 0)
			r->is_held = why->kind == FAULT_TRANSIENT;
		ok = lock >= 0 && erase_in_pack(&j, &row, why);
		count++;
	}
	file_close(&lock);
	if (ok && count == 0 && kv_has_failed(j.t))
		ok = packs_report_catalog(p->dir, why);
	r->is_done = count == 0;
	if (ok && count > 0 && (ok = file_sync_dir(p->dir, why)))
		return pack_job_commit(&j, why);
	pack_job_cancel(&j);
	return ok || r->is_held;
}

/* ---- moving ---- */

static int by_live_bytes(const void *a, const void *b)
{
	const struct catalog_pack *x = a, *y = b;

	return x->live != y->live ? (x->live > y->live) - (x->live < y->live) : (x->id > y->id) - (x->id < y->id);
}

/* The packs of the job's kind that are small, if there are many, with the least content first. */
static struct catalog_pack *choose_small(struct pack_job *j, const struct pack_reclaim *r, size_t *count_r)
{
	struct catalog_pack row = { .id = j->o.is_summary ? PACK_FIRST_SUMMARY - 1 : 0 };
	struct buffer list = { 0 };

	while (catalog_next_pack(j->t, row.id + 1, &row) && pack_is_summary(row.id) == j->o.is_summary) {
		if (row.live > 0 && row.live < r->pack_size / 4)
			buffer_add(&list, bytes_make(&row, sizeof(row)));
	}
	*count_r = list.n / sizeof(row) < SMALL_PACKS ? 0 : STEP_PACKS;
	if (*count_r > 0)
		qsort(list.p, list.n / sizeof(row), sizeof(row), by_live_bytes);
	return (void *)list.p;
}

/* A damaged extent stays where it is until it is repaired. True: the pack is now empty. */
static bool move_pack(struct pack_job *j, uint64_t pack)
{
	size_t count, moved = 0;
	struct extent *extents = packs_extents_of(j->packs, j->t, pack, &count);
	struct buffer stored = { 0 };
	struct fault why;

	for (; moved < count; moved++) {
		buffer_clear(&stored);
		if (!pack_read_checked(j->packs->dir, &extents[moved], &stored, &why)) {
			log_event(LOG_WARNING, "store.pack.merge_skipped", LOG_FAULT(&why));
			break;
		}
		pack_job_add(j, &extents[moved], buffer_bytes(&stored));
	}
	buffer_fini(&stored);
	extents_free(extents, count);
	return count > 0 && moved == count;
}

static bool move_some(struct packs *p, struct pack_reclaim *r, bool is_summary, struct fault *why)
{
	struct catalog_pack *small;
	size_t count, emptied = 0;
	struct pack_job j;

	if (!pack_job_begin(&j, p, &(struct pack_job_options){ .is_summary = is_summary }, why))
		return false;
	small = choose_small(&j, r, &count);
	for (size_t i = 0; i < count && pack_job_size(&j) + small[i].live <= r->pack_size; i++)
		emptied += move_pack(&j, small[i].id);
	free(small);
	if (emptied < 2 && !j.is_failed) {
		pack_job_cancel(&j);
		return true;
	}
	r->is_done = false;
	r->written = pack_job_size(&j);
	return pack_job_commit(&j, why);
}

bool packs_reclaim(struct packs *p, struct pack_reclaim *r, struct fault *why)
{
	r->written = 0;
	r->is_held = r->has_rescued = false;
	r->is_done = p->catalog == NULL;
	return r->is_done ||
	       (packs_rescue(p, r, why) && (!r->is_done || erase_some(p, r, why)) &&
	        (!r->is_done || move_some(p, r, true, why)) && (!r->is_done || move_some(p, r, false, why)));
}

bool packs_drop_summaries(struct packs *p, struct fault *why)
{
	struct bytes description;
	struct pack_key end;
	struct pack_job j;

	if (!pack_job_begin(&j, p, &(struct pack_job_options){ .is_summary = true }, why))
		return false;
	while (catalog_seek(j.t, (struct pack_key){ .stream = PACK_SUMMARIES }, &end, &description) &&
	       !kv_has_failed(j.t))
		catalog_drop_description(j.t, end);
	(void)catalog_recount_summaries(j.t);
	catalog_put_number(j.t, PACKS_SUMMARIZED, 0);
	return pack_job_commit(&j, why);
}
