/* pool.c - fair queues for computing, disks and the archive. Threads are started as they are needed, and stay. */
#include "pool.h"

#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "fair_queue.h"
#include "loop_private.h"
#include "thread.h"

#define MIN_THREADS_PER_USER 2
#define USERS_TO_FILL 4  /* how many users it takes to occupy every thread */
#define READS_PER_USER 8 /* these threads mostly sleep, and disks are faster with many requests */
#define ARCHIVER_JOBS_PER_NAME 8
#define TASKS_PER_USER 16
#define BACKGROUND_TASKS_PER_KIND 32

/* LOCK guards the rest, and each job's ITEM and IS_QUEUED. */
struct pool {
	const char *thread_name;
	size_t threads_per_user; /* 0: it depends on the number of cores */
	bool is_bulk;
	pthread_mutex_t lock;
	pthread_cond_t job_ready;
	struct fair_queue jobs;
	size_t thread_count, running_count, queued_count;
};

struct pool_job {
	struct fair_item item;
	struct pool *pool;
	struct loop *loop;
	loop_fn *fn, *done;
	void *arg;
	bool is_queued;
};

#define POOL_INIT(name) .thread_name = (name), .lock = PTHREAD_MUTEX_INITIALIZER, .job_ready = PTHREAD_COND_INITIALIZER

static struct pool work_pool = { POOL_INIT("user-pool"), .is_bulk = true };
static struct pool read_pool = { POOL_INIT("read-pool"), .threads_per_user = READS_PER_USER };
static struct pool archive_pool = { POOL_INIT("archive-pool"), .threads_per_user = READS_PER_USER };
static struct pool archiver_pool = { POOL_INIT("archiver"), .threads_per_user = ARCHIVER_JOBS_PER_NAME,
	                             .is_bulk = true };
static struct pool task_pool = { POOL_INIT("task-pool"), .threads_per_user = TASKS_PER_USER };
static struct pool background_pool = { POOL_INIT("background"), .threads_per_user = BACKGROUND_TASKS_PER_KIND };

static struct pool *const pool_of_class[] = {
	[POOL_COMMAND] = &work_pool,          [POOL_DELIVERY] = &work_pool,     [POOL_READ] = &read_pool,
	[POOL_ARCHIVE] = &archive_pool,       [POOL_ARCHIVER] = &archiver_pool, [POOL_TASK] = &task_pool,
	[POOL_BACKGROUND] = &background_pool,
};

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
	struct pool *p = job->pool;

	job->is_queued = false;
	p->queued_count--;
	p->running_count++;
	(void)pthread_mutex_unlock(&p->lock);
	job->fn(job->arg);
	(void)pthread_mutex_lock(&p->lock);
	p->running_count--;
	fair_queue_remove(&p->jobs, &job->item);
	(void)pthread_mutex_unlock(&p->lock);
	loop_post(job->loop, finish_job, job);
	(void)pthread_mutex_lock(&p->lock);
}

static void *pool_main(void *arg)
{
	struct pool *p = arg;

	if (p->is_bulk)
		thread_set_priority(THREAD_BULK);
	(void)pthread_mutex_lock(&p->lock);
	for (;;) {
		struct fair_item *item = fair_queue_take(&p->jobs);

		if (item != NULL)
			run_job(LIST_OBJECT(item, struct pool_job, item));
		else
			(void)pthread_cond_wait(&p->job_ready, &p->lock);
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
static void add_thread_if_needed(struct pool *p)
{
	if (p->thread_count < p->running_count + p->queued_count &&
	    p->thread_count < p->jobs.max_active * USERS_TO_FILL &&
	    thread_start(NULL, p->thread_name, pool_main, p, NULL))
		p->thread_count++;
}

static size_t workers_per_user(void)
{
	const long half = sysconf(_SC_NPROCESSORS_ONLN) / 2;

	return half > MIN_THREADS_PER_USER ? (size_t)half : MIN_THREADS_PER_USER;
}

struct pool_job *pool_run(struct loop *l, enum pool_class class, struct bytes user, loop_fn *fn, loop_fn *done,
                          void *arg)
{
	struct pool *p = pool_of_class[class];
	struct pool_job *job = must_alloc(sizeof(*job));
	bool has_threads;

	*job = (struct pool_job){ .pool = p, .loop = l, .fn = fn, .done = done, .arg = arg };
	(void)pthread_mutex_lock(&p->lock);
	if (p->jobs.max_active == 0)
		fair_queue_init(&p->jobs, p->threads_per_user != 0 ? p->threads_per_user : workers_per_user());
	p->queued_count++;
	add_thread_if_needed(p);
	has_threads = job->is_queued = p->thread_count > 0;
	if (has_threads)
		fair_queue_push(&p->jobs, map_hash(user) + (uint64_t) class, &job->item);
	else
		p->queued_count--;
	(void)pthread_mutex_unlock(&p->lock);
	loop_hold(l);
	if (has_threads)
		(void)pthread_cond_signal(&p->job_ready);
	else
		loop_work(l, run_without_turns, finish_job, job);
	return job;
}

void pool_cancel(struct pool_job *job)
{
	struct pool *p = job->pool;
	bool was_queued;

	(void)pthread_mutex_lock(&p->lock);
	was_queued = job->is_queued;
	if (was_queued) {
		job->is_queued = false;
		p->queued_count--;
		fair_queue_remove(&p->jobs, &job->item);
	}
	(void)pthread_mutex_unlock(&p->lock);
	if (was_queued)
		loop_post(job->loop, finish_job, job);
}
