/* kept_snapshot.h - what a master keeps for a member whose snapshot was interrupted, so that it can continue: the open
 * checkpoint, which may be removed meanwhile, and a hold on the journal after it. Both expire after ten minutes. */
#ifndef ROOST_MEMBER_KEPT_SNAPSHOT_H
#define ROOST_MEMBER_KEPT_SNAPSHOT_H

#include "store_copy.h"

struct kept_snapshot {
	struct store_source *source; /* owned; NULL: none, or a transfer has it */
	lsn_t lsn;                   /* of the checkpoint; 0: nothing is held */
	uint64_t until_ms;
};

/* Hold the journal after LSN. This is for a checkpoint that a job is still reading. */
void kept_snapshot_hold(struct kept_snapshot *k, lsn_t lsn);
/* Hold the journal, and take over *SOURCE, which becomes NULL. */
void kept_snapshot_store(struct kept_snapshot *k, lsn_t lsn, struct store_source **source);
/* Replace *SOURCE by the kept checkpoint, if that has this LSN. The hold remains. */
void kept_snapshot_resume(struct kept_snapshot *k, lsn_t lsn, struct store_source **source);
void kept_snapshot_forget(struct kept_snapshot *k);
void kept_snapshot_expire(struct kept_snapshot *k, uint64_t now_ms);

#endif
