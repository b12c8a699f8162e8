/* pack_repair.h - missing packs are noticed, and the messages of damaged or missing packs are fetched from another
 * member. On the writer loop. */
#ifndef ROOST_MEMBER_PACK_REPAIR_H
#define ROOST_MEMBER_PACK_REPAIR_H

#include "buffer.h"
#include "number_set.h"

struct member_partition;
struct peer_message;

/* Stands for the bodies that no pack has. */
#define PACK_OF_LOST_BODIES UINT64_MAX

void pack_repair_open(struct member_partition *p);
void pack_repair_free(struct member_partition *p);
/* The replica core has started, or the partition was replaced: find out whether packs are missing. */
void pack_repair_restart(struct member_partition *p);
void pack_repair_tick(struct member_partition *p);
bool pack_repair_is_busy(const struct member_partition *p);
bool pack_repair_lacks_packs(const struct member_partition *p);
/* Whether a survey has found every message, apart from those that the connected members cannot supply either. */
bool pack_repair_has_found_all(const struct member_partition *p);

/* PACK is damaged. */
void pack_repair_request(struct member_partition *p, uint64_t pack);
/* PEER has sent BATCH. */
void pack_repair_message(struct member_partition *p, size_t peer, const struct peer_message *message);
/* A member has connected: it may have what could not be repaired. */
void pack_repair_retry(struct member_partition *p);

/* Whether every connected member has been asked in vain for each damaged pack since the last one connected. If so,
 * these packs are added to PACKS; there may be none. */
bool pack_repair_is_exhausted(const struct member_partition *p, struct number_set *packs);

/* Append members of the partition's JSON object. */
void pack_repair_status(const struct member_partition *p, struct buffer *to);

#endif
