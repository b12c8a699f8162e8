/* archive_job.c - runs the archiver's jobs, and lets them call the writer loop. */
#include "archiver_private.h"
#include "clock.h"
#include "completion.h"
#include "log.h"
#include "pool.h"
#include "thread.h"

#define AWAIT_FIRST_US 1000
#define AWAIT_LAST_US 50000

bool archive_job_may_start(const struct archive_job *j)
{
	return !j->is_running && clock_mono_ms() >= j->not_before_ms;
}

static void run_archive_job(void *arg)
{
	struct archive_job *j = arg;

	j->why = (struct fault){ 0 };
	if (j->run(j->archiver, &j->why))
		j->why = (struct fault){ 0 };
}

static void end_archive_job(void *arg)
{
	struct archive_job *j = arg;
	const uint64_t now = clock_mono_ms();
	uint64_t times;

	j->is_running = false;
	if (j->archiver->writer->is_closed)
		return;
	j->failure = j->why;
	if (j->end != NULL)
		j->end(j->archiver);
	if (j->failure.kind == FAULT_NONE) {
		backoff_worked(&j->backoff, now);
	} else {
		j->not_before_ms = now + backoff_failed(&j->backoff, now);
		if (backoff_tells(&j->backoff, j->failure.what, now, &times))
			log_event(LOG_WARNING, "archive.work.delayed", LOG_FAULT(&j->failure), LOG_U64("times", times));
	}
	archiver_advance(j->archiver);
}

/* Each kind of job has its own share of the pool, because rounds wait for keepers. */
void archive_job_start(struct archive_job *j)
{
	j->is_running = true;
	(void)pool_run(j->archiver->writer->loop, POOL_ARCHIVER, bytes_of(j->name), run_archive_job, end_archive_job,
	               j);
}

/* ---- calls ---- */

struct loop_call {
	struct archiver *archiver;
	archiver_fn *fn;
	void *arg;
	bool result, is_closed;
	struct completion done;
};

static void post_and_wait(struct loop_call *c, loop_fn *begin)
{
	completion_init(&c->done);
	loop_post(c->archiver->writer->loop, begin, c);
	completion_wait(&c->done);
}

static void call_on_loop(void *arg)
{
	struct loop_call *c = arg;

	c->is_closed = c->archiver->writer->is_closed;
	c->result = !c->is_closed && c->fn(c->archiver, c->arg);
	completion_signal(&c->done);
}

bool archiver_await(struct archiver *a, archiver_fn *fn, void *arg, uint64_t timeout_ms)
{
	const uint64_t end_ms = clock_mono_ms() + timeout_ms;
	struct loop_call c = { .archiver = a, .fn = fn, .arg = arg };

	for (uint64_t pause_us = AWAIT_FIRST_US;; pause_us += pause_us < AWAIT_LAST_US ? pause_us / 4 : 0) {
		post_and_wait(&c, call_on_loop);
		if (c.result || c.is_closed || clock_mono_ms() >= end_ms)
			return c.result;
		thread_sleep_us(pause_us);
	}
}

bool archiver_call(struct archiver *a, archiver_fn *fn, void *arg)
{
	return archiver_await(a, fn, arg, 0);
}

static void submit_on_loop(void *arg)
{
	struct loop_call *c = arg;

	writer_submit(c->archiver->writer, c->arg);
}

bool archiver_submit(struct archiver *a, const struct intent_archive *in, struct fault *why)
{
	struct intent intent = { .op = INTENT_ARCHIVE, .needs_in_sync = true, .archive = *in };
	struct arena arena = { 0 };
	struct loop_call c = { .archiver = a };
	struct member_request request = {
		.intent = &intent, .arena = &arena, .done = completion_signal, .arg = &c.done
	};

	c.arg = &request;
	post_and_wait(&c, submit_on_loop);
	arena_fini(&arena);
	return request.answer.result == STORE_OK ||
	       fault_set(why, FAULT_TRANSIENT, "a change of the archive cannot be journaled: %s",
	                 store_result_name(request.answer.result));
}
