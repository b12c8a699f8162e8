/* mail_task.c - each step is a client of its own, so it outlives the session that has started the task. */
#include "mail_task.h"

#include <string.h>

#include "crash.h"
#include "loop_wait.h"
#include "mail_call.h"
#include "pool.h"

#define FIRST_STEP_ID (1ull << 62) /* above the ids of connections */

/* On the stack of the task's thread, which waits for it. */
struct step_batch {
	struct mail_task *task;
	struct mail_step *const *steps;
	size_t count, open;
	struct suspect suspect;
	struct completion ended;
};

void mail_task_init(struct mail_task *t, struct shard *s, struct bytes user, const char *via, const char *peer)
{
	t->user = mail_absent_user(s->server, bytes_make(arena_str(&t->arena, user), user.n));
	t->shard = s;
	t->via = via;
	t->peer = arena_str(&t->arena, bytes_of(peer));
}

void mail_task_fini(struct mail_task *t)
{
	arena_fini(&t->arena);
}

void mail_task_start(struct mail_task *t, loop_fn *run, loop_fn *done, void *arg)
{
	(void)pool_run(t->shard->loop, POOL_TASK, t->user.names.user, run, done, arg);
}

struct mail_step *mail_step_of(struct client *c)
{
	return LIST_OBJECT(c, struct mail_step, client);
}

static const struct mail_task *task_of_client(const struct client *c)
{
	return mail_step_of((struct client *)(uintptr_t)c)->batch->task;
}

static void notify_step(struct client *c, enum notice why)
{
	c->is_leaving = true;
	c->notice = why;
	if (why == NOTICE_STOPPING)
		atomic_store(&mail_step_of(c)->batch->task->is_abandoned, true);
}

static const char *user_of_step(const struct client *c)
{
	return (const char *)task_of_client(c)->user.names.user.p;
}

static void describe_step(const struct client *c, struct intent_origin *o)
{
	o->user = task_of_client(c)->user.names.user;
	o->via = bytes_of(task_of_client(c)->via);
}

static const struct client_class step_class = { .notice = notify_step,
	                                        .user = user_of_step,
	                                        .describe = describe_step };

static void release_step(void *arg)
{
	struct mail_step *s = arg;
	struct step_batch *b = s->batch;

	client_fini(&s->client);
	if (--b->open == 0)
		completion_signal(&b->ended);
}

void mail_step_end(struct mail_step *s, const struct mail_error *e)
{
	if (e != NULL)
		s->error = *e;
	loop_post(s->client.shard->loop, release_step, s);
}

static struct uid_range *keep_ranges(struct arena *a, const struct uid_range *ranges, size_t count)
{
	return count == 0 ? NULL : memcpy(arena_array(a, count, sizeof(*ranges)), ranges, count * sizeof(*ranges));
}

static void end_step_with_result(struct client *c, const struct mail_result *r)
{
	struct mail_step *s = mail_step_of(c);
	struct arena *a = &s->batch->task->arena;

	if (r->answer != NULL) {
		s->answer = *r->answer;
		s->answer.uids = keep_ranges(a, r->answer->uids, r->answer->uid_count);
		s->answer.new_uids = keep_ranges(a, r->answer->new_uids, r->answer->new_uid_count);
		s->answer.taken_by = s->answer.new_name = s->answer.new_acl = s->answer.gone_name = BYTES_NONE;
	}
	mail_step_end(s, &r->error);
}

static void start_steps(void *arg)
{
	static atomic_uint_fast64_t next_id = FIRST_STEP_ID;
	struct step_batch *b = arg;
	struct mail_task *t = b->task;

	for (size_t i = 0; i < b->count; i++) {
		struct mail_step *s = b->steps[i];

		s->batch = b;
		s->error.code = MAIL_OK;
		s->answer = (struct intent_answer){ 0 };
		s->client = (struct client){ .class = &step_class,
			                     .is_repeated = s->is_repeated,
			                     .has_operation = s->operation.number != 0,
			                     .operation = s->operation,
			                     .suspect = b->suspect };
		client_init(&s->client, t->shard, atomic_fetch_add(&next_id, 1));
		client_set_peer(&s->client, bytes_of(t->peer));
		s->user = t->user;
		s->user.client = &s->client;
		if (t->shard->is_ending) {
			(void)mail_store_succeeded(STORE_NOT_MASTER, &s->error);
			mail_step_end(s, NULL);
		} else {
			struct crash_scope scope;

			crash_enter_client(&scope, &s->client);
			s->start(s, &s->user, end_step_with_result);
			crash_leave(&scope);
		}
	}
}

bool mail_task_run(struct mail_task *t, struct mail_step *const *steps, size_t count)
{
	struct step_batch b = {
		.task = t, .steps = steps, .count = count, .open = count, .suspect = suspect_current()
	};

	if (count == 0)
		return true;
	loop_wait(t->shard->loop, start_steps, &b, &b.ended);
	for (size_t i = 0; i < count; i++) {
		if (steps[i]->error.code != MAIL_OK)
			return false;
	}
	return true;
}

void mail_step_submit(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	struct submission *sub = submission_new(u->client);

	sub->intent = *(const struct intent *)s->arg;
	mail_submit(u, sub, done);
}
