/* key_ranges.h - a set of ranges of keys, stored in a table of their own. A range is from LOW up to, and without, HIGH;
 * an empty HIGH is infinite. */
#ifndef ROOST_FRONTEND_KEY_RANGES_H
#define ROOST_FRONTEND_KEY_RANGES_H

#include "buffer.h"
#include "kv.h"

/* LOW has at most KV_KEY_MAX bytes. A failure shows at the commit. */
void key_ranges_add(struct kv_txn *t, size_t table, struct bytes low, struct bytes high);
/* Find the first key from LOW up to HIGH that is in no range. *GAP_R is LOW, or is lent by T. False: there is none. */
bool key_ranges_find_gap(struct kv_txn *t, size_t table, struct bytes low, struct bytes high, struct bytes *gap_r);
/* Set TO to the HIGH of the keys that begin with PREFIX. */
void key_range_end(struct bytes prefix, struct buffer *to);

#endif
