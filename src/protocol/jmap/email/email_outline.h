/* email_outline.h - an *outline* is a message without the content of its large attachments, together with the places
 * and decoded sizes of its parts. It gives the same Email as the message does, and is small enough to be cached. Pure.
 */
#ifndef ROOST_PROTOCOL_JMAP_EMAIL_OUTLINE_H
#define ROOST_PROTOCOL_JMAP_EMAIL_OUTLINE_H

#include "mime.h"

#define EMAIL_MIN_OUTLINED (32u << 10) /* a smaller message has no outline */

struct email_outline {
	size_t memory;
	struct bytes message, preview;
	unsigned incomplete_lists; /* the lists (enum email_list) with a text part whose content is left out */
	struct email_place {
		size_t offset, size; /* of its header and body in the original */
		size_t decoded_size;
	} leaves[];
};

/* The outline of MESSAGE, as one allocation for free(). NULL: it would save too little. */
struct email_outline *email_outline_new(struct bytes message, const struct mime_limits *limits);

#endif
