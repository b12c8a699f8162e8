/* backup_manifest.h - the record of a partition's backup: its server, its last complete run, and where each base ends
 * (docs/internals/formats.md, "Backup"). It is stored twice, so that a lost manifest is told from a backup of an older
 * version, which has none. */
#ifndef ROOST_STORE_TRANSFER_BACKUP_MANIFEST_H
#define ROOST_STORE_TRANSFER_BACKUP_MANIFEST_H

#include <stdio.h>

#include "store_identity.h"
#include "store_types.h"

/* The state of the member when a run began. */
enum backup_state {
	BACKUP_NO_RUN,      /* no complete run is recorded */
	BACKUP_IN_SYNC,     /* it was the master or an in-sync replica */
	BACKUP_FOLLOWING,   /* it followed the master, which may not have waited for it */
	BACKUP_STOPPED,     /* the whole server was stopped, and this member was in sync until then */
	BACKUP_UNCONFIRMED, /* all members were stopped, and the directory could not be asked */
	BACKUP_STALE,       /* it may have lacked mail that the server had accepted */
};

struct backup_run {
	char server[IDENTITY_NAME_MAX + 1], member[IDENTITY_NAME_MAX + 1];
	enum backup_state state;
	uint64_t time; /* of its beginning, in seconds since 1970 */
};

struct backup_manifest {
	struct backup_run run; /* the server is set before the first run is complete */
	uint64_t current_time; /* of the last run that was not stale; 0: there was none */
	uint64_t partitions;   /* that the last run copied; 0: no run is recorded */
	struct backup_extent {
		lsn_t base, last;
	} * bases; /* the newest first; owned */
	size_t base_count;
	bool exists;
	const char *lost; /* the name of the copy that is missing or damaged; NULL: none */
};

/* A backup without a manifest gives an empty one. False with WHY: no copy can be read. The caller ends with
 * backup_manifest_fini() in either case. */
bool backup_manifest_read(const char *dir, struct backup_manifest *m_r, struct fault *why);
bool backup_manifest_write(const char *dir, const struct backup_manifest *m, struct fault *why);
void backup_manifest_fini(struct backup_manifest *m);
void backup_manifest_add_base(struct backup_manifest *m, lsn_t base, lsn_t last);
/* The last entry that was written to BASE; 0: it is not listed. */
lsn_t backup_manifest_last(const struct backup_manifest *m, lsn_t base);
/* Whether the backup is known to belong to another server than SERVER. */
bool backup_manifest_is_foreign(const struct backup_manifest *m, const char *server);
/* Print a line with the server, the age and the state of the source. */
void backup_manifest_print(const struct backup_manifest *m, FILE *out);

#endif
