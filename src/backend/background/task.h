/* task.h - runs a master's own work as sequential code, on a thread that may wait.
 *
 * Such work reads the store, decides on some changes, waits until they are committed, and reads again. A task does the
 * reading on its own thread. For each change it calls a function below, which passes the request to the task's loop and
 * blocks until the result is there. The task must close its views and registry snapshots before such a call. It reaches
 * other state of its loop with loop_call() or loop_wait().
 *
 * A task belongs to one tenure of the member (member_tenure()), because another master may have made its reads
 * obsolete. Once that tenure has ended or the daemon stops, all of these functions fail, and the task should return.
 * Tasks therefore need no code for stopping, but any master must be able to begin their work again.
 *
 * background.h starts the tasks that recur. Work on behalf of a user is a mail task (mail_task.h), and has other
 * threads. */
#ifndef ROOST_BACKEND_BACKGROUND_TASK_H
#define ROOST_BACKEND_BACKGROUND_TASK_H

#include "intent_batch.h"
#include "loop_wait.h"
#include "registry_txn.h"

struct task;
typedef void task_fn(struct task *t, void *arg);

struct task {
	struct backend *backend;
	struct loop *loop;
	const char *kind;
	uint64_t tenure;  /* 0: its changes are valid in any tenure */
	struct fault why; /* of the last call that has failed */
	/* How many submissions have failed because the disk is full or faulty. They are worth repeating later. */
	size_t disk_failures;

	/* The task may set these for its following changes. */
	bool is_of_move; /* as in struct intent_batch */
	/* It is called on the loop with the task's argument, in the same turn in which the changes are submitted. If it
	 * returns false, they fail with STORE_NOT_MASTER. */
	bool (*precondition)(void *arg);

	/* If this is set, it gets the time of each call of task_may_continue(), and of each finished change. */
	atomic_uint_fast64_t *progress_ms;

	/* Private. */
	task_fn *run;
	loop_fn *done;
	void *arg;
};

/* Call RUN on a thread, and then DONE(ARG) on the calling loop, which is a shard's. Up to 32 tasks of one KIND, which
 * is a static text, run concurrently. TENURE is backend_tenure() from before the work was decided. */
void task_start(struct backend *b, const char *kind, uint64_t tenure, task_fn *run, loop_fn *done, void *arg);

/* The remaining functions are for the task's thread. */

/* False: the tenure has ended, or the daemon stops. Long reads should check this. */
bool task_may_continue(const struct task *t);
/* Pause, to leave the processor and the disk to clients. Returns task_may_continue(). */
bool task_sleep(struct task *t, uint64_t ms);
/* Submit BATCH, wait for all its items, and return its result. The caller still has to free it. */
enum store_result task_submit(struct task *t, struct intent_batch *batch);
/* The same for one intent, as with intent_batch_add(). The pointers in the answer are not valid. */
struct intent_answer task_commit(struct task *t, size_t partition, struct intent in);
/* These wait for registry_update() and registry_offer(). FN runs on the registry's thread. */
bool task_update_registry(struct task *t, registry_update_fn *fn, void *arg);
bool task_offer_records(struct task *t, struct bytes lines);

#endif
