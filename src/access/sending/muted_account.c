/* muted_account.c - decides from an account's record whether it may send mail. */
#include "muted_account.h"

#include "account_login.h"
#include "registry.h"
#include "rule_pause.h"

static bool check_account_sends(struct registry_txn *t, const struct account *a, struct bytes approval,
                                struct fault *why)
{
	const struct rule_pause pause = rule_pause_of(t, a);

	if (pause.cause == PAUSE_NONE)
		return true;
	if (approval.n > 0 && bytes_equal_str(approval, rule_pause_approval(&pause)))
		return true;
	if (pause.cause == PAUSE_DISABLED_IN_SOURCE)
		return fault_set(why, FAULT_CLIENT, "%s", rule_pause_reason(pause.cause));
	return account_check_enabled(a, why);
}

bool account_is_muted_despite(const struct config *config, struct bytes user, struct bytes approval, struct fault *why)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool is_muted = login_account_follow(t, config, user, &a) && !check_account_sends(t, &a, approval, why);

	registry_end(&t);
	return is_muted;
}

bool account_is_muted(const struct config *config, struct bytes user, struct fault *why)
{
	return account_is_muted_despite(config, user, BYTES_NONE, why);
}
