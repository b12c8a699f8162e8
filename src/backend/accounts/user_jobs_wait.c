/* user_jobs_wait.c - commands that wait for a job. They get the outcome that the directory has announced or stored. A
 * job that is merely absent may have been done, given up or lost, so its outcome is unknown. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "registry.h"
#include "user_jobs_private.h"

#define WAIT_MS 60000        /* as long as a command waits */
#define ABSENT_WAIT_MS 10000 /* for the stored outcome, or for the return of a job that the directory has lost */

struct waiter {
	struct list in_jobs;
	struct user_jobs *jobs;
	struct loop *loop; /* of who waits */
	struct arena arena;
	const char *id;
	struct job_report report;
	uint64_t deadline_ms, seen_ms; /* SEEN_MS: when the job was last open */
	user_job_fn *fn;
	void *arg;
};

/* ---- announced ends ---- */

static void free_job_end(struct job_end *end)
{
	free(end->id);
	free(end->reason);
}

void user_jobs_note_end(struct user_jobs *j, const struct open_job *o)
{
	const bool is_done = o->kind != USER_JOB_MOVE || (o->is_moved && !open_job_is_reversed(o));
	struct job_end *end = &j->ends[j->end_count++ % MAX_JOB_ENDS];

	free_job_end(end);
	*end = (struct job_end){ .id = must_strdup(o->id),
		                 .reason = must_strdup(o->note),
		                 .outcome = is_done ? JOB_OUTCOME_DONE : JOB_OUTCOME_GIVEN_UP,
		                 .omissions = o->omissions };
}

void user_jobs_free_ends(struct user_jobs *j)
{
	for (size_t i = 0; i < MAX_JOB_ENDS; i++)
		free_job_end(&j->ends[i]);
}

static const struct job_end *find_job_end(const struct user_jobs *j, const char *id)
{
	for (size_t age = 1; age <= j->end_count && age <= MAX_JOB_ENDS; age++) {
		const struct job_end *end = &j->ends[(j->end_count - age) % MAX_JOB_ENDS];

		if (strcmp(end->id, id) == 0)
			return end;
	}
	return NULL;
}

/* ---- waiters ---- */

static void waiter_called(void *arg)
{
	struct waiter *w = arg;

	w->fn(w->arg, &w->report);
	arena_fini(&w->arena);
	free(w);
}

static void answer_waiter(struct waiter *w, const char *missing, const char *reason)
{
	list_remove(&w->in_jobs);
	w->report.missing = arena_str(&w->arena, bytes_of(missing));
	w->report.reason = reason[0] != '\0' ? arena_str(&w->arena, bytes_of(reason)) : "it was given up";
	loop_post(w->loop, waiter_called, w);
}

static void check_open_job(struct waiter *w, const struct open_job *o, bool is_late)
{
	w->report.omissions = o->omissions;
	w->report.are_down = strcmp(o->missing, o->down) == 0;
	if (!w->report.are_down && !is_late)
		return;
	if (open_job_is_reversed(o))
		w->report.outcome = JOB_OUTCOME_GIVEN_UP;
	else
		w->report.is_certain = o->kind != USER_JOB_MOVE || (o->is_moved && !open_job_waits_for_cyrus(o));
	answer_waiter(w, o->missing, o->note);
}

static void check_absent_job(struct waiter *w, bool is_late)
{
	const struct job_end *end = find_job_end(w->jobs, w->id);
	struct registry_txn *t;

	if (end != NULL) {
		w->report.outcome = end->outcome;
		w->report.omissions = end->omissions;
		answer_waiter(w, "", end->reason);
		return;
	}
	t = registry_read();
	w->report.outcome = job_outcome_read(t, bytes_of(w->id));
	registry_end(&t);
	if (w->report.outcome != JOB_OUTCOME_UNKNOWN || is_late)
		answer_waiter(w, "", "");
}

void user_jobs_check_waiters(struct user_jobs *j)
{
	const uint64_t now = clock_mono_ms();

	LIST_EACH(at, &j->waiters)
	{
		struct waiter *w = LIST_OBJECT(at, struct waiter, in_jobs);
		const struct open_job *o = map_get(&j->all, bytes_of(w->id));
		const bool is_late = now >= w->deadline_ms || j->is_stopping;

		if (o != NULL) {
			w->seen_ms = now;
			check_open_job(w, o, is_late);
		} else {
			check_absent_job(w, is_late || now >= w->seen_ms + ABSENT_WAIT_MS);
		}
	}
}

static void wait_here(void *arg)
{
	struct waiter *w = arg;

	list_push(&w->jobs->waiters, &w->in_jobs);
	w->jobs->look(w->jobs);
}

void user_jobs_wait(struct user_jobs *j, const char *id, user_job_fn *fn, void *arg)
{
	struct waiter *w = must_alloc(sizeof(*w));
	const uint64_t now = clock_mono_ms();

	*w = (struct waiter){
		.jobs = j, .loop = loop_current(), .deadline_ms = now + WAIT_MS, .seen_ms = now, .fn = fn, .arg = arg
	};
	w->id = arena_str(&w->arena, bytes_of(id));
	loop_post(j->loop, wait_here, w);
}
