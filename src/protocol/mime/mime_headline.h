/* mime_headline.h - the sender, subject and date by which a person recognizes a message. Pure. */
#ifndef ROOST_MIME_HEADLINE_H
#define ROOST_MIME_HEADLINE_H

#include "arena.h"
#include "bytes.h"

#define HEADLINE_MAX_CHARS 200

/* The texts are decoded: one line of valid UTF-8, without control characters or those that change the direction of
 * writing, and at most HEADLINE_MAX_CHARS long. */
struct mime_headline {
	struct bytes from; /* "Name <address>", or only the address */
	struct bytes subject;
	int64_t sent; /* seconds since 1970; 0: the message has no valid date */
};

/* BLOB is the message's stored structure (mime.h). The texts are allocated in A. False: BLOB is damaged. */
bool mime_headline_read(struct bytes blob, struct arena *a, struct mime_headline *headline_r);

#endif
