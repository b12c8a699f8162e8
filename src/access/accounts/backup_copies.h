/* backup_copies.h - the records by which the members in backup_holders keep their copies of the backups equal
 * (docs/internals/backups.md, "Copies"). HOLDERS is the value of that key. */
#ifndef ROOST_ACCOUNTS_BACKUP_COPIES_H
#define ROOST_ACCOUNTS_BACKUP_COPIES_H

#include "backup_round.h"

struct backup_holder {
	struct bytes name, address;
};

/* Take the first one off *HOLDERS. False: there is none. */
bool backup_holders_next(struct bytes *holders, struct backup_holder *holder_r);
/* Whether C is the configuration of a holder. */
bool backup_is_holder(const struct config *c);

/* The STATE for the functions below, which the caller releases. It has the last `request` for a comparison, the
 * `servers` with their `last_serial` and `kept_from`, and the holders' reports as `copies`. */
json_t *backup_copies_read(struct registry_txn *t);
/* The report of the holder NAME, or NULL. */
const json_t *backup_copy_report(const json_t *state, struct bytes name);
/* A number that changes whenever a holder may have something to fetch or to delete. */
uint64_t backup_copies_stamp(const json_t *state, struct bytes holders);
/* The highest serial that a point of SERVER is known to have in any copy, or 0. */
uint64_t backup_copies_last_serial(const json_t *state, struct bytes holders, const char *server);
/* False with WHY: the copy of NAME is not known to be complete. With ALLOWS_DELAY, it may lack a backup of the last
 * minute. */
bool backup_copy_is_complete(const json_t *state, struct bytes holders, struct bytes name, bool allows_delay,
                             struct fault *why);

/* Only in an update. SERVER is in lower case. */

/* Ask all holders to compare their copies. Their reports will have at least the returned `request`. */
uint64_t backup_copies_request(struct registry_txn *t);
/* Record the serials in the OUTCOME of the run JOB, if the server has or has had holders. */
void backup_copies_note_run(struct registry_txn *t, const struct config *c, const json_t *job, const json_t *outcome);
/* Record that the member of C has STARTED, perhaps with another disk. */
void backup_copy_note_start(struct registry_txn *t, struct bytes server, const struct config *c, uint64_t started);
/* Record the OUTCOME of that member's comparison JOB. */
void backup_copy_note_outcome(struct registry_txn *t, struct bytes server, const struct config *c, const json_t *job,
                              const json_t *outcome);

#endif
