/* email_parts.h - divides the parts of a message into its body and its attachments (RFC 8621 section 4.1.4). Pure. */
#ifndef ROOST_PROTOCOL_JMAP_EMAIL_PARTS_H
#define ROOST_PROTOCOL_JMAP_EMAIL_PARTS_H

#include "mime.h"

enum email_list {
	EMAIL_IN_TEXT = 1 << 0,
	EMAIL_IN_HTML = 1 << 1,
	EMAIL_IN_ATTACHMENTS = 1 << 2,
};

/* A part that is not a multipart. Attached messages are leaves. */
struct email_leaf {
	const struct mime_part *part;
	unsigned lists; /* enum email_list */
};

/* In the order of the message. The partId of a leaf is its index plus 1. */
struct email_leaves {
	struct email_leaf *at;
	size_t count, cap;
};

/* The leaves of ROOT, in A. */
struct email_leaves email_leaves_of(const struct mime_part *root, struct arena *a);
/* The file name of PART, which may still contain encoded words. It is empty if there is none. */
struct bytes email_part_name(const struct mime_part *part, struct arena *a);

bool email_leaves_have_attachment(const struct email_leaves *leaves, struct arena *a);
/* The same from the stored STRUCTURE of a message (store_view_summary()). False if that cannot be read. */
bool email_has_attachment(struct bytes structure);

#endif
