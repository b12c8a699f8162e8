/* user_remains_sweep.h - the master gives the remains of deleted users (user_remains.h) back once their accounts are
 * revived, and discards those that have expired or were purged. */
#ifndef ROOST_BACKEND_ACCOUNTS_USER_REMAINS_SWEEP_H
#define ROOST_BACKEND_ACCOUNTS_USER_REMAINS_SWEEP_H

#include "background.h"

extern struct background_job remains_sweep;

/* Update the list of remains after DELAY_MS, because a change was applied or an account was revived. Any thread. */
void remains_sweep_request(uint64_t delay_ms);
/* Include the account ID in the next search. Any thread. */
void remains_sweep_note_account(struct bytes id);
/* On a writer's thread. CHANGES is NULL if a partition was replaced. */
void remains_sweep_note_commit(const struct store_changes *changes);
/* Whether remains are being given back. No user may be renamed or deleted meanwhile, or the data could end up under a
 * free name. On the first shard's loop. */
bool remains_sweep_is_returning(void);

#endif
