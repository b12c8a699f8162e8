/* cleanup.c - chooses the pass, advances it through its steps (cleanup_steps.h), and reports to `roost compact`. */
#include "cleanup.h"

#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "archiver.h"
#include "cleanup_steps.h"
#include "clock.h"
#include "compact_request.h"
#include "conversion.h"
#include "disk_space.h"
#include "erasure.h"
#include "log.h"
#include "maintenance.h"
#include "pack_repair.h"
#include "snapshot_receive.h"
#include "store_copy.h"
#include "store_erase.h"
#include "store_gap.h"
#include "ticker.h"
#include "writer.h"

#define REQUEST_POLL_MS 200
/* A pass that has met damage is repeated, because it may have been repaired. It first pauses for this time, plus a
 * multiple of its duration. */
#define DAMAGE_PAUSE_NS (600 * 1000000000ull)
#define DAMAGE_PAUSE_FACTOR 10

static const char *const purpose_names[] = {
	[FOR_ERASURE] = "erasure", [FOR_CONVERSION] = "conversion", [FOR_COMMAND] = "compact"
};

struct cleanup {
	struct cleanup_pass pass;
	int request; /* of `roost compact`; -1: none */
	uint64_t poll_ms;
	bool lacks_reserves;
	char activity[COMPACT_TEXT_SIZE];
};

void cleanup_open(struct member_partition *p)
{
	p->cleanup = must_calloc(1, sizeof(*p->cleanup));
	p->cleanup->request = -1;
}

void cleanup_free(struct member_partition *p)
{
	compact_request_end(p->dir, &p->cleanup->request);
	free(p->cleanup);
	p->cleanup = NULL;
}

struct cleanup_pass *cleanup_pass_of(struct member_partition *p)
{
	return &p->cleanup->pass;
}

static void begin_pass(struct member_partition *p, enum cleanup_purpose purpose)
{
	archiver_cancel_catch_up(p);
	p->cleanup->pass = (struct cleanup_pass){ .purpose = purpose,
		                                  .step = purpose == FOR_COMMAND ? CLEANUP_MOVED_MAIL : CLEANUP_SEGMENT,
		                                  .lsn = store_applied_lsn(p->store),
		                                  .began_ns = clock_mono_ns() };
	erasure_begin(p);
	log_event(LOG_INFO, "driver.cleanup.started", LOG_STR("for", purpose_names[purpose]),
	          LOG_U64("lsn", p->cleanup->pass.lsn));
}

/* FAILURE is NULL if the command has succeeded. */
static void end_command(struct member_partition *p, const char *failure)
{
	struct cleanup *c = p->cleanup;

	compact_request_report(c->request, failure == NULL ? COMPACT_DONE : COMPACT_FAILED,
	                       failure == NULL ? "" : failure);
	compact_request_end(p->dir, &c->request);
	archiver_cancel_catch_up(p);
	if (c->pass.purpose == FOR_COMMAND)
		c->pass = (struct cleanup_pass){ 0 };
}

static void finish_pass(struct member_partition *p)
{
	struct cleanup *c = p->cleanup;
	char *unpacked = must_printf("the mail was not packed, because %s", conversion_obstacle(p));

	log_event(LOG_INFO, "driver.cleanup.finished", LOG_STR("for", purpose_names[c->pass.purpose]),
	          LOG_U64("lsn", c->pass.lsn), LOG_NS("dur", clock_mono_ns() - c->pass.began_ns));
	c->lacks_reserves = c->lacks_reserves || c->pass.has_released_reserves;
	if (c->pass.purpose == FOR_COMMAND && pack_repair_lacks_packs(p))
		end_command(p, "packs are missing, so some messages cannot be read: roost verify");
	else if (c->pass.purpose == FOR_COMMAND && c->pass.damage.kind != FAULT_NONE)
		end_command(p, c->pass.damage.what);
	else if (c->pass.archive_failure.kind != FAULT_NONE)
		end_command(p, c->pass.archive_failure.what);
	else if (c->pass.has_skipped_moved_mail)
		end_command(p,
		            "the master has not removed all mail that has moved away yet; run the command again later");
	else if (c->pass.purpose == FOR_COMMAND)
		end_command(p, conversion_obstacle(p)[0] != '\0' ? unpacked : NULL);
	c->pass = (struct cleanup_pass){ 0 };
	free(unpacked);
}

/* Replacing or repairing the journal needs the maintenance thread to be idle, and changes what there is to erase. */
static const char *find_repair(const struct member_partition *p)
{
	if (snapshot_receive_is_waiting(p) || store_first_complete_lsn(p->store) != 0)
		return "this member is receiving a snapshot";
	if (replica_has_diverged(p->writer->core))
		return "this member and its master have different histories";
	return store_has_gap(p->store) ? "a part of the journal is missing" : NULL;
}

/* The regular compaction converts the old segments. Without a pass the others would wait for journal_keep. */
static bool is_conversion_due(struct member_partition *p)
{
	const struct store_compact_options o = maintenance_options(p);

	return o.may_convert && store_compaction_is_complete(p->store, &o);
}

/* A command reports a failure, and the other passes try again. All wait for a transient obstacle. */
static void check_command(struct member_partition *p)
{
	struct cleanup *c = p->cleanup;
	const struct fault *failure = &c->pass.now.failure;

	if (!compact_request_is_wanted(c->request)) {
		log_event(LOG_INFO, "driver.cleanup.cancelled");
		end_command(p, "interrupted");
	} else if (c->pass.purpose != FOR_COMMAND) {
		if (conversion_state(p) != CONVERSION_QUEUED)
			begin_pass(p, FOR_COMMAND);
	} else if (failure->kind != FAULT_NONE && failure->kind != FAULT_TRANSIENT) {
		end_command(p, failure->what);
	}
}

static bool is_repetition_due(struct member_partition *p)
{
	struct cleanup_pass *pass = &p->cleanup->pass;
	const uint64_t now = clock_mono_ns();

	if (pass->step != CLEANUP_RECORD || !pass->has_skipped_damage)
		return pass->is_reopened;
	if (pass->repeat_ns == 0)
		pass->repeat_ns = now + DAMAGE_PAUSE_NS + DAMAGE_PAUSE_FACTOR * (now - pass->began_ns);
	return now >= pass->repeat_ns || erasure_has_new_purge(p);
}

/* A pass is replaced only between jobs, so that a job's result is not credited to another step. */
static void choose_pass(struct member_partition *p)
{
	const struct cleanup_pass *pass = &p->cleanup->pass;
	const bool is_idle = pass->step == CLEANUP_NONE, is_delayed = pass->step == CLEANUP_DELAY;

	if (find_repair(p) != NULL)
		return;
	if ((is_idle || is_delayed) && is_conversion_due(p))
		begin_pass(p, FOR_CONVERSION);
	else if (is_idle ? erasure_is_due(p) : is_delayed && erasure_has_new_purge(p))
		begin_pass(p, FOR_ERASURE);
	else if (is_repetition_due(p))
		begin_pass(p, pass->purpose);
}

static bool may_continue(struct member_partition *p)
{
	struct cleanup_pass *pass = &p->cleanup->pass;

	if (pass->step == CLEANUP_NONE || p->writer->is_stopping || clock_mono_ms() < pass->now.retry_ms)
		return false;
	if (find_repair(p) == NULL)
		return true;
	pass->now.obstacle = find_repair(p);
	return false;
}

void cleanup_advance(struct member_partition *p)
{
	struct cleanup_pass *pass = &p->cleanup->pass;

	if (p->writer->is_stopping)
		return;
	if (p->cleanup->request >= 0)
		check_command(p);
	choose_pass(p);
	while (may_continue(p) && cleanup_step_run(p, pass)) {
		pass->now = (struct cleanup_progress){ 0 };
		if (++pass->step == CLEANUP_END)
			finish_pass(p);
	}
}

void cleanup_between_turns(struct member_partition *p)
{
	struct cleanup_pass *pass = &p->cleanup->pass;

	if ((pass->step == CLEANUP_SEGMENT || pass->step == CLEANUP_RELEASE) && !pass->now.has_run && may_continue(p))
		cleanup_step_between_turns(p, pass);
}

void cleanup_note_truncation(struct member_partition *p)
{
	struct cleanup_pass *pass = &p->cleanup->pass;

	if (pass->step != CLEANUP_NONE &&
	    store_closed_lsn(p->store) < (pass->closed > pass->lsn ? pass->closed : pass->lsn))
		pass->is_reopened = true;
}

void cleanup_restart(struct member_partition *p)
{
	erasure_reset(p);
	if (p->cleanup->pass.step != CLEANUP_NONE)
		begin_pass(p, p->cleanup->pass.purpose);
}

static void describe_pass(struct cleanup *c)
{
	const struct cleanup_progress *now = &c->pass.now;
	const char *name = cleanup_step_name(c->pass.step);
	const char *obstacle = now->failure.kind != FAULT_NONE ? now->failure.what : now->obstacle;

	if (obstacle != NULL)
		(void)snprintf(c->activity, sizeof(c->activity), "%s: waiting: %s", name, obstacle);
	else if (now->done > 0 && now->done < now->total)
		(void)snprintf(c->activity, sizeof(c->activity), "%s: %d%%", name,
		               (int)(100.0 * (double)now->done / (double)now->total));
	else
		(void)snprintf(c->activity, sizeof(c->activity), "%s", name);
}

static const char *progress_of_command(const struct member_partition *p)
{
	if (p->cleanup->pass.purpose == FOR_COMMAND)
		return p->cleanup->activity;
	if (conversion_state(p) == CONVERSION_QUEUED)
		return "waiting: another member converts first";
	return maintenance_is_busy(p) ? "waiting: a background job is running" : "starting";
}

void cleanup_tick(struct member_partition *p)
{
	struct cleanup *c = p->cleanup;

	describe_pass(c);
	if (c->request >= 0)
		ticker_soon(p->writer);
	if (p->writer->is_stopping || clock_mono_ms() < c->poll_ms)
		return;
	c->poll_ms = clock_mono_ms() + REQUEST_POLL_MS;
	if (c->request < 0)
		c->request = compact_request_accept(p->dir);
	if (c->request >= 0)
		compact_request_report(c->request, COMPACT_RUNNING, progress_of_command(p));
	if (c->lacks_reserves && disk_space_is_low(p)) {
		store_take_reserves(p->store);
		c->lacks_reserves = false;
	}
}

bool cleanup_is_running(const struct member_partition *p)
{
	return p->cleanup->pass.step != CLEANUP_NONE;
}

bool cleanup_is_compacting(const struct member_partition *p)
{
	const struct cleanup_pass *pass = &p->cleanup->pass;

	return pass->step == CLEANUP_COMPACT && pass->now.obstacle == NULL && pass->now.failure.kind == FAULT_NONE;
}

const char *cleanup_activity(const struct member_partition *p)
{
	return p->cleanup->activity;
}
