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

/* What a round has left out does not count towards the next one. */
static lsn_t recent_seen(struct store *s, const struct recent_packing *r)
{
	const lsn_t done = recent_done(s);

	return r->finished > done ? r->finished : done;
}

static bool has_room_for_copies(const struct store *s, uint64_t bytes)
{
	const struct file_space space = file_space(s->dir);

	return space.available >= bytes + RECENT_SPARE_SEGMENTS * s->journal.segment_size &&
	       space.inodes >= RECENT_SPARE_SEGMENTS;
}

static bool is_round_worthwhile(struct store *s, const struct recent_packing *r, const struct store_compact_options *o)
{
	const uint64_t waiting = journal_bytes_from(&s->journal, recent_seen(s, r) + 1);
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

bool recent_is_enabled(const struct store_compact_options *o)
{
	return o->recent_min != 0 && !o->is_urgent && o->erase_to == 0;
}

lsn_t recent_next(struct store *s, const struct store_compact_options *o)
{
	struct recent_packing *r = &s->transfer->compaction->recent;

	if (!recent_is_enabled(o))
		return r->target = 0;
	if (r->target != 0 && (r->target <= recent_done(s) || r->target > store_applied_lsn(s)))
		r->target = 0;
	if (r->sampled_ms != 0 && o->now_ms < r->sampled_ms + SAMPLE_MS)
		return r->target;
	if (r->sampled_ms != 0 && r->target == 0 && last_settled(s, o) > recent_seen(s, r) &&
	    is_round_worthwhile(s, r, o))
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

/* The commit that entry LSN records; 0: it cannot be read. A rebuilt index reaches only recorded commits, and a backup
 * refuses packs that are ahead of the index. So a round leaves out the last turn. */
static lsn_t recorded_commit(struct store *s, lsn_t lsn)
{
	struct journal_reader entry;
	struct journal_pin pin;
	bool is_read;

	journal_pin(&s->journal, &pin);
	is_read = journal_reader_open(&entry, &s->journal, lsn, 0, true, NULL);
	journal_unpin(&s->journal, &pin);
	return is_read && entry.header.committed <= lsn ? entry.header.committed : 0;
}

/* A body that cannot be read is left to the repair of the journal, and is packed when its segment is old. */
static bool pack_recent_to(struct store *s, struct compaction *c, lsn_t last)
{
	const lsn_t first = recent_done(s) + 1;
	lsn_t failed = 0;
	struct buffer bodies = { 0 };
	bool is_committed = false, ok = list_recent_bodies(s, c, first, &last, &bodies);

	store_omit_packed(s, &bodies, &s->transfer->is_stopping);
	if (bodies.n > 0)
		journal_request(&s->journal, first, last);
	ok = ok && compact_pack_list(s, c, &bodies, last, &failed, &is_committed);
	if (failed != 0)
		store_note_suspect(s, failed);
	if (ok && is_committed)
		atomic_store(&s->packs->recent, last);
	else
		c->recent.target = 0;
	ok = ok && (!is_committed || summaries_merge(s, c, (const void *)bodies.p, bodies.n / sizeof(lsn_t)));
	buffer_fini(&bodies);
	return ok;
}

bool recent_step(struct store *s, struct compaction *c)
{
	const lsn_t last = recorded_commit(s, c->recent.target);

	/* Other partitions may have used the room since the round began. */
	if (last <= recent_done(s))
		c->recent.finished = c->recent.target;
	else if (has_room_for_copies(s, 0))
		return pack_recent_to(s, c, last);
	c->recent.target = 0;
	return true;
}
