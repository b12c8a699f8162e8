/* new_accounts.h - the accounts in the state ACCOUNT_NEW that wait for this daemon. Any thread. */
#ifndef ROOST_ACCOUNTS_NEW_ACCOUNTS_H
#define ROOST_ACCOUNTS_NEW_ACCOUNTS_H

#include "account.h"

struct new_accounts;

/* Collect those whose home is SERVER, which is borrowed; "" stands for those without a home. WAKE is called on the
 * registry's thread when one is added to the empty set. The set lasts as long as the process. */
struct new_accounts *new_accounts_watch(const char *server, void (*wake)(void *arg), void *arg);
/* The same for the active accounts of SERVER that have the flag `quota_due`. */
struct new_accounts *new_accounts_watch_quotas(const char *server, void (*wake)(void *arg), void *arg);

/* Remove one from the set. It may have changed meanwhile: see new_accounts_find(). False: the set is empty. */
bool new_accounts_take(struct new_accounts *n, char id_r[ACCOUNT_ID_LENGTH + 1]);
void new_accounts_put_back(struct new_accounts *n, struct bytes id);
bool new_accounts_are_waiting(struct new_accounts *n);
/* Whether the account ID still waits for this daemon. */
bool new_accounts_find(const struct new_accounts *n, struct registry_txn *t, struct bytes id,
                       struct account *account_r);

/* In an update: A cannot be created as ordered, and becomes ACCOUNT_EMPTY. PROBLEM is for the operator, and is empty
 * if the home is a Cyrus server, where IMAP's CREATE has to do it. */
void new_account_give_up(struct registry_txn *t, struct account *a, const char *problem);

#endif
