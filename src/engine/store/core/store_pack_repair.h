/* store_pack_repair.h - replacing the packed messages that cannot be read by those of another member.
 *
 * The caller alternates between store_pack_repair_step() and fetching the entries that are wanted. They may be bare or
 * original. They are collected in a temporary file and written to a new pack in batches. A damaged block is dropped
 * only when all its messages that are in use have been replaced. Any thread, one at a time; the functions block. */
#ifndef ROOST_STORE_CORE_STORE_PACK_REPAIR_H
#define ROOST_STORE_CORE_STORE_PACK_REPAIR_H

#include "store_types.h"

struct store;
struct store_pack_repair;

struct pack_repair_progress {
	const lsn_t *wanted; /* valid until the next step; there may be none although it is not done */
	size_t wanted_count;
	uint64_t found, repaired; /* messages */
	bool is_done;
	bool is_complete;    /* it is done, and no damage remains */
	struct fault damage; /* the first finding; its kind is FAULT_NONE if there was none */
};

/* Repair PACK, or with 0 the bodies that no pack has. New blocks are compressed at zstd's LEVEL. It does not block. */
struct store_pack_repair *store_pack_repair_begin(struct store *s, uint64_t pack, int level);
/* The first ANSWERED of the wanted entries have been asked for, and ENTRIES are those that were available. Do a bounded
 * amount of work. False with WHY: the repair cannot continue. */
bool store_pack_repair_step(struct store_pack_repair *r, struct bytes entries, size_t answered, struct fault *why);
const struct pack_repair_progress *store_pack_repair_progress(const struct store_pack_repair *r);
/* Sets *R to NULL, which it may be already. */
void store_pack_repair_end(struct store_pack_repair **r);

#endif
