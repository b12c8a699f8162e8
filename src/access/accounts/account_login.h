/* account_login.h - an account's login in the registry. */
#ifndef ROOST_ACCOUNTS_ACCOUNT_LOGIN_H
#define ROOST_ACCOUNTS_ACCOUNT_LOGIN_H

#include "account.h"

/* The password hash, which belongs to T; empty if the cluster has no password for A. */
const char *account_login_hash(struct registry_txn *t, const struct account *a);
/* HASH is a result of password_hash_make() or password_hash_import(). It also clears `held`. Only in an update. */
void account_set_login(struct registry_txn *t, const struct account *a, struct bytes hash);

#endif
