/* account.h - the accounts in the registry, and the claims of their names (docs/internals/accounts.md). */
#ifndef ROOST_ACCOUNTS_ACCOUNT_H
#define ROOST_ACCOUNTS_ACCOUNT_H

#include "buffer.h"
#include "config.h"
#include "registry_txn.h"

#define ACCOUNT_ID_LENGTH 32 /* hexadecimal digits */

enum account_state {
	ACCOUNT_EMPTY,   /* it has a name and perhaps a login, and no INBOX is expected */
	ACCOUNT_NEW,     /* its home server has yet to create the INBOX and the default folders */
	ACCOUNT_ACTIVE,  /* its home server has the INBOX, or has lost it */
	ACCOUNT_DELETED, /* a tombstone; the name is free */
};

/* The strings belong to the transaction and are never NULL. Editing the account invalidates them, except for ID. */
struct account {
	const char *id;
	const char *name; /* as in its INBOX, and without the default domain */
	enum account_state state;
	const char *server;       /* of the INBOX, in lower case; empty for ACCOUNT_EMPTY */
	const char *partition;    /* may be empty */
	uint64_t generation;      /* from 1; it rises with each change of the home */
	uint64_t created_us;      /* wall clock; 0 for a user who existed before accounts did */
	const json_t *record;     /* for the other fields */
	struct registry_txn *txn; /* in which it was looked up; NULL after account_from_record() or an edit */
};

/* Whether the cluster keeps accounts. Until it does, nobody may write an account, or a record that refers to one. */
bool accounts_are_kept(struct registry_txn *t);

/* Also finds a deleted account. */
bool account_by_id(struct registry_txn *t, struct bytes id, struct account *account_r);
/* The account whose name is spelled as NAME. */
bool account_by_exact_name(struct registry_txn *t, struct bytes name, struct account *account_r);
/* The account that has NAME now, with or without the default domain. The exact spelling is tried first, then the
 * canonical case, then the ASCII form of an international domain. */
bool account_by_name(struct registry_txn *t, const struct config *config, struct bytes name, struct account *account_r);
/* Fill *ACCOUNT_R from a RECORD that registry_list() has found. ID must outlive it. */
void account_from_record(const char *id, const json_t *record, struct account *account_r);
const char *account_state_name(enum account_state state);
/* A room accepts invitations automatically while it is free. The mark is the flag "room" in its account's record. */
bool account_is_room(const struct account *a);
/* A random id, also for other things than accounts. */
void account_new_id(char id[ACCOUNT_ID_LENGTH + 1]);

/* The functions below are for updates. They refresh *A. */

/* The record, for other fields than those of struct account. */
json_t *account_edit(struct registry_txn *t, const struct account *a);
/* False with WHY: an account or an alias has NAME. */
bool account_check_name_free(struct registry_txn *t, const struct config *config, struct bytes name, struct fault *why);
/* The same for an account that is about to be created or revived. It also fails if NAME's domain has no room. */
bool account_check_new(struct registry_txn *t, const struct config *config, struct bytes name, struct fault *why);
/* Create an ACCOUNT_EMPTY, and claim NAME for it. The caller has checked the name, and chosen its spelling. */
void account_create(struct registry_txn *t, struct bytes name, struct account *a_r);
/* ACCOUNT_DELETED releases the name, and leaving that state claims it again: the caller has checked that it is free. */
void account_set_state(struct registry_txn *t, struct account *a, enum account_state state);
/* The caller has checked that NAME is free. */
void account_set_name(struct registry_txn *t, struct account *a, struct bytes name);
/* Raises the generation if the account had another home. */
void account_set_home(struct registry_txn *t, struct account *a, struct bytes server, struct bytes partition);

#endif
