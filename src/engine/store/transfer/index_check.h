/* index_check.h - the part of a member's periodic check that reads the index, the checkpoints and the catalog's sum.
 *
 * A damaged index or catalog ends the process, as it does in any other access, and the next start rebuilds it. A
 * damaged checkpoint is replaced from the index. */
#ifndef ROOST_STORE_TRANSFER_INDEX_CHECK_H
#define ROOST_STORE_TRANSFER_INDEX_CHECK_H

#include "store_state.h"

/* The name in the journal's directory under which a damaged checkpoint is set aside. */
#define DAMAGED_CHECKPOINT "checkpoint.damaged"

struct index_check;

struct index_check *index_check_new(struct store *s);
/* Sets *C to NULL; NULL is allowed. */
void index_check_free(struct index_check **c);

/* Read about MAX_BYTES, on a thread that may wait. Returns the number of bytes, which is 0 when the check is over. */
uint64_t index_check_step(struct index_check *c, uint64_t max_bytes);

/* Whether a checkpoint was found damaged. */
bool index_check_has_damage(const struct index_check *c);
/* Set those checkpoints aside; the caller then has a new one written. On the writer's thread, while no checkpoint or
 * compaction is running. */
void index_check_set_aside(struct index_check *c);

/* Have the status name a checkpoint that was set aside earlier. */
void store_report_damaged_checkpoint(const struct store *s);

#endif
