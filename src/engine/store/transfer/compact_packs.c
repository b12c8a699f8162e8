/* compact_packs.c - moving the bodies of old segments to a pack, and their structures out of the index.
 *
 * The pack and the catalog are synced before the segments are replaced. After a crash in between, the bodies are in
 * both places, as recent mail is. Such a copy is checked, and the body is packed again only if that fails. */
#include <fcntl.h>
#include <stdlib.h>
#include <time.h>

#include "alloc.h"
#include "compact_private.h"
#include "file.h"
#include "index.h"
#include "pack_reclaim.h"
#include "store_message.h"
#include "store_pack.h"
#include "store_recent.h"

#define REPLICATION_POLLS 3000 /* in all */
#define STALLED_POLLS 150      /* without progress */
#define REPLICATION_POLL_NS 20000000
#define STRIP_RECORDS 100000 /* of the index that one step looks at */
#define STRIP_BODIES 8000
#define REPACKED_BODIES 1000
#define HELD_RETRY_MS 10000

/* ---- what the steps share ---- */

bool compact_job_begin(struct store *s, struct compaction *c, struct pack_job *j, bool is_summary)
{
	const struct pack_job_options o = { .is_summary = is_summary,
		                            .level = c->o.level,
		                            .merge_size = c->lacks_space ? 0
		                                                         : PACKED_SEGMENTS * s->journal.segment_size,
		                            .split_size = c->lacks_space ? 0 : s->journal.segment_size / 2,
		                            .room = c->lacks_space ? s->transfer->reserve_path : NULL };

	return pack_job_begin(j, s->packs, &o, &c->why);
}

struct kv_txn *compact_snapshot(struct store *s, struct compaction *c)
{
	struct kv_txn *t = kv_read(s->kv, &c->why);

	if (t != NULL)
		(void)index_meta(t, "applied", &c->asked);
	return t;
}

/* A replica that lags is waited for while it advances, because the same job would fail again. If the position falls,
 * the roles have changed. */
static bool await_replication(struct store *s, lsn_t lsn)
{
	lsn_t seen = 0, now;

	for (int polls = 0, stalled = 0; (now = atomic_load(&s->transfer->replicated)) < lsn; polls++) {
		stalled = now == seen ? stalled + 1 : 0;
		if (now < seen || polls == REPLICATION_POLLS || stalled == STALLED_POLLS ||
		    atomic_load(&s->transfer->is_stopping))
			return false;
		seen = now;
		(void)nanosleep(&(const struct timespec){ .tv_nsec = REPLICATION_POLL_NS }, NULL);
	}
	return true;
}

bool compact_job_commit(struct store *s, struct compaction *c, struct pack_job *j, bool *is_committed_r)
{
	const uint64_t written = pack_job_size(j);

	*is_committed_r = j->is_failed || await_replication(s, c->asked);
	if (!*is_committed_r) {
		pack_job_cancel(j);
		return true;
	}
	if (j->o.is_summary && written > 0 && catalog_number(j->t, PACKS_SUMMARIZED) < c->asked)
		catalog_put_number(j->t, PACKS_SUMMARIZED, c->asked);
	if (j->o.is_summary && written > 0)
		extending_note_job(j);
	*is_committed_r = pack_job_commit(j, &c->why);
	c->jobs_since_reclaim += written == 0 ? 0 : j->o.is_summary ? 1 : RECLAIM_AFTER_JOBS;
	(void)segments_pace(s, c, written);
	return *is_committed_r;
}

bool compact_report_index(const struct store *s, struct compaction *c)
{
	return fault_set(&c->why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", s->dir);
}

/* ---- packing ---- */

bool segment_is_empty(const struct segment *s)
{
	return s->is_sparse && !s->is_absent && s->table_count == 0;
}

static bool is_left_alone(struct compaction *c, const struct segment *s)
{
	return s->is_absent || segments_is_damaged(c, s->first);
}

lsn_t packing_next(struct store *s, const struct store_compact_options *o)
{
	struct compaction *c = s->transfer->compaction;
	struct segment *const *at = s->journal.segments;

	for (size_t i = 0, n = segments_count_old(s, o); i < n; i++) {
		const bool follows_empty = i > 0 && segment_is_empty(at[i - 1]) && !is_left_alone(c, at[i - 1]);

		if (!is_left_alone(c, at[i]) && (!segment_is_empty(at[i]) || follows_empty))
			return at[i + 1]->first - 1;
	}
	return 0;
}

static bool is_old_empty(const struct old_segment *o)
{
	return o->is_sparse && !o->is_absent && o->entries == 0;
}

/* The first neighbours that are worth a step, with the empty ones around them. */
static struct run choose_run(const struct store *s, struct compaction *c)
{
	const uint64_t limit = c->lacks_space ? s->journal.fitted_size : PACKED_SEGMENTS * s->journal.segment_size;
	struct run r = { 0 };
	bool is_worthwhile = false;

	for (const struct old_segment *o = c->old; o < c->old + c->old_count; o++) {
		const bool is_excluded = o->is_absent || segments_is_damaged(c, o->first);

		if (is_worthwhile && (is_excluded || (!is_old_empty(o) && r.live + o->used > limit)))
			break;
		if (is_excluded) {
			r = (struct run){ 0 };
			continue;
		}
		is_worthwhile = is_worthwhile || !is_old_empty(o) || r.first != 0;
		r = (struct run){ r.first != 0 ? r.first : o->first, o->last, r.used + o->used,
			          r.live + (is_old_empty(o) ? 0 : o->used) };
	}
	return is_worthwhile ? r : (struct run){ 0 };
}

static bool list_live_bodies(struct store *s, struct compaction *c, const struct run *r, struct buffer *bodies)
{
	struct journal_pin pin;
	struct kv_txn *t;
	bool ok;

	journal_pin(&s->journal, &pin);
	ok = (t = compact_snapshot(s, c)) != NULL;
	for (const struct old_segment *o = c->old; ok && o < c->old + c->old_count && o->last <= r->last; o++) {
		struct index_scan scan;
		lsn_t lsn;

		if (o->first < r->first || is_old_empty(o))
			continue;
		index_scan_bodies(t, o->first, &scan);
		while (index_next_body(&scan, &lsn) && lsn <= o->last) {
			if (!o->is_sparse || store_is_in_journal(s, lsn))
				buffer_add(bodies, bytes_make(&lsn, sizeof(lsn)));
		}
		ok = index_scan_end(&scan) || compact_report_index(s, c);
	}
	kv_end(&t);
	journal_unpin(&s->journal, &pin);
	store_omit_packed(s, bodies, &s->transfer->is_stopping);
	/* They are read in the order of their mailboxes, which would be random for the disk. */
	if (bodies->n > 0)
		journal_request(&s->journal, r->first, r->last);
	return ok;
}

/* store_entry_source_fn that ends the job when the member stops. */
static bool read_own_entry(void *arg, lsn_t body, struct buffer *raw, struct fault *why)
{
	struct store *s = arg;

	return !atomic_load(&s->transfer->is_stopping) && store_own_entry(s, body, raw, why);
}

bool compact_pack_list(struct store *s, struct compaction *c, const struct buffer *bodies, lsn_t recent,
                       lsn_t *failed_r, bool *is_committed_r)
{
	struct pack_job j;
	struct fault why;

	*failed_r = 0;
	if (bodies->n == 0 && recent == 0) {
		*is_committed_r = await_replication(s, c->asked);
		return true;
	}
	if (!compact_job_begin(s, c, &j, false))
		return false;
	*failed_r = store_pack_bodies(s, &j, (const void *)bodies->p, bodies->n / sizeof(lsn_t), read_own_entry, s,
	                              &why);
	if (atomic_load(&s->transfer->is_stopping)) {
		pack_job_cancel(&j);
		return fault_set(&c->why, FAULT_TRANSIENT, "given up, as the member stops");
	}
	if (recent != 0)
		catalog_put_number(j.t, PACKS_RECENT, recent);
	c->what.after = pack_job_size(&j);
	if (!compact_job_commit(s, c, &j, is_committed_r))
		return false;
	if (*failed_r != 0)
		c->why = why;
	return true;
}

/* The pack may use up the reserve, and frees nothing unless the empty segment can be written after it. */
static bool hold_room_for_segment(const struct store *s, struct compaction *c)
{
	char *path = must_printf("%s/compact.new", s->journal.dir);
	int fd = file_open(path, O_WRONLY | O_CREAT, 0600, &c->why);
	const int error = fd >= 0 ? posix_fallocate(fd, 0, 2 * SEGMENT_HEADER) : 0;
	const bool ok = fd >= 0 && (error == 0 || fault_errno(&c->why, FAULT_OPERATOR, error, "%s", path));

	file_close(&fd);
	free(path);
	return ok;
}

bool packing_step(struct store *s, struct compaction *c)
{
	const struct run r = choose_run(s, c);
	struct buffer bodies = { 0 };
	bool is_committed = false;
	lsn_t failed = 0;
	const bool ok = r.first == 0 || ((!c->lacks_space || hold_room_for_segment(s, c)) &&
	                                 segments_check_checkpoint(s, c) && list_live_bodies(s, c, &r, &bodies) &&
	                                 compact_pack_list(s, c, &bodies, 0, &failed, &is_committed));

	/* No round of recent mail has done this for these bodies. A failure only leaves more extents. */
	if (ok && is_committed && recent_is_enabled(&c->o))
		(void)summaries_merge(s, c, (const void *)bodies.p, bodies.n / sizeof(lsn_t));
	buffer_fini(&bodies);
	/* The queue's runs would no longer fit the segments. */
	c->queue_count = c->queue_at = 0;
	c->must_survey = true;
	return ok && (!is_committed || segments_replace(s, c, &r, failed == 0));
}

/* ---- stripping ---- */

/* Sort the bodies after C->stripping.from that have a structure in the index: into the stripping if the pack has the
 * same, and otherwise into DIFFERENT. */
static bool sort_structures(struct store *s, struct compaction *c, struct kv_txn *t, struct kv_txn *catalog,
                            struct buffer *different)
{
	struct store_stripping *st = &c->stripping;
	struct index_scan scan;
	size_t records = 0;
	lsn_t lsn;

	st->to = c->packed_to;
	index_scan_bodies(t, st->from + 1, &scan);
	while (index_next_body(&scan, &lsn) && lsn <= c->packed_to) {
		struct catalog_home home;
		struct packed_structure packed = { .body = lsn };
		struct index_body b;

		if (records++ == STRIP_RECORDS || st->bodies.n == STRIP_BODIES * sizeof(packed) ||
		    different->n == REPACKED_BODIES * sizeof(lsn)) {
			st->to = lsn - 1;
			break;
		}
		if (!index_scanned_body(&scan, &b) || b.structure.n == 0 || catalog == NULL ||
		    !catalog_home(catalog, lsn, &home) || !home.is_packed)
			continue;
		packed.hash = store_structure_hash(b.structure);
		if (packed.hash == home.structure_hash)
			buffer_add(&st->bodies, bytes_make(&packed, sizeof(packed)));
		else
			buffer_add(different, bytes_make(&lsn, sizeof(lsn)));
	}
	return index_scan_end(&scan) || compact_report_index(s, c);
}

static bool list_structures(struct store *s, struct compaction *c, struct buffer *different)
{
	bool is_failed;
	struct kv_txn *catalog = packs_snapshot(s->packs, &is_failed, &c->why);
	struct kv_txn *t = is_failed ? NULL : compact_snapshot(s, c);
	bool ok = t != NULL;

	buffer_clear(&c->stripping.bodies);
	ok = ok && (index_meta(t, INDEX_STRIPPED, &c->stripping.from) == KV_OK || compact_report_index(s, c)) &&
	     sort_structures(s, c, t, catalog, different);
	kv_end(&t);
	kv_end(&catalog);
	return ok;
}

/* Bodies whose structure was renewed are packed again first. One that cannot be read keeps its structure. */
bool stripping_step(struct store *s, struct compaction *c)
{
	struct buffer different = { 0 };
	bool ok = list_structures(s, c, &different), is_committed = true;
	lsn_t failed = 0;

	if (ok && different.n > 0)
		ok = compact_pack_list(s, c, &different, 0, &failed, &is_committed);
	if (!ok || !is_committed || (different.n > 0 && failed == 0) || c->stripping.to <= c->stripping.from)
		c->stripping.to = 0;
	buffer_fini(&different);
	return ok;
}

/* ---- reclaiming ---- */

static bool is_in_index(void *arg, lsn_t body)
{
	return !store_is_body_gone(arg, body);
}

bool reclaiming_step(struct store *s, struct compaction *c, bool erases_all, bool *is_done_r)
{
	struct pack_reclaim r = { .pack_size = c->lacks_space ? 0 : s->journal.segment_size,
		                  .erases_all = erases_all,
		                  .is_alive = is_in_index,
		                  .arg = s };
	const bool ok = packs_reclaim(s->packs, &r, &c->why);

	*is_done_r = ok && r.is_done;
	c->is_held = r.is_held;
	if (r.has_rescued)
		c->sweep = (struct sweep){ 0 };
	if (r.is_held)
		c->reclaim_ms = c->o.now_ms + HELD_RETRY_MS;
	if (!ok || r.is_done)
		c->jobs_since_reclaim = 0;
	packs_measure(s->packs);
	(void)segments_pace(s, c, r.written);
	return ok;
}
