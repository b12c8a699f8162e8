/* store_index.h - the index as a whole: open it, rebuild it, bring it forward and back to an entry of the journal. */
#ifndef ROOST_STORE_INDEX_STORE_INDEX_H
#define ROOST_STORE_INDEX_STORE_INDEX_H

#include "store_state.h"
#include "store_types.h"

bool store_open_kv(struct store *s, const struct store_options *o, bool is_reader, struct fault *why);
/* Have the index open, of this format, and caught up with what is known committed: as it is if it can be trusted, else
 * rebuilt from the newest complete checkpoint and the journal. */
bool store_recover_index(struct store *s, const struct store_options *o, struct fault *why);
/* Make the index what checkpoint LSN in the journal's directory says; O is NULL: in place. */
bool store_load_checkpoint(struct store *s, const struct store_options *o, lsn_t lsn, struct fault *why);
/* "index.boot": the index is in use, or IS_CLEAN: synced. */
bool store_mark_index(const char *dir, bool is_clean, struct fault *why);
/* Remove that mark for good: whoever opens the index next rebuilds it. */
bool store_distrust_index(const char *dir, struct fault *why);
/* Bring the index up to LSN from the journal; in pieces of transactions. OK; BAD: an entry does not fit what is there;
 * FAILED. */
enum store_result store_apply_to(struct store *s, lsn_t lsn, size_t max_entries, struct store_changes *changes,
                                 struct fault *why);

/* The two steps of store_roll_back(). The first changes nothing, and returns false with WHY if the index of LSN cannot
 * be rebuilt. The second returns OK or FAILED, and no checkpoint or compaction may be running. */
bool store_can_rewind(struct store *s, lsn_t lsn, struct fault *why);
enum store_result store_rewind(struct store *s, lsn_t lsn, struct fault *why);

#endif
