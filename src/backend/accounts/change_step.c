/* change_step.c - a verdict is made on a pool thread, and each of its actions is one run of user_part.h. */
#include "change_step.h"

#include "clock.h"
#include "log.h"
#include "move_source.h"
#include "option_words.h"
#include "store.h"
#include "user_jobs.h"
#include "user_part.h"

/* A change is recorded before its job starts, and a target reports a move again that the directory has lost. */
#define JOB_WAIT_MS 2000
/* A job that is in the registry will start, but only when the directory has stored it. */
#define LOGGED_JOB_WAIT_MS 600000

static void carry_out_next(struct change_step *s);

static void part_ended(void *arg, enum user_part_result result)
{
	struct change_step *s = arg;

	user_jobs_add_omissions(s->backend->user_jobs, s->verdict.change->number, s->omissions);
	s->omissions = 0;
	if (result == USER_PART_DONE)
		carry_out_next(s);
	else
		s->done(s->arg, CHANGE_STEP_FAILED);
}

static void settled(void *arg)
{
	struct change_step *s = arg;
	const enum store_result result = s->batch.result;

	intent_batch_fini(&s->batch);
	if (result != STORE_OK && result != STORE_NOT_MASTER)
		log_event(LOG_WARNING, "backend.move.delayed", LOG_STR("mbox", s->verdict.change->mailbox),
		          LOG_STR("why", store_result_name(result)));
	atomic_fetch_add(&s->backend->stores->moves, 1);
	/* If the names are taken, that is a newer tree, and the arrived one is swept away. */
	part_ended(s, result == STORE_OK || result == STORE_EXISTS ? USER_PART_DONE : USER_PART_LEFT);
}

static void settle(struct change_step *s, uint32_t partitions)
{
	intent_batch_add(&s->batch, (size_t)__builtin_ctz(partitions), INTENT_ARRIVE)->arrive =
		(struct intent_arrive){ .how = ARRIVE_SETTLE, .root = bytes_of(s->verdict.change->mailbox) };
	s->is_unreported = true;
	s->batch.tenure = s->tenure;
	intent_batch_submit(&s->batch, s->backend, settled, s);
}

static void start_part(struct change_step *s, uint32_t partitions)
{
	static const char *const reasons[] = {
		[CHANGE_RENAME] = "displaced", [CHANGE_DELETE] = "deleted", [CHANGE_MOVE] = "moved"
	};
	const struct change *c = s->verdict.change;
	struct user_order order = { .from_root = bytes_of(c->mailbox),
		                    .account = c->account,
		                    .deletion = c->number,
		                    .tenure = s->tenure,
		                    .partitions = partitions };

	/* A job opens the gate for a name that has recently moved away, but the job may have been lost. */
	if (c->kind != CHANGE_MOVE) {
		move_source_forget(s->backend->move_source, order.from_root);
		if (c->kind == CHANGE_RENAME)
			move_source_forget(s->backend->move_source, bytes_of(c->new_mailbox));
	}
	/* The mailboxes of an old state may be on other servers by now, whose records must not be taken over. */
	order.is_silent = s->verdict.is_replay || !s->verdict.has_job;
	if (s->action == ACTION_CARRY_OUT) {
		order.to_root = c->kind == CHANGE_RENAME ? bytes_of(c->new_mailbox) : BYTES_NONE;
		order.purges = bytes_equal_str(option_words_find(bytes_of(c->options), "purge"), "1");
	} else {
		order.quarantine = (struct quarantine_order){ reasons[c->kind], c->account, c->number };
		order.is_only_copy = s->action == ACTION_QUARANTINE_COPY;
	}
	s->is_unreported = s->is_unreported || order.is_silent || s->action != ACTION_CARRY_OUT;
	user_part_start(s->backend, &order, &s->omissions, part_ended, s);
}

static void carry_out_next(struct change_step *s)
{
	while (++s->action < CHANGE_ACTIONS) {
		const uint32_t partitions = s->verdict.partitions[s->action];

		if (partitions == 0)
			continue;
		if (s->action == ACTION_SKIP) {
			log_event(LOG_WARNING, "backend.change.skipped", LOG_U64("change", s->verdict.change->number),
			          LOG_STR("mbox", s->verdict.change->mailbox),
			          LOG_STR("why", "a newer account has the name"));
			continue;
		}
		if (s->action == ACTION_SETTLE)
			settle(s, partitions);
		else
			start_part(s, partitions);
		return;
	}
	s->done(s->arg, CHANGE_STEP_DONE);
}

static bool awaits_job(struct change_step *s)
{
	const struct change_verdict *v = &s->verdict;
	const uint64_t now = clock_mono_ms();
	uint32_t concerned = 0;

	for (size_t action = ACTION_SETTLE; action < CHANGE_ACTIONS; action++)
		concerned |= v->partitions[action];
	if (v->has_job || concerned == 0 || (v->is_replay && v->change->number <= s->backlog_end))
		return false;
	if (s->jobless_number != v->change->number) {
		s->jobless_number = v->change->number;
		s->jobless_since_ms = now;
	}
	if (v->is_job_logged)
		return now < s->jobless_since_ms + LOGGED_JOB_WAIT_MS;
	return now < s->jobless_since_ms + JOB_WAIT_MS && now < s->news_ms + JOB_WAIT_MS;
}

static void verdict_made(void *arg)
{
	struct change_step *s = arg;
	const enum job_state state = user_jobs_state_of(s->backend->user_jobs, s->verdict.change);

	s->action = ACTION_NONE;
	if (!s->verdict.is_ok)
		s->done(s->arg, CHANGE_STEP_FAILED);
	else if (state != (s->verdict.has_job ? JOB_OPEN : JOB_NONE) || awaits_job(s))
		s->done(s->arg, CHANGE_STEP_WAITS);
	else
		carry_out_next(s);
}

static void make_verdict(void *step)
{
	change_verdict_run(&((struct change_step *)step)->verdict);
}

void change_step_apply(struct change_step *s, const struct change *change, change_step_fn *done, void *arg)
{
	struct user_jobs *jobs = s->backend->user_jobs;
	const enum job_state state = user_jobs_state_of(jobs, change);

	s->is_unreported = false;
	if (state == JOB_BLOCKS || state == JOB_FINISHED) {
		done(arg, state == JOB_BLOCKS ? CHANGE_STEP_WAITS : CHANGE_STEP_DONE);
		return;
	}
	s->done = done;
	s->arg = arg;
	s->verdict = (struct change_verdict){ .backend = s->backend,
		                              .change = change,
		                              .position = s->position,
		                              .has_job = state == JOB_OPEN,
		                              .is_arriving = user_jobs_is_arriving(jobs, bytes_of(change->mailbox)) };
	loop_work(loop_current(), make_verdict, verdict_made, s);
}

/* ---- the audit ---- */

static void quarantine_next_copy(void *arg, enum user_part_result result)
{
	struct change_step *s = arg;
	const struct old_copy *copy = s->audit.copies;

	/* A move has two copies for a moment, and may have ended since the audit. */
	while (copy != NULL &&
	       (user_jobs_is_moving(s->backend->user_jobs, copy->root) || !inbox_audit_confirm(&s->audit, copy)))
		copy = copy->next;
	if (copy == NULL || result != USER_PART_DONE) {
		arena_fini(&s->audit.arena);
		s->done(s->arg, result == USER_PART_DONE ? CHANGE_STEP_DONE : CHANGE_STEP_FAILED);
		return;
	}
	s->audit.copies = copy->next;
	s->is_unreported = true;
	user_part_start(s->backend,
	                &(struct user_order){ .from_root = copy->root,
	                                      .partitions = 1u << copy->partition,
	                                      .tenure = s->tenure,
	                                      .is_silent = true,
	                                      .is_only_copy = true,
	                                      .quarantine = { copy->reason, copy->account, copy->inbox } },
	                &s->omissions, quarantine_next_copy, s);
}

static void run_audit(void *step)
{
	inbox_audit_run(&((struct change_step *)step)->audit);
}

static void audited(void *arg)
{
	struct change_step *s = arg;

	quarantine_next_copy(s, s->audit.is_ok ? USER_PART_DONE : USER_PART_LEFT);
}

void change_step_audit(struct change_step *s, change_step_fn *done, void *arg)
{
	s->is_unreported = false;
	if (!user_jobs_are_known(s->backend->user_jobs)) {
		done(arg, CHANGE_STEP_WAITS);
		return;
	}
	s->done = done;
	s->arg = arg;
	s->audit = (struct inbox_audit){ .backend = s->backend };
	for (size_t i = 0; i < s->backend->stores->count; i++)
		s->audit.restored |= (uint32_t)s->position->marks[i].is_recovering << i;
	loop_work(loop_current(), run_audit, audited, s);
}
