/* mail_client.h - a session as the mail layer sees it: the party that waits for changes and for work on other threads.
 *
 * A client belongs to one shard, and is used on that loop's thread only. Between threads go submissions: a client's id
 * and the memory that an intent needs. The answer looks the client up by its id and may find it gone. */
#ifndef ROOST_MAIL_MAIL_CLIENT_H
#define ROOST_MAIL_MAIL_CLIENT_H

#include "conn.h"
#include "loop_step.h"
#include "mail_error.h"
#include "net_address.h"
#include "shard.h"
#include "suspect.h"

struct client;
struct pool_job;
struct submission;

/* Why sessions are told to go. */
enum notice {
	NOTICE_NOT_MASTER, /* another member is master, or this one's lease is lost */
	NOTICE_STOPPING,   /* the process ends */
	NOTICE_USER,       /* the user was renamed or deleted, or the login was revoked */
	NOTICE_BEHIND,     /* the registry has not reached the frontend's position in time */
};

struct client_class {
	/* Say good-bye and close, at once or when the command that waits for a commit has its answer. */
	void (*notice)(struct client *c, enum notice why);
	/* The mailbox that client_watch() named was changed by a commit: WHAT is bits of enum store_change_bit. It
	 * must not call client_watch() or watcher_set(). NULL: it never watches. */
	void (*changed)(struct client *c, uint32_t what);
	/* An intent of the client is committed, just before it is answered. NULL: it need not know. */
	void (*committed)(struct client *c, const struct submission *s);
	/* Whose mail it serves; NULL: nobody's, or an administrator's. NULL: it is never a single user's. */
	const char *(*user)(const struct client *c);
	/* The name whose share of the pools (pool.h) its jobs use. NULL: that of USER. */
	const char *(*pool_share)(const struct client *c);
	/* Whether a command is under way, for which an orderly stop waits. NULL: while client->waiting. */
	bool (*is_busy)(const struct client *c);
	/* Whether the output ends within a response. NULL: it never does while the session waits. */
	bool (*is_in_reply)(const struct client *c);
	bool is_pooled; /* peers keep idle connections for later, and lose nothing with them */
	/* Set what it knows of id, user, via and began_ns. VIA is fixed text; the others are lent. May be NULL. */
	void (*describe)(const struct client *c, struct intent_origin *o);
	/* The line that reports a crash during the client's command (crash.h); it needs DESCRIBE. NULL: none. */
	const char *crash_reply;
	bool writes_whole_replies; /* so it need not call conn_mark_boundary() */
};

/* What a frontend's command means for IMAP events (XCAUSE). MOVE is a COPY that adds nothing to the domain. */
enum command_cause { CAUSE_AS_USUAL, CAUSE_COPY, CAUSE_MOVE, CAUSE_NONE };

/* The part that the sessions of all protocols have in common; embedded at their start. */
struct client {
	const struct client_class *class;
	struct shard *shard;
	struct conn *conn;      /* lent by net/; NULL: there is none, or it is closed */
	uint64_t id;            /* conn_id() */
	unsigned waiting;       /* submissions and directory calls under way */
	struct watcher watcher; /* client_watch()'s */
	struct list jobs;       /* client_work()'s */
	struct list calls;      /* mail_call.h */
	struct loop_step step;  /* the session's next one; client_fini() cancels it */
	bool is_awaited;        /* a stop waits for the command at hand; the session may clear it at its end */
	bool is_leaving;        /* it is dismissed, for NOTICE, when the current command has ended */
	enum notice notice;
	bool wants_causes;  /* it is a frontend that has asked for them (cause_line.h) */
	bool is_closing;    /* it sends no more replies, so changes that have not begun are dropped */
	bool is_repeated;   /* the current command was sent before under its OPERATION, and had an effect */
	bool has_operation; /* the intents of the command at hand have the next id, and each the next step */
	struct operation_id operation;
	struct suspect suspect;               /* the current command; the session sets it */
	enum command_cause cause, next_cause; /* of the current command, and of the next one */
	struct {
		struct timer *timer; /* owned; NULL unless the next request waits for the registry */
		uint64_t since_ms;
	} position_wait;
	char peer[NET_ADDRESS_MAX]; /* the client behind a frontend; "": not told */
};

/* Add C, which is zeroed but for its class and connection, to S. ID is unique in the process. */
void client_init(struct client *c, struct shard *s, uint64_t id);
/* Remove C from its shard. Its callbacks are not called any more, but changes that it has begun continue. */
void client_fini(struct client *c);
/* One of the operations that C->waiting counts has completed. */
void client_end_wait(struct client *c);
/* Let the current command end before the session does. If that takes too long, the connection reports a deadline. */
void client_leave_after_command(struct client *c);
/* Whether C is leaving in a way that makes its frontend send the current command again. */
bool client_will_resend(const struct client *c);
/* Let SHARE hold N bytes in all of the memory budget (inflight.h). Error: LIMIT. */
bool client_charge(struct client *c, struct inflight_share *share, uint64_t n, struct mail_error *e);
/* The next line that C is sent is a temporary error with CAUSE. */
void client_report_cause(struct client *c, enum cause cause);
/* The request of C waits for CAUSE. With CAUSE_UNNAMED, its further wait counts against this member again. */
void client_report_wait(struct client *c, enum cause cause);
/* A frontend says whom it speaks for. */
void client_set_peer(struct client *c, struct bytes address);
/* Who C is and what it is doing, in A. */
struct intent_origin *client_origin(const struct client *c, struct arena *a);

/* How a change has ended. Everything is lent during the call of the mail_done_fn. */
struct mail_result {
	struct mail_error error;            /* MAIL_OK: the change is committed */
	const struct intent *intent;        /* NULL unless the change was a single intent, and was submitted */
	const struct intent_answer *answer; /* set for a successful change of messages; else it may be NULL */
	void *tag;                          /* given to the function, if it takes one */
};
typedef void mail_done_fn(struct client *c, const struct mail_result *r);

/* ---- submissions ---- */

typedef void submission_fn(struct client *c, struct submission *s);

struct submission {
	struct intent intent;
	struct member_request request; /* request.answer, request.had_no_effect: set when ANSWERED is called */
	struct arena arena;            /* holds all that the intent and the answer point to */
	struct buffer body;            /* a message, if any */
	struct inflight_share share;
	uint64_t began_ns;
	submission_fn *answered;
	mail_done_fn *done; /* for mail_submit() */
	void *state;        /* for ANSWERED */

	/* client_submit() and its way back: */
	struct shard *shard;
	uint64_t client;
};

struct submission *submission_new(struct client *c);
/* The id of the next intent of C's command; number 0: it has none. */
struct operation_id client_next_operation(struct client *c);
/* Hand S to the writer, with that id. ANSWERED(client, S) is called later on the client's loop, exactly once while the
 * client lives, and S is freed when it returns. If the client goes first, S is freed silently; the intent may still
 * take effect. */
void client_submit(struct client *c, struct submission *s, submission_fn *answered);
/* loop_fn, for who has done the SUBMISSION in steps of his own, counted in client->waiting: call ANSWERED, and free it.
 */
void submission_answer(void *submission);
/* Only for a submission that is not handed in after all. */
void submission_free(struct submission *s);

/* Repair the damaged entry LSN, then call TOLD(client, is_repaired, ARG) on the client's loop; CLIENT is NULL if it has
 * gone meanwhile. Never from within. */
typedef void client_told_fn(struct client *c, bool is_repaired, void *arg);
void client_repair(struct client *c, lsn_t lsn, client_told_fn *told, void *arg);
/* The same. Before TOLD is called, *IS_LOST_R is set to whether all other members have answered that they have no good
 * copy. */
void client_repair_or_confirm(struct client *c, lsn_t lsn, bool *is_lost_r, client_told_fn *told, void *arg);

/* Have FN(ARG) run on a pool thread, then TOLD(client, ARG) called on the client's loop; CLIENT is NULL if it has gone
 * meanwhile, and FN may then have been skipped. Never from within. The job counts against its user's share (pool.h). */
typedef void client_worked_fn(struct client *c, void *arg);
void client_work(struct client *c, loop_fn *fn, client_worked_fn *told, void *arg);
/* The same for a job that mostly waits in body_read_local(). The result may be passed to pool_cancel() until DONE is
 * called. */
struct pool_job *client_read(struct client *c, loop_fn *fn, client_worked_fn *done, void *arg);
/* The same for a job that may wait for the archive, which no other job does. A frontend is notified. */
struct pool_job *client_read_archive(struct client *c, loop_fn *fn, client_worked_fn *done, void *arg);

/* Have class->changed called after commits that touch MAILBOX; 0: no more. */
void client_watch(struct client *c, mailbox_id_t mailbox);

#endif
