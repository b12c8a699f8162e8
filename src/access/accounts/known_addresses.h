/* known_addresses.h - the addresses from which an account's owner has logged in. The limits on guessing spare the owner
 * there, at all frontends and after a restart. Any thread. */
#ifndef ROOST_ACCOUNTS_KNOWN_ADDRESSES_H
#define ROOST_ACCOUNTS_KNOWN_ADDRESSES_H

#include "account.h"

bool known_address_has(struct registry_txn *t, const struct account *a, struct bytes address);
/* In a daemon. The job (runner.h) stores the address, unless 1,000 others are waiting. */
void known_address_add(struct registry_txn *t, const struct account *a, struct bytes address);
extern struct runner_job known_addresses_job;

#endif
