/* store_compact.c - see store_compact.h. It chooses the step of each run; compact_private.h lists the steps. */
#include "store_compact.h"

#include <assert.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "compact_private.h"
#include "compression.h"
#include "file.h"
#include "index.h"
#include "pack_cache.h"
#include "store_fill.h"
#include "store_level.h"
#include "store_room.h"

#define SPARE_SEGMENTS 8 /* of free space that packing needs to work at its best */

static struct compaction *compaction_of(struct store *s)
{
	if (s->transfer->compaction == NULL) {
		s->transfer->compaction = must_calloc(1, sizeof(struct compaction));
		s->transfer->compaction->jobs_since_reclaim = RECLAIM_AFTER_JOBS;
	}
	return s->transfer->compaction;
}

void store_compaction_drop(struct store *s)
{
	struct compaction *c = s->transfer->compaction;

	if (c == NULL)
		return;
	segment_free(c->made);
	summaries_fini(&c->summarizing);
	buffer_fini(&c->stripping.bodies);
	free(c->old);
	free(c->epochs);
	free(c->queue);
	number_set_fini(&c->damaged);
	number_set_fini(&c->kept);
	free(c);
	s->transfer->compaction = NULL;
}

bool store_is_compacting(const struct store *s)
{
	return s->transfer->compaction != NULL && s->transfer->compaction->is_running;
}

void store_note_replicated(struct store *s, lsn_t lsn)
{
	atomic_store(&s->transfer->replicated, lsn);
}

void store_set_pack_cache(uint64_t bytes, bool drains)
{
	pack_cache_set_draining(drains);
	pack_cache_set_limit(bytes);
}

void store_shrink_pack_cache(uint64_t now_ms)
{
	pack_cache_shrink(now_ms);
	compression_free_spares();
}

uint64_t compact_meta(struct store *s, const char *key)
{
	struct kv_txn *t = s->kv != NULL ? kv_read(s->kv, NULL) : NULL;
	uint64_t value = 0;

	if (t != NULL)
		(void)index_meta(t, key, &value);
	kv_end(&t);
	return value;
}

/* The end of the empty segments at the beginning of the journal. */
static lsn_t packed_to(const struct journal *j)
{
	size_t n = 0;

	while (n < j->count && segment_is_empty(j->segments[n]))
		n++;
	return n > 0 ? j->segments[n - 1]->last : 0;
}

/* ---- choosing a step ---- */

/* An urgent run may also be asked for just because one checkpoint has to suffice. */
bool compact_lacks_space(const struct store *s, const struct store_compact_options *o)
{
	struct file_space space;

	if (!o->is_urgent)
		return false;
	space = file_space(s->dir);
	return space.available < SPARE_SEGMENTS * s->journal.segment_size || space.inodes < SPARE_SEGMENTS;
}

static bool may_pack(struct store *s, const struct store_compact_options *o)
{
	return store_format_level(s) >= STORE_LEVEL_PACKS && (o->may_convert || compact_meta(s, INDEX_CONVERTING) == 0);
}

/* Summaries tell the mailbox of each body, so they are made before the bodies are packed. */
static bool needs_flush(struct store *s, const struct compaction *c, const struct store_compact_options *o)
{
	const lsn_t flushed = c->summarizing.flushed_to;

	return !compact_lacks_space(s, o) && (flushed < packing_next(s, o) || flushed < recent_next(s, o) ||
	                                      (o->is_thorough && flushed < o->erase_to));
}

static enum compact_step choose_packing(struct store *s, struct compaction *c, const struct store_compact_options *o)
{
	/* Dropping dead entries needs less room than packing. */
	if ((c->has_packing_failed || compact_lacks_space(s, o)) && segments_want_run(s, o))
		return STEP_SEGMENTS;
	if (needs_flush(s, c, o))
		return STEP_SUMMARIES;
	if (s->tidy.stripping.to == 0 && packed_to(&s->journal) > compact_meta(s, INDEX_STRIPPED) &&
	    (c->step != STEP_STRIP || packing_next(s, o) == 0))
		return STEP_STRIP;
	if (packing_next(s, o) != 0)
		return STEP_PACK;
	return recent_next(s, o) != 0 ? STEP_RECENT : STEP_NONE;
}

static enum compact_step choose_step(struct store *s, struct compaction *c, const struct store_compact_options *o)
{
	const bool packs = may_pack(s, o);
	const bool has_summaries = packs && !compact_lacks_space(s, o) &&
	                           summaries_are_due(s, &c->summarizing, o->now_ms);
	const bool has_sweep = sweep_is_due(s, c, o);
	enum compact_step step;

	if (has_summaries && c->step != STEP_SUMMARIES)
		return STEP_SUMMARIES;
	if (s->packs->catalog != NULL && c->jobs_since_reclaim >= RECLAIM_AFTER_JOBS && o->now_ms >= c->reclaim_ms)
		return STEP_RECLAIM;
	step = packs ? choose_packing(s, c, o) : segments_want_run(s, o) ? STEP_SEGMENTS : STEP_NONE;
	/* A sweep must not wait for the end of a long conversion, or for a step that keeps failing. */
	if (has_sweep && (step == STEP_NONE || (c->step != STEP_SWEEP && (!o->is_thorough || !c->is_ok))))
		return STEP_SWEEP;
	if (step != STEP_NONE)
		return step;
	if (has_summaries)
		return STEP_SUMMARIES;
	return packs && extending_is_due(s, c, o) ? STEP_EXTEND : STEP_NONE;
}

/* It may have been repaired, or its message may have been removed. */
static void forget_old_damage(struct store *s, struct compaction *c, const struct store_compact_options *o)
{
	const uint64_t repaired = atomic_load(&s->repaired);

	if (repaired == c->repaired && o->erase_to <= c->damage_erasure)
		return;
	if (c->kept.count > 0) {
		c->queue_count = c->queue_at = 0;
		c->must_survey = true;
	}
	if (c->unswept.kind != FAULT_NONE)
		c->sweep.erased_to = 0;
	number_set_fini(&c->damaged);
	number_set_fini(&c->kept);
	c->has_unreadable_segment = false;
	c->kept_names = c->unswept = s->transfer->damage = (struct fault){ 0 };
	s->transfer->has_damage = false;
	c->repaired = repaired;
	c->damage_erasure = o->erase_to > c->damage_erasure ? o->erase_to : c->damage_erasure;
}

bool store_wants_compaction(struct store *s, const struct store_compact_options *o)
{
	const lsn_t replicated = atomic_load(&s->transfer->replicated);
	struct compaction *c = compaction_of(s);
	enum compact_step step;

	if (s->is_failed || c->is_running || replicated < c->asked || store_is_filling(s))
		return false;
	forget_old_damage(s, c, o);
	step = choose_step(s, c, o);
	/* The first run takes the reserve, while there is room. */
	if (step == STEP_SEGMENTS || (step == STEP_NONE && c->began_ns == 0 && s->journal.count > 1))
		return replicated >= store_applied_lsn(s);
	return step != STEP_NONE && (step != STEP_PACK || replicated >= packing_next(s, o));
}

bool store_compaction_is_complete(struct store *s, const struct store_compact_options *o)
{
	struct compaction *c = compaction_of(s);

	if (s->is_failed || c->is_running)
		return false;
	forget_old_damage(s, c, o);
	return s->tidy.stripping.to == 0 && choose_step(s, c, o) == STEP_NONE;
}

/* ---- a run ---- */

void store_compact_begin(struct store *s, const struct store_compact_options *o)
{
	struct compaction *c = compaction_of(s);

	assert(!c->is_running);
	forget_old_damage(s, c, o);
	c->o = *o;
	c->step = choose_step(s, c, o);
	c->is_running = true;
	c->lacks_space = compact_lacks_space(s, o);
	c->needs_reserve = s->journal.count > 1;
	c->began_ns = clock_mono_ns();
	c->what = (struct store_compacted){ 0 };
	c->older = s->transfer->checkpoints.older;
	c->packed_to = packed_to(&s->journal);
	if (c->step == STEP_SUMMARIES)
		summaries_begin(s, &c->summarizing, needs_flush(s, c, o), o->now_ms);
	else if (c->step == STEP_SEGMENTS || c->step == STEP_PACK)
		segments_begin(s, c);
	else if (c->step == STEP_SWEEP)
		sweep_begin(s, c);
}

static bool run_step(struct store *s, struct compaction *c)
{
	bool is_done;

	switch (c->step) {
	case STEP_SEGMENTS:
		return segments_step(s, c);
	case STEP_SUMMARIES:
		return summaries_step(s, c);
	case STEP_PACK:
		return packing_step(s, c);
	case STEP_RECENT:
		return recent_step(s, c);
	case STEP_STRIP:
		return stripping_step(s, c);
	case STEP_RECLAIM:
		return reclaiming_step(s, c, c->lacks_space, &is_done);
	case STEP_SWEEP:
		return sweep_step(s, c);
	case STEP_EXTEND:
		return extending_step(s, c);
	case STEP_NONE:
		break;
	}
	return true;
}

void store_compact_run(struct store *s)
{
	struct compaction *c = s->transfer->compaction;

	if (c->needs_reserve)
		store_take_compaction_reserve(s);
	c->is_ok = run_step(s, c);
	if (c->needs_reserve)
		store_take_compaction_reserve(s);
}

bool store_compact_done(struct store *s, struct store_compacted *what_r, struct fault *why)
{
	struct compaction *c = s->transfer->compaction;

	c->is_running = false;
	*what_r = c->what;
	s->transfer->is_held = c->is_held;
	s->transfer->has_damage = c->has_unreadable_segment || c->unswept.kind != FAULT_NONE;
	s->transfer->damage = c->unswept.kind != FAULT_NONE ? c->unswept : c->kept_names;
	if (c->older == 0)
		s->transfer->checkpoints.older = 0;
	if (c->step == STEP_PACK)
		c->has_packing_failed = !c->is_ok;
	if (!c->is_ok) {
		*why = c->why;
		return false;
	}
	if (c->made != NULL)
		journal_replace(&s->journal, c->made);
	c->made = NULL;
	if (c->stripping.to != 0) {
		s->tidy.stripping = c->stripping;
		c->stripping = (struct store_stripping){ 0 };
		store_tidy_index(s, c->o.may_convert);
	}
	return true;
}

void store_pack_stats(struct store *s, struct store_pack_stats *st)
{
	struct packs_size messages = { 0 }, summaries = { 0 };

	if (s->packs != NULL)
		packs_get_size(s->packs, &messages, &summaries);
	*st = (struct store_pack_stats){ .packs = messages.files,
		                         .pack_bytes = messages.bytes,
		                         .summary_packs = summaries.files,
		                         .summary_bytes = summaries.bytes,
		                         .converting_to = compact_meta(s, INDEX_CONVERTING),
		                         .is_held = s->transfer->is_held,
		                         .has_damage = s->transfer->has_damage,
		                         .damage = s->transfer->damage };
	for (size_t i = 0; i < s->journal.count; i++) {
		const struct segment *of = s->journal.segments[i];
		const uint64_t bytes = segment_is_empty(of) ? 0 : of->used;

		st->unpacked_bytes += bytes;
		st->unconverted_bytes += of->first <= st->converting_to ? bytes : 0;
	}
}

uint64_t store_mail_bytes(struct store *s)
{
	struct store_pack_stats stats;

	store_pack_stats(s, &stats);
	return stats.unpacked_bytes + stats.pack_bytes;
}

uint64_t store_segment_size(const struct store *s)
{
	return s->journal.fitted_size;
}

uint64_t store_journal_bytes_from(struct store *s, lsn_t lsn)
{
	return journal_bytes_from(&s->journal, lsn);
}
