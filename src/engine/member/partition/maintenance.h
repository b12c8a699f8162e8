/* maintenance.h - checkpoints and compaction, on a thread of their own. Functions are called on the writer loop, but
 * for start and stop. */
#ifndef ROOST_MEMBER_MAINTENANCE_H
#define ROOST_MEMBER_MAINTENANCE_H

#include "fault.h"

struct member_partition;

void maintenance_open(struct member_partition *p);
bool maintenance_start(struct member_partition *p, struct fault *why);
/* What it runs ends soon and is dropped. Not on the writer's loop, which goes on running. */
void maintenance_stop(struct member_partition *p);
void maintenance_free(struct member_partition *p);
/* See what is to be done, and begin it. */
void maintenance_tick(struct member_partition *p);
/* A job is under way. */
bool maintenance_is_busy(const struct member_partition *p);
/* Make a checkpoint as soon as may be. */
void maintenance_want_checkpoint(struct member_partition *p);

#endif
