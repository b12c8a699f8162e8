/* rules_support.h - asks a user's server whether it would apply an out-of-office reply or forwarding. Blocks. */
#ifndef ROOST_CLI_RULES_SUPPORT_H
#define ROOST_CLI_RULES_SUPPORT_H

#include "cluster.h"
#include "config.h"
#include "fault.h"

struct rules_support {
	/* NULL if the rule works. Otherwise "forbidden", "no_mta", "old_server", "no_mailbox" or "unreachable". */
	const char *problem_code;
	struct fault problem;
	size_t max_addresses; /* for forwarding */
};

/* False with WHY: mail cannot be forwarded to these COUNT ADDRESSES at any site. They are not read if COUNT is too
 * high. */
bool rules_support_check_addresses(const char *const *addresses, size_t count, struct fault *why);
/* SERVER is the home of USER, and may be empty. */
struct rules_support rules_support_vacation(const struct config *config, const char *user, const char *server);
/* COUNT is the number of addresses. */
struct rules_support rules_support_forwarding(const struct config *config, const char *user, const char *server,
                                              size_t count);
/* Whether the site's settings keep the rule from being applied. */
bool rules_support_is_forbidden(const struct rules_support *s);
/* Whether the rule may be applied despite the problem, at least until a failover. */
bool rules_support_is_uncertain(const struct rules_support *s);

/* Whether the status of the daemon N has no FIELD, because it is of an earlier release. False if that is not known. */
bool rules_support_lacks_field(const struct cluster_node *n, const char *field);

#endif
