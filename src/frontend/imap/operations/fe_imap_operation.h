/* fe_imap_operation.h - a client's command that the frontend carries out by commands of its own, one after the other,
 * at one server or several: COPY to another server, REPLACE, URLs, ESEARCH, NOTIFY, LIST. Private to frontend/imap/.
 *
 * An operation owns its state. It begins in the command's handler and runs in steps: fe_operation_ask() chooses a
 * server, WRITE supplies the command when that server is ready, and the answer leads to the next step or to
 * fe_imap_end(). A session has one operation at most, which ends with the client's command.
 *
 * All operations share one retry rule. If a server is lost or answers XNOTMASTER, WRITE is called again for its next
 * master, or for the server to which the step's mailbox has moved. An operation sees neither event, so it must accept
 * untagged responses that it has already received. */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_OPERATION_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_OPERATION_H

#include "buffer.h"
#include "imap_response.h"

/* The tag of an operation's commands, unless it sets another. */
#define FE_TAG "FE1"

struct fe_imap;
struct imap_link;

/* The first member of each operation's state. */
struct fe_operation {
	const struct fe_operation_kind *kind;
	struct bytes tag; /* of its commands, where the servers' answers are the client's as they are; empty: FE_TAG */
	bool adds_messages;  /* set by WRITE: the step may be sent again only under an id (fe_imap_once.c) */
	const char *cause;   /* set by WRITE: the argument of XCAUSE; NULL: the step causes its usual event */
	size_t held;         /* bytes of earlier responses that the operation keeps; they count against max_inflight */
	const char *no_room; /* why a response to this step was discarded; TAGGED then receives NO [LIMIT] */
	bool is_discarding;  /* that response is still arriving */
};

/* What an operation does. Each function may end the operation, and the session too. */
struct fe_operation_kind {
	size_t size;          /* of its state */
	bool outlives_client; /* it continues after the client has left, to leave no change half done (fe_imap_orphan.c)
	                       */
	/* The server that was chosen can be asked: append the command, with tag and line end. */
	void (*write)(struct fe_imap *s, struct buffer *to);
	/* One untagged response, literals included, lent. False: it is no answer to the command; then it goes to the
	 * client if that wants to hear of it. NULL: there are no such answers. */
	bool (*untagged)(struct fe_imap *s, struct bytes response);
	/* Whether the response that begins with SEGMENT goes to the client as it arrives, instead of to UNTAGGED. If
	 * its server is lost within it, WRITE is called again, and the client gets the rest. NULL: none does. */
	bool (*relays)(struct fe_imap *s, struct bytes segment);
	/* The line that ends the command, lent. */
	void (*tagged)(struct fe_imap *s, const struct imap_response *r);
	/* The step was given up: no server answered it in time, or it cannot be sent again. */
	void (*lost)(struct fe_imap *s, const char *why);
	/* The client has taken what waited for it. NULL: not wanted. */
	void (*drained)(struct fe_imap *s);
	/* Free what the state holds. NULL: nothing. */
	void (*fini)(struct fe_operation *op);
};

/* Begin an operation for the command at hand; a former one ends. KIND lives for ever. The state is zero but for its
 * first member, and lent until the operation ends. */
void *fe_operation_begin(struct fe_imap *s, const struct fe_operation_kind *kind);
/* Free the present operation, if there is one. */
void fe_operation_end(struct fe_imap *s);
/* Begin a step at SERVER, or wherever the mailbox PLACE is by now. PLACE is an internal name that stays valid during
 * the step; if it is empty, the step belongs to SERVER itself. Each step has its own deadline. */
void fe_operation_ask(struct fe_imap *s, struct bytes place, const char *server);
/* The same for the selected mailbox. */
void fe_operation_ask_selected(struct fe_imap *s);
/* Whether what comes from L is for the present operation. */
bool fe_operation_uses(const struct fe_imap *s, const struct imap_link *l);

/* Operations that fe_imap_route.c begins, when the mailbox that messages go to, TARGET (internal, in the command's
 * arena), is on another server. */
void fe_copy_begin(struct fe_imap *s, struct bytes target, const char *target_server);
void fe_replace_begin(struct fe_imap *s, struct bytes target, const char *target_server);

/* Whether the response that SEGMENT belongs to bypasses the operation (relays). */
bool fe_operation_relays(struct fe_imap *s, struct imap_link *l, struct bytes segment, bool is_first);
/* From the connection: it can take a command; a segment of a response came, or a piece of its literal. */
void fe_operation_link_ready(struct fe_imap *s, struct imap_link *l);
void fe_operation_segment(struct fe_imap *s, struct imap_link *l, struct bytes segment, bool is_first,
                          bool has_literal);
void fe_operation_literal(struct imap_link *l, struct bytes piece);

#endif
