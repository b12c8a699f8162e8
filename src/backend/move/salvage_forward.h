/* salvage_forward.h - files salvaged messages at their account's present server and name (salvage_route.h). */
#ifndef ROOST_BACKEND_MOVE_SALVAGE_FORWARD_H
#define ROOST_BACKEND_MOVE_SALVAGE_FORWARD_H

#include "backend_private.h"
#include "salvage_item.h"

struct salvage_forwards *salvage_forwards_new(struct backend *b);
/* When the loops have ended. Sets *F to NULL; NULL is allowed. */
void salvage_forwards_free(struct salvage_forwards **f);

/* False: ITEM is to be merged on PARTITION. Otherwise *OUTCOME_R is its outcome. That is SALVAGE_RETRY while a copy is
 * being forwarded; the next call with the same item gets the result. Any thread; it does not wait. */
bool salvage_forward(struct salvage_forwards *f, size_t partition, const struct salvage_item *item, bool is_forced,
                     enum salvage_outcome *outcome_r);

#endif
