/* store_backup.h - copies of a partition in a directory elsewhere, to which each run adds what came since, and making a
 * partition as it was at any LSN that they hold.
 *
 * A *base* is a directory named for its LSN: the checkpoint of that LSN, the bodies it refers to, and all entries after
 * it that were added since (docs/internals/formats.md, "Backup"). A crash at any moment leaves what was there, and at
 * most unnamed files that the next run writes over. */
#ifndef ROOST_STORE_TRANSFER_STORE_BACKUP_H
#define ROOST_STORE_TRANSFER_STORE_BACKUP_H

#include <stdio.h>

#include "backup_manifest.h"
#include "store.h"

struct backup_request {
	struct backup_run run;
	bool is_forced; /* continue a backup without a manifest even if it appears to be another server's */
	FILE *out;
	/* Unless it is NULL, a damaged message does not end the backup. It is named on OUT, and this is set, also by
	 * later runs that add to the same base. */
	bool *is_damaged_r;
	/* Unless it is NULL, this is set if DIR was accepted as the partition's backup, but the copy has failed. */
	bool *has_copy_failed_r;
};

/* Bring the backup in DIR (made where missing) up to what is committed in the partition, beside a daemon that has it
 * open. Adds to the newest base, or begins a new one where the journal does not reach back to it; a line on OUT tells
 * which. false with WHY, also if DIR belongs to another server or is newer than the partition: what is in DIR is as it
 * was, or has grown by whole segments. */
bool store_backup(const struct store_options *o, const char *dir, const struct backup_request *r, struct fault *why);
/* Record in DIR that RUN has copied all of the member's PARTITIONS. */
bool store_backup_record(const char *dir, const struct backup_run *run, size_t partitions, struct fault *why);
/* As backup_prune_bases(), while no other run uses DIR. */
bool store_backup_prune(const char *dir, size_t keep, FILE *out, struct fault *why);
/* Check every checksum in DIR; each finding is a line on OUT, and each base that is whole. *problems_r counts them.
 * false with WHY: it cannot be checked at all. */
bool store_backup_verify(const char *dir, FILE *out, uint64_t *problems_r, struct fault *why);

struct restore_request {
	const char *dir;    /* of the backup */
	const char *server; /* that is being restored */
	lsn_t lsn;          /* 0: the newest there is */
	uint64_t until;     /* for backup_set.h: a time instead of LSN; 0: none */
	bool consumes;      /* the backup is a temporary copy, whose packs may be deleted */
	/* Otherwise the first term gives all mailboxes a new UIDVALIDITY (store_restored.c): nothing else keeps UIDs
	 * from being given again that clients saw after LSN. */
	bool is_exact;
	bool is_forced; /* accept the backup of another server, or one that is damaged */
	FILE *out;
	bool *is_damaged_r; /* set if mail or changes are lost, which are then named on OUT; may be NULL */
};

/* One partition of a restore. */
struct restore_part {
	const struct store_options *options;
	const char *name;
	bool is_first; /* of the member's partitions */
	char *from;    /* the backup of this partition */
	lsn_t lsn;     /* 0: the newest there is */
};

/* Fill the COUNT partitions, which nobody has open, and which are empty or left by an unfinished restore. With
 * HAS_HEADINGS each is named on R->out. False with WHY: either nothing was changed, or the partitions cannot be opened
 * until a restore has succeeded (restore_marker.h). */
bool store_restore(const struct restore_part *parts, size_t count, bool has_headings, const struct restore_request *r,
                   struct fault *why);
/* Whether store_restore() may fill the partition. False with WHY. */
bool store_restore_check_empty(const struct store_options *o, struct fault *why);

#endif
