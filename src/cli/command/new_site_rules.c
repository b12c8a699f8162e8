/* new_site_rules.c - the table of the keys that a new site has. */
#include "new_site_rules.h"

#define NODES (SITE_FILE_BACKEND | SITE_FILE_FRONTEND)
#define DAEMONS (NODES | SITE_FILE_MUPDATE)

const struct new_site_rule new_site_rules[] = {
	{ "full_disk_grace_s", "900", SITE_FILE_BACKEND, RULES_FULL_DISK },
	{ "virtdomains", "userid", NODES, RULES_DOMAINS },
	{ "deleteright", "c", NODES | SITE_FILE_COMMANDS, RULES_DELETE_RIGHT },
	{ "maxmessagesize", NEW_SITE_MAX_MESSAGE, NODES, RULES_SIZE_LIMIT },
	{ "user_max_sent_per_hour", "500", NODES, RULES_SENDING },
	{ "domain_max_sent_per_hour", "5000", NODES, RULES_SENDING },
	{ "metrics_labels", "yes", DAEMONS, RULES_METRICS },
	{ "strict_logins", "yes", DAEMONS, RULES_STRICT_LOGINS },
	{ "restrict_backends", "yes", DAEMONS | SITE_FILE_COMMANDS, RULES_RESTRICTED_BACKENDS },
	{ "strict_accounts", "yes", DAEMONS, RULES_STRICT_ACCOUNTS },
	{ "sandbox", "yes", DAEMONS | SITE_FILE_LOGIN, RULES_SANDBOX },
	/* Commands also run with the file of a daemon, and the API runs them with its frontend's. */
	{ "strict_revocations", "yes", DAEMONS | SITE_FILE_COMMANDS, RULES_STRICT_REVOCATIONS },
	{ "spam_to_junk", "yes", SITE_FILE_BACKEND, RULES_SPAM },
	{ "spam_trust_verified_from", "yes", SITE_FILE_BACKEND, RULES_SPAM },
	{ "spam_new_filter_mail", "kept", SITE_FILE_BACKEND, RULES_SPAM },
	{ "sieve_senders", "own", SITE_FILE_BACKEND, RULES_SIEVE_SENDERS },
	{ "alerts", "yes", SITE_FILE_BACKEND | SITE_FILE_MUPDATE, RULES_ALERTS },
	{ "registry_keep_s", "15552000" /* 180 days */, SITE_FILE_MUPDATE, RULES_FORGOTTEN_USERS },
	{ "defaultacl", "none", SITE_FILE_BACKEND, RULES_SETTINGS },
	{ "domain_admins_keep_names", "yes", NODES | SITE_FILE_COMMANDS, RULES_SETTINGS },
	{ "refuse_digest_passwords", "yes", SITE_FILE_FRONTEND | SITE_FILE_COMMANDS, RULES_SETTINGS },
	{ "socketmap_splits_aliases", "yes", SITE_FILE_FRONTEND, RULES_SETTINGS },
	{ 0 },
};

void new_site_rules_add(struct buffer *to, unsigned groups, unsigned files)
{
	for (const struct new_site_rule *rule = new_site_rules; rule->key != NULL; rule++) {
		if ((rule->group & groups) != 0 && (rule->files & files) != 0)
			buffer_addf(to, "%s: %s\n", rule->key, rule->value);
	}
}
