/* new_site_rules.h - the keys that a new site has in the place of the daemons' defaults, which have to stay as they
 * were released. `roost setup` and `roost murder --site` both write them from this table. */
#ifndef ROOST_CLI_NEW_SITE_RULES_H
#define ROOST_CLI_NEW_SITE_RULES_H

#include "buffer.h"

#define NEW_SITE_MAX_MESSAGE "50000000" /* bytes, for Roost, Postfix and webmail */

enum site_file {
	SITE_FILE_MUPDATE = 1 << 0,
	SITE_FILE_BACKEND = 1 << 1,
	SITE_FILE_FRONTEND = 1 << 2,
	SITE_FILE_LOGIN = 1 << 3, /* it also inherits the keys of its frontend */
	SITE_FILE_COMMANDS = 1 << 4,
};

/* Sites of earlier releases have only some of these groups, and their plans record which. */
enum rule_group {
	RULES_FULL_DISK = 1 << 0,
	RULES_DOMAINS = 1 << 1,
	RULES_DELETE_RIGHT = 1 << 2,
	RULES_SIZE_LIMIT = 1 << 3,
	RULES_SENDING = 1 << 4,
	RULES_METRICS = 1 << 5,
	RULES_STRICT_LOGINS = 1 << 6,
	RULES_RESTRICTED_BACKENDS = 1 << 7,
	RULES_STRICT_ACCOUNTS = 1 << 8,
	RULES_SANDBOX = 1 << 9,
	RULES_STRICT_REVOCATIONS = 1 << 10,
	RULES_SPAM = 1 << 11,
	RULES_SIEVE_SENDERS = 1 << 12,
	RULES_ALERTS = 1 << 13,
	RULES_FORGOTTEN_USERS = 1 << 14,
	/* A site stores these in its settings, so they need no word in the plan. Every new rule belongs here. */
	RULES_SETTINGS = 1 << 15,

	RULES_ALL = (1 << 16) - 1,
};

struct new_site_rule {
	const char *key, *value;
	unsigned files; /* of enum site_file */
	enum rule_group group;
};

/* The last row has no key. */
extern const struct new_site_rule new_site_rules[];

/* Append a line for each rule that is in one of GROUPS and belongs in one of FILES. */
void new_site_rules_add(struct buffer *to, unsigned groups, unsigned files);

#endif
