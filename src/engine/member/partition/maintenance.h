/* maintenance.h - runs a partition's background jobs on a thread of their own, one at a time: checkpoints, compaction,
 * and the steps of a cleanup (cleanup.h). Functions are called on the writer loop, except for start and stop. */
#ifndef ROOST_MEMBER_MAINTENANCE_H
#define ROOST_MEMBER_MAINTENANCE_H

#include "fault.h"
#include "store_compact.h"

struct member_partition;

void maintenance_open(struct member_partition *p);
bool maintenance_start(struct member_partition *p, struct fault *why);
/* What it runs ends soon and is dropped. Not on the writer's loop, which goes on running. */
void maintenance_stop(struct member_partition *p);
void maintenance_free(struct member_partition *p);
/* See what is to be done, and begin it. */
void maintenance_tick(struct member_partition *p);
/* Do the work that needs the writer. No turn is open, and no flush is running. */
void maintenance_between_turns(struct member_partition *p);
/* Note which entries the other members have. A follower calls it after applying, because it may take over before its
 * next tick. */
void maintenance_note_positions(struct member_partition *p);
/* A job is under way. */
bool maintenance_is_busy(const struct member_partition *p);
/* Whether the last compaction has failed. */
bool maintenance_cannot_compact(const struct member_partition *p);
/* Make a checkpoint as soon as may be. */
void maintenance_want_checkpoint(struct member_partition *p);

/* The options of the regular compaction. */
struct store_compact_options maintenance_options(const struct member_partition *p);

/* The following functions begin a job, while none is under way. DONE, which may be NULL, is called on the loop at its
 * end, or from within if it cannot begin. FAILURE is NULL if it has succeeded. */
typedef void maintenance_done_fn(struct member_partition *p, const struct fault *failure);
/* On the maintenance thread. False with WHY. */
typedef bool maintenance_run_fn(struct member_partition *p, struct fault *why);
void maintenance_checkpoint(struct member_partition *p, maintenance_done_fn *done);
void maintenance_compact(struct member_partition *p, const struct store_compact_options *o, maintenance_done_fn *done);
void maintenance_run(struct member_partition *p, maintenance_run_fn *run, maintenance_done_fn *done);

#endif
