/* store_transfer.h - what opening, closing and rolling back a store does about its checkpoints and compaction. */
#ifndef ROOST_STORE_TRANSFER_STORE_TRANSFER_H
#define ROOST_STORE_TRANSFER_STORE_TRANSFER_H

#include "store_state.h"

/* Allocate and free their state. */
void store_transfer_init(struct store *s);
void store_transfer_fini(struct store *s);
/* After the journal and the index were opened: find the checkpoints, and delete what an interrupted job has left. */
void store_transfer_open(struct store *s);
/* Before they are closed: drop unfinished jobs. */
void store_transfer_close(struct store *s);
/* Whether a checkpoint or a compaction is running. */
bool store_transfer_is_busy(const struct store *s);

/* Drop all entries after LSN, applied ones as well: the journal is cut and the index is as it was then. Crash-safe:
 * what is left is the old state, or a cut journal with an index that is rebuilt at the next opening. OK; NO_SPACE with
 * WHY set: not now, nothing changed; CONFLICT: the index cannot be made as it was then, nothing changed; FAILED: the
 * store is, too. */
enum store_result store_roll_back(struct store *s, lsn_t lsn, struct fault *why);

#endif
