/* account_login.c - the records of logins. */
#include "account_login.h"

const char *account_login_hash(struct registry_txn *t, const struct account *a)
{
	return registry_text(registry_get(t, LOGIN_RECORDS, bytes_of(a->id)), "hash");
}

void account_set_login(struct registry_txn *t, const struct account *a, struct bytes hash)
{
	registry_set_text(registry_edit(t, LOGIN_RECORDS, bytes_of(a->id)), "hash", hash);
	registry_set_flag(account_edit(t, a), "held", false);
}
