/* text_scan.h - searches in large messages that examine 16 bytes at a time. A call of memchr() for each line would take
 * several times as long. Pure. Each function returns an offset, or TEXT.n if it finds nothing. */
#ifndef ROOST_BASE_TEXT_SCAN_H
#define ROOST_BASE_TEXT_SCAN_H

#include "bytes.h"

/* The first LF that is followed by NEXT. */
size_t text_scan_lf_before(struct bytes text, uint8_t next);
/* The first LF that does not follow a CR within TEXT. */
size_t text_scan_bare_lf(struct bytes text);
/* The first byte that is no digit of base64. The padding is none. */
size_t text_scan_past_base64(struct bytes text);

#endif
