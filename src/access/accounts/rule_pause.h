/* rule_pause.h - decides which parts of an account's forwarding and out-of-office reply are paused
 * (docs/reference/sending.md, "Disabled accounts").
 *
 * They may be an intruder's, so all are paused while the account is not enabled. The exception is an address or a reply
 * that an administrator sets while it is disabled. That is *approved*: the account's record has its digest, until the
 * account is enabled or locked. Whoever changes the rules in another way cannot approve anything, and earlier releases
 * ignore the approval. Any thread. */
#ifndef ROOST_ACCOUNTS_RULE_PAUSE_H
#define ROOST_ACCOUNTS_RULE_PAUSE_H

#include "account_rules.h"

enum pause_cause {
	PAUSE_NONE,
	PAUSE_DISABLED,           /* approved rules are in force */
	PAUSE_DISABLED_IN_SOURCE, /* likewise */
	PAUSE_LOCKED,
	PAUSE_SUSPENDED, /* the domain */
};

struct rule_pause {
	enum pause_cause cause;
	bool accepts_approvals; /* the account is disabled and not locked, whatever the state of its domain */
	const json_t *account;  /* its record; borrowed */
};

struct rule_pause rule_pause_of(struct registry_txn *t, const struct account *a);
/* A word for JSON, and a clause such as "the user is disabled". Both are NULL for PAUSE_NONE. */
const char *rule_pause_code(enum pause_cause cause);
const char *rule_pause_reason(enum pause_cause cause);

bool rule_pause_stops_address(const struct rule_pause *p, const char *address);
bool rule_pause_stops_reply(const struct rule_pause *p, const struct vacation *v);
/* The part of F that is not paused. It keeps a copy if any address is paused. */
struct forwarding rule_pause_filter(const struct rule_pause *p, const struct forwarding *f);
/* The id of the approvals that are in force, which no other disabling has; empty if there are none. It is borrowed from
 * the account's record. */
const char *rule_pause_approval(const struct rule_pause *p);

/* ---- an administrator's changes ---- */

enum approval_scope {
	APPROVE_NOTHING, /* what was approved before stays so */
	APPROVE_CHANGES, /* new addresses; a reply that gets another text, or is turned on with its text */
	APPROVE_ALL,     /* also what was paused */
};

/* A null pointer leaves that part as it is. */
struct vacation_change {
	const bool *is_enabled;
	const char *subject, *text;
	const uint64_t *start, *end;
};

/* These edit the records of an ACCOUNT and of its RULES. SCOPE must be APPROVE_NOTHING unless it accepts approvals. */
void rule_pause_set_forwarding(json_t *account, json_t *rules, const struct forwarding *f, enum approval_scope scope);
/* A reply that replaces a paused one inherits no subject, dates or HTML from it. */
void rule_pause_change_reply(json_t *account, json_t *rules, const struct vacation_change *change,
                             enum approval_scope scope);

/* ---- for updates of the account's state ---- */

/* Set the flag FIELD, on which it depends whether A is disabled. The approvals end unless A is disabled both before and
 * afterwards. */
void rule_pause_set_state_flag(struct registry_txn *t, const struct account *a, const char *field, bool value);
void rule_pause_end_approvals(json_t *account);

#endif
