/* compaction.h - what the store's opening and closing do about a compaction; running one is in store_compact.h. */
#ifndef ROOST_STORE_TRANSFER_COMPACTION_H
#define ROOST_STORE_TRANSFER_COMPACTION_H

#include <stdbool.h>

struct store;

bool store_is_compacting(const struct store *s);
/* Forget what the last runs found. */
void store_compaction_drop(struct store *s);
/* Remove what one that was broken off has left. */
void store_compaction_tidy(const struct store *s);

#endif
