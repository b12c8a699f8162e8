/* change_step.c - a task makes a verdict, has the loop confirm it against the directory's jobs, and carries out its
 * actions with user_part.h. */
#include "change_step.h"

#include "clock.h"
#include "forgotten_users.h"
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

/* On the loop. */
static bool are_jobs_as_in_verdict(void *arg)
{
	const struct change_step *s = arg;

	return user_jobs_state_of(s->backend->user_jobs, s->verdict.change) ==
	       (s->verdict.has_job ? JOB_OPEN : JOB_NONE);
}

static bool settle_arrived_tree(struct task *t, struct change_step *s, uint32_t partitions)
{
	const char *root = s->verdict.change->mailbox;
	const struct intent in = { .op = INTENT_ARRIVE, .arrive = { .how = ARRIVE_SETTLE, .root = bytes_of(root) } };
	enum store_result result;

	t->precondition = are_jobs_as_in_verdict;
	result = task_commit(t, (size_t)__builtin_ctz(partitions), in).result;
	t->precondition = NULL;
	s->is_unreported = true;
	if (result != STORE_OK && result != STORE_NOT_MASTER)
		log_event(LOG_WARNING, "backend.move.delayed", LOG_STR("mbox", root),
		          LOG_STR("why", store_result_name(result)));
	atomic_fetch_add(&s->backend->stores->moves, 1);
	/* If the names are taken, that is a newer tree, and the arrived one is swept away. */
	return result == STORE_OK || result == STORE_EXISTS;
}

static bool run_user_part(struct task *t, struct change_step *s, enum change_action action, uint32_t partitions)
{
	static const char *const reasons[] = {
		[CHANGE_RENAME] = "displaced", [CHANGE_DELETE] = "deleted", [CHANGE_MOVE] = "moved"
	};
	const struct change *c = s->verdict.change;
	struct user_order order = { .from_root = bytes_of(c->mailbox),
		                    .account = c->account,
		                    .deletion = c->number,
		                    .partitions = partitions };

	/* A job opens the gate for a name that has recently moved away, but the job may have been lost. */
	if (c->kind != CHANGE_MOVE) {
		move_source_forget(s->backend->move_source, order.from_root);
		if (c->kind == CHANGE_RENAME)
			move_source_forget(s->backend->move_source, bytes_of(c->new_mailbox));
	}
	/* The mailboxes of an old state may be on other servers by now, whose records must not be taken over. */
	order.is_silent = s->verdict.is_replay || !s->verdict.has_job;
	if (action == ACTION_CARRY_OUT) {
		order.to_root = c->kind == CHANGE_RENAME ? bytes_of(c->new_mailbox) : BYTES_NONE;
		order.purges = bytes_equal_str(option_words_find(bytes_of(c->options), "purge"), "1");
	} else {
		order.quarantine = (struct quarantine_order){ reasons[c->kind], c->account, c->number };
		order.is_only_copy = action == ACTION_QUARANTINE_COPY;
	}
	s->is_unreported = s->is_unreported || order.is_silent || action != ACTION_CARRY_OUT;
	return user_part_run(t, &order, &s->omissions) == USER_PART_DONE;
}

static bool carry_out_action(struct task *t, struct change_step *s, enum change_action action)
{
	const uint32_t partitions = s->verdict.partitions[action];

	if (partitions == 0)
		return true;
	if (action == ACTION_SKIP) {
		log_event(LOG_WARNING, "backend.change.skipped", LOG_U64("change", s->verdict.change->number),
		          LOG_STR("mbox", s->verdict.change->mailbox), LOG_STR("why", "a newer account has the name"));
		return true;
	}
	return action == ACTION_SETTLE ? settle_arrived_tree(t, s, partitions)
	                               : run_user_part(t, s, action, partitions);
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

/* On the loop. */
static void confirm_verdict(void *arg)
{
	struct change_step *s = arg;

	if (!s->verdict.is_ok)
		s->result = CHANGE_STEP_FAILED;
	else if (!are_jobs_as_in_verdict(s) || awaits_job(s))
		s->result = CHANGE_STEP_WAITS;
	else
		s->result = CHANGE_STEP_DONE;
}

static void apply_change(struct task *t, void *arg)
{
	struct change_step *s = arg;

	change_verdict_run(&s->verdict);
	loop_call(t->loop, confirm_verdict, s);
	for (enum change_action a = ACTION_SKIP; s->result == CHANGE_STEP_DONE && a < CHANGE_ACTIONS; a++) {
		if (!carry_out_action(t, s, a))
			s->result = CHANGE_STEP_FAILED;
	}
}

static void end_change_step(void *arg)
{
	struct change_step *s = arg;

	if (s->omissions > 0)
		user_jobs_add_omissions(s->backend->user_jobs, s->verdict.change->number, s->omissions);
	s->omissions = 0;
	s->done(s->arg, s->result);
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
	task_start(s->backend, "change-step", s->tenure, apply_change, end_change_step, s);
}

/* ---- forgotten changes ---- */

static void remove_forgotten_users(struct task *t, void *arg)
{
	struct change_step *s = arg;

	s->result = CHANGE_STEP_DONE;
	for (size_t i = 0; i < s->backend->stores->count; i++) {
		const uint64_t applied = s->position->marks[i].applied;

		if (applied < s->forgotten && !forgotten_users_remove(t, i, applied))
			s->result = CHANGE_STEP_FAILED;
	}
}

void change_step_close_gap(struct change_step *s, uint64_t forgotten, change_step_fn *done, void *arg)
{
	s->forgotten = forgotten;
	s->done = done;
	s->arg = arg;
	task_start(s->backend, "change-step", s->tenure, remove_forgotten_users, end_change_step, s);
}

/* ---- the audit ---- */

/* On the loop. A move has two copies for a moment, and may have ended since the audit. */
static void skip_unconfirmed_copies(void *arg)
{
	struct inbox_audit *a = arg;

	while (a->copies != NULL &&
	       (user_jobs_is_moving(a->backend->user_jobs, a->copies->root) || !inbox_audit_confirm(a, a->copies)))
		a->copies = a->copies->next;
}

static bool quarantine_old_copy(struct task *t, const struct old_copy *copy)
{
	const struct user_order order = { .from_root = copy->root,
		                          .partitions = 1u << copy->partition,
		                          .is_silent = true,
		                          .is_only_copy = true,
		                          .quarantine = { copy->reason, copy->account, copy->inbox } };
	size_t omissions = 0;

	return user_part_run(t, &order, &omissions) == USER_PART_DONE;
}

static void audit_inboxes(struct task *t, void *arg)
{
	struct change_step *s = arg;
	struct inbox_audit *a = &s->audit;

	for (inbox_audit_run(a); a->is_ok; a->copies = a->copies->next) {
		loop_call(t->loop, skip_unconfirmed_copies, a);
		if (a->copies == NULL)
			break;
		s->is_unreported = true;
		a->is_ok = quarantine_old_copy(t, a->copies);
	}
	s->result = a->is_ok ? CHANGE_STEP_DONE : CHANGE_STEP_FAILED;
	arena_fini(&a->arena);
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
	task_start(s->backend, "change-step", s->tenure, audit_inboxes, end_change_step, s);
}
