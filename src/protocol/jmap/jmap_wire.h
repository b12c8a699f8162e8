/* jmap_wire.h - a method call on its way from a frontend to the master of its account. Pure.
 *
 * The frontend is logged in as itself, and sends one call at a time on an IMAP connection:
 *
 *	C: tag XJMAP CALL {N+} <head> ~{M+} <data>
 *	S: * XJMAP <name> {N} <arguments>     once for each response, in order; the name of a failure is "error"
 *	S: * XJMAPDATA ~{M} <data>            at most once
 *	S: tag OK
 *
 * After NO [XNOTMASTER], a lost connection or NO [XINDEXING], the frontend sends the same call again with a higher
 * `attempt`. The last means that the server is not ready for the account yet, and its text says why. BAD comes from a
 * server without JMAP. */
#ifndef ROOST_PROTOCOL_JMAP_WIRE_H
#define ROOST_PROTOCOL_JMAP_WIRE_H

#include <jansson.h>

#include "buffer.h"

#define JMAP_LANE_SIZE 16

/* Credentials: "" for the user's password, "token" for OAuth, or this and the name of an application password. */
#define JMAP_APP_CREDENTIAL "app:"

/* Nothing is owned. The strings are never NULL. */
struct jmap_head {
	const char *user;       /* who has logged in, as the owner of an INBOX is spelled */
	const char *user_id;    /* the id of that user's own account */
	const char *credential; /* with which the user has logged in; as an exception, it may be NULL */
	const char *peer;       /* the client's address; may be empty */
	const char *account_id; /* of the call */
	const char *root;       /* the internal name of that account's INBOX, or of the top of its shared tree */
	const char *method;
	json_t *arguments;   /* an object in which result references are resolved */
	json_t *using;       /* an array of capabilities; NULL: none */
	json_t *created_ids; /* an object from creation ids to ids; NULL: none */
	int64_t time;        /* of the first attempt, in seconds since 1970 */
	unsigned attempt;    /* from 0 */
	/* The operation id of a call that changes something. A lane has one call at a time, with rising numbers. */
	uint8_t lane[JMAP_LANE_SIZE];
	uint32_t number; /* 0: the call has no operation id */
};

/* Append H as a JSON object. */
void jmap_head_write(struct buffer *to, const struct jmap_head *h);
/* Returns a new reference, from which *H_R borrows, or NULL if TEXT is malformed. */
json_t *jmap_head_read(struct bytes text, struct jmap_head *h_r);

/* Methods between daemons. Clients cannot call them.
 *
 *   upload     arguments { type }, and data. The response is { blobId, type, size }
 *   download   arguments { blobId }. The response is { size }, and data; or the error "notFound"
 *   import     as Email/import for at most one email, whose message is the data instead of a blob
 *   states     arguments { types: [NAME] or null }. The response is { NAME: state } */
#define JMAP_UPLOAD "Roost/upload"
#define JMAP_DOWNLOAD "Roost/download"
#define JMAP_IMPORT "Roost/import"
#define JMAP_STATES "Roost/states"

/* This letter and the id of a ContactCard are the blob id of its vCard. A ContactCard/set with such data creates a
 * copy.
 */
#define JMAP_BLOB_OF_CARD 'C'

/* An argument that the frontend adds to the methods of Principal: { PRINCIPAL-ID: { ACCOUNT-ID: Account } }. */
#define JMAP_OWNED_ACCOUNTS "roost:accounts"

#endif
