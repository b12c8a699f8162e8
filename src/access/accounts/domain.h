/* domain.h - the domains in the registry, and their administrators (docs/domains.md). Any thread. */
#ifndef ROOST_ACCOUNTS_DOMAIN_H
#define ROOST_ACCOUNTS_DOMAIN_H

#include "account.h"

#define DOMAIN_MAX_LENGTH 253
#define DOMAIN_MAX_ADMINS 100

struct names;

/* Append the name of the record for DOMAIN: its ASCII form (IDNA) in lower case. False with WHY, which may be NULL, if
 * it is not a valid domain. */
bool domain_normalize(struct bytes domain, struct buffer *to, struct fault *why);
/* The domain of USER, which is part of USER or `defaultdomain`. Empty if there is none, or without `virtdomains`. */
struct bytes domain_of_user(const struct config *config, struct bytes user);
/* Append the name that a new user USER gets: in its canonical case, with the ASCII form of its domain, and without the
 * default domain. */
void domain_spell_user(const struct config *config, struct bytes user, struct buffer *to);

/* Whether NAME is a spelling of the normalized DOMAIN. */
bool domain_is_same(struct bytes name, struct bytes domain);
/* Whether NAME, such as that of a user, alias or group, ends in '@' and a spelling of the normalized DOMAIN. */
bool domain_has_name(struct bytes domain, struct bytes name);
/* The same for the internal name of a mailbox. It is false for one that is deleted, moving or quarantined. */
bool domain_has_mailbox(struct bytes domain, struct bytes mailbox);
/* The normalized domain after the '@' of NAME, which belongs to T. Empty: NAME has no valid one. */
struct bytes domain_in_name(struct registry_txn *t, struct bytes name);

/* The functions below accept any spelling of DOMAIN. */

/* The record, with the fields `admins`, `quota_kb`, `user_quota_kb` and `server`. NULL if there is none. An update does
 * not depend on it. */
const json_t *domain_find(struct registry_txn *t, struct bytes domain);
bool domain_exists(struct registry_txn *t, struct bytes domain);
/* Distinguishes DOMAIN from other domains that have had its name: "@DOMAIN" for the first, and a random id for each
 * later one. It belongs to T. */
const char *domain_id(struct registry_txn *t, struct bytes domain);
/* Create DOMAIN unless it exists, is empty or is invalid. Only in an update; a new domain takes one of its keys. */
void domain_ensure(struct registry_txn *t, struct bytes domain);
/* The same for the domain of USER; with `strict_accounts`, only for the default domain. Returns whether it has created
 * another one. */
bool domain_ensure_for_user(struct registry_txn *t, const struct config *config, struct bytes user);

/* A domain that is being deleted is also suspended. The default domain is always active. */
enum domain_state { DOMAIN_ACTIVE, DOMAIN_SUSPENDED, DOMAIN_DELETING };
/* RECORD may be NULL. */
enum domain_state domain_state_of(const json_t *record);
const char *domain_state_name(enum domain_state state);
/* RECORD is a result of registry_edit(). */
void domain_set_state(json_t *record, enum domain_state state);
/* False with WHY: the domain of USER, who needs no account, is suspended. */
bool domain_check_active(struct registry_txn *t, struct bytes user, struct fault *why);
/* How often the domain of USER has been suspended. A session that includes this number stays invalid when the domain is
 * resumed. */
uint64_t domain_suspensions(struct registry_txn *t, struct bytes user);

/* Whether the registry lists USER as an administrator of their own domain. The default domain has none. */
bool domain_has_admin(struct registry_txn *t, const struct config *config, struct bytes user);

/* The remaining functions use this daemon's copy of the registry (domain_admin.c). */

bool domain_is_admin(const struct config *config, struct bytes user);
/* names_allow_domain_admin(), which also accepts the administrators in the registry.
 * MANAGES is login_may_act_as(): an administrator has the mailboxes of the users as whom they could log in. */
void domain_allow_admin(struct names *n, bool (*manages)(const struct config *, struct bytes, struct bytes));
/* Whether ROOT, a quota root that N's user has sent, is "@DOMAIN". It is so only for administrators, of any domain. If
 * so, append the normalized domain. */
bool domain_of_quota_root(const struct names *n, struct bytes root, struct buffer *domain_r);

/* Calls FN on the registry's thread with each user who becomes an administrator or ceases to be one. Free the result
 * after registry_stop(); NULL is allowed. */
typedef void domain_admin_fn(void *arg, struct bytes user);
struct domain_watch *domain_watch_admins(domain_admin_fn *fn, void *arg);
void domain_watch_free(struct domain_watch **w);

#endif
