/* outbox_private.h - the state and the functions that the kinds of jobs share. They are used in turns of the job queue,
 * and may block. */
#ifndef ROOST_BACKEND_SIEVE_OUTBOX_PRIVATE_H
#define ROOST_BACKEND_SIEVE_OUTBOX_PRIVATE_H

#include <jansson.h>

#include "blocking_call.h"
#include "outbox.h"
#include "outbox_job.h"
#include "view_outbox.h"

#define OUTBOX_LANES (LANE_LEARN + 1) /* the jobs of an outbox use the first lanes */
#define OUTBOX_WALK_STEP 1000         /* messages that are looked at in one view */

enum learner { LEARNER_FILTERS, LEARNER_NEW_FILTERS, LEARNER_SPAM_PROGRAM, LEARNER_HAM_PROGRAM, LEARNERS };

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
	struct list in_attempts;
	size_t partition;
	mailbox_id_t mailbox; /* without a tag */
	uint32_t uid;
	char id[OP_ID_MAX + 1];
};

/* The progress of outbox_scan.c in one partition. */
struct outbox_scan {
	struct job_queue *queue;
	size_t partition;
	uint64_t epoch;
	mailbox_id_t mailbox;
	struct map lists;   /* by id; owned */
	uint32_t fresh_uid; /* the first message that has not been listed yet */
	uint32_t pass_uid;  /* the next one in the pass over the older messages; 0: no pass is running */
	uint32_t pass_end;
	int64_t pass_s;                    /* when the pass began */
	int64_t due_after_s[OUTBOX_LANES]; /* when the one before began; 0: all jobs are due */
	uint64_t recoveries[OUTBOX_LANES]; /* job_queue_recoveries() at the beginning of the pass */
	uint64_t next_pass_ms, passed_messages;
};

struct outbox {
	struct backend *backend;
	struct loop *loop; /* that runs the job queue */
	struct send_limit *send_limit;
	atomic_bool is_stopping, is_broken_off;
	const char *_Atomic probed_sendmail, *_Atomic exim_sendmail; /* values of the key; NULL: none yet */
	atomic_uint_fast64_t sent, failed, deferred;
	struct outbox_count {
		_Atomic mailbox_id_t mailbox; /* 0: the partition has no outbox */
		atomic_uint_fast64_t jobs;
		_Atomic int64_t oldest;   /* seconds since 1970 */
		uint64_t modseq, next_ms; /* only the counting turn uses these */
	} counts[PARTITIONS_MAX];

	pthread_mutex_t scan_lock; /* guards the next two, and is held while the index is read */
	struct outbox_scan scans[PARTITIONS_MAX];
	struct list attempts; /* the places of the jobs that are being attempted */

	pthread_mutex_t lock; /* guards all below, and is never held over I/O */
	struct fault last_deferral;
	struct {
		struct fault failure;
		uint64_t shown_until_ms;
	} learners[LEARNERS];
	struct map called_masters; /* outbox_calls.c's, by address, in ARENA */
	struct arena arena;
	struct list arrivals; /* learner.c's; owned */
	size_t arrival_bytes;
	uint64_t archive_retry_ms; /* until then, the learner skips archived messages. Only its turn uses it */
};

/* Describes a job in the log. */
struct job_label {
	const char *kind;
	struct bytes id, user;
	struct bytes to;    /* an address must have passed trace_censor() */
	const char *status; /* of a scheduling message that has failed; otherwise NULL */
};

/* outbox.c: log and count the OUTCOME of a job of any kind, which is DONE, LATER or REFUSED. */
void outbox_record_outcome(struct outbox *o, const struct job_label *job, enum attempt outcome,
                           const struct fault *why);
/* A view of PARTITION alone, and its outbox. NULL: it has none. */
struct store_view *outbox_view(struct outbox *o, size_t partition, struct mailbox *m_r);

/* outbox_scan.c: have the outbox of PARTITION scanned, and repeatedly so while it has messages. Any thread. */
void outbox_scan_soon(struct outbox *o, size_t partition);
void outbox_scan_fini(struct outbox_scan *s);

/* outbox_work.c: try the job AT, journal the outcome, and report it to the brake. */
void outbox_work(struct job_turn *t, const struct job_place *at);
/* Whether M can go once it has no job. */
bool outbox_may_expunge(const struct message *m);

/* outbox_calls.c: blocking_commit() on the loop of the job queue. */
struct intent_answer outbox_commit(struct outbox *o, size_t partition, struct intent *in, struct arena *a);
/* The same, but a full disk is waited for, or what is sent would be sent again and again. */
struct intent_answer outbox_commit_with_space(struct outbox *o, size_t partition, struct intent *in, struct arena *a);
/* The other server that has MAILBOX, in A. DONE, LATER, NO_MAILBOX. */
enum attempt outbox_locate(struct outbox *o, struct bytes mailbox, struct arena *a, const char **server_r,
                           struct fault *why);
/* False with WHY: the owner of MAILBOX is being renamed or deleted, or the directory cannot be asked. */
bool outbox_name_is_stable(struct outbox *o, struct bytes mailbox, struct arena *a, struct fault *why);
/* Send a command to the master of another server. DONE: it has answered, and that is in A. LATER or UNKNOWN otherwise.
 * Few calls with a timeout go to one master concurrently, and none for a while after one has timed out. */
enum attempt outbox_call_server(struct outbox *o, struct server_call *call, struct arena *a, struct fault *why);
/* Send XFILE with COUNT words to SERVER's master. The text of its answer is appended to ANSWER, which may be NULL. */
enum attempt outbox_xfile(struct outbox *o, const char *server, const struct bytes *words, size_t count,
                          struct buffer *answer, struct fault *why);

struct program_end {
	int status;        /* as a shell reports it; -1: it has not started, or not ended */
	char output[1024]; /* the start of it, even where the log may not show it */
};
/* outbox_program.c: run ARGV, which ends with NULL, with INPUT. */
enum attempt outbox_run(struct outbox *o, const char *const *argv, struct bytes input, struct program_end *end_r,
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
	const json_t *envelope;      /* of a JMAP submission, for its dsn_parameters(); otherwise NULL */
	bool ends_if_unclear;        /* a 5xx reply that may be about this host or about the mail is final */
};
enum attempt outbox_send(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why);
/* ADDRESS with its domain in ASCII, which every server takes, in A. */
const char *outbox_envelope_path(struct arena *a, struct bytes address);
/* outbox_smtp.c: outbox_send() by smtp_host, for an envelope without control characters. */
enum attempt outbox_send_by_smtp(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why);

/* outbox_filters.c: whether any frontend has announced a spam filter. */
bool outbox_has_filters(void);
/* Send TEXT, the message M, to the filters that have not learned it yet. Those that do are added to JOB, in A. */
enum attempt outbox_train_filters(struct outbox *o, struct outbox_job *job, const struct message *m, struct bytes text,
                                  struct arena *a, struct fault *why);
/* A request to a frontend's POST /learn (docs/internals/formats.md, "Lessons"). */
struct filter_request {
	const char *kind;
	uint64_t order;
	const char *filter_id; /* only for the beginning and the end of a training */
	struct bytes body;
	bool (*is_cancelled)(void *arg);
	void *arg;
};
/* Send it to one FRONTEND. DONE, or LATER. */
enum attempt outbox_send_to_filter(const struct backend *b, const char *frontend, const struct filter_request *request,
                                   struct fault *why);
/* Record the result of LEARNER's latest attempt. WHY is NULL after a success. */
void outbox_note_learning(struct outbox *o, enum learner learner, const struct fault *why);
/* True with WHY: the latest attempt of a learner has failed, less than an hour ago. */
bool outbox_learner_fails(struct outbox *o, struct fault *why);

#endif
