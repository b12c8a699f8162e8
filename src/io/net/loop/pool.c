/* pool.c - one fair queue for the process. Threads are started as they are needed, and stay. */
#include "pool.h"

#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "fair_queue.h"
#include "loop_private.h"
#include "thread.h"

#define MIN_THREADS_PER_USER 2
#define USERS_TO_FILL 4 /* how many users it takes to occupy every thread */

struct pool_job {
	struct fair_item item;
	struct loop *loop;
	loop_fn *fn, *done;
	void *arg;
	bool is_queued;
};

static pthread_mutex_t pool_lock = PTHREAD_MUTEX_INITIALIZER; /* guards the rest, and each job's ITEM and IS_QUEUED */
static pthread_cond_t job_ready = PTHREAD_COND_INITIALIZER;
static struct fair_queue jobs;
static size_t thread_count, running_count, queued_count;

static void finish_job(void *arg)
{
	struct pool_job *job = arg;

	job->done(job->arg);
	loop_release(job->loop);
	free(job);
}

/* With the lock, which is released meanwhile. */
static void run_job(struct pool_job *job)
{
	job->is_queued = false;
	queued_count--;
	running_count++;
	(void)pthread_mutex_unlock(&pool_lock);
	job->fn(job->arg);
	(void)pthread_mutex_lock(&pool_lock);
	running_count--;
	fair_queue_remove(&jobs, &job->item);
	(void)pthread_mutex_unlock(&pool_lock);
	loop_post(job->loop, finish_job, job);
	(void)pthread_mutex_lock(&pool_lock);
}

static void *pool_main(void *arg)
{
	(void)arg;
	thread_set_priority(THREAD_BULK);
	(void)pthread_mutex_lock(&pool_lock);
	for (;;) {
		struct fair_item *item = fair_queue_take(&jobs);

		if (item != NULL)
			run_job(LIST_OBJECT(item, struct pool_job, item));
		else
			(void)pthread_cond_wait(&job_ready, &pool_lock);
	}
	return NULL;
}

/* For a process that could not start a single thread. */
static void run_without_turns(void *arg)
{
	const struct pool_job *job = arg;

	job->fn(job->arg);
}

/* With the lock. If the system refuses a thread, the existing ones do the work. */
static void add_thread_if_needed(void)
{
	if (thread_count < running_count + queued_count && thread_count < jobs.max_active * USERS_TO_FILL &&
	    thread_start(NULL, "user-pool", pool_main, NULL, NULL))
		thread_count++;
}

struct pool_job *pool_run(struct loop *l, enum pool_class class, struct bytes user, loop_fn *fn, loop_fn *done,
                          void *arg)
{
	struct pool_job *job = must_alloc(sizeof(*job));
	bool has_threads;

	*job = (struct pool_job){ .loop = l, .fn = fn, .done = done, .arg = arg };
	(void)pthread_mutex_lock(&pool_lock);
	if (jobs.max_active == 0) {
		long half = sysconf(_SC_NPROCESSORS_ONLN) / 2;

		fair_queue_init(&jobs, half > MIN_THREADS_PER_USER ? (size_t)half : MIN_THREADS_PER_USER);
	}
	queued_count++;
	add_thread_if_needed();
	has_threads = job->is_queued = thread_count > 0;
	if (has_threads)
		fair_queue_push(&jobs, map_hash(user) + (uint64_t) class, &job->item);
	else
		queued_count--;
	(void)pthread_mutex_unlock(&pool_lock);
	loop_hold(l);
	if (has_threads)
		(void)pthread_cond_signal(&job_ready);
	else
		loop_work(l, run_without_turns, finish_job, job);
	return job;
}

void pool_cancel(struct pool_job *job)
{
	bool was_queued;

	(void)pthread_mutex_lock(&pool_lock);
	was_queued = job->is_queued;
	if (was_queued) {
		job->is_queued = false;
		queued_count--;
		fair_queue_remove(&jobs, &job->item);
	}
	(void)pthread_mutex_unlock(&pool_lock);
	if (was_queued)
		loop_post(job->loop, finish_job, job);
}
