/* backup_reader.h - a backup (store_backup.h) is read as a partition is, without being restored: only its index is
 * rebuilt, in a directory that is removed at the end; messages are read where they are. */
#ifndef ROOST_STORE_TRANSFER_BACKUP_READER_H
#define ROOST_STORE_TRANSFER_BACKUP_READER_H

#include "store.h"

/* The backup in DIR as it was at LSN (0: the newest there is), for store_view_open(). SCRATCH: an empty directory
 * with room for the index, which goes with it. NULL with WHY: it is gone already. */
struct store *backup_reader_open(const char *dir, const char *scratch, lsn_t lsn, struct fault *why);
/* Sets *S to NULL, which may be NULL. */
void backup_reader_close(struct store **s);

#endif
