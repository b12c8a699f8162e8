/* lookup_rules.h - finds out whether the frontends agree on how they find users, that is, on the keys with
 * KEY_FINDS_USERS. While they do not, an address that one does not know may be valid at another, and must not bounce.
 * Each frontend's values are in its record of NAMING_RECORDS. Any thread. */
#ifndef ROOST_ROLE_SETTINGS_LOOKUP_RULES_H
#define ROOST_ROLE_SETTINGS_LOOKUP_RULES_H

#include "registry_txn.h"
#include "role.h"

enum lookup_subject {
	LOOKUP_OF_USERS,
	LOOKUP_OF_DOMAINS,
	LOOKUP_BEFORE_REFUSAL, /* of users, for an address whose mail would otherwise bounce */
};

/* Write the rules of CONFIG into a frontend's RECORD. Only in an update. */
void lookup_rules_write(struct registry_txn *t, json_t *record, const struct config *config);
/* Whether RECORD, which may be NULL, has the rules of CONFIG. */
bool lookup_rules_are_in(struct registry_txn *t, const json_t *record, const struct config *config);

/* Call this after a reload, and after each change of the records. It lets the next function read no record while all
 * agree. */
void lookup_rules_refresh(const struct role *r, struct registry_txn *t);
/* Whether another frontend that runs, or did so recently, might find a SUBJECT that the frontend R does not. */
bool lookup_rules_differ(const struct role *r, struct registry_txn *t, enum lookup_subject subject);
/* If so, add "defers" to the object SETTINGS, with the first such "frontend" and "key". */
void lookup_rules_report(const struct role *r, json_t *settings);

/* For a backend R: whether a frontend that runs, or did so recently, may find addresses in LDAP or SQL. */
bool lookup_rules_may_use_source(const struct role *r, struct registry_txn *t);

#endif
