/* job_queue.h - decides when a master works on stored jobs: mail to send, filings, lessons for spam filters, scheduling
 * messages and IMAP events.
 *
 * The jobs remain in the store. The queue holds only their sources, such as a mailbox with submissions, and gives each
 * source turns. A turn is a task (task.h) in which the source's kind finds the next job, attempts it, journals the
 * outcome, and reports when the source needs another turn. A source that needs none is forgotten. The queue is not
 * stored, so a new master has to add all sources again, and a turn must expect to find no job.
 *
 * Each kind belongs to a lane, which runs a fixed number of turns concurrently. An MTA that hangs therefore delays no
 * filing. Within a lane, these rules apply:
 *
 *  - The owners of the sources are served in rotation. No owner gets the last worker, since all their jobs may hang.
 *  - Turns for retries come first, but they do not get the last worker either. It is left for new jobs.
 *  - In the MTA's lane, a worker that has made a retry offers its next turn to new jobs. Otherwise an owner's slow
 *    redirects would occupy all of that owner's workers, and their submissions would starve.
 *  - After 16 failed attempts in a row, the lane's brake keeps a distance between retries, until an attempt succeeds.
 *    New jobs are still attempted immediately.
 *
 * A source may wait long for a worker, but the status must show its jobs meanwhile. They are therefore counted in a
 * separate lane, whenever the source is added or has had a turn.
 *
 * Any thread may call these functions. */
#ifndef ROOST_BACKEND_QUEUE_JOB_QUEUE_H
#define ROOST_BACKEND_QUEUE_JOB_QUEUE_H

#include "backend_private.h"

#define LANE_WORKERS 4 /* of the largest lanes */

/* The last two lanes have no effect outside this server. They also run on a replica, and during a hand-over. */
enum job_lane { LANE_MTA, LANE_FILE, LANE_LEARN, LANE_CALENDAR, LANE_COUNT, LANE_SCRIPTS, LANE_UPKEEP, LANES };

enum turn_type { TURN_NORMAL, TURN_RETRY, TURN_TYPES };

#define TURN_NOW 1 /* as a due time */

/* The jobs that should have been done by now. */
struct job_backlog {
	uint64_t jobs;
	int64_t oldest; /* seconds since 1970 */
};

void job_backlog_add(struct job_backlog *sum, uint64_t jobs, int64_t oldest);

struct job_turn {
	struct backend *backend;
	uint64_t id; /* of the source */
	enum turn_type type;

	/* The results, which are zero when the turn begins. */
	int64_t due_ms[TURN_TYPES]; /* since 1970; 0: the source needs no turn of that type */
	struct job_backlog backlog; /* only in LANE_COUNT */

	/* These last from turn to turn, for a kind that does not store which of its jobs have been attempted. */
	size_t deferred_count, retry_count;
};

struct job_kind {
	enum job_lane lane;
	/* It may block. A source has one turn at a time. */
	void (*run_turn)(struct job_turn *t);
	/* The kind in LANE_COUNT that reports the backlog of the same sources, or NULL. */
	const struct job_kind *counter;
};

/* B's shards must exist. */
struct job_queue *job_queue_new(struct backend *b);
/* Begin no turns for the next two seconds, and return whether none is running. A master repeats this before it hands
 * over, because the next one would send a message again that the MTA is just accepting. */
bool job_queue_pause(struct job_queue *q);
/* Begin no more turns. The first shard's loop does not end before those that are running. */
void job_queue_stop(struct job_queue *q);
/* After the loops have ended. Sets *Q to NULL; NULL is allowed. */
void job_queue_free(struct job_queue **q);

/* Give the source ID of KIND a turn as soon as possible, and after any that it is having. OWNER is the fair_key() of
 * the user's name, or any other number; it is ignored if the source is known. */
void job_queue_add(struct job_queue *q, const struct job_kind *kind, uint64_t id, uint64_t owner, enum turn_type type);
/* The number of sources in LANE. */
uint64_t job_queue_length(struct job_queue *q, enum job_lane lane);
/* The sum of the backlogs that the sources have last reported. A replica has none. */
struct job_backlog job_queue_backlog(struct job_queue *q);
/* A count that grows when a success releases the brake of LANE, but at most every 30 seconds. */
uint64_t job_queue_recoveries(struct job_queue *q, enum job_lane lane);

/* The due time that is DELAY_MS from now. */
int64_t job_due_in(int64_t delay_ms);
/* The due time at which the next second begins. */
int64_t job_due_next_second(void);
/* The pause before a job is retried: a power of two from 1 to 256, and at most a quarter of its age. */
int64_t job_retry_pause_s(int64_t age_s);
/* When to retry a job that has waited since CREATED, in seconds since 1970. */
int64_t job_retry_time(int64_t created);

/* ---- within a turn ---- */

/* For a source that was added without knowing its user. False: the turn was not counted as USER's, so it must end
 * without an attempt. It is repeated as theirs. */
bool job_turn_confirm_owner(struct job_turn *t, struct bytes user);
/* Forget the source, so that adding it again can start a concurrent turn. T must leave its results zero. */
void job_turn_detach(struct job_turn *t);
/* Report an attempt to the brake. IS_OVER: the job has succeeded, or has failed permanently. Do not report
 * mail that waits because of its sender, as for a sending limit, or one user would slow the retries of all. */
void job_turn_note_attempt(struct job_turn *t, bool is_over);
/* While this is true, a TURN_RETRY may retry one job, and a TURN_NORMAL none. */
bool job_turn_is_braked(const struct job_turn *t);

#endif
