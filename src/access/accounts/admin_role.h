/* admin_role.h - ordinary accounts that are appointed as administrators of the cluster. The role holds in the console
 * and the API only. Any thread.
 *
 * The role is the flag "admin" in the account's record, so it follows a rename, and a reused name does not inherit it.
 * Each appointment and dismissal ends the account's sessions and tokens (account_ending.h), so none that began before
 * an appointment gains the role, and none returns with a later one. */
#ifndef ROOST_ACCOUNTS_ADMIN_ROLE_H
#define ROOST_ACCOUNTS_ADMIN_ROLE_H

#include "account.h"

bool account_is_admin(const struct account *a);
/* In an update; it refreshes *A. Returns false if nothing had to change. */
bool account_set_admin(struct registry_txn *t, struct account *a, bool is_admin);

/* Whether the user NAME has the role, according to T, or to this daemon's copy of the registry. */
bool admin_role_has(struct registry_txn *t, const struct config *config, struct bytes name);
bool admin_role_is_held(const struct config *config, struct bytes name);
/* An array of the names of all who have it, which the caller owns. It reads every account. */
json_t *admin_role_holders(struct registry_txn *t);

#endif
