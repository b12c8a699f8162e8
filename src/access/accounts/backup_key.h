/* backup_key.h - the record of the keys of the backups that the operator has shown to have copies of. */
#ifndef ROOST_ACCOUNTS_BACKUP_KEY_H
#define ROOST_ACCOUNTS_BACKUP_KEY_H

#include "registry_txn.h"

enum backup_key_kind { BACKUP_KEY_MAIN, BACKUP_KEY_RECOVERY };

/* ID is from keyring_newest(). Only in an update. */
void backup_key_confirm(struct registry_txn *t, enum backup_key_kind kind, uint64_t id);
bool backup_key_is_confirmed(struct registry_txn *t, enum backup_key_kind kind, uint64_t id);

#endif
