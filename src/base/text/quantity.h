/* quantity.h - sizes and times with units, such as 1GiB, 30d or 1h30min. Pure. */
#ifndef ROOST_BASE_QUANTITY_H
#define ROOST_BASE_QUANTITY_H

#include "bytes.h"

enum quantity_kind {
	QUANTITY_BYTES, /* B, KiB, MiB, GiB, TiB */
	QUANTITY_MS,    /* ms, s, min, h, d, w */
};

/* Read TEXT, a sum of whole numbers that each have a unit, in bytes or milliseconds. Case does not matter, and blanks
 * may stand between the parts. False: it is something else, or too large. */
bool quantity_parse(struct bytes text, enum quantity_kind kind, uint64_t *value_r);
/* The same for the spellings of Cyrus: a bare number counts BARE bytes or milliseconds, "m" is a minute, and K, KB, M,
 * MB, G and GB are powers of 1024. */
bool quantity_parse_cyrus(struct bytes text, enum quantity_kind kind, uint64_t bare, uint64_t *value_r);

#endif
