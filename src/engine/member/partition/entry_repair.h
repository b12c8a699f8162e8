/* entry_repair.h - damaged entries are fetched from other members, and sent to them. On the writer loop. How to ask for
 * a repair: member_repair() in local_member.h. */
#ifndef ROOST_MEMBER_ENTRY_REPAIR_H
#define ROOST_MEMBER_ENTRY_REPAIR_H

#include <stddef.h>
#include <stdint.h>

#include "replica.h"
#include "store_types.h"

struct member_partition;
struct peer_message;

void entry_repair_open(struct member_partition *p);
/* Those who wait are told that nothing was repaired, but for what is being written. */
void entry_repair_close(struct member_partition *p);
void entry_repair_free(struct member_partition *p);
void entry_repair_tick(struct member_partition *p);

/* Begin the repair of entry LSN, unless it is running or has failed recently. */
void entry_repair_request(struct member_partition *p, lsn_t lsn);
/* Whether its repair waits for a connected member, or for the disk. */
bool entry_repair_is_asking(const struct member_partition *p, lsn_t lsn);
/* Whether its repair has failed recently, and all MEMBERS have answered that they have no good copy. */
bool entry_repair_was_refused_by(const struct member_partition *p, lsn_t lsn, member_set_t members);
/* Whether the outcome is still unknown: the repair is running, or cannot be repeated yet although one of MEMBERS has
 * not answered. */
bool entry_repair_is_open(const struct member_partition *p, lsn_t lsn, member_set_t members);

/* PEER has sent MESSAGE. False: it is not about an entry. */
bool entry_repair_message(struct member_partition *p, size_t peer, const struct peer_message *message);
/* A member has connected: it may have what could not be repaired. */
void entry_repair_retry(struct member_partition *p);

struct entry_repair_counts {
	uint64_t damaged, repaired, not_repaired; /* entries: once for each time that one is named */
	uint64_t gone;                            /* of NOT_REPAIRED, those that have been repaired or removed since */
};
struct entry_repair_counts entry_repair_counts(const struct member_partition *p);
/* Add the messages of packs. */
void entry_repair_count(struct member_partition *p, struct entry_repair_counts more);

#endif
