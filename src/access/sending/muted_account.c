/* muted_account.c - decides from an account's record whether it may send mail. */
#include "muted_account.h"

#include "account_login.h"
#include "registry.h"

/* A hold concerns only the password. After a disaster every account has one, and forwarding must continue. */
static bool check_enabled_without_hold(struct account a, struct fault *why)
{
	json_t *record = json_deep_copy(a.record);
	bool ok;

	(void)json_object_del(record, "held");
	a.record = record;
	ok = account_check_enabled(&a, why);
	json_decref(record);
	return ok;
}

static bool check_account_sends(struct registry_txn *t, const struct account *a, struct fault *why)
{
	/* The source is not asked about a user who has a password in the cluster. */
	if (json_get_flag(a->record, "source_disabled") && account_login_hash(t, a)[0] == '\0')
		return fault_set(why, FAULT_CLIENT, "the user is disabled in LDAP or SQL");
	return json_get_flag(a->record, "held") ? check_enabled_without_hold(*a, why) : account_check_enabled(a, why);
}

bool account_is_muted(const struct config *config, struct bytes user, struct fault *why)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool is_muted = login_account_follow(t, config, user, &a) && !check_account_sends(t, &a, why);

	registry_end(&t);
	return is_muted;
}
