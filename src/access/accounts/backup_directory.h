/* backup_directory.h - the registry's list of the directories to which `roost backup DIR` has written for a server.
 * Each has its own outcomes, so that the success of one does not hide the failure of another. */
#ifndef ROOST_ACCOUNTS_BACKUP_DIRECTORY_H
#define ROOST_ACCOUNTS_BACKUP_DIRECTORY_H

#include "backup_record.h"
#include "config.h"

enum backup_check {
	BACKUP_VERIFICATION, /* of all files */
	BACKUP_RESTORE_TEST,
};

/* Whether `roost backup --check` has to make this CHECK of the backup that O names. */
bool backup_directory_is_due(struct registry_txn *t, const struct backup_outcome *o, enum backup_check check,
                             const struct config *c);
/* The time at which a directory of SERVER last passed a restore test, or 0. *ERROR_R is the error of one whose last
 * test has failed, or "". */
uint64_t backup_directory_last_test(struct registry_txn *t, struct bytes server, const char **error_r);
/* An array of SERVER's directories that have a problem. Each has `member`, `directory`, and some of `error`, `damage`,
 * `test_error`, `is_overdue` and `is_test_overdue`. C is a member's configuration. The caller owns the result. */
json_t *backup_directory_problems(struct registry_txn *t, struct bytes server, const struct config *c);

/* Only in an update. */

/* With IS_CHECKED, the directory is expected to pass restore tests from now on. */
void backup_directory_note_run(struct registry_txn *t, const struct backup_outcome *o, bool is_checked);
/* It does nothing if no run has been recorded for the directory. */
void backup_directory_note_check(struct registry_txn *t, const struct backup_outcome *o, enum backup_check check);
/* Forget DIRECTORY on all members of SERVER. Returns whether it was known. */
bool backup_directory_retire(struct registry_txn *t, const char *server, const char *directory);

#endif
