/* cleanup_steps.c - each step is called again until it finds nothing left to do, and then returns true. */
#include "cleanup_steps.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "archiver.h"
#include "clock.h"
#include "conversion.h"
#include "disk_space.h"
#include "erasure.h"
#include "flusher.h"
#include "log.h"
#include "maintenance.h"
#include "partition_files.h"
#include "reported_damage.h"
#include "snapshot_receive.h"
#include "store_archived.h"
#include "store_copy.h"
#include "store_erase.h"
#include "store_set.h"
#include "store_view.h"
#include "writer.h"
#include "writer_loads.h"

#define OBSTACLE_RETRY_MS 1000
#define FAILURE_RETRY_MS 10000
/* A stalled indexer tries again within this time, and discards an index that it cannot erase. */
#define SEARCH_PATIENCE_MS 40000
#define STALE_PATIENCE_MS 10000
#define STALE_MAILBOXES 1000
#define NOT_REPLICATED "another member has not received the last changes"

static void note_attempt(struct member_partition *p, const struct fault *failure)
{
	struct cleanup_progress *now = &cleanup_pass_of(p)->now;

	if (failure == NULL) {
		now->failure = (struct fault){ 0 };
		return;
	}
	if (strcmp(now->failure.what, failure->what) != 0 && !p->writer->is_stopping)
		log_event(LOG_WARNING, "driver.cleanup.delayed", LOG_FAULT(failure));
	now->failure = *failure;
	now->retry_ms = clock_mono_ms() + (failure->kind == FAULT_TRANSIENT ? OBSTACLE_RETRY_MS : FAILURE_RETRY_MS);
}

static void note_single_attempt(struct member_partition *p, const struct fault *failure)
{
	cleanup_pass_of(p)->now.has_run = failure == NULL;
	note_attempt(p, failure);
}

static bool wait_for_obstacle(struct cleanup_pass *pass, const char *obstacle)
{
	pass->now.obstacle = obstacle;
	return false;
}

static bool run_once(struct member_partition *p, maintenance_run_fn *run, maintenance_done_fn *done)
{
	if (cleanup_pass_of(p)->now.has_run)
		return true;
	maintenance_run(p, run, done);
	return false;
}

static uint64_t count_stale_messages(struct store_view *v)
{
	mailbox_id_t ids[STALE_MAILBOXES];
	struct fault ignored;
	const size_t count = store_view_stale_copies(v, ids, STALE_MAILBOXES);
	uint64_t messages = count; /* a mailbox may have only expunged ones */
	struct mailbox m;

	for (size_t i = 0; i < count; i++)
		messages += store_view_mailbox_by_id(v, ids[i], &m, &ignored) == STORE_OK ? m.exists : 0;
	return messages;
}

/* The master removes the copies that moves have left. There may be no master, so this waits only while they shrink. */
static bool step_moved_mail(struct member_partition *p, struct cleanup_pass *pass)
{
	const uint64_t now = clock_mono_ms();
	struct store_view *v;
	struct fault why;
	uint64_t messages;

	if (!writer_loads_deleted(p))
		return false;
	v = store_view_open(p->store, &why);
	note_attempt(p, v == NULL ? &why : NULL);
	if (v == NULL)
		return false;
	messages = count_stale_messages(v);
	store_view_close(&v);
	pass->has_skipped_moved_mail = messages > 0;
	if (messages != pass->now.stale_messages)
		pass->now.stalled_ms = now;
	pass->now.stale_messages = messages;
	pass->now.retry_ms = now + OBSTACLE_RETRY_MS;
	return messages == 0 || now >= pass->now.stalled_ms + STALE_PATIENCE_MS;
}

/* The following steps also cover what was journaled and released until the end of this one. */
static bool step_archive(struct member_partition *p, struct cleanup_pass *pass)
{
	if (store_archive(p->store) != NULL && !archiver_catch_up(p, &pass->archive_failure, &pass->now.obstacle))
		return false;
	pass->lsn = store_applied_lsn(p->store);
	erasure_begin(p);
	return true;
}

/* See cleanup_step_between_turns(). The command also wants the next segment to be small. */
static bool step_segment(struct member_partition *p, struct cleanup_pass *pass)
{
	pass->closed = pass->oldest_checkpoint = store_closed_lsn(p->store);
	return pass->now.has_run || (pass->purpose != FOR_COMMAND && pass->closed >= pass->lsn);
}

static bool step_delay(struct member_partition *p, struct cleanup_pass *pass)
{
	return pass->purpose != FOR_ERASURE || erasure_may_proceed(p);
}

static bool checkpoint_or_wait(struct member_partition *p, struct cleanup_pass *pass, maintenance_done_fn *done)
{
	if (!store_may_checkpoint(p->store))
		return wait_for_obstacle(pass, NOT_REPLICATED);
	maintenance_checkpoint(p, done);
	return false;
}

/* Both checkpoints are replaced if there are new entries. Otherwise step_prune() removes the older one. */
static bool step_checkpoint(struct member_partition *p, struct cleanup_pass *pass)
{
	const lsn_t applied = store_applied_lsn(p->store), newest = store_checkpoint_lsn(p->store);

	if (applied < pass->closed)
		return wait_for_obstacle(pass, "the last entries are not committed yet");
	if (newest >= pass->closed && (store_older_checkpoint(p->store) >= pass->closed || applied == newest))
		return true;
	return checkpoint_or_wait(p, pass, note_attempt);
}

/* Only the segments of the pass are exempt from journal_keep. */
static struct store_compact_options options_of_pass(struct member_partition *p, const struct cleanup_pass *pass)
{
	struct store_compact_options o = maintenance_options(p);

	o.unkept_to = pass->closed;
	o.needs_one_checkpoint = store_older_checkpoint(p->store) < pass->closed;
	o.erase_to = pass->lsn;
	o.is_thorough = pass->purpose == FOR_COMMAND && (o.may_convert || conversion_state(p) == CONVERSION_DONE);
	o.rate = pass->purpose == FOR_COMMAND ? 0 : o.rate;
	return o;
}

static bool step_compact(struct member_partition *p, struct cleanup_pass *pass)
{
	const struct store_compact_options o = options_of_pass(p, pass);
	struct store_pack_stats stats;
	bool is_complete;

	if (o.hold != 0 && o.hold <= pass->closed)
		return wait_for_obstacle(pass, "another member is catching up");
	if (pass->purpose != FOR_COMMAND && store_first_lsn(p->store) <= pass->closed && erasure_awaits_member(p))
		return wait_for_obstacle(pass, "another member may be restarting");
	if (reported_damage_is_busy(p))
		return wait_for_obstacle(pass, "damaged messages are being repaired");
	is_complete = store_compaction_is_complete(p->store, &o);
	store_pack_stats(p->store, &stats);
	if (pass->now.total < stats.unpacked_bytes)
		pass->now.total = stats.unpacked_bytes;
	pass->now.done = store_first_lsn(p->store) > pass->closed ? pass->now.total
	                                                          : pass->now.total - stats.unpacked_bytes;
	pass->has_converted = pass->has_converted || o.may_convert;
	pass->has_skipped_damage = stats.has_damage;
	pass->damage = stats.damage;
	if (is_complete)
		return !o.may_convert || stats.damage.kind != FAULT_NONE || pass->purpose == FOR_ERASURE;
	if (!store_wants_compaction(p->store, &o))
		return !store_is_replicated(p->store, store_applied_lsn(p->store)) &&
		       wait_for_obstacle(pass, NOT_REPLICATED);
	maintenance_compact(p, &o, note_attempt);
	return stats.is_held && wait_for_obstacle(pass, "a backup, a snapshot or a verification is reading the packs");
}

/* The checkpoints still have the index in its old form. */
static bool step_smaller_checkpoint(struct member_partition *p, struct cleanup_pass *pass)
{
	if (!pass->has_converted || pass->now.has_run)
		return true;
	pass->oldest_checkpoint = store_applied_lsn(p->store);
	return checkpoint_or_wait(p, pass, note_single_attempt);
}

static bool prune_checkpoint(struct member_partition *p, struct fault *why)
{
	return store_prune_run(p->store, why);
}

static void checkpoint_pruned(struct member_partition *p, const struct fault *failure)
{
	if (failure == NULL)
		store_prune_done(p->store);
	note_attempt(p, failure);
}

static bool step_prune(struct member_partition *p, struct cleanup_pass *pass)
{
	const lsn_t older = store_older_checkpoint(p->store);

	/* There is a second one again after the next change. */
	if (older == 0 && store_checkpoint_lsn(p->store) != 0)
		maintenance_want_checkpoint(p);
	if (older == 0 || older >= pass->oldest_checkpoint)
		return true;
	if (!store_is_replicated(p->store, store_checkpoint_lsn(p->store)))
		return wait_for_obstacle(pass, NOT_REPLICATED);
	maintenance_run(p, prune_checkpoint, checkpoint_pruned);
	return false;
}

static bool erase_index(struct member_partition *p, struct fault *why)
{
	return store_erase_index(p->store, false, why);
}

static bool erase_and_release_index(struct member_partition *p, struct fault *why)
{
	return store_erase_index(p->store, true, why);
}

static bool step_index(struct member_partition *p, struct cleanup_pass *pass)
{
	return run_once(p, pass->purpose == FOR_ERASURE ? erase_index : erase_and_release_index, note_single_attempt);
}

/* With search_index off, the files from before would never be updated. */
static bool remove_search_index(struct member_partition *p, struct fault *why)
{
	char *dir = must_printf("%s/search", p->dir);
	const bool ok = store_remove_tree(dir, 3, why);

	free(dir);
	return ok;
}

static bool step_search(struct member_partition *p, struct cleanup_pass *pass)
{
	const struct member_options *o = p->writer->o;
	struct search_cleanup search = { .lsn = pass->lsn,
		                         .compacts = pass->purpose == FOR_COMMAND,
		                         .is_new = !pass->now.has_run };
	struct fault why;

	if (o->events->clean_search_index == NULL || !o->events->clean_search_index(o->arg, p->writer->number, &search))
		return run_once(p, remove_search_index, note_single_attempt);
	pass->now.has_run = true;
	pass->now.done = search.done;
	pass->now.total = search.total;
	if (search.is_done || !search.is_stalled || search.is_new)
		return search.is_done;
	if (pass->now.stalled_ms == 0)
		pass->now.stalled_ms = clock_mono_ms();
	(void)fault_set(&why,
	                clock_mono_ms() < pass->now.stalled_ms + SEARCH_PATIENCE_MS ? FAULT_TRANSIENT : FAULT_OPERATOR,
	                "%s/search: cannot be written: the disk is nearly full or has failed", p->dir);
	note_attempt(p, &why);
	return false;
}

/* A replica removes an unfinished snapshot when it follows again, but one that became the master still has it. */
static bool step_incoming(struct member_partition *p, struct cleanup_pass *pass)
{
	if (replica_role(p->writer->core) != REPLICA_MASTER || store_incoming_begun(p->dir) == 0)
		return true;
	snapshot_receive_discard(p);
	pass->now.retry_ms = clock_mono_ms() + OBSTACLE_RETRY_MS;
	return false;
}

static bool step_record(struct member_partition *p, struct cleanup_pass *pass)
{
	if (pass->has_skipped_damage) {
		note_attempt(p, &pass->damage);
		return false;
	}
	if (!run_once(p, erasure_save, note_single_attempt))
		return false;
	erasure_end(p);
	return true;
}

/* See cleanup_step_between_turns(). */
static bool step_release(struct member_partition *p, struct cleanup_pass *pass)
{
	return pass->purpose != FOR_COMMAND || pass->now.has_run || disk_space_is_low(p);
}

static const struct {
	const char *name;
	bool (*run)(struct member_partition *p, struct cleanup_pass *pass);
} cleanup_steps[CLEANUP_END] = {
	[CLEANUP_NONE] = { "", NULL },
	[CLEANUP_MOVED_MAIL] = { "removing mail that has moved", step_moved_mail },
	[CLEANUP_ARCHIVE] = { "archiving", step_archive },
	[CLEANUP_SEGMENT] = { "closing the segment", step_segment },
	[CLEANUP_DELAY] = { "keeping the journal for backups and absent members", step_delay },
	[CLEANUP_CHECKPOINT] = { "writing a checkpoint", step_checkpoint },
	[CLEANUP_COMPACT] = { "packing", step_compact },
	[CLEANUP_SMALLER_CHECKPOINT] = { "writing a checkpoint", step_smaller_checkpoint },
	[CLEANUP_PRUNE] = { "removing the older checkpoint", step_prune },
	[CLEANUP_INDEX] = { "cleaning the index", step_index },
	[CLEANUP_SEARCH] = { "cleaning the search index", step_search },
	[CLEANUP_INCOMING] = { "removing an unfinished snapshot", step_incoming },
	[CLEANUP_RECORD] = { "finishing", step_record },
	[CLEANUP_RELEASE] = { "finishing", step_release },
};

const char *cleanup_step_name(enum cleanup_step step)
{
	return cleanup_steps[step].name;
}

bool cleanup_step_run(struct member_partition *p, struct cleanup_pass *pass)
{
	pass->now.obstacle = NULL;
	return cleanup_steps[pass->step].run(p, pass);
}

void cleanup_step_between_turns(struct member_partition *p, struct cleanup_pass *pass)
{
	struct fault why;

	if (pass->step == CLEANUP_SEGMENT && store_last_lsn(p->store) == store_durable_lsn(p->store)) {
		const bool had_failed = store_is_failed(p->store);

		note_single_attempt(p, store_close_segment(p->store, &why) ? NULL : &why);
		if (store_is_failed(p->store) && !had_failed)
			flusher_note_failure(p);
	} else if (pass->step == CLEANUP_RELEASE && !maintenance_is_busy(p)) {
		store_release_reserves(p->store);
		pass->has_released_reserves = pass->now.has_run = true;
	}
}
