/* own_partitions.h - opening partitions only if they are this member's (store_identity.h), and belong together
 * (partition_list.h). */
#ifndef ROOST_MEMBER_OWN_PARTITIONS_H
#define ROOST_MEMBER_OWN_PARTITIONS_H

#include "store.h"
#include "store_identity.h"
#include "store_set.h"

/* In the order of the configuration. */
struct own_partitions {
	struct store_set set;
	struct archive *archive; /* of all of them; NULL: none is configured */
	struct own_partition {
		const char *dir;
		/* The first one's is the member's, for the mupdate server; without an id it could not be written. Where
		 * another partition is not the one of before it has a new id, as if all were another disk. */
		struct store_identity identity;
		bool is_new; /* it was added, and has been empty since */
	} at[PARTITIONS_MAX];
};

/* Open all that C names with OPTIONS, whose directory is not looked at, and begin a run of each. *P is zeroed before,
 * and closed whatever comes of it. False with WHY, which is FAULT_TAKEN where one is another member's or partition's.
 */
bool own_partitions_open(struct own_partitions *p, const struct config *c, const struct store_options *options,
                         struct fault *why);
/* False with WHY: opening them would fail, as far as that shows without opening a store. Changes nothing. */
bool own_partitions_check(const struct config *c, struct fault *why);
void own_partitions_close(struct own_partitions *p);
/* The member has joined, with FIRST as its identity: these partitions are its own from now on. Blocks. */
bool own_partitions_settle(const struct own_partitions *p, const struct store_identity *first, struct fault *why);
/* The new partition NUMBER has committed entries: if it is ever empty again, it has lost them. Blocks; after the
 * former. */
bool own_partitions_note_used(const struct own_partitions *p, size_t number, struct fault *why);

#endif
