/* user_access.c - finds a user in the registry or in users_file. */
#include "user_access.h"

#include <stdio.h>

#include "account_login.h"
#include "names.h"
#include "registry_remote.h"
#include "user_logins.h"
#include "web_session.h"

bool user_access_change(struct accessed_user *u, registry_update_fn *fn, void *arg, struct fault *why)
{
	return login_name_check_ordinary(u->config, bytes_of(u->name), why) &&
	       login_file_lookup(u->config, u->name, &u->is_in_file, &u->file_key, why) &&
	       registry_remote_once(u->config, fn, arg, why);
}

bool user_access_find(struct registry_txn *t, struct accessed_user *u, struct account *account_r, struct fault *why)
{
	const struct bytes name = bytes_of(u->name);
	const bool ok = u->is_in_file ? login_account_make(t, u->config, name, account_r, why)
	                              : (!names_is_mutf7(name) && login_account_find(t, u->config, name, account_r)) ||
	                                        registry_remote_account(t, u->config, u->name, account_r, why);

	if (ok)
		(void)snprintf(u->account_name, sizeof(u->account_name), "%s", account_r->name);
	return ok;
}

void user_access_disable(struct registry_txn *t, const struct account *a)
{
	web_session_end_all(t, a->name); /* for frontends of earlier releases */
	account_set_disabled(t, a, true);
}
