/* pack_rescue.h - recovering the messages of a pack that was missing or unreadable when the catalog was rebuilt.
 *
 * Newer extents may have taken over its ranges of keys without having its messages. So after a rebuild, and when such a
 * pack is back, extents that are not current are examined before anything is erased. One that has the only copy of a
 * message is written to a new pack, under an owner of its own. */
#ifndef ROOST_STORE_PACK_PACK_RESCUE_H
#define ROOST_STORE_PACK_PACK_RESCUE_H

#include "pack_reclaim.h"

/* Have PACK examined. T is a write transaction of the catalog. */
void packs_request_rescue(struct kv_txn *t, uint64_t pack);
/* While this is true, nothing may be erased. */
bool packs_need_rescue(struct kv_txn *t);
/* Do one bounded step, as a job. R->is_done: nothing was left to examine. False with WHY. */
bool packs_rescue(struct packs *p, struct pack_reclaim *r, struct fault *why);

#endif
