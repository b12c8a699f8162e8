/* slot_sets.h - stored sets of small numbers, the slots, and their intersections; private to the registry. A failed
 * access marks the transaction. */
#ifndef ROOST_REGISTRY_SLOT_SETS_H
#define ROOST_REGISTRY_SLOT_SETS_H

#include "kv.h"

/* Slots that share one entry of a set. An intersection reads a few entries for each such segment. */
#define SEGMENT_SLOTS 8192u

/* Add SLOT to SET, or remove it. Repeating that changes nothing. */
void slot_set_change(struct kv_txn *t, uint32_t set, uint32_t slot, bool is_member);

/* Return false to stop. */
typedef bool slot_fn(void *arg, uint32_t slot);
/* Call FN for each slot from FIRST on that is in all of COUNT SETS, in order. COUNT is not 0. SETS is reordered. */
void slot_sets_intersect(struct kv_txn *t, uint32_t *sets, size_t count, uint32_t first, slot_fn *fn, void *arg);

#endif
