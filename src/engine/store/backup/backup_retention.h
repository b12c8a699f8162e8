/* backup_retention.h - chooses and deletes the old full backups in a member's backup directory.
 *
 * The full backups that restore the time CUTOFF or a later one stay, and so do at least KEEP undamaged ones of each
 * partition. INT64_MAX as CUTOFF keeps only the latter. Those that a failed run has added beyond the cut stay too, but
 * do not count. */
#ifndef ROOST_STORE_BACKUP_RETENTION_H
#define ROOST_STORE_BACKUP_RETENTION_H

#include <stdio.h>

#include "partition_list.h"

struct backup_retention {
	const struct partition_options *partitions;
	const char *dir;
	size_t keep;
	int64_t cutoff;
};

/* Each deletion is a line on OUT. False with WHY. */
bool backup_retention_prune(const struct backup_retention *r, FILE *out, struct fault *why);
/* The bytes that backup_retention_prune() would free. */
uint64_t backup_retention_surplus(const struct backup_retention *r);
/* The number of undamaged full backups of the partition that has the most. */
size_t backup_retention_count(const struct backup_retention *r);
/* Read the two newest full backups that would stay of each partition. False with WHY if one is damaged. */
bool backup_retention_verify(const struct backup_retention *r, struct fault *why);
/* A generous estimate of the bytes that a new full backup takes. */
uint64_t backup_retention_full_size(const struct backup_retention *r);

#endif
