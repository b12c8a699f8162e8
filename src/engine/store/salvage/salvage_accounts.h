/* salvage_accounts.h - notes in salvaged items which account they belong to. */
#ifndef ROOST_STORE_SALVAGE_SALVAGE_ACCOUNTS_H
#define ROOST_STORE_SALVAGE_SALVAGE_ACCOUNTS_H

#include "kv.h"
#include "salvage_item.h"

/* A copy of the COUNT ITEMS, which the caller frees. Where salvage_item_names_account(), it has the account that the
 * INBOX is stamped with in T, the index before the suffix. */
struct salvage_item *salvage_accounts_add(struct kv_txn *t, const struct salvage_item *items, size_t count);

#endif
