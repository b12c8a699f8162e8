/* pack_reclaim.h - giving back the space of superseded extents, which also erases their bytes.
 *
 * An empty pack is deleted. When many packs have little content, their extents move to a new pack. In the others,
 * superseded extents become holes. */
#ifndef ROOST_STORE_PACK_PACK_RECLAIM_H
#define ROOST_STORE_PACK_PACK_RECLAIM_H

#include "packs.h"

struct pack_reclaim {
	uint64_t pack_size; /* bytes that one step moves at most, and that a pack should have */
	bool erases_all;    /* otherwise small amounts are left for later */
	/* Whether the index has BODY. In doubt, true. */
	bool (*is_alive)(void *arg, lsn_t body);
	void *arg;

	/* Results. */
	uint64_t written;
	bool is_done;     /* nothing was left to do */
	bool is_held;     /* nothing could be done: see packs_hold() */
	bool has_rescued; /* see pack_rescue.h. Dead items may have come back with the others */
};

/* Do one bounded step, as a job. False with WHY. */
bool packs_reclaim(struct packs *p, struct pack_reclaim *r, struct fault *why);
/* Forget all summaries. packs_reclaim() deletes their files. */
bool packs_drop_summaries(struct packs *p, struct fault *why);

/* The current extents of PACK in the order of their offsets. The caller frees them with extents_free(). */
struct extent *packs_extents_of(const struct packs *p, struct kv_txn *t, uint64_t pack, size_t *count_r);
void extents_free(struct extent *extents, size_t count);

#endif
