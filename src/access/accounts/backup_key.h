/* backup_key.h - the record of the key of the backups that the operator has shown to have a copy of. */
#ifndef ROOST_ACCOUNTS_BACKUP_KEY_H
#define ROOST_ACCOUNTS_BACKUP_KEY_H

#include "registry_txn.h"

/* ID is from keyring_newest(). Only in an update. */
void backup_key_confirm(struct registry_txn *t, uint64_t id);
bool backup_key_is_confirmed(struct registry_txn *t, uint64_t id);

#endif
