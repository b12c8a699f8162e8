/* pool.c - fair queues for computing, disks and the archive. Threads are started as they are needed, and stay. */
#include "pool.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "completion.h"
#include "cpu_time.h"
#include "fair_load.h"
#include "loop_private.h"
#include "resources.h"
#include "thread.h"

#define MIN_THREADS_PER_USER 2
#define USERS_TO_FILL 4  /* how many users it takes to occupy every shared thread */
#define READS_PER_USER 8 /* these threads mostly sleep, and disks are faster with many requests */
#define ARCHIVER_JOBS_PER_NAME 8
#define TASKS_PER_USER 16
#define BACKGROUND_TASKS_PER_KIND 32
#define STALLED_POOL_MS 45000 /* a search may wait 30 s for the converter */
#define STALLED_JOB_MS 300000 /* the same if no other job waits */

/* Each thread waits alone. A signal to a shared condition variable can block until a thread that was woken earlier has
 * run, which would make an event loop wait for a thread of low priority. */
struct idle_thread {
	struct idle_thread *next;
	struct completion woken;
};

/* LOCK guards the rest, and each job's ITEM and IS_QUEUED. The atomic fields are read without it, because a thread that
 * hangs may hold it. */
struct pool {
	const char *thread_name;
	size_t threads_per_user; /* 0: it depends on the number of cores */
	bool is_bulk, is_greedy;
	bool has_short_jobs; /* they wait for no commit, archive or other job */
	pthread_mutex_t lock;
	struct idle_thread *idle; /* on their own stacks */
	struct fair_queue jobs;
	size_t thread_count;
	atomic_size_t queued_count;
	_Atomic uint64_t woken_ms;    /* when a thread was woken or started; 0: one has run since then */
	_Atomic uint64_t progress_ms; /* when a job began or ended last; 0: none is running */
};

struct pool_job {
	struct fair_item item;
	struct pool *pool;
	struct loop *loop;
	loop_fn *fn, *done;
	void *arg;
	uint64_t key;
	bool is_queued, is_measured;
};

#define POOL_INIT(name) .thread_name = (name), .lock = PTHREAD_MUTEX_INITIALIZER

static struct pool work_pool = { POOL_INIT("user-pool"), .is_bulk = true, .has_short_jobs = true };
static struct pool read_pool = { POOL_INIT("read-pool"), .threads_per_user = READS_PER_USER, .has_short_jobs = true };
static struct pool archive_pool = { POOL_INIT("archive-pool"), .threads_per_user = READS_PER_USER };
static struct pool archiver_pool = { POOL_INIT("archiver"), .threads_per_user = ARCHIVER_JOBS_PER_NAME,
	                             .is_bulk = true };
static struct pool task_pool = { POOL_INIT("task-pool"), .threads_per_user = TASKS_PER_USER };
static struct pool greedy_pool = { POOL_INIT("greedy-pool"), .is_greedy = true };
static struct pool background_pool = { POOL_INIT("background"), .threads_per_user = BACKGROUND_TASKS_PER_KIND };

static struct pool *const pool_of_class[] = {
	[POOL_COMMAND] = &work_pool,    [POOL_DELIVERY] = &work_pool,         [POOL_READ] = &read_pool,
	[POOL_ARCHIVE] = &archive_pool, [POOL_ARCHIVER] = &archiver_pool,     [POOL_TASK] = &task_pool,
	[POOL_CALL] = &task_pool,       [POOL_BACKGROUND] = &background_pool,
};

/* No user waits for the archiver, and a busy host is meant to starve the greedy pool. */
static struct pool *const watched_pools[] = { &work_pool, &read_pool, &archive_pool, &task_pool, &background_pool };

static void finish_job(void *arg)
{
	struct pool_job *job = arg;

	job->done(job->arg);
	loop_release(job->loop);
	free(job);
}

static void call_job(void *arg)
{
	const struct pool_job *job = arg;
	const uint64_t before_ns = job->is_measured ? cpu_time_of_thread_ns() : 0;

	job->fn(job->arg);
	if (job->is_measured)
		fair_load_note_cost(fair_domain_of(job->key), cpu_time_of_thread_ns() - before_ns);
}

/* With the lock. */
static void expect_thread(struct pool *p)
{
	if (p->woken_ms == 0)
		p->woken_ms = clock_mono_ms();
}

/* With the lock. The caller passes the result, which may be NULL, to wake_thread(). */
static struct idle_thread *take_thread_for_job(struct pool *p)
{
	struct idle_thread *t = p->idle;

	if (t == NULL || !fair_queue_is_ready(&p->jobs))
		return NULL;
	p->idle = t->next;
	expect_thread(p);
	return t;
}

static void wake_thread(struct idle_thread *t)
{
	if (t != NULL)
		completion_signal(&t->woken);
}

/* With the lock, which is released meanwhile. */
static void wait_for_job(struct pool *p, struct idle_thread *self)
{
	completion_init(&self->woken);
	self->next = p->idle;
	p->idle = self;
	(void)pthread_mutex_unlock(&p->lock);
	completion_wait(&self->woken);
	(void)pthread_mutex_lock(&p->lock);
}

/* With the lock, which is released meanwhile. */
static void run_job(struct pool_job *job)
{
	struct pool *p = job->pool;
	struct idle_thread *helper;

	job->is_queued = false;
	p->queued_count--;
	p->progress_ms = clock_mono_ms();
	/* The end of one job can bring several domains within their limits. */
	helper = p->jobs.domains.n > 1 ? take_thread_for_job(p) : NULL;
	(void)pthread_mutex_unlock(&p->lock);
	wake_thread(helper);
	call_job(job);
	(void)pthread_mutex_lock(&p->lock);
	fair_queue_remove(&p->jobs, &job->item);
	(void)pthread_mutex_unlock(&p->lock);
	loop_post(job->loop, finish_job, job);
	(void)pthread_mutex_lock(&p->lock);
	p->progress_ms = p->jobs.active > 0 ? clock_mono_ms() : 0;
}

static void *pool_main(void *arg)
{
	struct pool *p = arg;
	struct idle_thread self;

	if (p->is_bulk || p->is_greedy)
		thread_set_priority(p->is_greedy ? THREAD_GREEDY : THREAD_BULK);
	(void)pthread_mutex_lock(&p->lock);
	for (;;) {
		struct fair_item *item = fair_queue_take(&p->jobs);

		p->woken_ms = 0;
		if (item != NULL)
			run_job(LIST_OBJECT(item, struct pool_job, item));
		else
			wait_for_job(p, &self);
	}
	return NULL;
}

/* With the lock. If the system refuses a thread, the existing ones do the work. */
static void add_thread_if_needed(struct pool *p)
{
	const struct fair_limits *limits = &p->jobs.limits;
	const size_t max = limits->shared + (p->jobs.domains.n > 1 ? limits->reserve + limits->for_operator : 0);

	if (p->thread_count < p->jobs.active + p->queued_count && p->thread_count < max &&
	    thread_start(NULL, p->thread_name, pool_main, p, NULL)) {
		p->thread_count++;
		expect_thread(p);
	}
}

static size_t workers_per_user(void)
{
	const size_t half = resources_cores() / 2;

	return half > MIN_THREADS_PER_USER ? half : MIN_THREADS_PER_USER;
}

static void init_pool_queue(struct pool *p)
{
	const size_t per_user = p->threads_per_user != 0 ? p->threads_per_user : workers_per_user();
	const size_t shared = per_user * USERS_TO_FILL;

	fair_queue_init(&p->jobs, per_user);
	p->jobs.limits = (struct fair_limits){ .shared = shared, .reserve = shared / 2, .for_operator = 2 };
}

static size_t count_jobs_of_domain(struct pool *p, uint32_t domain)
{
	size_t count;

	(void)pthread_mutex_lock(&p->lock);
	count = fair_queue_count(&p->jobs, domain);
	(void)pthread_mutex_unlock(&p->lock);
	return count;
}

static void choose_pool_for_call(struct pool_job *job)
{
	const uint32_t domain = fair_domain_of(job->key);

	fair_load_note_request(domain);
	if (!fair_load_is_contested())
		return;
	job->is_measured = true;
	if (fair_load_is_greedy(domain,
	                        count_jobs_of_domain(&task_pool, domain) + count_jobs_of_domain(&greedy_pool, domain)))
		job->pool = &greedy_pool;
}

/* With the lock. */
static void unqueue_job(struct pool_job *job)
{
	job->is_queued = false;
	job->pool->queued_count--;
	fair_queue_remove(&job->pool->jobs, &job->item);
}

/* False: the pool could not start a single thread. */
static bool queue_job(struct pool_job *job)
{
	struct pool *p = job->pool;
	struct idle_thread *worker;
	bool has_threads;

	(void)pthread_mutex_lock(&p->lock);
	if (p->jobs.max_active == 0)
		init_pool_queue(p);
	job->is_queued = true;
	p->queued_count++;
	fair_queue_push(&p->jobs, job->key, &job->item);
	add_thread_if_needed(p);
	has_threads = p->thread_count > 0;
	if (!has_threads)
		unqueue_job(job);
	worker = take_thread_for_job(p);
	(void)pthread_mutex_unlock(&p->lock);
	wake_thread(worker);
	return has_threads;
}

struct pool_job *pool_run(struct loop *l, enum pool_class class, struct bytes user, loop_fn *fn, loop_fn *done,
                          void *arg)
{
	struct pool_job *job = must_alloc(sizeof(*job));

	*job = (struct pool_job){ .pool = pool_of_class[class], .loop = l, .fn = fn, .done = done, .arg = arg };
	job->key = fair_key(user) ^ (class == POOL_DELIVERY ? 1u : 0u);
	if (class == POOL_CALL && user.n > 0)
		choose_pool_for_call(job);
	loop_hold(l);
	if (!queue_job(job))
		loop_work(l, call_job, finish_job, job);
	return job;
}

void pool_cancel(struct pool_job *job)
{
	struct pool *p = job->pool;
	bool was_queued;

	(void)pthread_mutex_lock(&p->lock);
	was_queued = job->is_queued;
	if (was_queued)
		unqueue_job(job);
	(void)pthread_mutex_unlock(&p->lock);
	if (was_queued)
		loop_post(job->loop, finish_job, job);
}

/* SINCE_MS is 0 or a time. */
static bool has_lasted(uint64_t since_ms, uint64_t duration_ms)
{
	return since_ms != 0 && clock_mono_ms() >= since_ms + duration_ms;
}

static bool is_pool_hung(const struct pool *p)
{
	return has_lasted(p->woken_ms, STALLED_POOL_MS);
}

static bool is_pool_stalled(const struct pool *p)
{
	if (is_pool_hung(p))
		return true;
	if (!p->has_short_jobs)
		return false;
	return has_lasted(p->progress_ms, p->queued_count > 0 ? STALLED_POOL_MS : STALLED_JOB_MS);
}

static const char *find_pool(bool (*matches)(const struct pool *p))
{
	for (size_t i = 0; i < sizeof(watched_pools) / sizeof(watched_pools[0]); i++) {
		if (matches(watched_pools[i]))
			return watched_pools[i]->thread_name;
	}
	return NULL;
}

const char *pool_find_hung(void)
{
	return find_pool(is_pool_hung);
}

const char *pool_find_stalled(void)
{
	return find_pool(is_pool_stalled);
}
