/* move_target.c - the driver of move_arrival.h. It does the machine's actions on the store, the gate and the directory,
 * and turns their results into events. move_target_link.c does the same for the connection to the source. */
#include "move_target_private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "job_note.h"
#include "location.h"
#include "log.h"
#include "mailbox_tree.h"
#include "move_archive.h"
#include "move_gate.h"
#include "move_partition.h"
#include "move_record.h"
#include "move_removal.h"
#include "move_reports.h"
#include "move_source.h"
#include "parcel.h"
#include "released_texts.h"
#include "user_jobs.h"

#define MAX_DROPPED_MESSAGES 1000 /* in one turn */

static void complete_work(struct arriving *a, enum arrival_result result, const char *why)
{
	arriving_complete(a, ARRIVAL_WORK_DONE, result, why);
}

/* ---- work on a pool thread ---- */

static void find_position(void *arg)
{
	struct arriving *a = arg;
	struct store_view *v = store_view_open(a->backend->stores->stores[a->partition], &a->why);
	struct parcel_tree tree = { bytes_of(a->root), bytes_of(a->user), bytes_of(a->source), 0, 0 };

	buffer_clear(&a->position);
	a->position_at = 0;
	a->worked = v == NULL ? STORE_FAILED : parcel_position(v, &tree, &a->position, &a->why);
	store_view_close(&v);
}

static void check_arrived(void *arg)
{
	struct arriving *a = arg;
	struct store_view *v = store_view_open(a->backend->stores->stores[a->partition], &a->why);

	a->worked = v == NULL ? STORE_FAILED : parcel_check(v, bytes_of(a->root), &a->why);
	store_view_close(&v);
}

static void record_refusal(void *arg)
{
	struct arriving *a = arg;

	a->worked = move_record_sync(a->backend->move_record, &a->why) ? STORE_OK : STORE_FAILED;
}

static void pool_work_done(void *arg)
{
	struct arriving *a = arg;

	complete_work(a, a->worked == STORE_OK ? ARRIVAL_OK : ARRIVAL_FAILED, a->why.what);
}

static void arrived_checked(void *arg)
{
	struct arriving *a = arg;

	if (a->worked != STORE_OK)
		complete_work(a, a->worked == STORE_FAILED ? ARRIVAL_FAILED : ARRIVAL_HOPELESS, a->why.what);
	else if (!user_jobs_begin_freeze(a->backend->user_jobs, a->id))
		complete_work(a, ARRIVAL_FAILED, "a user is being renamed or deleted, or the move was given up");
	else
		complete_work(a, ARRIVAL_OK, NULL);
}

static void begin_pool_work(struct arriving *a, loop_fn *work, loop_fn *done)
{
	a->open++;
	loop_work(loop_current(), work, done, a);
}

/* ---- the store ---- */

static void objects_claimed(void *arriving, const char *failure)
{
	complete_work(arriving, failure == NULL ? ARRIVAL_OK : ARRIVAL_HOPELESS, failure);
}

static void submit_target_intent(struct arriving *a, struct intent intent, loop_fn *done)
{
	a->intent = intent;
	a->request = (struct member_request){
		.tenure = a->tenure, .intent = &a->intent, .arena = &a->arena, .done = done, .arg = a
	};
	a->open++;
	backend_submit_to(a->backend, a->partition, &a->request);
}

static void submit_arrival(struct arriving *a, struct intent_arrive arrive, loop_fn *done)
{
	arrive.root = bytes_of(a->root);
	submit_target_intent(a, (struct intent){ .op = INTENT_ARRIVE, .arrive = arrive }, done);
}

static void commit_marked(void *arg)
{
	struct arriving *a = arg;
	const enum store_result result = a->request.answer.result;

	complete_work(a, result == STORE_OK ? ARRIVAL_OK : ARRIVAL_FAILED, store_result_name(result));
}

static void mark_commit(struct arriving *a)
{
	const struct move_marker marker = { .kind = MOVE_MARKER_ARRIVAL,
		                            .partition = a->partition,
		                            .job = bytes_of(a->marker_job),
		                            .root = bytes_of(a->root),
		                            .server = bytes_of(a->source),
		                            .attempt = a->arrival.attempt };
	struct intent intent = move_marker_intent(a->backend, &marker, &a->arena);

	intent.needs_in_sync = false; /* the names follow in the same journal, and wait for that */
	a->marked = move_reports_begin_settling(a->backend->move_reports, &marker);
	submit_target_intent(a, intent, commit_marked);
}

static void dropped_some(void *arg)
{
	struct arriving *a = arg;
	const bool has_more = a->request.answer.result == STORE_OK && a->request.answer.is_partial;

	complete_work(a, has_more ? ARRIVAL_AGAIN : ARRIVAL_OK, NULL);
}

/* Whether the mailboxes have their names: an earlier attempt has settled them. */
static bool is_in_place(const struct arriving *a)
{
	struct store_view *v = store_view_open(a->backend->stores->stores[a->partition], NULL);
	const bool is_there = mailbox_tree_find(v, bytes_of(a->root)) == STORE_OK;

	store_view_close(&v);
	return is_there;
}

/* Where there is nothing at all, as after a restore of an older state, the source has to keep what it has. */
static void settled(void *arg)
{
	struct arriving *a = arg;
	const enum store_result result = a->request.answer.result;
	const bool is_ok = result == STORE_OK || (result == STORE_NO_MAILBOX && is_in_place(a));

	complete_work(a, is_ok ? ARRIVAL_OK : ARRIVAL_FAILED, store_result_name(result));
}

/* While two partitions have the names nothing may change, even if the directory loses the job. */
static void settle_arrived(struct arriving *a)
{
	if (!a->arrival.is_local || move_gate_hold(a->backend->move_gate, bytes_of(a->root), bytes_of(a->id)))
		submit_arrival(a, (struct intent_arrive){ .how = ARRIVE_SETTLE }, settled);
	else
		arriving_step(a, (struct arrival_event){ .kind = ARRIVAL_WORK_DONE,
		                                         .result = ARRIVAL_FAILED,
		                                         .why = "the job is over" });
}

static void old_copy_removed(void *arriving, enum user_part_result result)
{
	complete_work(arriving, result == USER_PART_DONE ? ARRIVAL_OK : ARRIVAL_FAILED, NULL);
}

/* ---- the directory ---- */

static enum arrival_result result_of_request(const struct member_directory_request *r)
{
	if (r->outcome == MUPDATE_OUTCOME_OK)
		return ARRIVAL_OK;
	if (r->outcome == MUPDATE_OUTCOME_LOST)
		return ARRIVAL_UNANSWERED;
	if (released_text_is(bytes_of(r->text), RELEASED_DIRECTORY_CANNOT_WRITE))
		return ARRIVAL_UNSTORED;
	return bytes_starts(bytes_of(r->text), BYTES_LIT("[XAGAIN]")) ? ARRIVAL_AGAIN : ARRIVAL_FAILED;
}

static void directory_answered(void *arg)
{
	struct arriving *a = arg;

	complete_work(a, result_of_request(&a->directory), a->directory.text);
}

static void progress_answered(void *arg)
{
	struct arriving *a = arg;

	arriving_complete(a, ARRIVAL_PROGRESS_ANSWERED, result_of_request(&a->progress), NULL);
}

/* R is A's DIRECTORY or PROGRESS. */
static void send_to_directory(struct arriving *a, struct member_directory_request *r, enum member_directory_verb step,
                              const char *note)
{
	*r = (struct member_directory_request){ .verb = step,
		                                .name = bytes_of(a->root),
		                                .acl = bytes_of(a->id),
		                                .options = bytes_of(note),
		                                .partition = a->partition,
		                                .attempt = a->arrival.attempt,
		                                .epoch = a->arrival.epoch,
		                                .copied = a->copied,
		                                .total = a->total,
		                                .done = r == &a->progress ? progress_answered : directory_answered,
		                                .arg = a };
	a->open++;
	backend_call_directory(a->backend, r);
}

/* ---- actions and events ---- */

static void end_attempt(struct arriving *a, enum user_part_result result)
{
	a->result = result;
	if (a->arrival.is_local)
		move_gate_open(a->backend->move_gate, bytes_of(a->root), bytes_of(a->id), MOVE_GATE_FOR_SETTLING);
	timer_free(&a->timer);
	imap_peer_free(&a->link);
}

static void log_arrival_delay(const struct arriving *a, const char *why)
{
	if (why != NULL)
		log_event(LOG_WARNING, "backend.move.delayed", LOG_STR("mbox", a->root), LOG_STR("why", why));
}

static void do_arrival_action(struct arriving *a, enum arrival_action action, const struct arrival_actions *all)
{
	struct backend *b = a->backend;
	const struct bytes root = bytes_of(a->root), id = bytes_of(a->id);

	switch (action) {
	case ARRIVAL_DO_DIAL:
		arriving_dial(a);
		break;
	case ARRIVAL_DO_SEND_POSITION:
		arriving_send_position(a);
		break;
	case ARRIVAL_DO_READ:
		arriving_read(a);
		break;
	case ARRIVAL_DO_FREEZE:
		arriving_freeze(a);
		break;
	case ARRIVAL_DO_LOOK:
		begin_pool_work(a, find_position, pool_work_done);
		break;
	case ARRIVAL_DO_CLAIM:
		a->open++;
		move_archive_await(b, a->partition, root, objects_claimed, a);
		break;
	case ARRIVAL_DO_CHECK:
		begin_pool_work(a, check_arrived, arrived_checked);
		break;
	case ARRIVAL_DO_RECORD:
		begin_pool_work(a, record_refusal, pool_work_done);
		break;
	case ARRIVAL_DO_NOTE_DAMAGE:
		send_to_directory(a, &a->directory, MEMBER_MOVE_STATE, a->damage);
		break;
	case ARRIVAL_DO_COMMIT:
		send_to_directory(a, &a->directory, MEMBER_MOVE_COMMIT, "");
		break;
	case ARRIVAL_DO_MARK:
		mark_commit(a);
		break;
	case ARRIVAL_DO_SETTLE:
		settle_arrived(a);
		break;
	case ARRIVAL_DO_REMOVE_OLD_COPY:
		atomic_fetch_add(&b->stores->moves, 1);
		a->open++;
		move_removal_start(b, id, root, a->partition, old_copy_removed, a);
		break;
	case ARRIVAL_DO_DROP:
		submit_arrival(a, (struct intent_arrive){ .how = ARRIVE_DROP, .most = MAX_DROPPED_MESSAGES },
		               dropped_some);
		break;
	case ARRIVAL_DO_NOTE_FAILURE:
		log_event(LOG_WARNING, "backend.move.refused", LOG_STR("mbox", a->root), LOG_STR("why", all->why));
		(void)snprintf(a->note, sizeof(a->note), "%s", all->why);
		send_to_directory(a, &a->directory, MEMBER_MOVE_STATE, a->note);
		break;
	case ARRIVAL_DO_CANCEL:
		send_to_directory(a, &a->directory, MEMBER_MOVE_CANCEL, "");
		break;
	case ARRIVAL_DO_STORE_BATCH:
		arriving_store_batch(a);
		break;
	case ARRIVAL_DO_REPORT_PROGRESS:
		send_to_directory(a, &a->progress, MEMBER_MOVE_STATE, a->damage);
		break;
	case ARRIVAL_DO_PAUSE:
		timer_start(a->timer, all->pause_ms, ARRIVAL_TICK_MS);
		break;
	case ARRIVAL_DO_HANG_UP:
		log_arrival_delay(a, all->why);
		imap_peer_free(&a->link);
		break;
	case ARRIVAL_DO_CLOSE_GATE:
		move_gate_close(b->move_gate, root, id, MOVE_GATE_FOR_ARRIVAL);
		break;
	case ARRIVAL_DO_OPEN_GATE:
		move_gate_open(b->move_gate, root, id, MOVE_GATE_FOR_ARRIVAL);
		break;
	case ARRIVAL_DO_ANNOUNCE:
		log_event(LOG_INFO, "backend.move.arrived", LOG_STR("mbox", a->root), LOG_STR("from", a->source),
		          LOG_U64("size", a->copied),
		          LOG_NS("frozen", a->frozen_ms == 0 ? 0 : (clock_mono_ms() - a->frozen_ms) * 1000000));
		break;
	case ARRIVAL_DO_FINISH:
		end_attempt(a, USER_PART_DONE);
		break;
	case ARRIVAL_DO_LEAVE:
		log_arrival_delay(a, all->why);
		end_attempt(a, backend_may_serve(b) ? USER_PART_LEFT : USER_PART_NOT_MASTER);
		break;
	}
}

static void free_attempt(struct arriving *a)
{
	if (a->marked != NULL)
		move_reports_end_settling(a->marked);
	buffer_fini(&a->position);
	buffer_fini(&a->batch);
	arena_fini(&a->arena);
	free(a->id);
	free(a->marker_job);
	free(a->root);
	free(a->user);
	free(a->source);
	a->done(a->arg, a->result);
	free(a);
}

void arriving_step(struct arriving *a, struct arrival_event event)
{
	const bool was_congested = move_arrival_is_congested(&a->arrival);
	struct arrival_actions actions = { .count = 0 };

	event.now_ms = clock_mono_ms();
	event.may_serve = backend_may_serve(a->backend);
	event.has_damage = a->damage[0] != '\0';
	move_arrival_step(&a->arrival, &event, &actions);
	a->open++;
	for (size_t i = 0; i < actions.count; i++)
		do_arrival_action(a, actions.of[i], &actions);
	if (a->link != NULL && move_arrival_is_congested(&a->arrival) != was_congested)
		imap_peer_pause(a->link, !was_congested);
	if (--a->open == 0 && a->arrival.phase == ARRIVAL_ENDED)
		free_attempt(a);
}

void arriving_complete(struct arriving *a, enum arrival_event_kind kind, enum arrival_result result, const char *why)
{
	a->open--;
	arriving_step(a, (struct arrival_event){ .kind = kind, .result = result, .why = why });
}

static void tick_attempt(void *arriving)
{
	arriving_step(arriving, (struct arrival_event){ .kind = ARRIVAL_TICK });
}

static void start_attempt(void *arg)
{
	struct arriving *a = arg;

	a->timer = timer_new(loop_current(), tick_attempt, a);
	timer_start(a->timer, ARRIVAL_TICK_MS, ARRIVAL_TICK_MS);
	arriving_step(a, a->start);
}

void move_target_start(struct backend *b, const struct user_job_line *job, uint64_t tenure, user_part_fn *done,
                       void *arg)
{
	struct arriving *a = must_calloc(1, sizeof(*a));

	a->backend = b;
	a->tenure = tenure;
	a->id = bytes_to_str(job->id);
	a->marker_job = bytes_to_str(move_marker_job(job->id, job->options));
	a->root = bytes_to_str(job->from);
	a->source = bytes_to_str(job->source);
	a->user = mailbox_tree_user(job->from);
	a->done = done;
	a->arg = arg;
	a->partition = move_partition_of_target(b, job);
	a->arrival.is_local = bytes_equal(job->source, job->target);
	a->start = (struct arrival_event){ .kind = ARRIVAL_START,
		                           .result = a->partition == PARTITION_NONE ? ARRIVAL_HOPELESS : ARRIVAL_OK,
		                           .why = "the new server has no such partition",
		                           .attempt = job->attempt,
		                           .is_moved = job->is_moved };
	if (bytes_starts(job->note, BYTES_LIT(JOB_NOTE_DAMAGED)))
		(void)snprintf(a->damage, sizeof(a->damage), "%.*s", BYTES_FMT(job->note));
	loop_post(loop_current(), start_attempt, a);
}

/* ---- members that have no attempt ---- */

void move_target_over(struct backend *b, struct bytes id, struct bytes root)
{
	move_gate_open(b->move_gate, root, id, MOVE_GATE_FOR_ARRIVAL);
}

void move_target_told(struct backend *b, const struct user_job_line *job)
{
	struct parcel_arrived arrived = { 0 };
	bool is_awaited = job->is_moved && bytes_has_word(job->missing, job->target);
	struct fault why;
	struct store_view *v;
	size_t partition;

	/* A move between partitions that has been given up says nothing about other moves. */
	if (job->is_moved || !bytes_equal(job->source, job->target))
		move_source_returns(b->move_source, job->from);
	if (!is_awaited) {
		/* Also on members that were not master when the mailboxes got their names. */
		if (job->is_moved || job->missing.n == 0)
			move_target_over(b, job->id, job->from);
		return;
	}
	partition = move_partition_of_target(b, job);
	v = partition == PARTITION_NONE ? NULL : store_view_open(b->stores->stores[partition], &why);
	if (v != NULL && parcel_arrived(v, job->from, &arrived, &why) == STORE_OK && arrived.mailboxes > 0)
		move_gate_close(b->move_gate, job->from, job->id, MOVE_GATE_FOR_ARRIVAL);
	store_view_close(&v);
}
