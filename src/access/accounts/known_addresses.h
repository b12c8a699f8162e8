/* known_addresses.h - the addresses from which an account's owner has logged in. The limits on guessing spare the owner
 * there, at all frontends and after a restart. Any thread. */
#ifndef ROOST_ACCOUNTS_KNOWN_ADDRESSES_H
#define ROOST_ACCOUNTS_KNOWN_ADDRESSES_H

#include "account.h"

bool known_address_has(struct registry_txn *t, const struct account *a, struct bytes address);
/* In a daemon. It does not wait. If the directory is down or busy, a later login stores the address. */
void known_address_add(struct registry_txn *t, const struct account *a, struct bytes address);

#endif
