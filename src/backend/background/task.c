/* task.c - starts tasks in their own pool, and turns the callbacks of the member and the registry into waits. */
#include "task.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "pool.h"
#include "registry.h"
#include "thread.h"

#define SLEEP_SLICE_MS 100 /* a sleeping task notices its end within this time */

/* A blocking call, on the stack of the task's thread. */
struct task_call {
	struct task *task;
	struct completion done;
	struct intent_batch *batch;
	registry_update_fn *update;
	void *arg;
	bool is_ok;
};

/* A test holds tasks at POINT by creating the empty file KIND.POINT in the directory ROOST_HELD_TASKS. A task shows its
 * arrival by giving the file a size, and continues when the file is gone. */
static void hold_task_for_test(const struct task *t, const char *point)
{
	const char *dir = secure_getenv("ROOST_HELD_TASKS");
	char path[PATH_MAX];

	if (dir == NULL || dir[0] == '\0')
		return;
	(void)snprintf(path, sizeof(path), "%s/%s.%s", dir, t->kind, point);
	for (int fd; (fd = open(path, O_WRONLY | O_CLOEXEC)) >= 0; (void)close(fd)) {
		(void)!ftruncate(fd, 1);
		thread_sleep_us(1000 * SLEEP_SLICE_MS);
	}
}

static void run_task(void *task)
{
	struct task *t = task;

	hold_task_for_test(t, "start");
	t->run(t, t->arg);
	hold_task_for_test(t, "end");
}

static void end_task(void *task)
{
	struct task *t = task;

	t->done(t->arg);
	free(t);
}

void task_start(struct backend *b, const char *kind, uint64_t tenure, task_fn *run, loop_fn *done, void *arg)
{
	struct task *t = must_alloc(sizeof(*t));

	*t = (struct task){ .backend = b,
		            .loop = loop_current(),
		            .kind = kind,
		            .tenure = tenure,
		            .run = run,
		            .done = done,
		            .arg = arg };
	(void)pool_run(t->loop, POOL_BACKGROUND, bytes_of(kind), run_task, end_task, t);
}

static void note_task_progress(const struct task *t)
{
	if (t->progress_ms != NULL)
		atomic_store(t->progress_ms, clock_mono_ms());
}

bool task_may_continue(const struct task *t)
{
	note_task_progress(t);
	return !atomic_load(&t->backend->is_stopping) && t->tenure != MEMBER_NO_TENURE &&
	       (t->tenure == 0 || t->tenure == backend_tenure(t->backend));
}

bool task_sleep(struct task *t, uint64_t ms)
{
	for (; ms > 0 && task_may_continue(t); ms -= MIN(ms, SLEEP_SLICE_MS))
		thread_sleep_us(1000 * MIN(ms, SLEEP_SLICE_MS));
	return task_may_continue(t);
}

/* ---- the store and the directory ---- */

/* The member refuses a request without a tenure, so each item gets a result in the usual way. Such a request
 * bypasses the move gate, where it would wait for a move that may be waiting for this task. */
static void submit_task_batch(void *arg)
{
	struct task_call *c = arg;
	const struct task *t = c->task;
	const bool is_allowed = !atomic_load(&t->backend->is_stopping) &&
	                        (t->precondition == NULL || t->precondition(t->arg));

	c->batch->tenure = is_allowed ? t->tenure : MEMBER_NO_TENURE;
	c->batch->is_of_move = t->is_of_move || !is_allowed;
	intent_batch_submit(c->batch, t->backend, completion_signal, &c->done);
}

enum store_result task_submit(struct task *t, struct intent_batch *batch)
{
	struct task_call c = { .task = t, .batch = batch };

	if (batch->count > 0) {
		hold_task_for_test(t, "change");
		loop_wait(t->loop, submit_task_batch, &c, &c.done);
		note_task_progress(t);
	}
	if (batch->result != STORE_OK)
		(void)fault_set(&t->why, FAULT_TRANSIENT, "%s", store_result_name(batch->result));
	t->disk_failures += batch->result == STORE_NO_SPACE || batch->result == STORE_FAILED;
	return batch->result;
}

struct intent_answer task_commit(struct task *t, size_t partition, struct intent in)
{
	struct intent_batch batch = { 0 };
	struct intent_answer answer;

	*intent_batch_add(&batch, partition, in.op) = in;
	(void)task_submit(t, &batch);
	answer = batch.first->request.answer;
	intent_batch_fini(&batch);
	return answer;
}

/* ---- the registry ---- */

static bool begin_registry_call(struct task_call *c)
{
	hold_task_for_test(c->task, "change");
	completion_init(&c->done);
	return task_may_continue(c->task) ||
	       fault_set(&c->task->why, FAULT_TRANSIENT, "this member has ceased to serve");
}

static bool decide_task_update(void *arg, struct registry_txn *txn, struct fault *why)
{
	const struct task_call *c = arg;

	return c->update(c->arg, txn, why);
}

static void end_registry_call(void *arg, const struct fault *why)
{
	struct task_call *c = arg;

	note_task_progress(c->task);
	c->is_ok = why == NULL;
	if (why != NULL)
		c->task->why = *why;
	completion_signal(&c->done);
}

bool task_update_registry(struct task *t, registry_update_fn *fn, void *arg)
{
	struct task_call c = { .task = t, .update = fn, .arg = arg };

	if (!begin_registry_call(&c))
		return false;
	registry_update(decide_task_update, end_registry_call, &c);
	completion_wait(&c.done);
	return c.is_ok;
}

bool task_offer_records(struct task *t, struct bytes lines)
{
	struct task_call c = { .task = t };

	if (!begin_registry_call(&c))
		return false;
	registry_offer(lines, end_registry_call, &c);
	completion_wait(&c.done);
	return c.is_ok;
}
