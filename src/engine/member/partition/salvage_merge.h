/* salvage_merge.h - the master does what another member, or itself before, had acknowledged alone. On the writer
 * loop. */
#ifndef ROOST_MEMBER_SALVAGE_MERGE_H
#define ROOST_MEMBER_SALVAGE_MERGE_H

#include "salvage_item.h"
#include "store.h"

struct member_partition;

enum { SALVAGE_ITEM_ID = 24 };

typedef void salvage_merged_fn(struct member_partition *p, size_t peer, struct bytes id, enum salvage_outcome outcome,
                               lsn_t lsn, epoch_t epoch);

void salvage_merges_open(struct member_partition *p);
/* Free those under way; the loop has ended. */
void salvage_merges_free(struct member_partition *p);
/* Do an item, as bytes, here; MERGED is called once with what came of it, perhaps from within, and not at all when the
 * member ends. ID is of SALVAGE_ITEM_ID bytes; all is copied. */
void salvage_merge(struct member_partition *p, struct bytes item, struct bytes body, bool is_forced, size_t peer,
                   struct bytes id, salvage_merged_fn *merged);

#endif
