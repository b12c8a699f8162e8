/* pack_rescue.c - copies live messages out of superseded extents after a rebuild of the catalog. */
#include "pack_rescue.h"

#include <stdlib.h>

#include "log.h"
#include "pack_check.h"
#include "pack_job.h"

#define RESCUE_FROM "rescue-from" /* the range of packs that remain to be examined; 0: none */
#define RESCUE_TO "rescue-to"
#define RESCUE_STEP_PACKS 16
/* The owner of a rescued extent is this, plus the new pack's number, shifted, plus the extent's number in it. */
#define RESCUED_OWNER (3ull << 61)
#define RESCUED_PACK_SHIFT 28

struct rescue {
	struct pack_job job;
	const struct pack_reclaim *request;
	struct extent home; /* the current extent that was consulted last */
	uint64_t extents;   /* that were written */
};

void packs_request_rescue(struct kv_txn *t, uint64_t pack)
{
	const uint64_t from = catalog_number(t, RESCUE_FROM);

	if (from == 0 || pack < from)
		catalog_put_number(t, RESCUE_FROM, pack);
	if (pack > catalog_number(t, RESCUE_TO))
		catalog_put_number(t, RESCUE_TO, pack);
}

bool packs_need_rescue(struct kv_txn *t)
{
	return catalog_number(t, RESCUE_FROM) != 0;
}

static bool is_at_home(struct rescue *r, lsn_t body)
{
	struct extent *e = &r->home;
	struct catalog_home home;
	size_t item;

	if (!catalog_home(r->job.t, body, &home) || !home.is_packed)
		return false;
	if (e->item_count == 0 || e->owner != home.owner || body < e->first || body > e->last) {
		extent_fini(e);
		(void)catalog_extent(r->job.t, (struct pack_key){ PACK_MESSAGES, home.owner, body }, e);
	}
	item = extent_seek_item(e, body);
	return item < e->item_count && e->items[item].key == body;
}

static bool is_body_lost(struct rescue *r, lsn_t body)
{
	return !is_at_home(r, body) && r->request->is_alive(r->request->arg, body);
}

/* The users of an attachment may be rescued later. If there are none, a sweep removes it. */
static bool has_lost_item(struct rescue *r, const struct extent *e)
{
	struct bytes description;
	struct pack_key end;

	if (e->stream == PACK_ATTACHMENTS)
		return !catalog_seek(r->job.t, (struct pack_key){ e->stream, e->owner, e->last }, &end, &description) ||
		       end.owner != e->owner || end.key != e->last;
	for (size_t i = 0; e->stream == PACK_MESSAGES && i < e->item_count; i++) {
		if (is_body_lost(r, e->items[i].key))
			return true;
	}
	return false;
}

/* Damaged blocks are copied too, and are repaired like any others. */
static void rescue_extent(struct rescue *r, struct extent *e)
{
	struct pack_job *j = &r->job;
	struct buffer stored = { 0 };

	j->is_failed = !pack_read_extent(j->packs->dir, e, &stored, &j->why);
	if (e->stream == PACK_MESSAGES)
		e->owner = RESCUED_OWNER + (j->pack << RESCUED_PACK_SHIFT) + r->extents;
	r->extents++;
	pack_job_add(j, e, buffer_bytes(&stored));
	for (size_t i = 0; e->stream == PACK_MESSAGES && i < e->item_count; i++) {
		const lsn_t body = e->items[i].key;

		if (is_body_lost(r, body))
			catalog_put_home(j->t, body, &(struct catalog_home){ .owner = e->owner, .is_packed = true });
		else
			catalog_add_garbage(j->t, e->owner, body);
	}
	buffer_fini(&stored);
}

static void rescue_pack(struct rescue *r, uint64_t number)
{
	const char *dir = r->job.packs->dir;
	char *path = pack_path(dir, number);
	struct opened_pack pack;
	struct fault why;
	const bool is_readable = opened_pack_open(&pack, path, number, &why);

	for (size_t i = 0; is_readable && i < pack.count && !r->job.is_failed; i++) {
		struct extent *e = &pack.extents[i];

		if (!catalog_is_current(r->job.t, e) && !extent_is_erased(pack.fd, dir, e) && has_lost_item(r, e))
			rescue_extent(r, e);
	}
	if (r->extents > 0 && !r->job.is_failed)
		log_event(LOG_INFO, "store.pack.rescued", LOG_STR("file", path), LOG_U64("extents", r->extents));
	opened_pack_close(&pack);
	free(path);
}

bool packs_rescue(struct packs *p, struct pack_reclaim *request, struct fault *why)
{
	struct rescue r = { .request = request };
	struct catalog_pack row;
	uint64_t from, to;

	if (!pack_job_begin(&r.job, p, &(struct pack_job_options){ 0 }, why))
		return false;
	from = catalog_number(r.job.t, RESCUE_FROM);
	to = catalog_number(r.job.t, RESCUE_TO);
	if ((request->is_done = from == 0)) {
		pack_job_cancel(&r.job);
		return true;
	}
	for (size_t n = 0; from != 0 && n < RESCUE_STEP_PACKS && r.extents == 0; n++) {
		from = catalog_next_pack(r.job.t, from, &row) && row.id <= to ? row.id + 1 : 0;
		if (from != 0)
			rescue_pack(&r, row.id);
	}
	catalog_put_number(r.job.t, RESCUE_FROM, from);
	catalog_put_number(r.job.t, RESCUE_TO, from != 0 ? to : 0);
	request->written = pack_job_size(&r.job);
	request->has_rescued = r.extents > 0;
	extent_fini(&r.home);
	return pack_job_commit(&r.job, why);
}
