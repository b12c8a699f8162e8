/* account_history.h - finds the account that older data belongs to, and lets a deleted account return. INBOX is an
 * internal name. The lookups read the log of changes from AFTER on, which is a change's number or a time in
 * microseconds. */
#ifndef ROOST_ACCOUNTS_ACCOUNT_HISTORY_H
#define ROOST_ACCOUNTS_ACCOUNT_HISTORY_H

#include "account.h"
#include "arena.h"

/* The account that has INBOX now. */
bool history_holder(struct registry_txn *t, const struct config *config, struct bytes inbox, struct account *account_r);
/* The account that had INBOX at AFTER: the first to give up that name since then, else the one that has it now. It may
 * have been deleted, or created later than AFTER. False also if the owner is forgotten. */
bool history_owner(struct registry_txn *t, const struct config *config, struct bytes inbox, uint64_t after,
                   struct account *account_r);
/* A field of an account that a restore has created again, possibly after it was forgotten: the last change then. */
#define HISTORY_BEGINS "history_begins"
/* Whether the log has all changes of A since AFTER. */
bool history_reaches(const struct account *a, uint64_t after);
/* Whether INBOX may have belonged at AFTER to an account that has been forgotten. Nobody may inherit its data. */
bool history_is_forgotten(struct registry_txn *t, const struct config *config, struct bytes inbox, uint64_t after);
/* The account whose own address was ADDRESS until a rename, unless a user or an alias has that now. */
bool history_former_holder(struct registry_txn *t, const struct config *config, struct bytes address, struct arena *a,
                           struct account *account_r);
/* Append the names that A had before its renames, each with a line feed: to REUSED those that another account has had
 * since, and the others to OWN. */
void history_former_names(struct registry_txn *t, const struct config *config, const struct account *a,
                          struct buffer *own, struct buffer *reused);
/* The last account that was deleted after AFTER as the owner of INBOX. It may have been revived or purged. */
bool history_last_deleted(struct registry_txn *t, struct bytes inbox, uint64_t after, struct account *account_r);
/* The same for the whole log, if that account has not been revived. */
bool history_still_deleted(struct registry_txn *t, struct bytes inbox, struct account *account_r);
/* Append the internal name of A's INBOX. */
void history_inbox(const struct config *config, const struct account *a, struct buffer *to);

/* Bring the deleted account A back as the owner of INBOX, with its aliases, groups and login. With a SERVER it is
 * active there; otherwise it is empty until an INBOX is created. False with WHY: the name is taken or invalid. Only in
 * an update.
 */
bool history_revive(struct registry_txn *t, const struct config *config, struct account *a, struct bytes inbox,
                    struct bytes server, struct fault *why);

#endif
