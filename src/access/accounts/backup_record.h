/* backup_record.h - the last successful and the last failed run of `roost backup` for each server, in the registry. */
#ifndef ROOST_ACCOUNTS_BACKUP_RECORD_H
#define ROOST_ACCOUNTS_BACKUP_RECORD_H

#include "registry_txn.h"

struct backup_outcome {
	const char *server, *member, *directory;
	int64_t time;      /* when the run began, in seconds since 1970 */
	const char *error; /* NULL after a success */
};

/* TEXT as a string that the registry can store, although it may be cut within a character. */
json_t *backup_record_text(const char *text);
/* Only in an update. */
void backup_record_write(struct registry_txn *t, const struct backup_outcome *outcome);
/* An object with `state` ("never", "ok" or "failed"), `age_seconds`, `last_success` and `last_failure`, and with
 * `restore_test` once there has been one. The caller owns it. */
json_t *backup_record_read(struct registry_txn *t, const char *server);

#endif
