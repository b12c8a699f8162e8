/* registry_rules.h - how each kind of record in the registry is treated (docs/internals/accounts.md, "Add a kind of
 * record"). Code that treats the kinds differently reads this table, and keeps no list of its own. Any thread.
 *
 * No cell may be zero, so a test finds a row that omits a column. */
#ifndef ROOST_REGISTRY_REGISTRY_RULES_H
#define ROOST_REGISTRY_REGISTRY_RULES_H

#include "bytes.h"
#include "registry_kinds.h"

#define REGISTRY_ALL_MEMBERS "*"

enum registry_frontend_writes {
	FRONTEND_WRITES_NONE = 1,
	FRONTEND_WRITES_ANY,
	FRONTEND_WRITES_FIRST,      /* only a record that has never existed */
	FRONTEND_WRITES_OWN,        /* the record "FRONTEND" */
	FRONTEND_WRITES_OWN_DAEMON, /* the record "/FRONTEND" */
};

/* What a server's account may write under `restrict_backends` (backend_records.c). */
enum registry_backend_writes {
	BACKEND_WRITES_NONE = 1,
	/* The key decides, so these records may also be offered. */
	BACKEND_WRITES_ANY,
	BACKEND_WRITES_OWN,      /* the records "SERVER" and "SERVER/..." */
	BACKEND_WRITES_OWN_PART, /* the record "DOMAIN/SERVER" */
	BACKEND_WRITES_REQUEST,  /* the record "request" */
	/* The change decides. */
	BACKEND_WRITES_ACCOUNT,  /* at its home, the outcome of creating the INBOX or setting its quota; a new empty one
	                          */
	BACKEND_WRITES_NEW_NAME, /* for such a new account */
	BACKEND_WRITES_REUSED_NAME, /* the removal, together with that claim */
	BACKEND_WRITES_USER_COUNT,  /* together with that claim */
	BACKEND_WRITES_VACATION,    /* at the account's home */
	BACKEND_WRITES_DOMAIN,      /* its quota; without strict_accounts, also a new one */
	BACKEND_WRITES_NAMING,      /* the first rules, and the beginning of strict_accounts */
};

/* Only journaled records are in backups. */
enum registry_journaling {
	NOT_JOURNALED = 1,
	JOURNALED,              /* by every master */
	JOURNALED_AT_HOME,      /* of the account whose id is the record's name; everywhere if there is no such home */
	JOURNALED_BY_REFERENCE, /* the same for the account in the member "account" */
};

struct registry_indexing {
	bool is_labelled; /* for registry_find(). A change needs a new version in record_labels.c */
	/* For registry_list_tagged(); registry_rules.c has their forms. A change needs a new VALID_VERSION in
	 * registry_shortcuts.c. */
	const char *tags;
};

/* All releases must agree on this column, so every new kind keeps its tombstones. */
enum registry_tombstone {
	TOMBSTONE_KEPT = 1,
	TOMBSTONE_FORGOTTEN, /* it has no meaning of its own, and its version comes from the clock */
};

enum registry_owner { OWNER_SITE = 1, OWNER_USER, OWNER_DOMAIN, OWNER_USER_OR_DOMAIN };

/* In the following columns, INDIRECT means that the record is handled with another one, or ends with its job. */

/* The effect of the update that logs a user's purge (purge_steps.c). */
enum registry_in_purge {
	PURGE_KEEPS = 1,
	PURGE_INDIRECT,
	PURGE_IN_STEP, /* only the row's step changes the records */
	PURGE_BY_ID,   /* removes the record whose name is the account's id */
	PURGE_UNBINDS, /* removes the link from LDAP or SQL */
	PURGE_STRIPS,  /* removes the personal members of the account's record */
};

/* The later updates of a purge. Each step has one row. The position is stored, so new steps are added at the end. */
enum registry_purge_step {
	NO_PURGE_STEP = 1,
	PURGE_STEP_ALIASES,
	PURGE_STEP_PRIVATE,
	PURGE_STEP_TOKENS,
	PURGE_STEP_NOTICES,
	PURGE_STEP_AUDIT,
	PURGE_STEP_CRASHES,
	PURGE_STEP_LOGOUTS, /* unless that could revive a cookie (spent_logouts.h) */
};

/* How a record is removed when its deleted user is forgotten (account_expiry.c). */
enum registry_in_expiry {
	EXPIRY_KEEPS = 1,
	EXPIRY_INDIRECT,
	EXPIRY_WITH_ACCOUNT, /* as in the first update of a purge */
	EXPIRY_BY_STEP,      /* the same, after the row's purge step */
	/* These read all records of the kind, and run in this order. */
	EXPIRY_OF_MEMBERSHIPS,
	EXPIRY_BY_REFERENCE, /* the member "account" has the id */
	EXPIRY_OF_ACCOUNT,
	EXPIRY_OF_CHANGES,
	EXPIRY_OF_LOGOUTS,
};

/* How the deletion of a domain finds its records (domain_records.c), in this order. */
enum registry_in_deletion {
	DELETION_KEEPS = 1, /* except for the effects of its users' purges */
	DELETION_INDIRECT,
	/* The domain's content, which only --purge removes. */
	DELETION_OF_ALIASES,
	DELETION_OF_GROUPS,
	DELETION_PURGES_USERS,
	/* Once the domain is empty. */
	DELETION_OF_TOKENS,
	DELETION_BY_ADDRESS, /* the name ends with "@DOMAIN" */
	DELETION_OF_ADMIN_ENTRIES,
	DELETION_BY_FIRST_LEVEL, /* the name begins with "DOMAIN/" */
	/* In the last update. */
	DELETION_BY_ID,   /* the name is domain_id() */
	DELETION_BY_NAME, /* the name is the domain */
};

struct registry_ownership {
	enum registry_owner owner;
	enum registry_in_purge in_purge;
	enum registry_purge_step purge_step;
	enum registry_in_expiry in_expiry;
	enum registry_in_deletion in_deletion;
};

struct registry_rules {
	const char *prefix;
	/* The members that allow a login or guesses at a password, as paths with dots; they pass through arrays. Their
	 * strings are stored encrypted under `restrict_backends` (login_secret.h). "~" precedes one that no command
	 * replaces, and whose loss is therefore not reported. */
	const char *secrets;
	/* The members, at any depth, that one of `frontend_accounts` receives, or REGISTRY_ALL_MEMBERS. A listed member
	 * "hash" is masked. A frontend keeps its copy, so revealing more needs a new REDACTED_REGISTRY in role.c. */
	const char *frontend_reads;
	enum registry_frontend_writes frontend_writes;
	enum registry_backend_writes backend_writes;
	enum registry_journaling journaling;
	struct registry_indexing index;
	enum registry_tombstone tombstone;
	struct registry_ownership life;
};

extern const struct registry_rules registry_rule_table[];
extern const size_t registry_rule_count;

/* The row with the longest prefix of KEY; never NULL. A kind of another release gets a row with an empty prefix: it is
 * hidden from frontends, journaled by every master, and never removed. */
const struct registry_rules *registry_rules_of(struct bytes key);
/* Whether this release defines the kind of KEY. */
bool registry_key_has_row(struct bytes key);

#endif
