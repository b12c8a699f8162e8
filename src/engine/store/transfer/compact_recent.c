/* compact_recent.c - packing recent mail, whose segments stay (docs/internals/storage.md, "Recent mail").
 *
 * Larger rounds write larger extents, and so need fewer merges. A round therefore begins only when waiting gains
 * little: at the current rate, the unpacked part of the journal would take an hour to double. Under a steady load that
 * happens about once an hour, and after a burst within two samples. */
#include "compact_private.h"
#include "file.h"
#include "index.h"
#include "store_damage.h"
#include "store_recent.h"

#define SAMPLE_MS 30000
#define DOUBLING_MS 3600000
#define RECENT_STEP_BODIES 100000
#define RECENT_SPARE_SEGMENTS 16 /* of free space. The second copy must not be what fills a disk */

static lsn_t recent_done(struct store *s)
{
	const lsn_t packed = atomic_load(&s->packs->recent), old = journal_first_whole(&s->journal) - 1;

	return packed > old ? packed : old;
}

static bool has_room_for_copies(const struct store *s, uint64_t bytes)
{
	const struct file_space space = file_space(s->dir);

	return space.available >= bytes + RECENT_SPARE_SEGMENTS * s->journal.segment_size &&
	       space.inodes >= RECENT_SPARE_SEGMENTS;
}

static bool is_round_worthwhile(struct store *s, const struct recent_packing *r, const struct store_compact_options *o)
{
	const uint64_t waiting = journal_bytes_from(&s->journal, recent_done(s) + 1);
	const uint64_t grown = s->journal.flushed_bytes - r->sampled_bytes;

	return waiting >= o->recent_min && grown * DOUBLING_MS / (o->now_ms - r->sampled_ms) <= waiting &&
	       has_room_for_copies(s, waiting);
}

/* The last entry that all members have, and that no snapshot still has to send. */
static lsn_t last_settled(struct store *s, const struct store_compact_options *o)
{
	const lsn_t applied = store_applied_lsn(s), replicated = atomic_load(&s->transfer->replicated);
	const lsn_t last = applied < replicated ? applied : replicated;

	return o->hold != 0 && o->hold <= last ? o->hold - 1 : last;
}

lsn_t recent_next(struct store *s, const struct store_compact_options *o)
{
	struct recent_packing *r = &s->transfer->compaction->recent;

	if (o->recent_min == 0 || o->is_urgent || o->erase_to != 0)
		return r->target = 0;
	if (r->target != 0 && (r->target <= recent_done(s) || r->target > store_applied_lsn(s)))
		r->target = 0;
	if (r->sampled_ms != 0 && o->now_ms < r->sampled_ms + SAMPLE_MS)
		return r->target;
	if (r->sampled_ms != 0 && r->target == 0 && last_settled(s, o) > recent_done(s) && is_round_worthwhile(s, r, o))
		r->target = last_settled(s, o);
	r->sampled_ms = o->now_ms;
	r->sampled_bytes = s->journal.flushed_bytes;
	return r->target;
}

/* The live bodies from FIRST to *LAST, which is lowered if they are too many for one step. */
static bool list_recent_bodies(struct store *s, struct compaction *c, lsn_t first, lsn_t *last, struct buffer *bodies)
{
	struct kv_txn *t = compact_snapshot(s, c);
	struct index_scan scan;
	struct index_body b;
	uint64_t bytes = 0;
	lsn_t lsn;
	bool ok;

	if (t == NULL)
		return false;
	index_scan_bodies(t, first, &scan);
	while (index_next_body(&scan, &lsn) && lsn <= *last) {
		buffer_add(bodies, bytes_make(&lsn, sizeof(lsn)));
		bytes += index_scanned_body(&scan, &b) ? b.stored : 0;
		if (bytes >= PACKED_SEGMENTS * s->journal.segment_size || bodies->n == RECENT_STEP_BODIES * sizeof(lsn))
			*last = lsn;
	}
	ok = index_scan_end(&scan) || compact_report_index(s, c);
	kv_end(&t);
	return ok;
}

/* A body that cannot be read is left to the repair of the journal, and is packed when its segment is old. */
bool recent_step(struct store *s, struct compaction *c)
{
	const lsn_t first = recent_done(s) + 1;
	lsn_t last = c->recent.target, failed = 0;
	struct buffer bodies = { 0 };
	bool is_committed = false, ok = list_recent_bodies(s, c, first, &last, &bodies);

	store_omit_packed(s, &bodies, &s->transfer->is_stopping);
	if (bodies.n > 0)
		journal_request(&s->journal, first, last);
	ok = ok && compact_pack_list(s, c, &bodies, last, &failed, &is_committed);
	buffer_fini(&bodies);
	if (failed != 0)
		store_note_suspect(s, failed);
	if (ok && is_committed)
		atomic_store(&s->packs->recent, last);
	else
		c->recent.target = 0;
	return ok;
}
