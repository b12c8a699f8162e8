/* account_ending.h - makes the end of an account's access final.
 *
 * An account has a *mark* for each kind of access, which rises whenever that access is withdrawn. A session, token or
 * subscription remembers the mark from its start, and has ended once the account's is higher. Undoing the withdrawal
 * therefore brings nothing back, even at a daemon that has missed both changes. A mark is the wall clock in
 * microseconds, or one more than the previous mark. */
#ifndef ROOST_ACCOUNTS_ACCOUNT_ENDING_H
#define ROOST_ACCOUNTS_ACCOUNT_ENDING_H

#include "account.h"

enum account_ending {
	ENDS_SESSIONS = 1, /* also cookies and jobs */
	ENDS_SUBSCRIPTIONS = 2,
	ENDS_TOKENS = 4,
	ENDS_EVERYTHING = ENDS_SESSIONS | ENDS_SUBSCRIPTIONS | ENDS_TOKENS,
};

/* In an update. ENDINGS has bits of enum account_ending. */
void account_end_access(struct registry_txn *t, const struct account *a, unsigned endings);
/* ENDING is one bit. Returns 0 if that access has never been withdrawn. */
uint64_t account_ending_mark(const struct account *a, enum account_ending ending);
/* Raise the mark in FIELD of any record. */
void account_raise_mark(json_t *record, const char *field);

#endif
