/* call_wire.h - the wire form of a call. Pure.
 *
 * A call is a request that the master of an account runs as a task, and that takes effect once across failovers and
 * moves. Frontends send calls for JMAP and DAV, servers for scheduling, and commands for administrators. The sender is
 * logged in as itself, and sends one call at a time on an IMAP connection:
 *
 *	C: tag XJMAP CALL {N+} <head> ~{M+} <data>
 *	S: * XJMAP <name> {N} <arguments>     once for each response, in order; the name of a failure is "error"
 *	S: * XJMAPDATA ~{M} <data>            at most once
 *	S: tag OK
 *
 * After CALL_NOT_MASTER, CALL_NOT_READY or a lost connection, the sender looks for the master again, and sends the same
 * call with a higher `attempt`. The master recognizes the changes of earlier attempts by the operation id. */
#ifndef ROOST_PROTOCOL_CALL_WIRE_H
#define ROOST_PROTOCOL_CALL_WIRE_H

#include <jansson.h>

#include "buffer.h"
#include "imap_response.h"

#define CALL_COMMAND "XJMAP CALL"
#define CALL_LANE_SIZE 16

/* Credentials: "" for the user's password, "token" for OAuth, or this and the name of an application password. */
#define CALL_APP_CREDENTIAL "app:"

/* Nothing is owned. The strings are never NULL. */
struct call_head {
	const char *user;       /* who has logged in, as the owner of an INBOX is spelled */
	const char *user_id;    /* the id of that user's own account */
	const char *credential; /* with which the user has logged in; as an exception, it may be NULL */
	const char *peer;       /* the client's address; may be empty */
	const char *account_id; /* of the call */
	const char *root;       /* the internal name of that account's INBOX, or of the top of its shared tree */
	const char *method;
	struct bytes ticket; /* of USER, from a frontend that needs one */
	json_t *arguments;   /* an object in which result references are resolved */
	json_t *using;       /* an array of capabilities; NULL: none */
	json_t *created_ids; /* an object from creation ids to ids; NULL: none */
	int64_t time;        /* of the first attempt, in seconds since 1970 */
	unsigned attempt;    /* from 0 */
	/* The operation id of a call that changes something. A lane has one call at a time, with rising numbers. */
	uint8_t lane[CALL_LANE_SIZE];
	uint32_t number; /* 0: the call has no operation id */
};

/* Append H as a JSON object. */
void call_head_write(struct buffer *to, const struct call_head *h);
/* Returns a new reference, from which *H_R borrows, or NULL if TEXT is malformed. */
json_t *call_head_read(struct bytes text, struct call_head *h_r);

/* Append the command without its tag, up to its data. The caller sends DATA_SIZE bytes and the line ending. */
void call_write_command(struct buffer *to, const struct call_head *h, size_t data_size);
void call_write_response(struct buffer *to, const char *name, struct bytes arguments);
/* Append the beginning of a reply's data. The caller sends DATA_SIZE bytes and the line ending. */
void call_write_data_head(struct buffer *to, size_t data_size);

struct call_response {
	char *name;              /* "error" for a failure */
	struct buffer arguments; /* a JSON object */
};

/* A zeroed reply is empty. */
struct call_reply {
	struct call_response *responses;
	size_t count;
	struct buffer data;
};

/* R is the first line of an untagged response. If it is part of a reply, *LITERAL is moved into REPLY. */
void call_reply_read(struct call_reply *reply, const struct imap_response *r, struct buffer *literal);
/* Add a failure that the sender has detected itself. */
void call_reply_add_error(struct call_reply *reply, const char *type, const char *description);
/* Leaves REPLY empty. */
void call_reply_fini(struct call_reply *reply);
/* A new reference to the parsed arguments of R. It is never NULL. */
json_t *call_response_parse(const struct call_response *r);
bool call_is_error(const struct call_response *r);

/* The reason for a tagged NO or BAD. */
enum call_refusal {
	CALL_NOT_MASTER, /* the call may have taken effect */
	CALL_NOT_READY,  /* the server cannot serve the account yet; the text has the reason */
	CALL_NOT_ALLOWED,
	CALL_TOO_BIG,
	CALL_UNAVAILABLE,
	CALL_NO_CODE, /* as in the BAD of a release without calls */
	CALL_OTHER_CODE,
};

/* CODE is the response code. */
enum call_refusal call_refusal_of(struct bytes code);

#endif
