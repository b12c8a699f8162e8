/* scrub.h - the journal and the packs are read from time to time, to find what the disk has damaged. On the writer
 * loop. */
#ifndef ROOST_MEMBER_SCRUB_H
#define ROOST_MEMBER_SCRUB_H

#include "store.h"

struct member_partition;

void scrub_open(struct member_partition *p);
void scrub_free(struct member_partition *p);
/* The partition was replaced. A new pass begins, which finds any damage that the snapshot has brought. */
void scrub_restart(struct member_partition *p);
/* Begin a pass now, or after the running one, even if verify_rate is 0. */
void scrub_request(struct member_partition *p);
/* Mail was erased or repaired. If some entries are not repaired, a pass finds out whether they are gone. */
void scrub_recheck_damage(struct member_partition *p);
void scrub_tick(struct member_partition *p);

struct scrub_counts {
	lsn_t lsn;              /* read last */
	uint64_t bytes, passes; /* since the start */
	uint64_t pass_began_ms; /* clock_mono_ms() at the beginning of the last complete pass, or at the start */
};
struct scrub_counts scrub_counts(const struct member_partition *p);
/* The periodic check is turned on, but has not covered the partition for too long. */
bool scrub_is_overdue(const struct member_partition *p);

#endif
