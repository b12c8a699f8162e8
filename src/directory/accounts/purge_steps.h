/* purge_steps.h - removes the personal details of a purged user from the registry. Only in an update. */
#ifndef ROOST_DIRECTORY_PURGE_STEPS_H
#define ROOST_DIRECTORY_PURGE_STEPS_H

#include "account.h"

/* Empty the records that belong to the deleted account A, and note that other records may still have its details. */
void purge_begin(struct registry_txn *t, struct account *a);
/* Clean some of those other records for the account ID. Repeat this until its record in PURGE_RECORDS is gone. */
void purge_continue(struct registry_txn *t, const struct config *config, struct bytes id);
/* Remove the deleted account A with its aliases and its own records, without any erasure. False: this update has
 * removed only a part, and has no room for more. */
bool purge_remove_account(struct registry_txn *t, struct account *a);

#endif
