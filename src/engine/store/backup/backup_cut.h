/* backup_cut.h - an LSN for each partition of a member, such that every mailbox is on exactly one of them.
 *
 * Partitions are copied one after the other. Restored to their newest entries, they could have a user who has moved
 * meanwhile twice, or not at all. So a backup names a cut in DIR/cut, and is restored to that. */
#ifndef ROOST_STORE_TRANSFER_BACKUP_CUT_H
#define ROOST_STORE_TRANSFER_BACKUP_CUT_H

#include "partition_list.h"
#include "store_readers.h"

struct backup_cut {
	size_t count;
	struct cut_partition {
		char name[PARTITION_NAME_MAX + 1];
		lsn_t lsn;
		uint64_t digest; /* of the index; only from backup_cut_take() */
	} at[PARTITIONS_MAX];
};

/* A cut of the present; waits some seconds for one. False with WHY, which names a mailbox that is in the way. */
bool backup_cut_take(const struct partition_options *all, struct backup_cut *cut_r, struct fault *why);
/* Wait until each index has what its journal has now, because a replica applies entries a little later.
 * False with WHY, also if that takes too long. */
bool backup_cut_await_applied(const struct partition_options *all, struct fault *why);
/* Without the file the cut is empty. False with WHY: unreadable or damaged. */
bool backup_cut_read(const char *dir, struct backup_cut *cut_r, struct fault *why);
bool backup_cut_write(const char *dir, const struct backup_cut *cut, struct fault *why);

#endif
