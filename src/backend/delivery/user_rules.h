/* user_rules.h - turns a user's out-of-office reply and forwarding (account_rules.h) into a script. Any thread. */
#ifndef ROOST_BACKEND_DELIVERY_USER_RULES_H
#define ROOST_BACKEND_DELIVERY_USER_RULES_H

#include "backend_private.h"
#include "sieve.h"
#include "store_view.h"

/* What the configuration allows. */
struct rules_policy {
	bool allows_vacation;
	size_t max_addresses; /* 0: forwarding is forbidden */
};
struct rules_policy user_rules_policy(const struct backend *b);

struct rules_owner {
	struct bytes name;
	struct store_view *view;
	mailbox_id_t inbox;
};

/* Whether OWNER has a rule that is in force at NOW. */
bool user_rules_apply(const struct backend *b, const struct rules_owner *owner, uint64_t now);

struct rules_script {
	const struct sieve_script *script; /* NULL: no rule is in force */
	struct bytes approval;             /* under which they are (rule_pause.h); empty if the user is enabled */
};
/* Make the script for those rules, which lives as long as A. With MUST_KEEP, forwarding keeps a copy in any case.
 * False with WHY: the rules cannot be read or compiled. */
bool user_rules_script(const struct backend *b, const struct rules_owner *owner, uint64_t now, bool must_keep,
                       struct arena *a, struct rules_script *script_r, struct fault *why);

#endif
