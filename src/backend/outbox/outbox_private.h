/* outbox_private.h - what the outbox's threads share. One counts the jobs and queues the learner's; the workers start
 * with the first job. All of them may block. What needs a loop they hand to one, and wait. */
#ifndef ROOST_BACKEND_SIEVE_OUTBOX_PRIVATE_H
#define ROOST_BACKEND_SIEVE_OUTBOX_PRIVATE_H

#include <semaphore.h>

#include "mailbox_queue.h"
#include "outbox.h"
#include "outbox_job.h"
#include "outbox_turns.h"
#include "view_outbox.h"

#define LANE_WORKERS 4
#define OUTBOX_WALK_STEP 1000 /* messages that are looked at in one view */

/* Each has its own workers, so that an MTA that hangs holds up no filing. */
enum lane_kind { LANE_MTA, LANE_FILE, LANE_LEARN, LANE_KINDS };

/* For the jobs that are stored in users' own mailboxes. */
enum queue_kind { QUEUE_SUBMISSIONS, QUEUE_CALENDAR_LOCAL, QUEUE_CALENDAR_MAIL, QUEUE_KINDS };

enum learner { LEARNER_FILTERS, LEARNER_SPAM_PROGRAM, LEARNER_HAM_PROGRAM, LEARNERS };

/* What came of an attempt. All but the first come with a fault. */
enum attempt {
	ATTEMPT_DONE,
	ATTEMPT_LATER,   /* it may work another time; an MTA has certainly not accepted it */
	ATTEMPT_UNKNOWN, /* it may have been accepted */
	ATTEMPT_REFUSED, /* for good */
	ATTEMPT_NO_MAILBOX,
};

/* Names a job. Without an id: a message that has none left, or the place before its first one. */
struct job_place {
	size_t partition;
	mailbox_id_t mailbox; /* without a tag */
	uint32_t uid;
	char id[OP_ID_MAX + 1];
};

struct lane_worker {
	struct lane *lane;
	pthread_t thread;
	bool is_busy, is_retry; /* under the lane's lock, as changes of AT */
	struct job_place at;
	uint64_t user; /* of that job, as in struct user_queue */
};

struct lane {
	struct outbox *outbox;
	enum lane_kind kind;
	size_t worker_count;
	struct lane_worker workers[LANE_WORKERS];

	pthread_mutex_t lock; /* guards all below */
	struct lane_walk {
		uint64_t epoch;
		mailbox_id_t mailbox;
		struct outbox_turns fresh, retries;
		uint32_t fresh_uid; /* the first message that has not been queued yet */
		uint32_t pass_uid;  /* the next one in the pass over the older messages; 0: none is under way */
		uint32_t pass_end;
		int64_t pass_s, last_pass_s; /* when it began, and the one before; 0: all jobs are due */
		uint64_t next_pass_ms, passed_messages;
		bool is_hurried; /* all jobs are due in the next pass */
	} walks[PARTITIONS_MAX];
	size_t turn;       /* partition that is looked at first */
	uint64_t failures; /* in a row */
	uint64_t next_retry_ms, next_hurry_ms;
};

struct outbox {
	struct backend *backend;
	pthread_t thread;
	struct lane lanes[LANE_KINDS];
	struct mailbox_queue *queues[QUEUE_KINDS];
	struct send_limit *send_limit;
	atomic_bool is_stopping, is_broken_off;
	atomic_uint busy;
	atomic_uint_fast64_t paused_until_ms;
	const char *_Atomic probed_sendmail, *_Atomic exim_sendmail; /* values of the key; NULL: none yet */
	atomic_uint_fast64_t sent, failed, deferred;
	struct outbox_count {
		_Atomic mailbox_id_t mailbox; /* 0: the partition has no outbox */
		atomic_uint_fast64_t jobs;
		_Atomic int64_t oldest;   /* seconds since 1970 */
		uint64_t modseq, next_ms; /* the counting thread's */
	} counts[PARTITIONS_MAX];

	pthread_mutex_t lock; /* guards all below, and is never held over I/O */
	pthread_cond_t woken;
	atomic_uint wakes;
	struct fault last_deferral;
	struct {
		struct fault failure;
		uint64_t shown_until_ms;
	} learners[LEARNERS];
	struct map called_masters; /* outbox_calls.c's, by address, in ARENA */
	struct arena arena;
	struct list arrivals; /* learner.c's; owned */
	size_t arrival_bytes;
	uint64_t archive_retry_ms; /* until then, the learner skips archived messages. Only its thread uses it */
};

/* outbox.c */
void outbox_wake(struct outbox *o);
/* Sleep for MS, or until o->wakes is not SEEN any more. */
void outbox_sleep(struct outbox *o, unsigned seen, uint64_t ms);
/* Count a worker in o->busy, which it decrements after its job. False: no job may begin now, and nothing is counted. */
bool outbox_begin_job(struct outbox *o);
/* Count an attempt after which its job waits. */
void outbox_note_deferral(struct outbox *o, const struct fault *why);
/* A view of PARTITION alone, and its outbox. NULL: it has none. */
struct store_view *outbox_view(struct outbox *o, size_t partition, struct mailbox *m_r);

/* outbox_lane.c */
void lane_init(struct lane *l, struct outbox *o, enum lane_kind kind);
void lane_fini(struct lane *l);
/* Start the workers that are missing. */
void lane_start(struct lane *l);

/* outbox_work.c: try the job AT, and journal what came of it. False: it waits for another attempt. */
bool outbox_work(struct outbox *o, const struct job_place *at);
/* Whether M can go once it has no job. */
bool outbox_may_expunge(const struct message *m);

/* outbox_calls.c: run BEGIN(C) on a loop, and wait for end_loop_call(C). C is the first member of BEGIN's state. */
struct loop_call {
	struct outbox *outbox;
	sem_t is_over;
};
void call_on_loop(struct outbox *o, loop_fn *begin, struct loop_call *c);
void end_loop_call(void *arg);
/* As backend_submit_to(); the answer's lists live in A. */
struct intent_answer outbox_commit(struct outbox *o, size_t partition, struct intent *in, struct arena *a);
/* The same, but a full disk is waited for, or what is sent would be sent again and again. */
struct intent_answer outbox_commit_with_space(struct outbox *o, size_t partition, struct intent *in, struct arena *a);
/* The other server that has MAILBOX, in A. DONE, LATER, NO_MAILBOX. */
enum attempt outbox_locate(struct outbox *o, struct bytes mailbox, struct arena *a, const char **server_r,
                           struct fault *why);
/* False with WHY: the owner of MAILBOX is being renamed or deleted, or the directory cannot be asked. */
bool outbox_name_is_stable(struct outbox *o, struct bytes mailbox, struct arena *a, struct fault *why);
struct server_call {
	const char *server, *command;
	const struct bytes *words; /* the command's arguments */
	size_t count;
	/* Not 0: the call ends after that time. Few such calls go to a master at once, and none for a while after that.
	 */
	uint64_t timeout_ms;

	/* The answer, and the last literal of an untagged response. */
	bool is_ok;
	struct bytes code, text, literal;
};
/* Send a command to the master of another server. DONE: it has answered, and that is in A. LATER or UNKNOWN otherwise.
 */
enum attempt outbox_call_server(struct outbox *o, struct server_call *call, struct arena *a, struct fault *why);
/* Send XFILE with COUNT words to SERVER's master. The text of its answer is appended to ANSWER, which may be NULL. */
enum attempt outbox_xfile(struct outbox *o, const char *server, const struct bytes *words, size_t count,
                          struct buffer *answer, struct fault *why);

/* outbox_program.c: run ARGV, which ends with NULL, with INPUT. */
enum attempt outbox_run(struct outbox *o, const char *const *argv, struct bytes input, struct fault *why);
/* The same, and *END_R is set. */
struct program_end {
	int status;        /* as a shell reports it; -1: it has not started, or not ended */
	char output[1024]; /* the start of it, even where the log may not show it */
};
enum attempt outbox_run_to_end(struct outbox *o, const char *const *argv, struct bytes input, struct program_end *end_r,
                               struct fault *why);

struct recipient_result {
	enum attempt attempt;
	const char *reply; /* of the SMTP server, as one line; NULL: the result of the message applies */
};

/* outbox_mta.c: MAY_SEND(ARG) is asked once, as late as possible, before the MTA can accept MESSAGE. */
struct outgoing {
	const struct outbox_job *job;
	struct bytes message;
	bool (*may_send)(void *arg);
	void *arg;
	/* One for each recipient, zeroed. NULL: a recipient that is refused stops the message for all. */
	struct recipient_result *results;
	struct bytes user, trace_id; /* the sending user, and its `job` in the trace; either may be empty */
};
enum attempt outbox_send(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why);
/* outbox_smtp.c: the same by smtp_host, for an envelope without control characters. */
enum attempt outbox_send_by_smtp(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why);

/* outbox_filters.c: whether any frontend has announced a spam filter. */
bool outbox_has_filters(void);
/* Send TEXT, the message M, to the filters that have not learned it yet. Those that do are added to JOB, in A. */
enum attempt outbox_train_filters(struct outbox *o, struct outbox_job *job, const struct message *m, struct bytes text,
                                  struct arena *a, struct fault *why);
/* Record the result of LEARNER's latest attempt. WHY is NULL after a success. */
void outbox_note_learning(struct outbox *o, enum learner learner, const struct fault *why);
/* True with WHY: the latest attempt of a learner has failed, less than an hour ago. */
bool outbox_learner_fails(struct outbox *o, struct fault *why);

/* learner.c: make jobs of the next arrival, or only free it if the outbox stops. False: there is none. */
bool learner_queue_next(struct outbox *o);

#endif
