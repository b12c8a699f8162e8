/* backup_test.h - the records of restore tests and of damage at backup_url (docs/internals/backups.md). SERVER is in
 * lower case. */
#ifndef ROOST_ACCOUNTS_BACKUP_TEST_H
#define ROOST_ACCOUNTS_BACKUP_TEST_H

#include "backup_round.h"

struct backup_test_outcome {
	uint64_t began;       /* identifies a scheduled test; otherwise 0 */
	uint64_t stored;      /* the last round that had stored a backup when the test began */
	const char *error;    /* NULL after a success */
	bool is_inconclusive; /* the error is no sign of damage */
};

/* The record of SERVER, or NULL. */
const json_t *backup_test_state(struct registry_txn *t, struct bytes server);
/* When the server's backup last passed a test, or 0. Its directories count only if it has no backups at backup_url.
 * *ERROR_R is the error of the last test, or "". */
uint64_t backup_test_last_passed(struct registry_txn *t, struct bytes server, const char **error_r);
bool backup_test_is_due(struct registry_txn *t, struct bytes server, const struct config *c);
/* Whether no test has passed for two intervals. SINCE is the time of the last success, or of the first expectation. */
bool backup_test_is_overdue(uint64_t since, const struct config *c);

/* Only in an update. */

/* Start the schedule unless it is running. */
void backup_test_expect(struct registry_txn *t, struct bytes server);
void backup_test_record(struct registry_txn *t, struct bytes server, const struct backup_test_outcome *o);
/* Record the damage that the run JOB has found, according to its OUTCOME. */
void backup_test_note_run(struct registry_txn *t, const json_t *job, const json_t *outcome);

#endif
