/* known_addresses.h - the addresses from which an account's owner has logged in while others were guessing the
 * password. All frontends exempt them from the account's delay, also after a restart. Any thread. */
#ifndef ROOST_ACCOUNTS_KNOWN_ADDRESSES_H
#define ROOST_ACCOUNTS_KNOWN_ADDRESSES_H

#include "account.h"

/* By account id: { "digests": [...] }, the newest last. Masters do not journal them. */
#define KNOWN_ADDRESS_RECORDS "known/"

bool known_address_has(struct registry_txn *t, const struct account *a, struct bytes address);
/* In a daemon. It does not wait, and does nothing if the directory is down or the record has just changed. */
void known_address_add(struct registry_txn *t, const struct account *a, struct bytes address);

#endif
