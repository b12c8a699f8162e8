/* missing.h - accounts whose INBOX should exist and does not (docs/internals/directory.md). Any thread. */
#ifndef ROOST_ACCOUNTS_MISSING_H
#define ROOST_ACCOUNTS_MISSING_H

#include "account.h"

/* Whether USER has an account that has, is about to get, or has lost an INBOX. A caller that finds no INBOX must then
 * defer the user's mail, and must not create one. That holds on every server, because mail may have been routed by an
 * outdated record. */
bool account_expects_inbox(const struct config *config, struct bytes user);
/* The same without the accounts that are known to have lost theirs. It is also true while the registry is uncertain.
 * A request that finds no INBOX then gets a temporary error. */
bool account_awaits_inbox(const struct config *config, struct bytes user);

/* Whether the home of A has reported its mailboxes without the INBOX. */
bool account_is_missing(struct registry_txn *t, const struct account *a);
/* In an update. */
void account_unmark_missing(struct registry_txn *t, const struct account *a);

/* Return false to stop. */
typedef bool missing_account_fn(void *arg, const struct account *a, uint64_t since_us);
/* Call FN for each missing account, in no particular order. An update does not depend on what this reads. */
void accounts_list_missing(struct registry_txn *t, missing_account_fn *fn, void *arg);

#endif
