/* email_text.h - text of a message as the strings that JMAP returns. Pure. */
#ifndef ROOST_PROTOCOL_JMAP_EMAIL_TEXT_H
#define ROOST_PROTOCOL_JMAP_EMAIL_TEXT_H

#include "mime.h"
#include "mime_forms.h"

/* Append TEXT as a JSON string, without NUL. Bytes that are not UTF-8, and noncharacters, become U+FFFD. */
void email_write_string(struct buffer *to, struct bytes text);
/* The same, but null if TEXT is empty. */
void email_write_optional(struct buffer *to, struct bytes text);

/* A part's ENTITY is its header and its body. */
struct bytes email_entity(struct bytes message, const struct mime_part *part);
/* Append the body of ENTITY without its transfer encoding. False: that is unknown, and the body is unchanged. */
bool email_decode_entity(struct bytes entity, struct buffer *to);
/* The number of bytes that this would append. */
size_t email_decoded_size(struct bytes entity);

struct email_body_value {
	struct buffer text; /* the caller frees it */
	bool is_exact, is_truncated;
};
/* The EmailBodyValue of a text PART of MESSAGE, with at most MAX_BYTES in its text unless that is 0. */
struct email_body_value email_body_value_of(struct bytes message, const struct mime_part *part, uint64_t max_bytes);

#endif
