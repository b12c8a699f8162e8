/* backup_set.h - the backup of all partitions of a member: that of the first (store_backup.h) in DIR, those of the
 * others in DIR/partitions/NAME, and a cut (backup_cut.h). With one partition there is only the first of these. */
#ifndef ROOST_STORE_TRANSFER_BACKUP_SET_H
#define ROOST_STORE_TRANSFER_BACKUP_SET_H

#include <stdio.h>

#include "backup_cut.h"
#include "store_backup.h"

/* Where partition NUMBER, called NAME, is in the backup DIR. The caller frees. */
char *backup_set_path(const char *dir, size_t number, const char *name);
/* What DIR is restored to: its cut; or, if it is of one partition, that one without a name and at LSN (0: the newest).
 * False with WHY: it has several, and LSN is given or no run has come to its end. */
bool backup_set_read(const char *dir, lsn_t lsn, struct backup_cut *cut_r, struct fault *why);

/* As store_backup(), and record the run. False with WHY: the cut and the recorded run are those of before. */
bool backup_set_make(const struct partition_options *all, const char *dir, const struct backup_request *r,
                     struct fault *why);
/* Verify each full backup, and mark the damaged ones so that no run continues them. Returns whether it has marked one.
 */
bool backup_set_mark_damage(const struct partition_options *all, const char *dir);
/* The same for one partition's backup. */
bool backup_mark_damaged_bases(const char *dir);
/* Read all files of the full backup BASE in one partition's backup. */
bool backup_base_is_intact(const char *dir, lsn_t base);
/* As store_backup_verify(). A cut that cannot be restored is a problem, too. */
bool backup_set_verify(const char *dir, FILE *out, uint64_t *problems_r, struct fault *why);

/* As store_restore(). Nothing is written unless all partitions may be filled, and each of the backup is among them. */
bool backup_set_restore(const struct partition_options *all, const struct restore_request *r, struct fault *why);
/* Only partition NUMBER, whatever the cut says. */
bool backup_set_restore_one(const struct partition_options *all, size_t number, const struct restore_request *r,
                            struct fault *why);

#endif
