/* fe_lmtp_session.h - what the files of the frontend's LMTP session share. */
#ifndef ROOST_FRONTEND_LMTP_FE_LMTP_SESSION_H
#define ROOST_FRONTEND_LMTP_FE_LMTP_SESSION_H

#include "fe_address.h"
#include "fe_lmtp.h"
#include "lmtp_commands.h"
#include "lmtp_data.h"
#include "lmtp_turn.h"

/* The states in which no line is read; else the session is in one of enum line_state. */
enum fe_lmtp_state {
	FLMTP_BODY = LINE_OWNERS, /* bytes are the message */
	FLMTP_LOOKING_UP,         /* LDAP or SQL is asked for an address; nothing is read */
	FLMTP_CHECKING,   /* the last recipient's server is asked whether the mailbox is full; nothing is read */
	FLMTP_DELIVERING, /* the servers have it; nothing is read */
};

struct fe_lmtp_turn {
	uint64_t expiry_ms;     /* 0: the message has had no turn */
	uint64_t wait_until_ms; /* 0: it has not asked for one */
	struct timer *timer;    /* while it waits */
};

struct fe_lmtp {
	struct fe_session base;
	struct frontend *fe;
	struct line_session line;
	bool has_lhlo, has_mail, is_utf8, is_leaving;
	struct lmtp_data data;
	struct buffer from, body;
	bool is_over_size;
	const char *no_room;         /* the memory budget's refusal of the body; NULL: there is none */
	struct inflight_share share; /* of the body */
	struct fe_lmtp_turn turn;
	struct fe_recipient *rcpts;
	size_t rcpt_count, rcpt_cap;
	char turn_name[LMTP_TURN_NAME_SIZE]; /* of the latest RCPT */
	struct fe_lookup lookup;
	struct buffer waiting; /* the address, while FLMTP_LOOKING_UP */
	bool waiting_ignores_quota;
	struct fe_check *check;          /* while FLMTP_CHECKING */
	bool skips_checks;               /* for the rest of this transaction */
	char probe_id[FRONTEND_ID_SIZE]; /* of the transaction's only recipient, if that is a probe's; else empty */
	uint64_t unfinished_hash;        /* of a message whose origin is kept for its next attempt; else 0 */
	struct fe_delivery **deliveries;
	struct fe_lmtp_waiter *waiters; /* one for each of them */
	size_t delivery_count, deliveries_left;

	/* For the log, from MAIL on: */
	char id[FRONTEND_ID_SIZE];
	char refusal_id[FRONTEND_ID_SIZE]; /* ID at the first refusal, since the message changes ID; empty: none */
	uint64_t mail_ns, size;
	struct buffer msgid, queue, author, subject;
};

static inline struct fe_lmtp *fe_lmtp_of(struct line_session *line)
{
	return LIST_OBJECT(line, struct fe_lmtp, line);
}

/* fe_lmtp_session.c */

/* End the transaction. */
void fe_lmtp_reset(struct fe_lmtp *s);
/* Log and send TEXT, the final reply for RECIPIENT. TARGET is NULL if no mailbox was found for it. */
void fe_lmtp_verdict(struct fe_lmtp *s, struct bytes recipient, const struct fe_recipient *target, const char *text);
/* End the session because the frontend is stopping. */
void fe_lmtp_say_notice(struct fe_lmtp *s);

/* fe_lmtp_rcpt.c */

void fe_lmtp_cmd_rcpt(struct line_session *line, const struct lmtp_command *cmd);
/* The WAKE of the session's lookup. */
void fe_lmtp_source_answered(void *session);
/* Free the recipients from FIRST on. */
void fe_lmtp_drop_recipients(struct fe_lmtp *s, size_t first);

/* fe_lmtp_probe.c */

/* Answer a RCPT if ADDRESS is a probe's, or if the transaction is one. False: it is an ordinary recipient. */
bool fe_lmtp_probe_rcpt(struct fe_lmtp *s, struct bytes address);
/* The probe's message is complete: pass it on, and answer it. */
void fe_lmtp_probe_end(struct fe_lmtp *s);

/* fe_lmtp_message.c */

void fe_lmtp_cmd_data(struct line_session *line, const struct lmtp_command *cmd);
/* Read the message, and count it against max_inflight. False: it is not complete yet. */
bool fe_lmtp_read_body(struct fe_lmtp *s);
/* For a session that ends while its message is being delivered. */
void fe_lmtp_cancel_deliveries(struct fe_lmtp *s);

/* fe_lmtp_identity.c */

/* Set the ids of S and of M, which has its message. */
void fe_lmtp_identify(struct fe_lmtp *s, struct fe_message *m);
/* The MTA will not repeat the RCPT of R. */
void fe_lmtp_finish_rcpt(const struct fe_lmtp *s, const struct fe_recipient *r);

/* fe_lmtp_turns.c */

/* Pause the connection if its incomplete message has to wait for memory. It resumes automatically. */
void fe_lmtp_await_turn(struct fe_lmtp *s);
void fe_lmtp_end_turn(struct fe_lmtp *s);

#endif
