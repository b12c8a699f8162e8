/* runner.h - runs the recurring work of every daemon (docs/internals/background.md).
 *
 * A *job* is a function and the events after which it has to run. It has one due time, which an event can only bring
 * forward, so a burst of events causes one run. A run lasts until the function has returned and its updates have ended.
 * A job never runs twice concurrently; an event during a run causes another run afterwards.
 *
 * A run that fails is repeated after a pause. Failures that last for a minute are logged once and appear in the status,
 * as does a run without progress for five minutes. A process has one runner, so jobs keep their state in static
 * variables. */
#ifndef ROOST_ACCESS_RUNNER_RUNNER_H
#define ROOST_ACCESS_RUNNER_RUNNER_H

#include <stdatomic.h>

#include "map.h"
#include "registry.h"

struct config;
struct loop;

/* A frontend without a login process is both RUNS_IN_FRONTEND and RUNS_IN_LOGIN. */
enum runner_process { RUNS_IN_DIRECTORY = 1, RUNS_IN_BACKEND = 2, RUNS_IN_FRONTEND = 4, RUNS_IN_LOGIN = 8 };
#define RUNS_EVERYWHERE (RUNS_IN_DIRECTORY | RUNS_IN_BACKEND | RUNS_IN_FRONTEND | RUNS_IN_LOGIN)

#define RUNNER_MAX_PREFIXES 4

struct runner_job;
typedef void runner_fn(struct runner_job *job);

/* A job needs NAME, PROCESSES, and either RUN or WRITE_ITEM. */
struct runner_job {
	const char *name;
	unsigned processes; /* bits of enum runner_process */
	runner_fn *run;     /* on the job's loop; it must not wait */
	/* Decides the update for an item of runner_add_item(), on the registry's thread. ITEM is followed by a NUL. */
	void (*write_item)(struct registry_txn *t, const void *item);
	size_t max_items;
	runner_fn *start, *reload, *stop; /* on the main thread. STOP follows registry_stop() */

	/* Without this, the job runs only while registry_can_update(), and each time that this becomes true. */
	bool runs_offline;
	/* The job runs DELAY_MS after a change of a key with one of these prefixes, or after the copy became current.
	 */
	const char *on_records[RUNNER_MAX_PREFIXES];
	uint64_t delay_ms;
	/* The time until the next run in any case; 0: there is none. It is called between runs, and after a reload. */
	uint64_t (*interval_ms)(const struct runner_job *job);
	uint64_t retry_ms;      /* the pause after a failed run; 0: a second */
	bool keeps_retry_pause; /* events do not shorten it */

	/* Set before START. */
	void *arg;
	const struct config *config;
	atomic_uint_fast64_t progress_ms; /* 0 between runs. A long run stores clock_mono_ms() here */

	/* The runner's, under its lock. */
	struct runner_state {
		struct runner_job *next;
		struct loop *loop; /* NULL before the start and after the stop */
		struct timer *timer;
		struct map items;
		size_t holds;    /* 0 between runs */
		uint64_t due_ms; /* 0: never */
		uint64_t paused_until_ms, failing_since_ms;
		bool must_repeat, has_fault, skips_pause; /* of the current run */
		struct fault lasting_failure;
	} state;
};

/* ---- events; any thread, also before the start and after the stop ---- */

/* Have JOB run after at most DELAY_MS. */
void runner_wake(struct runner_job *job, uint64_t delay_ms);
runner_fn runner_wake_now;
/* The same for a periodic check, which shares its wake-up with others (loop_beat.h). */
void runner_wake_on_beat(struct runner_job *job, uint64_t period_ms);
/* Cancel the pause of `keeps_retry_pause`, including one that follows the current run. */
void runner_skip_pause(struct runner_job *job);
/* Have `write_item` called with a copy of ITEM, until its update succeeds. Equal items that are waiting count as one.
 * The item is dropped if `max_items` are waiting. */
void runner_add_item(struct runner_job *job, struct bytes item);

/* ---- during a run; any thread ---- */

/* Like registry_update(). The run lasts until DONE, which may be NULL, has returned, and fails if the update does. */
void runner_update(struct runner_job *job, registry_update_fn *fn, registry_done_fn *done, void *arg);
/* The run does not end between these calls. */
void runner_hold(struct runner_job *job);
void runner_release(struct runner_job *job);
/* The run has to be repeated. WHY is NULL if there is nothing to report. */
void runner_fail(struct runner_job *job, const struct fault *why);

/* ---- on the main thread ---- */

/* PROCESS has the bits of this process. CONFIG is lent until its end. */
void runner_init(unsigned process, const struct config *config);
/* Start those of JOBS, which ends with NULL, that run in this process. The registry is open. */
void runner_start(struct runner_job *const *jobs, struct loop *loop, void *arg);
void runner_reload(void);
/* After registry_stop(). No further run begins. */
void runner_stop(void);
/* Append "delayed_jobs" to a JSON object. Any thread. */
void runner_status_json(struct buffer *to);

#endif
