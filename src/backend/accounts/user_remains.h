/* user_remains.h - the data of a deleted user that is not in their own mailboxes: subscriptions, rights, and \Seen
 * flags and annotations in other people's folders (docs/internals/accounts.md).
 *
 * A deletion takes all of it from the user's name, so that the next user of that name inherits nothing. It is kept
 * under a name that consists of the account's id and the number of the deletion, until the account is revived or
 * purged, or `expunge_delay` has passed. The functions that take a view read complete tables, so they must not run on a
 * loop. */
#ifndef ROOST_BACKEND_ACCOUNTS_USER_REMAINS_H
#define ROOST_BACKEND_ACCOUNTS_USER_REMAINS_H

#include "account.h"
#include "store_view.h"

struct backend;
struct user_change;
struct user_plan;

struct remains {
	char account[ACCOUNT_ID_LENGTH + 1];
	uint64_t deletion; /* its number in the log of changes; 0: there are no remains */
	bool is_purged;    /* the account has been purged since; only remains_list_mark_purged() sets it */
	bool is_returned;  /* for the sweep */
};

/* It starts zeroed. The caller frees AT. */
struct remains_list {
	struct remains *at;
	size_t count, cap;
};

/* The user under whose name the \Seen flags and annotations are kept, in A. */
struct bytes remains_user(const struct remains *r, struct arena *a);
/* Add the remains on the partition of V, unless L has them. With an ACCOUNT, add only those of that account. */
void remains_list_add(struct remains_list *l, struct store_view *v, struct bytes account);
void remains_list_mark_purged(struct remains_list *l, struct registry_txn *t);
/* The remains of deletions with a lower number have expired. It is 0 while the clock is not trusted. */
uint64_t remains_kept_since(const struct config *config);
/* The number of the last deletion of a user that has included MAILBOX, or 0. */
uint64_t remains_deletion_of(struct store_view *v, mailbox_id_t mailbox);

/* Plan the notes that have to be stored before the deletion C removes anything. */
void remains_plan_notes(struct store_view *v, const struct user_change *c, struct user_plan *p);
/* Plan to give R back to HEIR, the present name of its account. With an empty HEIR, plan to discard it. */
void remains_plan_end(struct store_view *v, const struct backend *b, const struct remains *r, struct bytes heir,
                      struct user_plan *p);

#endif
