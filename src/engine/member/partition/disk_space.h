/* disk_space.h - decides how far a partition has to go to free space on a disk that it may share with others.
 *
 * A disk that is nearly full is compacted first, which costs users nothing. Expunged messages and deleted mailboxes are
 * dropped early only if mail is still refused when all partitions on the disk have finished that. On the writer loop.
 */
#ifndef ROOST_MEMBER_DISK_SPACE_H
#define ROOST_MEMBER_DISK_SPACE_H

#include <stdbool.h>

struct member_partition;

void disk_space_open(struct member_partition *p);
void disk_space_free(struct member_partition *p);
/* Whether the disk is full or nearly full. Call it on every tick: it repeats the measurement when that is due. */
bool disk_space_is_low(struct member_partition *p);
/* Report on every tick whether a checkpoint or compaction that may free space is running or due. */
void disk_space_report(struct member_partition *p, bool is_freeing);
/* Whether this partition has to drop expunged messages and deleted mailboxes before `expunge_delay` is over. */
bool disk_space_needs_early_drop(const struct member_partition *p);

#endif
