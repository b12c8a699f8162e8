/* backup_round.h - the records by which the daemons make a backup of the cluster (docs/internals/backups.md).
 *
 * A request begins a *round*. Each master then assigns its server's *run* to one member, which records the outcome. */
#ifndef ROOST_ACCOUNTS_BACKUP_ROUND_H
#define ROOST_ACCOUNTS_BACKUP_ROUND_H

#include "backup_record.h"
#include "config.h"

/* The hidden command of the process that does the work. Its input is a line with the job as a JSON object, followed by
 * the result of config_pack(). Its output is the outcome as a JSON object. */
#define BACKUP_WORKER_COMMAND "backup-worker"

/* The latest request, or NULL. */
const json_t *backup_round_request(struct registry_txn *t);
/* The id of the repository that the cluster has used at the backup_url of C, or "". */
const char *backup_round_repository(struct registry_txn *t, const struct config *c);
/* Whether RUN, which may be NULL, is assigned and has no outcome yet. */
bool backup_run_is_open(const json_t *run);
/* Whether JOB, an earlier copy of its server's run, is still wanted. */
bool backup_run_is_current(struct registry_txn *t, const json_t *job);
/* Whether a user has moved so that the servers' backups may not fit together. ARRIVALS has the number of the last move
 * to each server. */
bool backup_run_needs_repeat(const json_t *job, json_t *arrivals);
/* Whether moves should wait, because a round is being repeated on account of them. */
bool backup_round_pauses_moves(struct registry_txn *t);

/* Only in an update. */

/* Returns the number of the new round. */
uint64_t backup_round_begin(struct registry_txn *t, bool is_full);
/* When ROUND began, by the clock of the host that requested it. It can be later if a clock was set back. */
uint64_t backup_round_time(uint64_t round);
/* Let the round that has just begun create a repository, or accept another one. */
void backup_round_forget_repositories(struct registry_txn *t);
/* Remember the repository in which JOB has stored a backup, unless one is known at the backup_url of C. */
void backup_round_note_repository(struct registry_txn *t, const struct config *c, const json_t *job,
                                  const json_t *outcome);
/* Record the OUTCOME of JOB, and repeat the round if that is necessary. */
void backup_run_finish(struct registry_txn *t, const json_t *job, const json_t *outcome);

#endif
