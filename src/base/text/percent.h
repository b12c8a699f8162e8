/* percent.h - percent-encoding, which writes a byte as "%" and two upper-case hexadecimal digits. URLs, MIME
 * parameters and dumps differ only in the characters that they leave unencoded. Pure. */
#ifndef ROOST_BASE_PERCENT_H
#define ROOST_BASE_PERCENT_H

#include "arena.h"
#include "buffer.h"

/* The symbols from '!' to '~', except for the percent sign. They suit fields that spaces separate. */
#define PERCENT_VISIBLE "!\"#$&'()*+,-./:;<=>?@[\\]^_`{|}~"

/* Appends TEXT, and encodes every byte except ASCII letters, digits and SYMBOLS. */
void percent_encode(struct buffer *to, struct bytes text, const char *symbols);
/* Returns TEXT itself if it has no percent sign, and otherwise a decoded copy in A. A percent sign without two
 * hexadecimal digits is kept, because clients often do not encode it. */
struct bytes percent_decode(struct bytes text, struct arena *a);

#endif
