/* compact_sweep.c - removing from the packs what nothing refers to any more, in phases of many bounded steps.
 *
 * The catalog's homes are compared with the index's bodies, which are both in the order of LSNs. The dead ones are
 * noted as garbage, in the order of their extents, which are then written again. Unused attachments and summaries
 * follow. A sweep that is interrupted starts again from its beginning. */
#include <time.h>

#include "compact_private.h"
#include "file.h"
#include "index.h"
#include "number_set.h"
#include "store_pack.h"

#define SWEEP_ROWS 100000 /* that one step looks at */
#define SWEEP_SUMMARY_CHANGES 20000
#define RENEWAL_PAUSE_MS 60000
#define HELD_PAUSE_NS 100000000
#define DEAD_SHARE 8 /* unless it erases, a sweep skips extents in which fewer than one item in so many is dead */

/* Each RENEW entry outdates all summaries, and they come in long series, so the sweep waits for a pause. */
static bool has_outdated_summaries(struct store *s, struct compaction *c, uint64_t now_ms)
{
	const lsn_t renewal = compact_meta(s, INDEX_RENEWAL);

	if (renewal != c->renewal) {
		c->renewal = renewal;
		c->renewal_ms = now_ms;
	}
	return renewal != 0 && renewal != c->sweep.renewal && now_ms >= c->renewal_ms + RENEWAL_PAUSE_MS &&
	       renewal != packs_number(s->packs, PACKS_REVISED);
}

bool sweep_is_due(struct store *s, struct compaction *c, const struct store_compact_options *o)
{
	const struct sweep *w = &c->sweep;
	struct packs_size messages, summaries;
	const uint64_t least = segments_least_garbage(s, o->is_urgent);
	uint64_t share;

	if (s->packs->catalog == NULL)
		return false;
	if (w->phase != SWEEP_IDLE || w->erased_to < o->erase_to || (o->is_thorough && w->merged_to < o->erase_to))
		return true;
	if (has_outdated_summaries(s, c, o->now_ms) && !compact_lacks_space(s, o))
		return true;
	packs_get_size(s->packs, &messages, &summaries);
	share = o->is_urgent ? 0 : messages.live / 16;
	return s->freed - w->freed > (share > least ? share : least);
}

void sweep_begin(struct store *s, struct compaction *c)
{
	struct sweep *w = &c->sweep;

	/* An extent that did not fit on the disk may fit without the messages that have been removed since. */
	if (w->phase != SWEEP_IDLE && !(w->has_failed && s->freed - w->freed > segments_least_garbage(s, true)))
		return;
	*w = (struct sweep){ .phase = SWEEP_HOMES,
		             .started_at = store_applied_lsn(s),
		             .renewal = compact_meta(s, INDEX_RENEWAL),
		             .erases = w->erased_to < c->o.erase_to || c->o.is_urgent,
		             .merges = c->o.is_thorough &&
		                       (c->summarizing.flushed_to >= c->o.erase_to || c->lacks_space),
		             .erased_to = w->erased_to,
		             .merged_to = w->merged_to,
		             .freed = s->freed };
	c->surveyed_freed = s->freed;
}

/* One step of a phase. It advances AT, and clears HAS_MORE at the end. */
struct sweep_step {
	struct store *store;
	struct compaction *c;
	struct pack_job job;
	struct pack_key at;
	bool has_more;
	size_t rows;
};

/* On a full disk, the step's pack has to fit into the reserve. */
static uint64_t sweep_step_bytes(const struct sweep_step *st)
{
	return st->c->lacks_space ? st->store->journal.fitted_size : st->store->journal.segment_size;
}

/* After a failure, a step takes only one extent. That may fit on the disk, and make room for the next. */
static bool has_room(const struct sweep_step *st)
{
	return st->has_more && !st->job.is_failed && st->rows < (st->c->sweep.has_failed ? 1 : SWEEP_ROWS) &&
	       pack_job_size(&st->job) < sweep_step_bytes(st) / 2;
}

static void fail_step(struct sweep_step *st)
{
	st->job.is_failed = true;
	st->job.why = st->c->why;
}

static void sweep_homes(struct sweep_step *st)
{
	struct kv_txn *t = compact_snapshot(st->store, st->c);
	struct index_body_finder finder = { 0 };
	const size_t garbage = catalog_count_garbage(st->job.t);

	if (t == NULL) {
		fail_step(st);
		return;
	}
	for (; has_room(st); st->rows++) {
		const lsn_t body = catalog_next_home(st->job.t, st->at.key);
		struct index_body b;

		st->has_more = body != 0 && body <= st->c->asked;
		if (st->has_more && index_find_body(t, &finder, body, &b) == KV_NOT_FOUND)
			catalog_discard(st->job.t, body);
		st->at.key = body + 1;
	}
	if (catalog_count_garbage(st->job.t) > garbage && catalog_number(st->job.t, PACKS_DROPPED) < st->c->asked)
		catalog_put_number(st->job.t, PACKS_DROPPED, st->c->asked);
	if (kv_has_failed(t))
		st->job.is_failed = !fault_set(&st->job.why, FAULT_OPERATOR,
		                               "%s/index: damaged; \"roost rebuild\" recreates it", st->store->dir);
	index_body_finder_end(&finder);
	kv_end(&t);
}

static bool has_strays(struct kv_txn *t)
{
	struct bytes description;
	struct pack_key end;

	return catalog_seek(t, (struct pack_key){ PACK_MESSAGES, SPARE_OWNER, 0 }, &end, &description) ||
	       catalog_end_before(t, (struct pack_key){ PACK_MESSAGES, 0, UINT64_MAX }, &end);
}

/* ST's position is a mailbox and the last UID that is done. False: the step has no room for all its messages. */
static bool return_strays_of(struct sweep_step *st, struct kv_txn *t)
{
	struct number_set bodies = { 0 };
	struct catalog_home home;
	struct index_scan scan;
	struct message m;
	uint64_t bytes = 0;
	bool fits = true;

	if (st->at.key >= UINT32_MAX)
		return true;
	index_scan_messages(t, st->at.owner, (uint32_t)st->at.key + 1, &scan);
	while (fits && index_next_message(&scan, &m)) {
		if (catalog_home(st->job.t, m.body, &home) && home.is_packed &&
		    (home.owner == 0 || home.owner >= SPARE_OWNER)) {
			number_set_add(&bodies, m.body);
			bytes += m.size;
		}
		st->at.key = m.uid;
		fits = ++st->rows < SWEEP_ROWS && bytes < sweep_step_bytes(st);
	}
	index_scan_close(&scan);
	number_set_sort(&bodies);
	if (bodies.count > 0)
		store_rehome_bodies(st->store, &st->job, st->at.owner, bodies.at, bodies.count);
	number_set_fini(&bodies);
	return fits;
}

/* Only the mailboxes tell where a body belongs, so all their messages are visited. */
static void return_strays(struct sweep_step *st)
{
	struct kv_txn *t;

	if (!(st->has_more = st->c->sweep.merges && !st->c->lacks_space && has_strays(st->job.t)))
		return;
	if ((t = compact_snapshot(st->store, st->c)) == NULL) {
		fail_step(st);
		return;
	}
	for (; has_room(st) && (st->at.owner == 0 || return_strays_of(st, t)); st->rows++) {
		st->at = (struct pack_key){ .owner = index_next_mailbox(t, st->at.owner) };
		st->has_more = st->at.owner != 0;
	}
	kv_end(&t);
}

static void note_blocked(struct sweep_step *st, const struct fault *why)
{
	st->c->sweep.is_blocked = true;
	st->c->sweep.blocked_why = *why;
}

/* Remove the garbage from ST's position up to LAST. E has those keys, or is empty. */
static void remove_garbage(struct sweep_step *st, const struct extent *e, uint64_t last)
{
	struct pack_changes changes = { .stream = PACK_MESSAGES, .owner = st->at.owner };
	struct buffer list = { 0 };
	struct fault why;

	for (struct pack_key at = st->at;
	     catalog_next_garbage(st->job.t, &at) && at.owner == changes.owner && at.key <= last; at.key++)
		buffer_add(&list, bytes_make(&(struct pack_change){ at.key, true }, sizeof(struct pack_change)));
	changes.at = (const void *)list.p;
	changes.count = list.n / sizeof(*changes.at);
	st->rows += changes.count;
	if (st->c->sweep.erases || changes.count * DEAD_SHARE >= e->item_count) {
		const size_t done = pack_job_apply(&st->job, &changes, &why);

		for (size_t i = 0; i < done; i++)
			catalog_forget_garbage(st->job.t,
			                       (struct pack_key){ PACK_MESSAGES, changes.owner, changes.at[i].key });
		if (done < changes.count)
			note_blocked(st, &why);
	}
	buffer_fini(&list);
}

static void sweep_messages(struct sweep_step *st)
{
	while (has_room(st) && (st->has_more = catalog_next_garbage(st->job.t, &st->at))) {
		struct pack_key end = st->at;
		struct extent e;

		if (catalog_extent(st->job.t, st->at, &e) == KV_OK && e.first <= st->at.key)
			end.key = e.last;
		else
			extent_fini(&e);
		remove_garbage(st, &e, end.key);
		extent_fini(&e);
		st->has_more = catalog_step_over(&st->at, end);
	}
}

/* Call VISIT for the extents of STREAM. */
static void sweep_extents(struct sweep_step *st, enum pack_stream stream,
                          void (*visit)(struct sweep_step *st, const struct extent *e))
{
	struct bytes description;
	struct pack_key end;

	st->at.stream = stream;
	while (has_room(st) && (st->has_more = catalog_seek(st->job.t, st->at, &end, &description))) {
		struct extent e;

		if (extent_read(description, &e))
			visit(st, &e);
		else if (stream == PACK_SUMMARIES)
			catalog_drop_description(st->job.t, end);
		st->rows += 1 + e.item_count;
		extent_fini(&e);
		st->has_more = catalog_step_over(&st->at, end);
	}
}

static void visit_attachment(struct sweep_step *st, const struct extent *e)
{
	if (!catalog_is_used(st->job.t, (struct attachment_id){ e->owner, e->first }))
		catalog_remove_extent(st->job.t, e);
}

static void visit_summaries(struct sweep_step *st, const struct extent *e)
{
	st->rows += summaries_revise(st->store, st->c, &st->job, e, false) * (SWEEP_ROWS / SWEEP_SUMMARY_CHANGES);
}

static void sweep_summaries(struct sweep_step *st)
{
	sweep_extents(st, PACK_SUMMARIES, visit_summaries);
	if (!st->has_more && catalog_number(st->job.t, PACKS_REVISED) != st->c->sweep.renewal)
		catalog_put_number(st->job.t, PACKS_REVISED, st->c->sweep.renewal);
}

static void merge_extents(struct sweep_step *st, enum pack_stream stream)
{
	st->at.stream = stream;
	for (st->has_more = st->c->sweep.merges; has_room(st); st->rows += DEAD_SHARE)
		st->has_more = pack_job_merge_next(&st->job, &st->at);
}

static void run_phase(struct sweep_step *st, enum sweep_phase phase)
{
	if (phase == SWEEP_HOMES)
		sweep_homes(st);
	else if (phase == SWEEP_STRAYS)
		return_strays(st);
	else if (phase == SWEEP_MESSAGES)
		sweep_messages(st);
	else if (phase == SWEEP_ATTACHMENTS)
		sweep_extents(st, PACK_ATTACHMENTS, visit_attachment);
	else if (phase == SWEEP_SUMMARIES)
		sweep_summaries(st);
	else
		merge_extents(st, phase == SWEEP_MERGE_MESSAGES ? PACK_MESSAGES : PACK_SUMMARIES);
}

/* A copy in progress may still need what has died since it began. */
static bool removes_messages(enum sweep_phase phase)
{
	return phase == SWEEP_MESSAGES || phase == SWEEP_ATTACHMENTS;
}

static bool commit_step(struct sweep_step *st, enum sweep_phase phase, bool *is_committed_r)
{
	struct compaction *c = st->c;
	const uint64_t rate = c->o.rate;
	int lock = removes_messages(phase) ? packs_exclude_holds(st->store->packs, &c->why) : -1;
	const uint64_t written = pack_job_size(&st->job);
	bool ok;

	*is_committed_r = false;
	if (removes_messages(phase) && lock < 0) {
		pack_job_cancel(&st->job);
		return c->is_held = c->why.kind == FAULT_TRANSIENT;
	}
	/* The pause for the rate comes after the lock is released. */
	c->o.rate = 0;
	ok = compact_job_commit(st->store, c, &st->job, is_committed_r);
	c->o.rate = rate;
	file_close(&lock);
	(void)segments_pace(st->store, c, written);
	return ok;
}

/* Damage does not fail a sweep, so that everything else is erased. */
static bool end_sweep(struct compaction *c)
{
	struct sweep *w = &c->sweep;

	w->phase = SWEEP_IDLE;
	if (w->erases)
		c->unswept = w->is_blocked ? w->blocked_why : (struct fault){ 0 };
	if (w->erases && w->is_blocked)
		(void)fault_context(&c->unswept, "expunged mail cannot be removed until this is repaired");
	w->erased_to = w->erases ? w->started_at : w->erased_to;
	w->merged_to = w->merges ? w->started_at : w->merged_to;
	return true;
}

/* A phase that has skipped an extent begins again, and finds only the garbage that is left. */
static void advance_sweep(struct sweep *w, const struct sweep_step *st)
{
	w->at = st->has_more ? st->at : (struct pack_key){ 0 };
	if (!st->has_more) {
		w->phase += !w->has_skipped;
		w->has_skipped = false;
	}
}

bool sweep_step(struct store *s, struct compaction *c)
{
	struct sweep *w = &c->sweep;
	struct sweep_step st = { .store = s, .c = c, .at = w->at, .has_more = true };
	/* An extent that does not fit even alone waits for the room that the others free. */
	const bool may_skip = w->has_failed && c->lacks_space && w->phase == SWEEP_MESSAGES;
	bool is_done;

	c->is_held = (removes_messages(w->phase) || w->phase == SWEEP_ERASE) && packs_are_held(s->packs);
	if (c->is_held) {
		(void)nanosleep(&(const struct timespec){ .tv_nsec = HELD_PAUSE_NS }, NULL);
		return true;
	}
	if (w->phase == SWEEP_ERASE)
		return reclaiming_step(s, c, w->erases, &is_done) && (!is_done || end_sweep(c));
	if (!compact_job_begin(s, c, &st.job, w->phase == SWEEP_SUMMARIES || w->phase == SWEEP_MERGE_SUMMARIES))
		return false;
	run_phase(&st, w->phase);
	w->has_failed = !commit_step(&st, w->phase, &is_done);
	w->has_skipped |= w->has_failed && may_skip;
	if (w->has_failed ? may_skip : is_done)
		advance_sweep(w, &st);
	return !w->has_failed;
}
