/* compose_content.h - writes the content of a part in a transfer encoding that suits it. Pure. */
#ifndef ROOST_PROTOCOL_JMAP_COMPOSE_CONTENT_H
#define ROOST_PROTOCOL_JMAP_COMPOSE_CONTENT_H

#include "buffer.h"

/* What a part's content needs of its transport, in rising order. */
enum content_domain { CONTENT_7BIT, CONTENT_8BIT, CONTENT_BINARY };

/* Append the Content-Transfer-Encoding, the empty line and CONTENT. IS_TEXT: its line ends may be converted.
 * IS_MESSAGE: it should not be encoded (RFC 2046 section 5.2.1). */
enum content_domain compose_content(struct buffer *to, struct bytes content, bool is_text, bool is_message);
/* The field for content that is not encoded. It is empty for CONTENT_7BIT. */
const char *compose_domain_field(enum content_domain domain);

#endif
