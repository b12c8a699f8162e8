/* mime_attachment.h - the parts of a message that are not text, and whose text only a converter can extract. Pure. */
#ifndef ROOST_MIME_ATTACHMENT_H
#define ROOST_MIME_ATTACHMENT_H

#include "mime.h"

#define MIME_MAX_TYPE 127

/* Everything is lent during the call. */
struct mime_attachment {
	/* "type/subtype" in lower case. It begins with a letter and has only letters, digits and "/.+-_". It is empty
	 * if the declared type has another form. */
	char type[MIME_MAX_TYPE + 1];
	const char *type_by_name;    /* the type that the ending of its file name stands for; "" if none does */
	struct bytes encoding, body; /* for mime_decode_transfer() */
};

/* Call FN for each attachment of MESSAGE, including those of attached messages. FN returns true to stop. */
typedef bool mime_attachment_fn(void *arg, const struct mime_attachment *a);
void mime_each_attachment(struct bytes message, const struct mime_limits *limits, mime_attachment_fn *fn, void *arg);

/* Like mime_fuzzy_text(), for a message whose attachments have the folded text ATTACHED. */
unsigned mime_fuzzy_text_with(struct mime_fuzzy *f, struct bytes message, const struct mime_limits *limits,
                              bool with_headers, struct bytes attached);

#endif
