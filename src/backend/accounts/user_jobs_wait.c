/* user_jobs_wait.c - commands that wait for a job. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "user_jobs_private.h"

#define WAIT_MS 60000 /* as long as a command waits */

struct waiter {
	struct list in_jobs;
	struct user_jobs *jobs;
	struct loop *loop; /* of who waits */
	char *id, *missing, *failure;
	bool are_down;
	size_t omissions;
	uint64_t deadline_ms;
	user_job_fn *fn;
	void *arg;
};

static void waiter_called(void *arg)
{
	struct waiter *w = arg;

	w->fn(w->arg, w->missing, w->are_down, w->failure, w->omissions);
	free(w->id);
	free(w->missing);
	free(w->failure);
	free(w);
}

static void answer_waiter(struct waiter *w, const char *missing, bool are_down)
{
	list_remove(&w->in_jobs);
	w->missing = must_strdup(missing);
	w->are_down = are_down;
	loop_post(w->loop, waiter_called, w);
}

static void free_failure(struct job_failure *f)
{
	free(f->id);
	free(f->reason);
}

void user_jobs_note_failure(struct user_jobs *j, const struct open_job *o)
{
	struct job_failure *f = &j->failures[j->failure_count++ % FAILURES_KEPT];

	free_failure(f);
	f->id = must_strdup(o->id);
	f->reason = must_strdup(o->note[0] != '\0' ? o->note : "it was given up");
}

void user_jobs_free_failures(struct user_jobs *j)
{
	for (size_t i = 0; i < FAILURES_KEPT; i++)
		free_failure(&j->failures[i]);
}

/* The job of W is over. */
static void answer_outcome(const struct user_jobs *j, struct waiter *w)
{
	for (size_t i = 0; i < FAILURES_KEPT && j->failures[i].id != NULL && w->failure == NULL; i++) {
		if (strcmp(j->failures[i].id, w->id) == 0)
			w->failure = must_strdup(j->failures[i].reason);
	}
	answer_waiter(w, "", false);
}

void user_jobs_check_waiters(struct user_jobs *j)
{
	uint64_t now = clock_mono_ms();

	for (struct list *at = j->waiters.next, *next; at != &j->waiters; at = next) {
		struct waiter *w = LIST_OBJECT(at, struct waiter, in_jobs);
		const struct open_job *o = map_get(&j->all, bytes_of(w->id));

		next = at->next;
		if (o != NULL)
			w->omissions = o->omissions;
		if (o == NULL)
			answer_outcome(j, w);
		else if (strcmp(o->missing, o->down) == 0 || now >= w->deadline_ms || j->is_stopping)
			answer_waiter(w, o->missing, strcmp(o->missing, o->down) == 0);
	}
}

static void wait_here(void *arg)
{
	struct waiter *w = arg;

	list_push(&w->jobs->waiters, &w->in_jobs);
	user_jobs_check_waiters(w->jobs);
}

void user_jobs_wait(struct user_jobs *j, const char *id, user_job_fn *fn, void *arg)
{
	struct waiter *w = must_calloc(1, sizeof(*w));

	*w = (struct waiter){ .jobs = j,
		              .loop = loop_current(),
		              .id = must_strdup(id),
		              .deadline_ms = clock_mono_ms() + WAIT_MS,
		              .fn = fn,
		              .arg = arg };
	loop_post(j->loop, wait_here, w);
}
