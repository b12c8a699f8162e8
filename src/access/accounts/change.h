/* change.h - the cluster's ordered log of renames, deletions and moves (docs/internals/accounts.md). A partition
 * records the number of the last change that it has applied, so a restored one knows which it has to apply again. */
#ifndef ROOST_ACCOUNTS_CHANGE_H
#define ROOST_ACCOUNTS_CHANGE_H

#include "registry_txn.h"

enum change_kind { CHANGE_RENAME, CHANGE_DELETE, CHANGE_MOVE };

/* Strings that do not apply are empty; change_add() also accepts NULL. Those of change_after() belong to T. */
struct change {
	uint64_t number; /* rises across the cluster; about the wall clock in microseconds */
	enum change_kind kind;
	const char *account;     /* its id; empty for a shared tree */
	const char *mailbox;     /* the internal name of the INBOX, or of the root of a moved tree */
	const char *new_mailbox; /* of a rename */
	const char *source;      /* of a move: the server that the tree has left, in lower case */
	const char *server;      /* of a move: the new home, in lower case; empty if a domain was purged */
	const char *partition;   /* of a move; empty: any */
	const char *job;         /* the id of the directory's job */
	const char *options;     /* the job's options (option_words.h) */
};

/* Append C to the log, and set its number. Only in an update. */
void change_add(struct registry_txn *t, struct change *c);
/* The first change whose number is greater than NUMBER. False: there is none. */
bool change_after(struct registry_txn *t, uint64_t number, struct change *change_r);
/* Call FN for each change whose number is greater than NUMBER, in order, until it returns false. */
typedef bool change_fn(void *arg, const struct change *c);
void change_each(struct registry_txn *t, uint64_t number, change_fn *fn, void *arg);
/* The same, at the cost of their own number, for the changes of an account, with a MAILBOX, or of a kind. */
void change_each_of_account(struct registry_txn *t, struct bytes id, uint64_t number, change_fn *fn, void *arg);
void change_each_of_mailbox(struct registry_txn *t, struct bytes mailbox, uint64_t number, change_fn *fn, void *arg);
void change_each_of_kind(struct registry_txn *t, enum change_kind kind, uint64_t number, change_fn *fn, void *arg);

/* Remove C from the log. Only in an update. */
void change_forget(struct registry_txn *t, const struct change *c);
/* The number of the last rename or deletion that has been forgotten; 0 if there is none. */
uint64_t change_last_forgotten(struct registry_txn *t);
/* The same for those of INBOX, whatever its case. It can be too high. */
uint64_t change_last_forgotten_of(struct registry_txn *t, struct bytes inbox);

/* The number of the last change; 0 if there is none. */
uint64_t change_last(struct registry_txn *t);
/* Whether the job of C is open, and still waits for the part of SERVER. */
bool change_job_waits_for(struct registry_txn *t, const struct change *c, const char *server);

#endif
