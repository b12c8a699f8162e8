/* domain_limits.h - limits on the number of a domain's users and aliases.
 *
 * A domain with a limit has a record that counts both. Every update that adds or removes a name reads this record, and
 * changes it if it exists. Concurrent additions therefore conflict, and the later one is decided again with the new
 * count. Only setting a limit reads all names. The counts are not in the domain's own record, because each change of
 * that makes the daemons check their sessions.
 *
 * DOMAIN is a normalized name, and NAME is that of a user or an alias. Any thread. */
#ifndef ROOST_ACCOUNTS_DOMAIN_LIMITS_H
#define ROOST_ACCOUNTS_DOMAIN_LIMITS_H

#include "domain.h"

#define DOMAIN_NO_LIMIT UINT64_MAX
#define DOMAIN_MAX_LIMIT 1000000000

enum domain_item { DOMAIN_USERS, DOMAIN_ALIASES, DOMAIN_ITEMS };

/* Both are DOMAIN_NO_LIMIT without a limit. */
struct domain_limit {
	uint64_t max, count;
};

struct domain_limit domain_limit_read(struct registry_txn *t, struct bytes domain, enum domain_item item);
/* False with WHY: the normalized DOMAIN, which may be empty, is being deleted. */
bool domain_check_open(struct registry_txn *t, struct bytes domain, struct fault *why);
/* False with WHY: the domain of NAME has reached its limit, or is being deleted. */
bool domain_check_room(struct registry_txn *t, enum domain_item item, struct bytes name, struct fault *why);
/* The same for a user who is renamed. A rename within a domain needs no room. */
bool domain_check_rename(struct registry_txn *t, struct bytes from, struct bytes to, struct fault *why);

/* These are for updates. */

/* CHANGE is +1 if the record of NAME is created, and -1 if it is removed. */
void domain_count_name(struct registry_txn *t, enum domain_item item, struct bytes name, int change);
/* MAX may be DOMAIN_NO_LIMIT, or less than the count. Call domain_limits_recount() in this update, and again in a
 * second one, because other updates conflict with a count only after the record exists. */
void domain_limit_set(struct registry_txn *t, struct bytes domain, enum domain_item item, uint64_t max);
void domain_limits_recount(struct registry_txn *t, struct bytes domain);
/* Refuse all new names, because the domain is being deleted. */
void domain_limits_close(struct registry_txn *t, struct bytes domain);

#endif
