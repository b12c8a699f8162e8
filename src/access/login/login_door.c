/* login_door.c - restricts logins at backends and mupdate servers, and the accounts that an application password may
 * act as. With `strict_logins`, only the login process accepts the logins of people. */
#include "login_door.h"

#include <openssl/crypto.h>

#include "account_login.h"
#include "backend_wall.h"
#include "login_cluster.h"
#include "login_private.h"
#include "policy.h"
#include "registry.h"
#include "separation.h"
#include "user_name.h"

bool login_door_check_config(const struct config *c, bool is_frontend, struct fault *why)
{
	struct bytes name;

	for (size_t i = 0; config_word(c, "command_accounts", i, &name); i++) {
		if (!auth_is_admin(c, name))
			return config_fault(c, "command_accounts", why, "%.*s must also be in admins, without a domain",
			                    BYTES_FMT(name));
	}
	if (!config_switch(c, "strict_logins"))
		return true;
	if (!config_word(c, "command_accounts", 0, &name))
		return config_fault(c, "strict_logins", why, "needs command_accounts, or no command could log in");
	return !is_frontend || config_is_set(c, "login_socket") ||
	       config_fault(c, "strict_logins", why, "needs a login process (login_socket)");
}

static bool has_line_in_users_file(struct users *users, struct bytes name)
{
	struct users_key key;
	const bool has_line = users_lookup(users, name, &key);

	OPENSSL_cleanse(&key, sizeof(key));
	return has_line;
}

bool login_door_has_command_accounts(const struct config *c, struct users *users)
{
	struct bytes name;
	size_t count = 0;

	for (; config_word(c, "command_accounts", count, &name); count++) {
		if (!has_line_in_users_file(users, name))
			return false;
	}
	return count > 0;
}

static bool has_cluster_account(const struct login *l, struct bytes name)
{
	struct registry_txn *t = login_begin_reading(l);
	struct account a;
	const bool has = login_account_find(t, l->service->config, name, &a);

	(void)login_end_reading(l, t, NULL);
	return has;
}

/* A name that only users_file has can be a new server's, of which this backend has not been notified yet. The mupdate
 * server has no users. */
static bool is_name_of_person(const struct login *l, struct bytes name)
{
	return auth_is_strict_admin(l->service->config, name) ||
	       (login_cluster_applies(l, name) &&
	        (!has_line_in_users_file(l->service->users, name) || has_cluster_account(l, name)));
}

bool login_door_is_closed(const struct login *l)
{
	struct registry_txn *t;
	bool is_closed;

	if (l->class->daemons == LOGIN_NO_DAEMONS)
		return false;
	t = login_begin_reading(l);
	is_closed = backend_wall_is_up(t);
	(void)login_end_reading(l, t, NULL);
	return is_closed;
}

bool login_door_admits_name(const struct login *l, struct bytes name, struct fault *why)
{
	const struct config *c = l->service->config;

	if (l->class->daemons != LOGIN_NO_DAEMONS && login_cluster_applies(l, name) && login_door_is_closed(l) &&
	    is_name_of_person(l, name))
		return fault_set(why, FAULT_CLIENT, "with restrict_backends, users log in at a frontend");
	return !config_switch(c, "strict_logins") || is_login_process(c) || !is_name_of_person(l, name) ||
	       fault_set(why, FAULT_CLIENT,
	                 "with strict_logins, people log in at a frontend, and commands as one of command_accounts");
}

bool login_door_admits_proof(const struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why)
{
	const struct config *c = l->service->config;

	if (l->proof.app_password[0] != '\0' && config_switch(c, "strict_logins") &&
	    !user_name_same(c, authcid, authzid))
		return fault_set(why, FAULT_CLIENT, "an application password may not act as %.*s", BYTES_FMT(authzid));
	return login_door_admits_name(l, authcid, why);
}
