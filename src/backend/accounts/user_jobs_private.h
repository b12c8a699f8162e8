/* user_jobs_private.h - shared by the files that implement user_jobs.h. On the first shard's loop. */
#ifndef ROOST_BACKEND_ACCOUNTS_USER_JOBS_PRIVATE_H
#define ROOST_BACKEND_ACCOUNTS_USER_JOBS_PRIVATE_H

#include "user_jobs.h"

#define USER_JOBS_TICK_MS 250

#define MAX_JOB_ENDS 1024

/* The end of a job, as the directory has announced it. That can precede the wait of the command that has begun it. */
struct job_end {
	char *id, *reason;
	enum job_outcome outcome;
	size_t omissions;
};

struct user_jobs {
	struct backend *backend;
	struct loop *loop;
	loop_fn *look;        /* begins the parts that are due (user_jobs_run.h) */
	char *server;         /* lower-cased */
	struct map all;       /* struct open_job by id */
	struct map finished;  /* a set of the ids of recent moves that were reversed */
	struct map moving;    /* the running parts of moves, by the root of the tree */
	atomic_size_t unread; /* the directory's news that this loop has yet to take; any thread */
	struct list waiters;
	struct job_end ends[MAX_JOB_ENDS]; /* a ring of the newest */
	size_t end_count;
	unsigned round; /* of the directory's lists: what is not in one is done */
	bool are_known; /* a list has been complete */
	struct timer *ticker;
	bool is_stopping;
	bool is_sweeping, wants_sweep; /* of what moves have left that are over */
	uint64_t remains_cursor;       /* catch_up_cursor() when a search for remains was last requested */
};

struct open_job {
	enum user_job_kind kind;
	char *id, *from, *to, *missing, *down;
	uint64_t change; /* its number in the log of changes; 0: it has none */
	bool purges, is_running;
	char *source, *target, *note, *options; /* of a move */
	uint64_t attempt;
	bool is_moved;
	bool is_closing;  /* of a move to here: its present attempt has been allowed to freeze */
	bool is_tried;    /* of a move to here: an attempt has ended since the commit */
	size_t omissions; /* of this server's part */
	unsigned round;
	uint64_t again_ms, pause_ms; /* its part is begun then */
};

struct bytes open_job_marker(const struct open_job *o);
bool open_job_waits_for(const struct open_job *o, const char *server);
/* Whether O is a move to Cyrus that has been taken back; and one in which the source has yet to do Cyrus's part. */
bool open_job_is_reversed(const struct open_job *o);
bool open_job_waits_for_cyrus(const struct open_job *o);
/* Whether mailboxes are on their way here that neither their old server nor this one can change. */
bool user_jobs_have_closing_move(const struct user_jobs *j);

/* Answer the commands that need not wait any longer. */
void user_jobs_check_waiters(struct user_jobs *j);
/* The directory has announced the end of O. The commands that wait for it, now or later, get its outcome. */
void user_jobs_note_end(struct user_jobs *j, const struct open_job *o);
void user_jobs_free_ends(struct user_jobs *j);

#endif
