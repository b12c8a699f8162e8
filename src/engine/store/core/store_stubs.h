/* store_stubs.h - giving up this member's copies of archived messages. A *stub* remains in the packs, with the hash,
 * the size and the structure of the message. Any thread that may wait for the disk. */
#ifndef ROOST_STORE_CORE_STORE_STUBS_H
#define ROOST_STORE_CORE_STORE_STUBS_H

#include "archive_types.h"

struct store;

/* Keep those of the *COUNT BODIES of which this member still has a copy. False with WHY. */
bool store_keep_local_bodies(struct store *s, struct archived_body *bodies, size_t *count, struct fault *why);

/* How far this member has followed the records of the archive. It is stored in the catalog, because a snapshot or a
 * rebuilt catalog may bring copies back. */
struct archive_progress {
	uint64_t identity; /* of the archive; 0: none was used yet */
	lsn_t done;
};
struct archive_progress store_archive_progress(struct store *s);

struct stub_request {
	const struct archived_body *bodies; /* which this member has verified in the archive */
	size_t count;
	lsn_t lsn; /* the entries that have archived them, and all up to here, can no longer be taken back */
	int level; /* of zstd */
	struct archive_progress progress;
};
/* Replace the packed copies by stubs, have the others packed as stubs later, and record the progress. The partition is
 * not cut or closed meanwhile. False with WHY; FAULT_TRANSIENT: a backup or a snapshot is reading the packs. */
bool store_make_stubs(struct store *s, const struct stub_request *r, struct fault *why);
/* Afterwards, on the writer's thread: count the space, so that a sweep returns it. */
void store_note_stubs(struct store *s, const struct stub_request *r);

#endif
