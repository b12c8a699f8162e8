/* jmap_blob.h - the blobs of an account: messages, their parts, uploads, Sieve scripts and cards. */
#ifndef ROOST_BACKEND_JMAP_READING_BLOB_H
#define ROOST_BACKEND_JMAP_READING_BLOB_H

#include "jmap_call.h"

#define JMAP_MAX_READ_BYTES (1u << 30) /* of stored data that one call examines */

/* The first letter of a blob's id. */
#define BLOB_OF_EMAIL 'B' /* followed by the email's id */
#define BLOB_OF_CARD JMAP_BLOB_OF_CARD
#define BLOB_OF_UPLOAD 'U'
#define BLOB_OF_SCRIPT 'V' /* followed by the SHA-256 of a stored script's text, in hexadecimal digits */

enum blob_result {
	BLOB_FOUND,
	BLOB_NOT_FOUND, /* also if the user may not read it */
	BLOB_FAILED,    /* the call has failed */
};

/* Append the blob ID, which may be a creation id. The ledger is left open or closed, as it was. */
enum blob_result jmap_blob_read(struct call *c, struct bytes id, struct buffer *to);
/* jmap_blob_read(), which adds the bytes that it has examined to *WORK. */
enum blob_result blob_read_counted(struct call *c, struct bytes id, struct buffer *to, uint64_t *work);
/* Store DATA as an upload of the user. Returns its id in the call's arena, or NULL after a refusal or a failure. */
const char *jmap_blob_store(struct call *c, struct call_place place, struct bytes data);

#endif
