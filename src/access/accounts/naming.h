/* naming.h - the site's naming rules: the configuration keys that decide which mailbox a name means. Each backend and
 * frontend publishes those of its file, and the site adopts them when all agree. Rules that would orphan an
 * account also need the operator's confirmation. Any thread. */
#ifndef ROOST_ACCOUNTS_NAMING_H
#define ROOST_ACCOUNTS_NAMING_H

#include "account.h"

/* A flag in NAMING_RECORDS: the daemon has `strict_accounts`. The site's record has it while any daemon does, so that
 * commands inherit the key. It is no naming rule, because daemons that disagree about it still deliver alike. */
#define NAMING_STRICT "strict"
/* A flag in such a record: the daemon follows the targets of aliases that are groups or domains. */
#define NAMING_KNOWS_GROUPS_AND_DOMAINS "group_and_domain_aliases"
/* A flag in such a record: the daemon enforces second factors, appointed administrators, and the suspension and limits
 * of domains. */
#define NAMING_KNOWS_ACCESS_RULES "access_rules"
/* A flag in such a record: the daemon follows and ends the approvals of rule_pause.h. */
#define NAMING_KNOWS_APPROVALS "rule_approvals"
/* A flag in such a record: the daemon restores backups whose packs have maps (pack_map.h). */
#define NAMING_KNOWS_BACKUP_MAPS "backup_maps"
/* A flag in such a record: the daemon serves the domains' address books. */
#define NAMING_KNOWS_COLLEAGUES "colleagues"
/* A flag in such a record: the daemon lets devices send (device.h). */
#define NAMING_KNOWS_DEVICES "devices"
/* A flag in such a record: the daemon follows the aliases that discard mail. */
#define NAMING_KNOWS_DISCARDS "discarding_aliases"
/* A flag in such a record: the daemon empties Trash and Junk as each domain has chosen (domain_expiry.h). */
#define NAMING_KNOWS_DOMAIN_EXPIRY "domain_expiry"
/* A flag in such a record: the daemon applies the rules of the site and of domains (mail_rules.h). */
#define NAMING_KNOWS_MAIL_RULES "mail_rules"
/* A flag in such a record: the daemon verifies the hashes of passlib, and CRAM-MD5. */
#define NAMING_KNOWS_PASSLIB_HASHES "passlib_hashes"
/* A flag in such a record: the daemon lets deputies send (send_as.h). */
#define NAMING_KNOWS_SEND_AS "send_as"
/* A flag in such a record: the daemon reads the addresses of target_address.h, and the ids of message_identity.h. */
#define NAMING_KNOWS_TARGETS "target_addresses"
/* A flag in such a record: a member or a login process has published it, and has `restrict_backends`. */
#define NAMING_RESTRICTS_BACKENDS "wall"
/* A flag in such a record: the result of acl_keeps_admins_mail_private(). */
#define NAMING_ADMINS_MAIL_PRIVATE "admin_mail_private"
/* A flag in a frontend's record: it has no LDAP, SQL, saslauthd, OAuth, client certificates, or people in users_file.
 */
#define NAMING_ONLY_CLUSTER_LOGINS "only_cluster_logins"
/* In such a record: the id of an account that these rules would orphan, and the flag of `roost config confirm`. */
#define NAMING_ORPHAN "orphan"
#define NAMING_CONFIRMED "confirmed"

/* The record of the site's rules; NULL until the first backend has published its own. */
const json_t *naming_of_site(struct registry_txn *t);
/* Write the rules of CONFIG into RECORD. Only in an update. */
void naming_write(json_t *record, const struct config *config);
void naming_adopt(struct registry_txn *t, const struct config *config);
void naming_set_strict(struct registry_txn *t, bool is_strict);

/* Whether RECORD has other rules than CONFIG. If so, append its differing ones to RULES, which may be NULL, as in
 * "virtdomains: userid, defaultdomain: example.org". */
bool naming_differs(const json_t *record, const struct config *config, struct buffer *rules);
/* Append the changes from the record OLD to NEW, as in "defaultdomain: a.example -> b.example". False: none. */
bool naming_describe_change(const json_t *old, const json_t *new, struct buffer *to);
/* The id of an account that would lose an address or a login name if the site adopted the rules of RECORD; empty if
 * there is none. It is lent by T. This may read the names of all accounts. */
struct bytes naming_find_orphan(struct registry_txn *t, const json_t *record);
/* Whether a daemon's RECORD, which may be NULL, is unconfirmed and would still orphan its NAMING_ORPHAN. */
bool naming_needs_confirmation(struct registry_txn *t, const json_t *record, struct account *orphan_r);
/* Give CONFIG the rules of RECORD that its file does not set (config_inherit.h). */
void naming_inherit(const struct config *config, const json_t *record);

/* For a daemon: whether accounts are kept and CONFIG differs from the site's rules. RULES is as above. */
bool naming_disagrees(const struct config *config, struct buffer *rules);

/* The LMTP reply of a daemon that cannot be sure which user an address means. */
#define NAMING_DEFERRAL "451 4.3.5 " NAMING_DEFERRAL_TEXT
#define NAMING_DEFERRAL_TEXT "this daemon's naming rules are not the site's; see roost status"
/* Whether ADDRESS belongs to another domain by the site's rules than by those of CONFIG. */
bool naming_misreads(const struct config *config, struct bytes address);
/* Follow the site's rules until registry_stop(), so that naming_misreads() reads no record while CONFIG agrees. */
void naming_watch(const struct config *config);
/* REPLY, or NAMING_DEFERRAL if it calls a recipient unknown and the daemon disagrees with the site. */
const char *naming_guard_reply(const struct config *config, const char *reply);

#endif
