/* mime_raw.h - header text with 8-bit bytes that are neither encoded nor UTF-8. Its sender has most likely used the
 * charset of the body. Pure.
 *
 * These functions convert each such line to UTF-8, if it is valid in that charset. The result is the given text if
 * there is nothing to do, and otherwise in A. */
#ifndef ROOST_PROTOCOL_MIME_MIME_RAW_H
#define ROOST_PROTOCOL_MIME_MIME_RAW_H

#include "mime.h"

/* TEXT is from a header of the message ROOT. */
struct bytes mime_raw_by_parts(struct bytes text, const struct mime_part *root, struct arena *a);
/* The same with the stored STRUCTURE of the message. */
struct bytes mime_raw_by_structure(struct bytes text, struct bytes structure, struct arena *a);
/* The header of MESSAGE. */
struct bytes mime_raw_header(struct bytes message, const struct mime_limits *limits, struct arena *a);

/* Whether TEXT has such bytes. */
bool mime_is_raw(struct bytes text);
/* Whether TEXT has more such lines than are converted. A field may then read differently when it is taken alone. */
bool mime_raw_exceeds_limit(struct bytes text);

#endif
