/* user_jobs.h - users who are being renamed or deleted on all servers, or moved to another, as the directory tells:
 * this one does its part while it is master, and commands wait for the others.
 *
 * A job is the directory's until every server has said that its part is done. So a member that dies in the middle
 * leaves it to the next master, which begins again. */
#ifndef ROOST_BACKEND_USER_USER_JOBS_H
#define ROOST_BACKEND_USER_USER_JOBS_H

#include "backend_private.h"
#include "job_outcome.h"

struct change;
struct user_jobs;

/* This member serves from now on, or has applied more changes (catch_up.h). Any thread. */
void user_jobs_serve(struct user_jobs *j);

/* Whether the move ID, which comes here, may freeze its source: not while one of the two servers has yet to rename or
 * delete a user, who may have rights in these mailboxes. If it may, this server begins no such part until the attempt
 * is over. On the loop that runs the move. */
bool user_jobs_begin_freeze(struct user_jobs *j, const char *id);

/* For move_reports.h, on the first shard's loop: whether the directory lists the commit of JOB (move_marker_job()); and
 * the id of an open move of ROOT to this server that has not committed, or NULL. */
bool user_jobs_has_commit(const struct user_jobs *j, struct bytes job);
const char *user_jobs_uncommitted_arrival(const struct user_jobs *j, struct bytes root);
/* Whether the mailboxes of a committed move are about to get their names here. A failed attempt ends that. */
bool user_jobs_expect_names(const struct user_jobs *j);
/* Whether that loop has yet to take some of the directory's news. Any thread. */
bool user_jobs_have_unread_news(const struct user_jobs *j);

/* Whether the owner of MAILBOX is being renamed or deleted, under the old or the new name. On the first shard's loop.
 */
bool user_jobs_is_changing(const struct user_jobs *j, struct bytes mailbox);

/* For catch_up.h, on the first shard's loop. A job that has a change is done when that change is applied. */
enum job_state {
	JOB_NONE,     /* no job waits for this server */
	JOB_OPEN,     /* a rename or deletion does */
	JOB_BLOCKS,   /* the change must wait: for a move, for the list of jobs, or for the format level */
	JOB_FINISHED, /* the move has been reversed */
};
enum job_state user_jobs_state_of(const struct user_jobs *j, const struct change *change);
/* The first rename or deletion after the change NUMBER whose job waits for this server, without its account. Its texts
 * are allocated in A. */
bool user_jobs_next_change(const struct user_jobs *j, uint64_t number, struct arena *a, struct change *change_r);
/* Whether the directory has sent its list of jobs. */
bool user_jobs_are_known(const struct user_jobs *j);
/* Whether a move of ROOT is open; and one to this server. */
bool user_jobs_is_moving(const struct user_jobs *j, struct bytes root);
bool user_jobs_is_arriving(const struct user_jobs *j, struct bytes root);
void user_jobs_add_omissions(struct user_jobs *j, uint64_t change, size_t omissions);

/* What a command may say of its job. The texts are lent during the call. */
struct job_report {
	enum job_outcome outcome;
	const char *reason;  /* for which it was given up */
	const char *missing; /* the servers that have yet to do their part; "" if it is not open */
	bool are_down;       /* none of them is connected */
	bool is_certain;     /* it is open, but can no longer be given up */
	size_t omissions;    /* what this server could not carry over to the new name (user_part.h) */
};
typedef void user_job_fn(void *arg, const struct job_report *report);
/* Have FN(ARG) called on this loop when the outcome of job ID is known, or it only waits for servers that are down, or
 * has taken as long as a command should. Exactly once, never from within. */
void user_jobs_wait(struct user_jobs *j, const char *id, user_job_fn *fn, void *arg);

#endif
