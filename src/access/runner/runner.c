/* runner.c - the triggers, retries and reports of recurring work. Any thread sets a job's due time, and the job's loop
 * sets its timer to match. No function of a job is called under the lock. */
#include "runner.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "alloc.h"
#include "clock.h"
#include "json.h"
#include "log.h"
#include "loop.h"
#include "registry_position.h"

#define DEFAULT_RETRY_MS 1000
#define QUIET_FAILURE_MS 60000
#define STALLED_RUN_MS (5 * 60000)

static struct {
	unsigned process;
	const struct config *config;
	pthread_mutex_t lock;
	struct runner_job *first, **end; /* only the main thread changes the list */
} runner = { .lock = PTHREAD_MUTEX_INITIALIZER, .end = &runner.first };

static void check_job(void *arg);

/* ---- events ---- */

/* A run checks the due time when it ends. */
static void post_check_locked(struct runner_job *job)
{
	if (job->state.loop != NULL && job->state.holds == 0)
		loop_post(job->state.loop, check_job, job);
}

static void wake_job_at(struct runner_job *job, uint64_t due_ms)
{
	(void)pthread_mutex_lock(&runner.lock);
	if (job->state.due_ms == 0 || due_ms < job->state.due_ms) {
		job->state.due_ms = due_ms;
		post_check_locked(job);
	}
	(void)pthread_mutex_unlock(&runner.lock);
}

void runner_wake(struct runner_job *job, uint64_t delay_ms)
{
	wake_job_at(job, clock_mono_ms() + delay_ms);
}

void runner_wake_now(struct runner_job *job)
{
	runner_wake(job, 0);
}

void runner_wake_on_beat(struct runner_job *job, uint64_t period_ms)
{
	wake_job_at(job, (clock_mono_ms() / period_ms + 1) * period_ms);
}

void runner_skip_pause(struct runner_job *job)
{
	(void)pthread_mutex_lock(&runner.lock);
	job->state.skips_pause = true;
	post_check_locked(job);
	(void)pthread_mutex_unlock(&runner.lock);
}

static void note_changed_record(void *arg, struct bytes key)
{
	struct runner_job *job = arg;
	bool is_concerned = key.n == 0;

	for (size_t i = 0; !is_concerned && i < RUNNER_MAX_PREFIXES && job->on_records[i] != NULL; i++)
		is_concerned = bytes_starts(key, bytes_of(job->on_records[i]));
	if (is_concerned)
		runner_wake(job, job->delay_ms);
}

/* ---- updates ---- */

struct job_update {
	struct runner_job *job;
	registry_update_fn *decide;
	registry_done_fn *done;
	void *arg;
};

static bool decide_job_update(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct job_update *u = arg;

	return u->decide(u->arg, t, why);
}

/* A missing directory has its own report. With a directory that has no registry, the copy stays empty. */
static void end_job_update(void *arg, const struct fault *why)
{
	struct job_update *u = arg;

	if (u->done != NULL)
		u->done(u->arg, why);
	if (why != NULL)
		runner_fail(u->job, registry_can_update() && registry_position() != 0 ? why : NULL);
	runner_release(u->job);
	free(u);
}

void runner_update(struct runner_job *job, registry_update_fn *fn, registry_done_fn *done, void *arg)
{
	struct job_update *u = must_alloc(sizeof(*u));

	*u = (struct job_update){ job, fn, done, arg };
	runner_hold(job);
	registry_update(decide_job_update, end_job_update, u);
}

/* ---- items ---- */

struct job_item {
	struct runner_job *job;
	size_t size;
	max_align_t content[];
};

static void keep_item(struct runner_job *job, struct bytes item)
{
	(void)pthread_mutex_lock(&runner.lock);
	if (job->state.items.n < job->max_items)
		(void)map_put(&job->state.items, item, job);
	(void)pthread_mutex_unlock(&runner.lock);
}

void runner_add_item(struct runner_job *job, struct bytes item)
{
	keep_item(job, item);
	runner_wake_now(job);
}

static bool decide_item_update(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct job_item *item = arg;

	item->job->write_item(t, item->content);
	return true;
}

static void end_item_update(void *arg, const struct fault *why)
{
	struct job_item *item = arg;

	if (why != NULL)
		keep_item(item->job, bytes_make(item->content, item->size));
	free(item);
}

/* Each item has its own update, so that a conflict repeats only that one. */
static void write_items(struct runner_job *job)
{
	struct map items;

	(void)pthread_mutex_lock(&runner.lock);
	items = job->state.items;
	job->state.items = (struct map){ 0 };
	(void)pthread_mutex_unlock(&runner.lock);
	MAP_EACH (entry, &items) {
		struct job_item *item = must_calloc(1, sizeof(*item) + entry.key.n + 1);

		item->job = job;
		item->size = entry.key.n;
		memcpy(item->content, entry.key.p, entry.key.n);
		runner_update(job, decide_item_update, end_item_update, item);
	}
	map_fini(&items);
}

/* ---- runs ---- */

void runner_fail(struct runner_job *job, const struct fault *why)
{
	struct runner_state *s = &job->state;
	bool is_news = false;

	(void)pthread_mutex_lock(&runner.lock);
	s->must_repeat = true;
	s->has_fault = s->has_fault || why != NULL;
	if (why != NULL && s->failing_since_ms == 0) {
		s->failing_since_ms = clock_mono_ms();
	} else if (why != NULL && clock_mono_ms() - s->failing_since_ms >= QUIET_FAILURE_MS) {
		is_news = s->lasting_failure.kind == FAULT_NONE;
		s->lasting_failure = *why;
	}
	(void)pthread_mutex_unlock(&runner.lock);
	if (is_news && runner.process == RUNS_IN_BACKEND)
		log_event(LOG_WARNING, "backend.background.delayed", LOG_STR("job", job->name), LOG_FAULT(why));
	else if (is_news)
		log_event(LOG_WARNING, "role.background.delayed", LOG_STR("job", job->name), LOG_FAULT(why));
}

/* On the job's loop, as are the functions that call it. */
static void plan_interval(struct runner_job *job)
{
	const uint64_t interval_ms = job->interval_ms != NULL ? job->interval_ms(job) : 0;

	if (interval_ms > 0)
		runner_wake(job, interval_ms);
}

/* 0: the job is running, has stopped, or has nothing to do. */
static uint64_t next_run_ms_locked(const struct runner_state *s)
{
	if (s->loop == NULL || s->holds > 0 || s->due_ms == 0)
		return 0;
	return s->skips_pause ? s->due_ms : MAX(s->due_ms, s->paused_until_ms);
}

/* Even a run that is due follows a poll, so that a busy job does not starve its loop. */
static void set_timer_locked(struct runner_job *job)
{
	struct runner_state *s = &job->state;
	const uint64_t next_ms = next_run_ms_locked(s);

	if (next_ms == 0)
		return;
	if (next_ms <= clock_mono_ms()) {
		post_check_locked(job);
		return;
	}
	if (s->timer == NULL)
		s->timer = timer_new(s->loop, check_job, job);
	timer_start(s->timer, next_ms - MIN(next_ms - 1, loop_now_ms(s->loop)), 0);
}

/* Only the last hold is left, so no other thread changes the outcome. */
static void end_run(void *arg)
{
	struct runner_job *job = arg;
	struct runner_state *s = &job->state;
	const uint64_t retry_at_ms = clock_mono_ms() + (job->retry_ms > 0 ? job->retry_ms : DEFAULT_RETRY_MS);

	if (s->must_repeat)
		wake_job_at(job, retry_at_ms);
	else
		plan_interval(job);
	(void)pthread_mutex_lock(&runner.lock);
	s->paused_until_ms = s->must_repeat && job->keeps_retry_pause ? retry_at_ms : 0;
	if (!s->has_fault) {
		s->failing_since_ms = 0;
		s->lasting_failure.kind = FAULT_NONE;
	}
	s->holds = 0;
	atomic_store(&job->progress_ms, 0);
	set_timer_locked(job);
	(void)pthread_mutex_unlock(&runner.lock);
}

void runner_hold(struct runner_job *job)
{
	(void)pthread_mutex_lock(&runner.lock);
	assert(job->state.holds > 0);
	job->state.holds++;
	(void)pthread_mutex_unlock(&runner.lock);
}

void runner_release(struct runner_job *job)
{
	struct runner_state *s = &job->state;
	bool ends_here = false;

	(void)pthread_mutex_lock(&runner.lock);
	if (s->holds > 1 || s->loop == NULL)
		s->holds--;
	else if (s->loop == loop_current())
		ends_here = true;
	else
		loop_post(s->loop, end_run, job);
	(void)pthread_mutex_unlock(&runner.lock);
	if (ends_here)
		end_run(job);
}

static bool begin_due_run(struct runner_job *job)
{
	struct runner_state *s = &job->state;
	uint64_t next_ms;
	bool is_due;

	(void)pthread_mutex_lock(&runner.lock);
	next_ms = next_run_ms_locked(s);
	is_due = next_ms != 0 && next_ms <= clock_mono_ms();
	if (is_due) {
		s->holds = 1;
		s->due_ms = 0;
		s->must_repeat = s->has_fault = s->skips_pause = false;
		atomic_store(&job->progress_ms, clock_mono_ms());
	} else {
		set_timer_locked(job);
	}
	(void)pthread_mutex_unlock(&runner.lock);
	return is_due;
}

static void check_job(void *arg)
{
	struct runner_job *job = arg;

	if (!begin_due_run(job))
		return;
	if (job->runs_offline || registry_can_update())
		(job->run != NULL ? job->run : write_items)(job);
	runner_release(job);
}

/* ---- the start and the stop ---- */

static void replan_job(void *arg)
{
	struct runner_job *job = arg;

	if (atomic_load(&job->progress_ms) == 0)
		plan_interval(job);
	check_job(job);
}

static void free_job_timer(void *job)
{
	timer_free(&((struct runner_job *)job)->state.timer);
}

void runner_init(unsigned process, const struct config *config)
{
	runner.process = process;
	runner.config = config;
}

static void start_job(struct runner_job *job, struct loop *loop, void *arg)
{
	job->arg = arg;
	job->config = runner.config;
	if (job->start != NULL)
		job->start(job);
	(void)pthread_mutex_lock(&runner.lock);
	job->state.loop = loop;
	*runner.end = job;
	runner.end = &job->state.next;
	(void)pthread_mutex_unlock(&runner.lock);
	if (!job->runs_offline || job->on_records[0] != NULL)
		registry_watch("", note_changed_record, job);
	loop_post(loop, replan_job, job);
}

void runner_start(struct runner_job *const *jobs, struct loop *loop, void *arg)
{
	for (; *jobs != NULL; jobs++) {
		assert((*jobs)->processes != 0 && (*jobs)->state.loop == NULL);
		if (((*jobs)->processes & runner.process) != 0)
			start_job(*jobs, loop, arg);
	}
}

void runner_reload(void)
{
	for (struct runner_job *job = runner.first; job != NULL && job->state.loop != NULL; job = job->state.next) {
		if (job->reload != NULL)
			job->reload(job);
		loop_post(job->state.loop, replan_job, job);
	}
}

void runner_stop(void)
{
	for (struct runner_job *job = runner.first; job != NULL && job->state.loop != NULL; job = job->state.next) {
		(void)pthread_mutex_lock(&runner.lock);
		loop_post(job->state.loop, free_job_timer, job);
		job->state.loop = NULL;
		(void)pthread_mutex_unlock(&runner.lock);
		if (job->stop != NULL)
			job->stop(job);
	}
}

/* ---- the status ---- */

void runner_status_json(struct buffer *to)
{
	json_key(to, "delayed_jobs");
	buffer_add_u8(to, '{');
	(void)pthread_mutex_lock(&runner.lock);
	for (const struct runner_job *job = runner.first; job != NULL; job = job->state.next) {
		const uint64_t progress_ms = atomic_load(&job->progress_ms);

		if (progress_ms != 0 && clock_mono_ms() >= progress_ms + STALLED_RUN_MS)
			json_key_string(to, job->name, BYTES_LIT("it makes no progress"));
		else if (job->state.lasting_failure.kind != FAULT_NONE)
			json_key_string(to, job->name, bytes_of(job->state.lasting_failure.what));
	}
	(void)pthread_mutex_unlock(&runner.lock);
	buffer_add_u8(to, '}');
}
