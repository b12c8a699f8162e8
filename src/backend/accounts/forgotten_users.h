/* forgotten_users.h - replaces the forgotten part of the log of changes for a partition that is older than that. */
#ifndef ROOST_BACKEND_ACCOUNTS_FORGOTTEN_USERS_H
#define ROOST_BACKEND_ACCOUNTS_FORGOTTEN_USERS_H

#include "task.h"

/* Quarantine the mailboxes, and remove the rights and private data, of each name that may have been a forgotten
 * account's at the change APPLIED. It reads all of such a partition's names. False: it has to be repeated. */
bool forgotten_users_remove(struct task *t, size_t partition, uint64_t applied);

#endif
