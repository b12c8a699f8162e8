/* open_rename.h - the record of a rename that the aliases of a shared folder have yet to follow
 * (docs/internals/directory.md, "Renamed folders").
 *
 * The directory stores it before the folder's master commits the rename, and removes it when a master has reported the
 * outcome. Until then no other mailbox can get the old name. Any thread. */
#ifndef ROOST_ACCOUNTS_OPEN_RENAME_H
#define ROOST_ACCOUNTS_OPEN_RENAME_H

#include "registry_txn.h"

/* The directory's refusal begins with this if the aliases must not follow the folder. */
#define FOLDER_RENAME_STRANDS "[XALIAS] "

/* The names are internal ones. */
struct folder_rename {
	struct bytes from, to;
	struct bytes server; /* in lower case */
	uint64_t version;    /* of the record; it changes with each attempt */
};

/* Whether aliases may follow their folder. In a user's tree or in another domain, their mail would get a new owner. */
bool folder_rename_suits_aliases(struct bytes from, struct bytes to);
/* Whether FOLDER is a direct target of an alias. */
bool folder_has_aliases(struct registry_txn *t, struct bytes folder);

/* False: the folder FROM has no open rename. The result belongs to T. */
bool folder_rename_find(struct registry_txn *t, struct bytes from, struct folder_rename *rename_r);
/* RENAME is lent for the call. Return false to stop. */
typedef bool folder_rename_fn(void *arg, const struct folder_rename *rename);
void folder_renames_list(struct registry_txn *t, folder_rename_fn *fn, void *arg);

/* These two are only for an update. RENAME's version is ignored. */
void folder_rename_store(struct registry_txn *t, const struct folder_rename *rename);
void folder_rename_remove(struct registry_txn *t, struct bytes from);

#endif
