/* background.h - a master's recurring work: jobs of the runner (runner.h) that follow terms and commits.
 *
 * backend_assembly.c and the wings' rows list them. When such a job is due and the member serves clients, its function
 * is called as a task (task.h). A run that returns false is repeated, and counts as a failure if the task has a fault
 * then. A replica ignores events, so a job must find its unfinished work in the store or the registry when a term
 * begins.
 *
 * A process has one backend, so a job keeps its state in static variables, and frees nothing at the end. State that
 * only its runs use needs no lock. State that is valid for one term is stored with the number of background_term(). */
#ifndef ROOST_BACKEND_BACKGROUND_BACKGROUND_H
#define ROOST_BACKEND_BACKGROUND_BACKGROUND_H

#include "runner.h"
#include "task.h"

struct survey_reader;

/* Every field except NAME is optional. */
struct background_job {
	const char *name;
	void (*init)(struct backend *b); /* on the main thread, before any job runs and before the member starts */
	void (*fini)(struct backend *b); /* the same, after all have ended and before the partitions are closed */
	bool (*run)(struct task *t);     /* returns whether nothing is left to do */
	uint64_t retry_ms;               /* the pause after an unfinished run; 0: a second */
	bool keeps_retry_pause;          /* only a new term shortens `retry_ms` */
	bool runs_on_replicas;           /* it runs from the start of the process on, and its task has no tenure */

	/* These events cause a run, after DELAY_MS. */
	bool on_new_term;
	uint32_t on_changes;    /* a commit with one of these bits of enum store_change_bit */
	const char *on_records; /* a change of a registry record with this prefix */
	uint64_t delay_ms;
	/* The time until the next run in any case; 0: there is none. It is called between runs, and after a reload. */
	uint64_t (*interval_ms)(const struct backend *b);

	/* The job's visitor in the walk over the mailboxes (mailbox_walk.h). */
	void (*visit)(struct backend *b, struct store_view *v, mailbox_id_t id, uint32_t what);
	/* Whether a new master has to visit M (mailbox_survey.h). It also runs on replicas, and starts no work. */
	bool (*has_work)(const struct survey_reader *r, const struct mailbox *m, uint32_t what);
	/* A hash of what HAS_WORK depends on besides the mailbox. */
	uint64_t (*work_basis)(const struct survey_reader *r);
	bool visits_all; /* also a mailbox without attributes can have work */

	/* background.c's. */
	struct runner_job in_runner;
	struct map mailboxes; /* under its lock */
};

/* ---- for jobs, and for the code that gives them work; any thread ---- */

/* Have JOB run after at most DELAY_MS. */
void background_wake(struct background_job *job, uint64_t delay_ms);
/* The same without a delay, as a callback. */
void background_wake_now(void *job);
/* A number that is new each time that this member begins to serve. It is 0 on a replica. */
uint64_t background_term(void);
/* All jobs, followed by NULL. */
struct background_job *const *background_jobs(void);

/* Each job has a set of mailboxes that need its attention, by tagged id; 0 stands for the server. ON_CHANGES fills it.
 * It outlasts a term, which may have ended only because a lease lapsed, and causes a run when the next one begins. */

/* Add a mailbox with the bits WHAT, of which there is at least one. This does not wake JOB. */
void background_add_mailbox(struct background_job *job, mailbox_id_t id, uint32_t what);
/* Empty the set, and return its content in no particular order. The caller calls store_changes_fini(). */
struct store_changes background_take_mailboxes(struct background_job *job);

/* ---- for backend.c ---- */

/* JOBS ends with NULL. B has its shards. The role reloads and stops them. */
void background_start(struct backend *b, struct background_job *const *jobs);
/* The loops have ended. It is allowed without a start. */
void background_end(void);
/* The member's events, on a writer's thread. */
void background_set_serving(bool serves);
void background_note_commit(size_t partition, const struct store_changes *changes);

#endif
