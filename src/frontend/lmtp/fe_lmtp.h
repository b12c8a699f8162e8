/* fe_lmtp.h - LMTP through the frontend: sessions of clients, deliveries, connections to backends; private to
 * frontend/.
 *
 * A message is held in memory until every recipient has its answer. It goes to each server concerned under an operation
 * id that the backend journals with it. Whatever happens to the backend meanwhile, the same message is sent again under
 * the same id to whoever is master then, for FRONTEND_PATIENCE_MS; so it is delivered once, and the client hears 250
 * only for what is committed, 4xx for what could not be handed over. */
#ifndef ROOST_FRONTEND_LMTP_FE_LMTP_H
#define ROOST_FRONTEND_LMTP_FE_LMTP_H

#include "arena.h"
#include "buffer.h"
#include "fe_link.h"
#include "lmtp_command.h"
#include "lmtp_reply.h"
#include "outcome_row.h"

/* A message on its way; counted, for a connection may still hold its bytes when the session is gone. */
struct fe_message {
	unsigned refs;
	struct frontend *fe;
	struct buffer wire; /* as it goes to a backend: dots stuffed, with the final dot */
	size_t size;
	struct inflight_share share; /* of it, against max_inflight */
	char *mail;                  /* the argument of MAIL: "<address>" */
	bool is_utf8;                /* it came with SMTPUTF8 */
	char op_id[FRONTEND_ID_SIZE];
	char origin_id[FRONTEND_ID_SIZE], former_id[FRONTEND_ID_SIZE]; /* as in struct lmtp_command; may be empty */
	char *origin; /* the client's address and port, for Received and the log; owned */
};
/* The caller sets share, the ids and origin, and adds the body. */
struct fe_message *fe_message_new(struct frontend *fe, struct bytes from, bool is_utf8);
/* M takes the memory of BODY, which is left empty. */
void fe_message_adopt_body(struct fe_message *m, struct buffer *body);
void fe_message_unref(struct fe_message *m);

struct fe_recipient {
	char *address;        /* between < and > */
	char *alias;          /* the address of the RCPT, if ADDRESS is one of its targets; owned; else NULL */
	char *account, *user; /* the id and name of an alias's target; owned; else NULL */
	bool is_split;        /* the RCPT has named only this target of ALIAS */
	bool shares_rcpt;     /* it belongs to the same RCPT as the previous recipient */
	char server[LOCATIONS_SERVER_MAX];
	/* The address's folder, if SERVER is asked in its place because it has the owner's scripts; owned; else NULL.
	 */
	char *folder;
	bool is_unfiltered; /* that server runs none, so the folder's server gets the message */
	bool ignores_quota, is_answered;
	enum outcome outcome; /* of the reply */
	char reply[256];      /* final: without its line end */
};

void fe_recipient_fini(struct fe_recipient *r);
/* Defer R, a target of an alias, before any server is asked. */
void fe_recipient_defer(struct fe_recipient *r, const char *why);
/* Accept the message for R, an alias that discards it. No server is asked. */
void fe_recipient_discard(struct fe_recipient *r);

/* fe_lmtp_alias.c: an alias has one RCPT and one reply, but several recipients. */

/* The address of R's RCPT. */
struct bytes fe_recipient_rcpt(const struct fe_recipient *r);
/* How many of the COUNT recipients from FIRST on belong to its RCPT. */
size_t fe_recipients_of_rcpt(const struct fe_recipient *first, size_t count);
/* The one of those whose reply the client gets: a temporary failure, else a permanent one, else a success. A failure's
 * text is extended by how many of them have the message. */
struct fe_recipient *fe_recipients_verdict(struct fe_recipient *first, size_t count);
/* Whether R's account was renamed or deleted after the RCPT, so that R's address may be somebody else's by now. */
bool fe_recipient_is_outdated(const struct fe_recipient *r);

/* The delivery of one message to the recipients on one server. */
struct fe_delivery;
/* Begin; DONE(ARG) is called on this loop, never from within, when every one of RECIPIENTS (lent) is answered. */
struct fe_delivery *fe_deliver(struct fe_shard *sh, struct fe_message *m, struct fe_recipient **recipients,
                               size_t count, loop_fn *done, void *arg);
/* Forget about it: nobody waits any more. The backend may still take it. */
void fe_delivery_cancel(struct fe_delivery *d);

/* fe_lmtp_check.c: ask R's server, before the message has arrived, whether R's mailbox is full. */
struct fe_check;
struct fe_check_request {
	struct bytes from; /* of MAIL, as is the size */
	uint64_t size;
	const char *op_id;
	const struct fe_recipient *recipient;
	/* Called once, never from within; the check is freed by then. REFUSAL is the server's reply, lent; NULL: the
	 * mailbox is not full, or the server has not said so in time (IS_LATE). */
	void (*done)(void *arg, const char *refusal, bool is_late);
	void *arg;
};
/* What REQUEST points to is lent until the check ends. NULL: that server cannot be asked now. */
struct fe_check *fe_check_begin(struct fe_shard *sh, const struct fe_check_request *request);
/* End it without calling DONE. Sets *CHECK to NULL; NULL is allowed. */
void fe_check_cancel(struct fe_check **check);

/* fe_lmtp_route.c: the server for mail to ADDRESS; R's server and folder are set with LOCATIONS_FOUND only.
 * If R has an alias, a shared folder needs no right to post.
 * LOCATIONS_FAILED: the mailbox is being made or moved, or the list cannot be read. */
enum locations_result fe_lmtp_route(struct frontend *fe, struct bytes address, struct fe_recipient *r);

/* Whether the mailbox list has R's mailbox now. */
bool fe_lmtp_is_listed(struct frontend *fe, const struct fe_recipient *r);

/* The mailbox of R may have moved: have R's server be the one where it is by now. */
void fe_lmtp_follow(struct frontend *fe, struct fe_recipient *r);

/* A connection to a backend's LMTP port, greeted and authenticated. */
struct lmtp_link {
	struct fe_link base;
	struct lmtp_pool *pool;   /* fe_lmtp_pool.h */
	struct list in_pool;      /* while it is being opened, or is idle */
	struct lmtp_lease *lease; /* otherwise */
	struct buffer mechanisms;
	bool is_shed;    /* the backend has refused it because of a limit */
	bool is_refused; /* it has rejected the frontend's account */
	struct lmtp_extensions {
		bool op, check, folder, alias, client, data_at_once, origin, probe, utf8, tls;
	} has;
};
/* Open one to SERVER's member at ADDRESS. The caller sets its pool, to which it reports its login or its failure. */
struct lmtp_link *lmtp_link_dial(struct fe_shard *sh, const char *server, const char *address);
void lmtp_link_write_message(struct lmtp_link *l, struct fe_message *m);

extern const struct fe_part fe_lmtp_part;

#endif
