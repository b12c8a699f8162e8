/* backup_marks.h - records where each backup of a partition ends, so that the member keeps the entries that the
 * next run adds (docs/internals/storage.md, "The size of the journal").
 *
 * A mark is only a hint. Without it, the next run may have to make a full backup. */
#ifndef ROOST_STORE_COMMON_BACKUP_MARKS_H
#define ROOST_STORE_COMMON_BACKUP_MARKS_H

#include "store_types.h"

/* The last entries of the backups; 0: there is no such mark. */
struct backup_marks {
	lsn_t directory;  /* of the one that is furthest behind */
	lsn_t repository; /* at backup_url */
};

/* Record in the partition DIR that the backup in the directory BACKUP ends with entry LAST. BACKUP is NULL for
 * backup_url. */
void backup_mark_set(const char *dir, const char *backup, lsn_t last);
/* For the member, whose journal is complete from entry FIRST on. It removes the marks that it cannot continue. */
struct backup_marks backup_marks_read(const char *dir, lsn_t first);

#endif
