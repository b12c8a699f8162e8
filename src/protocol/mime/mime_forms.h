/* mime_forms.h - reads header fields as text and as addresses, in the forms of RFC 8621 section 4.1.2. Pure. */
#ifndef ROOST_PROTOCOL_MIME_FORMS_H
#define ROOST_PROTOCOL_MIME_FORMS_H

#include "arena.h"
#include "buffer.h"

struct mime_address;

/* Append the BODY of a field in the Text form (RFC 8621 section 4.1.2.2), as UTF-8. */
void email_decode_text(struct bytes body, struct buffer *to);

struct email_address {
	struct bytes name;  /* in the Text form; empty: it has none */
	struct bytes email; /* with its local part quoted if necessary. It is not validated */
};
/* The result is lent by SCRATCH. */
struct email_address email_decode_address(const struct mime_address *a, struct buffer *scratch);
/* The addresses in the BODY of a field, without their groups, in A. */
struct email_address *email_addresses(struct bytes body, struct arena *a, size_t *count_r);
/* Our parser repairs or skips what is malformed, and a recipient's may do that differently. This returns whether each @
 * of BODY, outside quotes and comments, is that of the next of its ADDRESSES, spelled in the same way. */
bool email_shows_only(struct bytes body, const struct email_address *addresses, size_t count, struct arena *a);

#endif
