/* background.c - gives the backend's jobs to the runner, and turns terms and commits into its events. */
#include "background.h"

#include <string.h>

#include "alloc.h"

#define SERVING_POLL_MS 100 /* no event reports that a master admits clients, or has its lease back */

static struct {
	struct backend *backend;
	struct background_job *const *jobs;
	atomic_uint_fast64_t term;
	uint64_t last_term;
	pthread_mutex_t lock;
} background = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* ---- runs ---- */

/* On the task's thread. */
static void run_background_job(struct task *t, void *arg)
{
	struct background_job *job = arg;

	t->progress_ms = &job->in_runner.progress_ms;
	if (!job->run(t))
		runner_fail(&job->in_runner, t->why.kind != FAULT_NONE && task_may_continue(t) ? &t->why : NULL);
}

static void end_background_job(void *arg)
{
	struct background_job *job = arg;

	runner_release(&job->in_runner);
}

static void begin_background_job(struct runner_job *run)
{
	struct background_job *job = run->arg;
	struct backend *b = background.backend;
	const uint64_t tenure = job->runs_on_replicas ? 0 : backend_tenure(b);

	if (!job->runs_on_replicas && background_term() == 0)
		return;
	if (!job->runs_on_replicas && (tenure == MEMBER_NO_TENURE || !backend_may_serve(b))) {
		runner_wake(run, SERVING_POLL_MS);
		return;
	}
	runner_hold(run);
	task_start(b, job->name, tenure, run_background_job, end_background_job, job);
}

static uint64_t background_interval_ms(const struct runner_job *run)
{
	const struct background_job *job = run->arg;

	return job->interval_ms != NULL ? job->interval_ms(background.backend) : 0;
}

/* ---- events ---- */

void background_wake(struct background_job *job, uint64_t delay_ms)
{
	runner_wake(&job->in_runner, delay_ms);
}

void background_wake_now(void *job)
{
	background_wake(job, 0);
}

static void add_mailbox_locked(struct background_job *job, mailbox_id_t id, uint32_t what)
{
	const struct bytes key = bytes_make(&id, sizeof(id));

	(void)map_put(&job->mailboxes, key, (void *)((uintptr_t)map_get(&job->mailboxes, key) | what));
}

void background_add_mailbox(struct background_job *job, mailbox_id_t id, uint32_t what)
{
	(void)pthread_mutex_lock(&background.lock);
	add_mailbox_locked(job, id, what);
	(void)pthread_mutex_unlock(&background.lock);
}

struct store_changes background_take_mailboxes(struct background_job *job)
{
	struct store_changes changes = { 0 };
	struct map taken;
	struct bytes key;
	void *what;

	(void)pthread_mutex_lock(&background.lock);
	taken = job->mailboxes;
	job->mailboxes = (struct map){ 0 };
	(void)pthread_mutex_unlock(&background.lock);
	changes.of = taken.n > 0 ? must_calloc(taken.n, sizeof(*changes.of)) : NULL;
	for (struct map_iter it = { 0 }; map_next(&taken, &it, &key, &what); changes.n++) {
		memcpy(&changes.of[changes.n].mailbox, key.p, key.n);
		changes.of[changes.n].what = (uint32_t)(uintptr_t)what;
	}
	map_fini(&taken);
	return changes;
}

static void note_job_changes(struct background_job *job, size_t partition, const struct store_changes *changes)
{
	bool is_concerned = false;

	for (size_t i = 0; job->on_changes != 0 && i < changes->n; i++) {
		const mailbox_id_t id = changes->of[i].mailbox;
		const uint32_t what = changes->of[i].what & job->on_changes;

		if (what != 0 && id <= STORE_CHANGE_OF_SERVER)
			add_mailbox_locked(job, id == STORE_CHANGE_OF_SERVER ? 0 : tagged(partition, id), what);
		is_concerned = is_concerned || what != 0;
	}
	if (is_concerned)
		background_wake(job, job->delay_ms);
}

void background_note_commit(size_t partition, const struct store_changes *changes)
{
	(void)pthread_mutex_lock(&background.lock);
	for (size_t i = 0; background_term() != 0 && background.jobs[i] != NULL; i++)
		note_job_changes(background.jobs[i], partition, changes);
	(void)pthread_mutex_unlock(&background.lock);
}

void background_set_serving(bool serves)
{
	(void)pthread_mutex_lock(&background.lock);
	atomic_store(&background.term, serves ? ++background.last_term : 0);
	for (size_t i = 0; background.jobs[i] != NULL; i++) {
		struct background_job *job = background.jobs[i];

		if (job->keeps_retry_pause)
			runner_skip_pause(&job->in_runner);
		if (serves && (job->on_new_term || job->mailboxes.n > 0))
			background_wake(job, job->delay_ms);
	}
	(void)pthread_mutex_unlock(&background.lock);
}

uint64_t background_term(void)
{
	return atomic_load(&background.term);
}

struct background_job *const *background_jobs(void)
{
	return background.jobs;
}

/* ---- on the main thread ---- */

/* The job may have been woken already, so its state in the runner stays. */
static void give_job_to_runner(struct background_job *job)
{
	struct runner_job *row = &job->in_runner;

	row->name = job->name;
	row->processes = RUNS_IN_BACKEND;
	row->run = begin_background_job;
	row->start = job->runs_on_replicas ? runner_wake_now : NULL;
	row->runs_offline = true;
	row->on_records[0] = job->on_records;
	row->delay_ms = job->delay_ms;
	row->interval_ms = background_interval_ms;
	row->retry_ms = job->retry_ms;
	row->keeps_retry_pause = job->keeps_retry_pause;
	runner_start((struct runner_job *const[]){ row, NULL }, background.backend->shards[0].loop, job);
}

void background_start(struct backend *b, struct background_job *const *jobs)
{
	background.backend = b;
	background.jobs = jobs;
	for (size_t i = 0; jobs[i] != NULL; i++) {
		if (jobs[i]->init != NULL)
			jobs[i]->init(b);
	}
	for (size_t i = 0; jobs[i] != NULL; i++)
		give_job_to_runner(jobs[i]);
}

void background_end(void)
{
	for (size_t i = 0; background.jobs != NULL && background.jobs[i] != NULL; i++) {
		if (background.jobs[i]->fini != NULL)
			background.jobs[i]->fini(background.backend);
	}
}
