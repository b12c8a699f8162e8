/* compose.h - makes a message from an Email object (RFC 8621 section 4.6). Equal input gives equal bytes. Pure. */
#ifndef ROOST_PROTOCOL_JMAP_COMPOSE_H
#define ROOST_PROTOCOL_JMAP_COMPOSE_H

#include "jmap_json.h"

#define COMPOSE_MAX_PARTS 1000
#define COMPOSE_MAX_DEPTH 20
#define COMPOSE_MAX_NAME 1024           /* bytes of a file name */
#define COMPOSE_MAX_HEADER (256u << 10) /* bytes, of the message and of each part */

struct compose_input {
	json_t *email;       /* its mailboxIds, keywords and receivedAt are not looked at */
	int64_t now;         /* for the Date, in seconds since 1970 */
	struct bytes unique; /* 16 unpredictable bytes, for the Message-ID and the boundaries */
	size_t max_size;
	/* Append the blob ID to the empty buffer TO. False: it is not found. */
	bool (*read_blob)(void *arg, struct bytes id, struct buffer *to);
	void *arg;
};

/* Put the message into the empty buffer TO, and return NULL. Or return a new SetError: invalidProperties, blobNotFound
 * or tooLarge. */
json_t *compose_email(const struct compose_input *in, struct buffer *to);

#endif
