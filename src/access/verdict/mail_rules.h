/* mail_rules.h - stores the rules of the site and of each domain: allowed and blocked senders, refused attachments
 * and footers (docs/rules.md). A user's senders are in sender_lists.h. Any thread.
 *
 * Each sender has a record of its own, so a lookup costs the same in a list of any length. */
#ifndef ROOST_VERDICT_MAIL_RULES_H
#define ROOST_VERDICT_MAIL_RULES_H

#include "sender_lists.h"

/* A scope is this, or a normalized domain. */
#define SITE_SCOPE "*"
#define MAX_SCOPE_SENDERS 200000
#define MAX_SCOPE_KINDS 200
#define MAX_FOOTER_BYTES 2000
#define MAX_RULE_NETWORKS 10
#define MIN_RULE_BITS_IPV4 20
#define MIN_RULE_BITS_IPV6 48

struct sender_rule {
	enum sender_action action;
	const json_t *networks; /* an array of strings, or NULL. Mail from these needs no SPF or DKIM */
};

/* RECORD may be NULL. The result borrows from it. */
struct sender_rule sender_rule_of(const json_t *record);
/* ENTRY is a result of sender_entry_parse(). */
struct sender_rule mail_rules_sender(struct registry_txn *t, struct bytes scope, struct bytes entry);
/* The sorted array of the kinds that SCOPE refuses, or NULL. */
const json_t *mail_rules_kinds(struct registry_txn *t, struct bytes scope);
uint64_t mail_rules_sender_count(struct registry_txn *t, struct bytes scope);
/* The footer of the normalized DOMAIN, which belongs to T. Empty: it has none. */
struct bytes mail_rules_footer(struct registry_txn *t, struct bytes domain);

/* Whether DOMAIN is one of the site's, or is below one. No network can vouch for an author there. */
bool mail_rules_is_own_domain(struct registry_txn *t, const struct config *config, struct bytes domain);
/* False with WHY: TEXT is no network, or must not vouch for a sender. */
bool mail_rules_check_network(struct bytes text, struct fault *why);
/* False with WHY: TEXT cannot be a footer. Its lines are separated by LF. */
bool mail_rules_check_footer(struct bytes text, struct fault *why);

/* These are for updates. After a failure, the update must not be committed. */

/* SENDER_UNLISTED removes the entry. NETWORKS may be NULL, and are added to those that an allowed sender has. */
bool mail_rules_set_sender(struct registry_txn *t, const struct config *config, struct bytes scope, struct bytes entry,
                           const struct sender_rule *rule, struct fault *why);
/* KIND is a result of attachment_kind_parse(). */
bool mail_rules_refuse_kind(struct registry_txn *t, struct bytes scope, const char *kind, struct fault *why);
bool mail_rules_remove_kind(struct registry_txn *t, struct bytes scope, const char *kind, struct fault *why);
/* TEXT has been checked, or is empty to remove the footer. */
void mail_rules_set_footer(struct registry_txn *t, struct bytes domain, struct bytes text);

#endif
