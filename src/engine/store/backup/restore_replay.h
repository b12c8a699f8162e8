/* restore_replay.h - copies the entries of a base into the partition that is being restored. */
#ifndef ROOST_STORE_BACKUP_RESTORE_REPLAY_H
#define ROOST_STORE_BACKUP_RESTORE_REPLAY_H

#include <stdio.h>

#include "backup_scan.h"

struct store;
struct store_incoming;

struct restore_replay {
	const char *dir; /* of the base */
	lsn_t base, last;
	/* Where losses are described. With NULL, an entry that is damaged in the backup ends the restore. */
	FILE *warnings;

	/* Results. */
	bool has_placeholders;
	lsn_t first_lost; /* the first entry after the checkpoint that the backup has lost; 0: none */

	/* Private. */
	struct backup_scan scan;
};

/* Add the messages of the checkpoint to IN, which has that checkpoint. With warnings, those that are lost get
 * placeholders. False with WHY, as the next. */
bool restore_replay_bodies(struct restore_replay *r, struct store_incoming *in, struct fault *why);
/* Append and apply the entries after the checkpoint. Lost entries, and later ones that cannot be applied without them,
 * are replaced by entries without an effect. If that leaves the index inconsistent, R->last is lowered to the state
 * before the loss. */
bool restore_replay_entries(struct restore_replay *r, struct store *s, struct fault *why);
void restore_replay_fini(struct restore_replay *r);

#endif
