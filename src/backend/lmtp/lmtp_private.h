/* lmtp_private.h - an LMTP session, for the files that make it up. */
#ifndef ROOST_BACKEND_LMTP_PRIVATE_H
#define ROOST_BACKEND_LMTP_PRIVATE_H

#include "backend_private.h"
#include "lmtp_commands.h"
#include "lmtp_data.h"
#include "lmtp_recipient.h"
#include "lmtp_turn.h"
#include "prefetcher.h"
#include "trace.h"

/* The states in which no line is read; else the session is in one of enum line_state. */
enum lmtp_state {
	LMTP_BODY = LINE_OWNERS, /* bytes are the message */
	LMTP_COMMITTING,         /* the writer has it; nothing is read */
	LMTP_CREATING,           /* a recipient's INBOX is being made; nothing is read */
};

struct lmtp_session {
	struct client client; /* first: client_class functions get this */
	struct backend *backend;
	struct line_session line;
	struct prefetcher prefetcher;        /* of a RCPT that is still in the input */
	char turn_name[LMTP_TURN_NAME_SIZE]; /* of the latest RCPT */
	char *helo;                          /* owned; NULL before LHLO */

	/* the transaction, from MAIL on */
	struct arena arena;
	bool has_mail;
	bool is_probe; /* it has no recipients, and its message is discarded */
	struct bytes from;
	struct bytes origin;    /* the IP address of a frontend's client; empty: not told, or local */
	uint64_t size;          /* as MAIL said (0: it did not), then as it has come */
	bool is_utf8;           /* SMTPUTF8 */
	char id[TRACE_ID_SIZE]; /* for the log: the operation id, or one of our own */
	uint64_t began_ns;
	bool has_op_id;
	uint8_t op_id[LMTP_OP_ID_SIZE];
	struct bytes origin_id, former_id; /* as in struct lmtp_command, in the arena; may be empty */
	struct lmtp_recipient *recipients; /* owned */
	size_t recipient_count, recipient_cap;
	struct bytes waiting; /* CREATING: the recipient's address, in the arena */
	struct bytes waiting_alias;
	enum cause waiting_cause; /* why its INBOX could not be created */
	bool waiting_ignores_quota;
	struct filtered_recipient *filtered; /* COMMITTING: the submission's; NULL: no script runs */

	/* the body */
	struct lmtp_data data;
	struct buffer body; /* trace lines, then what came */
	size_t body_start;  /* where what came begins */
	size_t bare_lfs;    /* in BODY; each counts as the two bytes that it will become */
	struct inflight_share share;
	bool is_over;    /* over maxmessagesize */
	bool is_tight;   /* over max_inflight */
	bool is_refused; /* by the reply to XROOST-DATA: it comes all the same, and is dropped */
};

/* lmtp_session.c */
struct lmtp_session *lmtp_session_of(struct line_session *line);
/* TEXT is ours: a whole reply without its line end. */
void lmtp_say(struct lmtp_session *s, const char *text);
void lmtp_say_notice(struct lmtp_session *s);
/* The transaction is over, or given up. */
void lmtp_reset(struct lmtp_session *s);

/* lmtp_verdict.c */
/* Take id, sender, size and client from MAIL. */
void lmtp_name_delivery(struct lmtp_session *s, const struct lmtp_command *mail);
/* For client_class. */
void lmtp_describe(const struct client *c, struct intent_origin *o);
/* Of the transaction as it stands, in A. */
const struct intent_origin *lmtp_origin(const struct lmtp_session *s, struct arena *a);
/* Say TEXT, a final reply for RECIPIENT (empty: for all). O NULL: lmtp_origin(). */
void lmtp_verdict(struct lmtp_session *s, const struct intent_origin *o, struct bytes recipient, const char *text,
                  enum cause cause);

/* lmtp_envelope.c */
lmtp_command_fn lmtp_cmd_mail, lmtp_cmd_rcpt;

/* lmtp_delivery.c */
lmtp_command_fn lmtp_cmd_data, lmtp_cmd_data_at_once;
/* Take bytes of the body from the connection; true: its end was among them. */
bool lmtp_take_body(struct lmtp_session *s);
/* The lone dot has come: deliver the message, or refuse it. */
void lmtp_body_ended(struct lmtp_session *s);
/* Forget what of a body is here. */
void lmtp_drop_body(struct lmtp_session *s);

#endif
