/* store_salvage.h - putting aside what only a lost master had. */
#ifndef ROOST_STORE_SALVAGE_STORE_SALVAGE_H
#define ROOST_STORE_SALVAGE_STORE_SALVAGE_H

#include "store_state.h"

/* When the store is opened: continue what a crash has interrupted. */
bool store_salvage_resume(struct store *s, struct fault *why);

/* The serving master has none of the entries after LSN, though they may have been acknowledged: put aside what they
 * came to (salvage.h), then drop them from journal and index. No turn is open, no flush is running; may take long. OK;
 * NO_SPACE with WHY set: the suffix could not be put aside whole, for want of room or because it is damaged; to be
 * tried again; CONFLICT: the index of then cannot be had any more; FAILED. */
enum store_result store_save_after(struct store *s, lsn_t lsn, struct fault *why);
/* The same for the partition of a member that will not run again, even if expunged mail has been reclaimed since LSN.
 */
enum store_result store_save_relic_after(struct store *s, lsn_t lsn, struct fault *why);
/* Where it puts them. */
const char *store_salvage_dir(const struct store *s);

#endif
