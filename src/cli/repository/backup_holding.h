/* backup_holding.h - the copies of the backups that the members in backup_holders keep
 * (docs/internals/backups.md, "Copies"). Without that key, there is only the one at backup_url. */
#ifndef ROOST_CLI_BACKUP_HOLDING_H
#define ROOST_CLI_BACKUP_HOLDING_H

#include "repository.h"

/* repository_open_known() for writing. An empty directory first gets the hosts' files and the label of another copy. */
bool backup_holding_open(struct repository *r, const struct config *c, const char *site, const char *known,
                         struct fault *why);
/* A holder's JOB: fetch what only the other copies have, and delete what has expired. A failure of another holder is
 * part of OUTCOME. False with WHY: this copy cannot be written. */
bool backup_holding_update(struct repository *r, const json_t *job, json_t *outcome, struct fault *why);
/* For reading: C with the most complete copy that is available as its backup_url, in A. It is C if there is none. The
 * unavailable ones are named on standard error. */
const struct config *backup_holding_choose(const struct config *c, struct arena *a);

#endif
