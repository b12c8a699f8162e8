/* maintenance.c - the writer's loop chooses and begins a job, the maintenance thread runs it, and the loop ends it. No
 * turn waits for a job. */
#include "maintenance.h"

#include <stdlib.h>

#include "alloc.h"
#include "cleanup.h"
#include "clock.h"
#include "conversion.h"
#include "disk_space.h"
#include "flusher.h"
#include "journal_retention.h"
#include "link.h"
#include "log.h"
#include "snapshot_send.h"
#include "store_compact.h"
#include "store_copy.h"
#include "store_erase.h"
#include "store_tidy.h"
#include "thread.h"
#include "ticker.h"
#include "turn.h"
#include "writer.h"

/* After a job that failed; what made it fail (a full disk) may be repaired by then. */
#define RETRY_MS 60000
/* On a full disk somebody waits for it. */
#define RETRY_FULL_MS 2000
#define TRIM_MS 600000
/* Unused blocks leave the cache so slowly that decompressing all of them again takes about 0.1% of a core. */
#define CACHE_SHRINK_MS 1000
/* A member that has left the in-sync set has this long to return before a lack of space costs it the entries it needs.
 */
#define RETURN_MS 60000

enum maintenance_job { MAINTENANCE_IDLE, MAINTENANCE_CHECKPOINT, MAINTENANCE_COMPACTION, MAINTENANCE_OTHER };

/* A member's position when it was last in sync, as this member saw it. */
struct sync_position {
	lsn_t acked;
	uint64_t until_ms; /* the entries after it are kept */
};

struct maintenance {
	pthread_t thread;
	pthread_mutex_t lock; /* guards the next three */
	pthread_cond_t wake;
	enum maintenance_job job;
	bool is_stopping; /* set on the loop */

	/* Of the current job, which has them while it runs. */
	maintenance_run_fn *run; /* of MAINTENANCE_OTHER */
	maintenance_done_fn *done;
	bool is_ok;
	struct fault why;

	/* The loop's. */
	enum maintenance_job running; /* begun and not yet ended */
	enum maintenance_job last;    /* that was begun */
	bool wants_checkpoint;        /* as soon as may be */
	uint64_t began_ns;
	uint64_t trim_ms;          /* when the index's free pages are next counted */
	uint64_t shrink_ms;        /* when the pack cache is next shrunk */
	uint64_t not_before_ms[4]; /* of each job, after it failed; 0: its last run did not fail */
	bool is_urgent;            /* space was low, and not all that can be freed has been freed yet */
	lsn_t urgent_lsn;          /* the end of the closed segments when space was last low */
	struct sync_position positions[REPLICA_MEMBERS_MAX];
	struct journal_retention retention;
};

static void job_done(void *arg);

static void *maintenance_main(void *arg)
{
	struct member_partition *p = arg;
	struct writer *w = p->writer;
	struct maintenance *t = p->maintenance;
	enum maintenance_job job;

	(void)pthread_mutex_lock(&t->lock);
	for (;;) {
		while (t->job == MAINTENANCE_IDLE && !t->is_stopping)
			(void)pthread_cond_wait(&t->wake, &t->lock);
		/* What was begun is run, for it has to be ended; it does not take long now. */
		if (t->job == MAINTENANCE_IDLE)
			break;
		job = t->job;
		(void)pthread_mutex_unlock(&t->lock);
		if (job == MAINTENANCE_CHECKPOINT)
			store_checkpoint_run(p->store);
		else if (job == MAINTENANCE_COMPACTION)
			store_compact_run(p->store);
		else
			t->is_ok = t->run(p, &t->why);
		(void)pthread_mutex_lock(&t->lock);
		t->job = MAINTENANCE_IDLE;
		loop_post(w->loop, job_done, p);
	}
	(void)pthread_mutex_unlock(&t->lock);
	return NULL;
}

void maintenance_open(struct member_partition *p)
{
	struct maintenance *t = p->maintenance = must_calloc(1, sizeof(*t));

	(void)pthread_mutex_init(&t->lock, NULL);
	(void)pthread_cond_init(&t->wake, NULL);
	t->trim_ms = clock_mono_ms() + TRIM_MS;
}

void maintenance_free(struct member_partition *p)
{
	struct maintenance *t = p->maintenance;

	(void)pthread_cond_destroy(&t->wake);
	(void)pthread_mutex_destroy(&t->lock);
	free(t);
	p->maintenance = NULL;
}

bool maintenance_is_busy(const struct member_partition *p)
{
	return p->maintenance->running != MAINTENANCE_IDLE;
}

bool maintenance_cannot_compact(const struct member_partition *p)
{
	return p->maintenance->not_before_ms[MAINTENANCE_COMPACTION] != 0;
}

void maintenance_want_checkpoint(struct member_partition *p)
{
	p->maintenance->wants_checkpoint = true;
	ticker_soon(p->writer);
}

bool maintenance_start(struct member_partition *p, struct fault *why)
{
	return thread_start(&p->maintenance->thread, "maintenance", maintenance_main, p, why);
}

/* On the loop, which begins the jobs: so none is begun that nobody would run. */
static void stop_on_loop(void *arg)
{
	struct maintenance *t = arg;

	(void)pthread_mutex_lock(&t->lock);
	t->is_stopping = true;
	(void)pthread_cond_signal(&t->wake);
	(void)pthread_mutex_unlock(&t->lock);
}

void maintenance_stop(struct member_partition *p)
{
	struct writer *w = p->writer;
	struct maintenance *t = p->maintenance;

	/* In this order: what fails because of the second is found done after the first. */
	loop_post(w->loop, stop_on_loop, t);
	store_background_stop(p->store);
	(void)pthread_join(t->thread, NULL);
}

static void begin_job(struct member_partition *p, enum maintenance_job job, maintenance_done_fn *done)
{
	struct maintenance *t = p->maintenance;

	t->done = done;
	t->running = t->last = job;
	t->began_ns = clock_mono_ns();
	(void)pthread_mutex_lock(&t->lock);
	t->job = job;
	(void)pthread_cond_signal(&t->wake);
	(void)pthread_mutex_unlock(&t->lock);
}

/* JOB could not be done; not to be tried at once again. */
static void job_failed(struct member_partition *p, enum maintenance_job job, const struct fault *why)
{
	struct writer *w = p->writer;

	if (w->is_closed || p->maintenance->is_stopping)
		return;
	if (job == MAINTENANCE_CHECKPOINT)
		log_event(LOG_WARNING, "driver.checkpoint.failed", LOG_FAULT(why));
	else
		log_event(LOG_ERROR, "driver.compaction.failed", LOG_FAULT(why));
	p->maintenance->not_before_ms[job] = clock_mono_ms() + RETRY_MS;
	conversion_note_failure(p);
}

static bool end_checkpoint(struct member_partition *p, struct fault *why)
{
	if (!store_checkpoint_done(p->store, why))
		return false;
	log_event(LOG_INFO, "driver.checkpoint.made", LOG_U64("lsn", store_checkpoint_lsn(p->store)),
	          LOG_NS("dur", clock_mono_ns() - p->maintenance->began_ns));
	return true;
}

static bool end_compaction(struct member_partition *p, struct fault *why)
{
	struct store_compacted what;

	if (!store_compact_done(p->store, &what, why))
		return false;
	if (what.first != 0)
		log_event(LOG_INFO, "driver.journal.compacted", LOG_U64("first", what.first),
		          LOG_U64("last", what.last), LOG_U64("before", what.before), LOG_U64("after", what.after),
		          LOG_NS("dur", clock_mono_ns() - p->maintenance->began_ns));
	return true;
}

static void continue_cleanup(struct member_partition *p);

static void job_done(void *arg)
{
	struct member_partition *p = arg;
	struct maintenance *t = p->maintenance;
	const enum maintenance_job job = t->running;

	t->running = MAINTENANCE_IDLE;
	t->not_before_ms[job] = 0;
	if (job != MAINTENANCE_OTHER) {
		t->is_ok = job == MAINTENANCE_CHECKPOINT ? end_checkpoint(p, &t->why) : end_compaction(p, &t->why);
		if (!t->is_ok)
			job_failed(p, job, &t->why);
	}
	if (t->done == NULL || t->is_stopping || p->writer->is_closed)
		return;
	t->done(p, t->is_ok ? NULL : &t->why);
	continue_cleanup(p);
}

void maintenance_checkpoint(struct member_partition *p, maintenance_done_fn *done)
{
	struct fault why;

	p->maintenance->wants_checkpoint = false;
	if (store_checkpoint_begin(p->store, &why)) {
		begin_job(p, MAINTENANCE_CHECKPOINT, done);
		return;
	}
	job_failed(p, MAINTENANCE_CHECKPOINT, &why);
	if (done != NULL)
		done(p, &why);
}

void maintenance_compact(struct member_partition *p, const struct store_compact_options *o, maintenance_done_fn *done)
{
	store_compact_begin(p->store, o);
	begin_job(p, MAINTENANCE_COMPACTION, done);
}

void maintenance_run(struct member_partition *p, maintenance_run_fn *run, maintenance_done_fn *done)
{
	if (p->maintenance->is_stopping)
		return;
	p->maintenance->run = run;
	begin_job(p, MAINTENANCE_OTHER, done);
}

/* ---- choosing the next job ---- */

static bool may_try(const struct member_partition *p, enum maintenance_job job)
{
	return clock_mono_ms() >= p->maintenance->not_before_ms[job];
}

/* Only segments below a checkpoint can be compacted, so a low disk needs one behind its closed segments. */
static bool is_checkpoint_due(const struct member_partition *p)
{
	const struct maintenance *t = p->maintenance;
	bool is_wanted = t->wants_checkpoint || (t->is_urgent && store_checkpoint_lsn(p->store) < t->urgent_lsn);

	return may_try(p, MAINTENANCE_CHECKPOINT) &&
	       store_wants_checkpoint(p->store, is_wanted ? 0 : retention_checkpoint_distance(&t->retention, p));
}

/* The first entry that a connected member has not stored yet, or that a snapshot needs; 0: there is none. */
static lsn_t first_needed_lsn(const struct member_partition *p)
{
	const struct writer *w = p->writer;
	lsn_t hold = snapshot_send_first_wanted(p);

	for (size_t i = 0; hold != 0 && i < w->count; i++) {
		const lsn_t next = replica_acked(w->core, i) + 1;

		if (w->peers[i].link != NULL && w->peers[i].link->is_streaming && next < hold)
			hold = next;
	}
	return hold;
}

/* At the start of a term the master does not know the positions yet, and its predecessor may never report one. So a
 * replica that is in sync notes what it has applied, which the others have as well. */
void maintenance_note_positions(struct member_partition *p)
{
	const struct writer *w = p->writer;
	const bool is_master = replica_role(w->core) == REPLICA_MASTER;

	if (!is_master && (replica_in_sync(w->core) >> w->self & 1) == 0)
		return;
	for (size_t i = 0; i < w->count; i++) {
		const lsn_t acked = is_master ? replica_acked(w->core, i) : store_applied_lsn(p->store);

		if (i != w->self && (replica_in_sync(w->core) >> i & 1) != 0 && acked != 0)
			p->maintenance->positions[i] = (struct sync_position){ acked, clock_mono_ms() + RETURN_MS };
	}
}

/* Urgent compaction ignores journal_keep. A member that has just left probably has a disk that is as full as this one,
 * so it could not store the snapshot that it would then need. */
static lsn_t first_held_lsn(const struct member_partition *p)
{
	const struct writer *w = p->writer;
	lsn_t hold = first_needed_lsn(p);

	for (size_t i = 0; p->maintenance->is_urgent && i < w->count; i++) {
		const struct sync_position *at = &p->maintenance->positions[i];
		const lsn_t acked = replica_acked(w->core, i), next = (acked > at->acked ? acked : at->acked) + 1;

		if (clock_mono_ms() < at->until_ms && next <= store_closed_lsn(p->store) && (hold == 0 || next < hold))
			hold = next;
	}
	return hold;
}

struct store_compact_options maintenance_options(const struct member_partition *p)
{
	const struct config *config = p->writer->o->config;
	const bool is_urgent = p->maintenance->is_urgent;
	const uint64_t keep = retention_keep(&p->maintenance->retention, p);

	return (struct store_compact_options){ .keep = is_urgent ? 0 : keep,
		                               .hold = first_held_lsn(p),
		                               .rate = config_number(config, "compact_rate"),
		                               .is_urgent = is_urgent,
		                               .recent_min = config_number(config, "pack_recent"),
		                               .level = (int)config_number(config, "compression_level"),
		                               .now_ms = clock_mono_ms(),
		                               .may_convert = conversion_state(p) == CONVERSION_RUNNING };
}

static bool trim_index(struct member_partition *p, struct fault *why)
{
	return store_trim_index(p->store, why);
}

static void begin_regular_job(struct member_partition *p)
{
	struct maintenance *t = p->maintenance;
	const struct store_compact_options o = maintenance_options(p);
	const bool wants_checkpoint = is_checkpoint_due(p);
	const bool wants_compaction = !cleanup_is_compacting(p) && may_try(p, MAINTENANCE_COMPACTION) &&
	                              store_wants_compaction(p->store, &o);

	if (clock_mono_ms() >= t->trim_ms) {
		t->trim_ms = clock_mono_ms() + TRIM_MS;
		maintenance_run(p, trim_index, NULL);
	} else if (wants_compaction) {
		maintenance_compact(p, &o, NULL);
	} else if (wants_checkpoint) {
		maintenance_checkpoint(p, NULL);
	}
}

/* Checkpoints alternate with other jobs, because under much load one is always due. */
static void continue_cleanup(struct member_partition *p)
{
	if (p->maintenance->last != MAINTENANCE_CHECKPOINT && is_checkpoint_due(p))
		maintenance_checkpoint(p, NULL);
	else
		cleanup_advance(p);
}

void maintenance_between_turns(struct member_partition *p)
{
	if (!p->is_replacing && !p->maintenance->is_stopping)
		cleanup_between_turns(p);
}

/* This also covers a job that failed before space was found to be low. */
static void shorten_pauses(struct maintenance *t)
{
	const uint64_t latest_ms = clock_mono_ms() + RETRY_FULL_MS;

	for (enum maintenance_job job = MAINTENANCE_CHECKPOINT; job <= MAINTENANCE_OTHER; job++) {
		if (t->not_before_ms[job] > latest_ms)
			t->not_before_ms[job] = latest_ms;
	}
}

static void shrink_shared_cache(struct member_partition *p)
{
	if (p->writer->number != 0 || clock_mono_ms() < p->maintenance->shrink_ms)
		return;
	p->maintenance->shrink_ms = clock_mono_ms() + CACHE_SHRINK_MS;
	store_shrink_pack_cache(clock_mono_ms());
}

void maintenance_tick(struct member_partition *p)
{
	struct maintenance *t = p->maintenance;
	bool is_low = disk_space_is_low(p);

	shrink_shared_cache(p);
	retention_tick(&t->retention, p, is_low);
	maintenance_note_positions(p);
	store_note_replicated(p->store, replica_replicated(p->writer->core));
	store_tidy_index(p->store, conversion_state(p) == CONVERSION_RUNNING);
	if (is_low) {
		t->is_urgent = true;
		t->urgent_lsn = store_closed_lsn(p->store);
	}
	if (t->is_urgent)
		shorten_pauses(t);
	if (!turn_is_open(p) && !flusher_is_busy(p))
		maintenance_between_turns(p);
	if (!maintenance_is_busy(p) && !t->is_stopping)
		continue_cleanup(p);
	if (!maintenance_is_busy(p) && !t->is_stopping)
		begin_regular_job(p);
	/* Urgent compaction may leave only one checkpoint, which still refers to the messages that were removed. */
	if (t->is_urgent && t->last == MAINTENANCE_COMPACTION && !maintenance_is_busy(p))
		t->wants_checkpoint = true;
	if (!is_low && !maintenance_is_busy(p))
		t->is_urgent = false;
	/* The retries of a job that keeps failing must not hold up the other ways to free space. */
	disk_space_report(p, maintenance_is_busy(p) && t->not_before_ms[t->running] == 0);
}
