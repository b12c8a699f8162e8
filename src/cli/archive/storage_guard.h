/* storage_guard.h - keeps the commands and backups of a restored cluster from harming the original (storage_owner.h).
 */
#ifndef ROOST_CLI_STORAGE_GUARD_H
#define ROOST_CLI_STORAGE_GUARD_H

#include "archive.h"
#include "repository.h"

/* RECORD is a copy of adoption_record(), or NULL. */
struct storage_standing storage_guard_standing(const json_t *record);
/* Ask the directory of C, if it has one. False with WHY; the result then permits no deletion. */
bool storage_guard_ask(const struct config *c, struct storage_standing *standing_r, struct fault *why);

/* Whether a cluster with STANDING may add backups to R, which is open for writing. Sets R's may_delete, and gives the
 * label of the owner's repository its newest key. False with WHY. */
bool storage_guard_admit(struct repository *r, struct storage_standing standing, struct fault *why);
/* False with WHY: a new label would have another key than the present one, and the archive is not adopted. */
bool storage_guard_may_relabel(struct archive *a, struct fault *why);
/* Record in P, before its commit, that a cluster which has not adopted the storage has made it. */
void storage_guard_mark(struct backup_point *p, struct storage_standing standing);
/* Print a warning if the loaded point P has that mark. */
void storage_guard_warn(const struct backup_point *p);

#endif
