/* conversion.h - decides when this member may convert a partition's mail from before STORE_LEVEL_PACKS.
 *
 * One member of a server converts at a time, and only while another is in sync. Each partition of a replica asks its
 * master repeatedly for the turn, and loses it if the answers stop. The master takes its own turn last. On the writer
 * loop. */
#ifndef ROOST_MEMBER_CONVERSION_H
#define ROOST_MEMBER_CONVERSION_H

#include "buffer.h"
#include "message.h"
#include "store_set.h"

struct member_partition;

/* The values are sent in MESSAGE_CONVERSION. */
enum conversion_state {
	CONVERSION_DONE,
	CONVERSION_RUNNING,
	CONVERSION_QUEUED, /* another member has the turn, or may still ask for it */
	CONVERSION_ALONE,  /* no other member is in sync */
	CONVERSION_TOO_EARLY,
	CONVERSION_STUCK, /* its jobs have failed, so it leaves the turn to the others for a while */
	CONVERSION_STATES,
};

/* On a master: the member that converts. All partitions share it. */
struct conversion_turn {
	size_t holder;
	uint64_t claimed_ms[PARTITIONS_MAX]; /* when each of the holder's partitions last asked; 0: it has finished */
};

void conversion_open(struct member_partition *p);
void conversion_free(struct member_partition *p);
void conversion_tick(struct member_partition *p);
/* A checkpoint or a compaction has failed. */
void conversion_note_failure(struct member_partition *p);
/* A MESSAGE_CONVERSION has arrived from PEER. */
void conversion_message(struct member_partition *p, size_t peer, const struct peer_message *message);

enum conversion_state conversion_state(const struct member_partition *p);
/* Why the conversion is waiting, for operators; "" if it is not. A constant. */
const char *conversion_obstacle(const struct member_partition *p);
/* Whether this member serves, or follows its master closely. */
bool conversion_is_member_current(const struct member_partition *p);

/* Append the progress and the sizes of the packs as members of a JSON object, and as Prometheus lines. */
void conversion_status(const struct member_partition *p, struct buffer *to);
void conversion_metrics(const struct member_partition *p, struct buffer *to);

#endif
