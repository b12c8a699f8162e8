/* backup_reader.h - a backup (store_backup.h) is read as a partition is, without being restored: only its index is
 * rebuilt, in a directory that is removed at the end; messages are read where they are. */
#ifndef ROOST_STORE_TRANSFER_BACKUP_READER_H
#define ROOST_STORE_TRANSFER_BACKUP_READER_H

#include <stdio.h>

#include "store.h"

/* The backup in DIR as it was at LSN (0: the newest there is), for store_view_open(). SCRATCH: an empty directory
 * with room for the index, which goes with it. NULL with WHY: it is gone already. */
struct store *backup_reader_open(const char *dir, const char *scratch, lsn_t lsn, struct fault *why);
/* Whether some of its segments are missing, or have lost their headers or tables. */
bool backup_reader_lacks_segments(const struct store *s);
/* Like backup_reader_open(), for a backup that it cannot read completely. Everything that is intact is restored into
 * SCRATCH, which needs room for all mail. Losses are described on standard error, and set *IS_DAMAGED_R. */
struct store *backup_reader_open_damaged(const char *dir, const char *scratch, lsn_t lsn, bool *is_damaged_r,
                                         struct fault *why);
/* Whether the files that it needs for LSN exist. False with WHY, which names the first missing one. */
bool backup_reader_check_files(const char *dir, lsn_t lsn, struct fault *why);
/* Sets *S to NULL, which may be NULL. */
void backup_reader_close(struct store **s);

/* Times are seconds since 1970. Most entries of clients' changes have one; the others count with the one before them.
 */

/* The last entry of the backup in DIR that was made at or before TIME. WARNINGS gets a line if DIR lacks the entries
 * that follow it. False with WHY: no full backup is that old. */
bool backup_reader_entry_at(const char *dir, uint64_t time, FILE *warnings, lsn_t *lsn_r, struct fault *why);
/* The time of the entry LSN. */
bool backup_reader_time_of(const char *dir, lsn_t lsn, uint64_t *time_r, struct fault *why);
/* When the full backup BASE in FOLDER was written, or later if its files have been copied. UINT64_MAX: unknown. */
uint64_t backup_base_time(const char *folder, lsn_t base);
/* The time of the oldest state that DIR can restore, or LIMIT if that is earlier or DIR has none. */
uint64_t backup_reader_oldest_time(const char *dir, uint64_t limit);

#endif
