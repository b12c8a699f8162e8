/* background.c - the runner. Any thread sets a job's due time, and the first shard's loop sets its timer to match. */
#include "background.h"

#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "json.h"
#include "log.h"
#include "registry.h"

#define DEFAULT_RETRY_MS 1000
#define SERVING_POLL_MS 100 /* no event reports that a master admits clients, or has its lease back */
#define QUIET_FAILURE_MS 60000
#define STALLED_RUN_MS (5 * 60000)

static struct {
	struct backend *backend;
	struct background_job *const *jobs;
	atomic_uint_fast64_t term;
	uint64_t last_term;
	pthread_mutex_t lock;
	struct loop *loop; /* NULL before the start and after the stop; under the lock */
} runner = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* ---- on the loop ---- */

static void set_job_timer(void *arg)
{
	struct background_job *job = arg;
	const uint64_t now_ms = clock_mono_ms();
	uint64_t due_ms;

	(void)pthread_mutex_lock(&runner.lock);
	due_ms = job->due_ms;
	(void)pthread_mutex_unlock(&runner.lock);
	if (job->timer != NULL && !job->is_running && due_ms != 0)
		timer_start(job->timer, due_ms > now_ms ? due_ms - now_ms : 0, 0);
}

static void plan_next_run(void *arg)
{
	struct background_job *job = arg;
	const uint64_t interval_ms = job->interval_ms == NULL || job->is_running ? 0 : job->interval_ms(runner.backend);

	if (interval_ms > 0)
		background_wake(job, interval_ms);
	set_job_timer(job);
}

static void note_job_result(struct background_job *job, const struct fault *failure)
{
	const uint64_t now_ms = clock_mono_ms();
	struct fault lasting = { 0 };

	if (failure == NULL)
		job->failing_since_ms = 0;
	else if (job->failing_since_ms == 0)
		job->failing_since_ms = now_ms;
	else if (now_ms - job->failing_since_ms >= QUIET_FAILURE_MS)
		lasting = *failure;
	if (lasting.kind != FAULT_NONE && job->lasting_failure.kind == FAULT_NONE)
		log_event(LOG_WARNING, "backend.background.delayed", LOG_STR("job", job->name), LOG_FAULT(&lasting));
	(void)pthread_mutex_lock(&runner.lock);
	job->lasting_failure = lasting;
	(void)pthread_mutex_unlock(&runner.lock);
}

/* On the task's thread. */
static void run_background_job(struct task *t, void *arg)
{
	struct background_job *job = arg;

	t->progress_ms = &job->progress_ms;
	job->is_finished = job->run(t);
	note_job_result(job, !job->is_finished && t->why.kind != FAULT_NONE && task_may_continue(t) ? &t->why : NULL);
}

static void end_background_job(void *arg)
{
	struct background_job *job = arg;

	job->is_running = false;
	atomic_store(&job->progress_ms, 0);
	job->paused_until_ms = !job->is_finished && job->keeps_retry_pause ? clock_mono_ms() + job->retry_ms : 0;
	if (job->is_finished) {
		plan_next_run(job);
	} else {
		background_wake(job, job->retry_ms > 0 ? job->retry_ms : DEFAULT_RETRY_MS);
		set_job_timer(job);
	}
}

static void begin_background_job(void *arg)
{
	struct background_job *job = arg;
	struct backend *b = runner.backend;
	const uint64_t term = background_term();
	const uint64_t tenure = job->runs_on_replicas ? 0 : backend_tenure(b);
	const uint64_t now_ms = clock_mono_ms();

	(void)pthread_mutex_lock(&runner.lock);
	job->due_ms = 0;
	(void)pthread_mutex_unlock(&runner.lock);
	if (!job->runs_on_replicas && background_term() == 0) {
		note_job_result(job, NULL);
		plan_next_run(job);
	} else if (!job->runs_on_replicas && (tenure == MEMBER_NO_TENURE || !backend_may_serve(b))) {
		background_wake(job, SERVING_POLL_MS);
	} else if (job->run_term == term && now_ms < job->paused_until_ms) {
		background_wake(job, job->paused_until_ms - now_ms);
	} else {
		job->run_term = term;
		job->is_running = true;
		atomic_store(&job->progress_ms, clock_mono_ms());
		task_start(b, job->name, tenure, run_background_job, end_background_job, job);
	}
}

static void create_job_timer(void *arg)
{
	struct background_job *job = arg;

	job->timer = timer_new(loop_current(), begin_background_job, job);
	if (job->runs_on_replicas)
		background_wake(job, 0);
	plan_next_run(job);
}

static void free_job_timer(void *arg)
{
	timer_free(&((struct background_job *)arg)->timer);
}

/* ---- events ---- */

static void wake_job_locked(struct background_job *job, uint64_t delay_ms)
{
	const uint64_t due_ms = clock_mono_ms() + delay_ms;

	if (job->due_ms != 0 && job->due_ms <= due_ms)
		return;
	job->due_ms = due_ms;
	if (runner.loop != NULL)
		loop_post(runner.loop, set_job_timer, job);
}

void background_wake(struct background_job *job, uint64_t delay_ms)
{
	(void)pthread_mutex_lock(&runner.lock);
	wake_job_locked(job, delay_ms);
	(void)pthread_mutex_unlock(&runner.lock);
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
	(void)pthread_mutex_lock(&runner.lock);
	add_mailbox_locked(job, id, what);
	(void)pthread_mutex_unlock(&runner.lock);
}

struct store_changes background_take_mailboxes(struct background_job *job)
{
	struct store_changes changes = { 0 };
	struct map taken;
	struct bytes key;
	void *what;

	(void)pthread_mutex_lock(&runner.lock);
	taken = job->mailboxes;
	job->mailboxes = (struct map){ 0 };
	(void)pthread_mutex_unlock(&runner.lock);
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
		wake_job_locked(job, job->delay_ms);
}

void background_note_commit(size_t partition, const struct store_changes *changes)
{
	(void)pthread_mutex_lock(&runner.lock);
	for (size_t i = 0; background_term() != 0 && runner.jobs[i] != NULL; i++)
		note_job_changes(runner.jobs[i], partition, changes);
	(void)pthread_mutex_unlock(&runner.lock);
}

void background_set_serving(bool serves)
{
	(void)pthread_mutex_lock(&runner.lock);
	atomic_store(&runner.term, serves ? ++runner.last_term : 0);
	for (size_t i = 0; runner.jobs[i] != NULL; i++) {
		if (serves && (runner.jobs[i]->on_new_term || runner.jobs[i]->mailboxes.n > 0))
			wake_job_locked(runner.jobs[i], runner.jobs[i]->delay_ms);
	}
	(void)pthread_mutex_unlock(&runner.lock);
}

static void note_job_record(void *arg, struct bytes name)
{
	struct background_job *job = arg;

	background_wake(job, job->delay_ms);
}

uint64_t background_term(void)
{
	return atomic_load(&runner.term);
}

struct background_job *const *background_jobs(void)
{
	return runner.jobs;
}

/* ---- the status ---- */

static void add_job_delay_locked(const struct background_job *job, struct buffer *to)
{
	const uint64_t progress_ms = atomic_load(&job->progress_ms);

	if (progress_ms != 0 && clock_mono_ms() >= progress_ms + STALLED_RUN_MS)
		json_key_string(to, job->name, BYTES_LIT("it makes no progress"));
	else if (job->lasting_failure.kind != FAULT_NONE)
		json_key_string(to, job->name, bytes_of(job->lasting_failure.what));
}

void background_status_json(struct buffer *to)
{
	json_key(to, "delayed_jobs");
	buffer_add_u8(to, '{');
	(void)pthread_mutex_lock(&runner.lock);
	for (size_t i = 0; runner.jobs[i] != NULL; i++)
		add_job_delay_locked(runner.jobs[i], to);
	(void)pthread_mutex_unlock(&runner.lock);
	buffer_add_u8(to, '}');
}

/* ---- on the main thread ---- */

static void post_for_each_job(loop_fn *fn)
{
	for (size_t i = 0; runner.loop != NULL && runner.jobs[i] != NULL; i++)
		loop_post(runner.loop, fn, runner.jobs[i]);
}

static void set_runner_loop(struct loop *loop)
{
	(void)pthread_mutex_lock(&runner.lock);
	runner.loop = loop;
	(void)pthread_mutex_unlock(&runner.lock);
}

void background_start(struct backend *b, struct background_job *const *jobs)
{
	runner.backend = b;
	runner.jobs = jobs;
	for (size_t i = 0; jobs[i] != NULL; i++) {
		if (jobs[i]->init != NULL)
			jobs[i]->init(b);
		if (jobs[i]->on_records != NULL)
			registry_watch(jobs[i]->on_records, note_job_record, jobs[i]);
	}
	set_runner_loop(b->shards[0].loop);
	post_for_each_job(create_job_timer);
}

void background_reload(void)
{
	post_for_each_job(plan_next_run);
}

void background_stop(void)
{
	post_for_each_job(free_job_timer);
	set_runner_loop(NULL);
}

void background_end(void)
{
	for (size_t i = 0; runner.jobs != NULL && runner.jobs[i] != NULL; i++) {
		if (runner.jobs[i]->fini != NULL)
			runner.jobs[i]->fini(runner.backend);
	}
}
