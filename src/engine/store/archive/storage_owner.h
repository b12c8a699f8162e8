/* storage_owner.h - decides which cluster may delete from an archive or from backups (docs/internals/archive.md).
 *
 * A cluster that is restored from backups has the identity of the original, which may still be running. It therefore
 * deletes nothing until the operator lets it *adopt* the storage. Each store lists its adoptions, and the last one
 * names its owner. A store without any belongs to the cluster that was never restored. */
#ifndef ROOST_STORE_ARCHIVE_STORAGE_OWNER_H
#define ROOST_STORE_ARCHIVE_STORAGE_OWNER_H

#include <stdint.h>

#include "fault.h"

struct object_store;

#define STORAGE_OWNERS "owners" /* the name of the list */

/* What a cluster's registry says about it. Both are 0 in a cluster that was never restored. */
struct storage_standing {
	uint64_t restored; /* when it was restored, in seconds since 1970; 0 again after an adoption */
	uint64_t adoption; /* the random id of its latest adoption */
};

/* All but the first come with WHY. */
enum storage_right {
	STORAGE_OWNED,
	STORAGE_NOT_ADOPTED, /* the cluster was restored, and may only read and add */
	STORAGE_TAKEN,       /* another cluster has adopted the store */
	STORAGE_UNKNOWN,     /* the store is unavailable */
};

/* The right of a cluster with STANDING in S. An adoption that S does not list yet is added, so the caller must have
 * checked that S is the cluster's store, and is mounted. It blocks. */
enum storage_right storage_owner_check(struct object_store *s, struct storage_standing standing, struct fault *why);

#endif
