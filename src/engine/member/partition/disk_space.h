/* disk_space.h - decides how far a partition has to go to free space on a disk that it may share with others.
 *
 * A disk that is nearly full is compacted first, which costs users nothing. Expunged messages and deleted mailboxes are
 * dropped early only if mail is still refused when all partitions on the disk have finished that, if they are large
 * enough to make room, and after a warning. On the writer loop. */
#ifndef ROOST_MEMBER_DISK_SPACE_H
#define ROOST_MEMBER_DISK_SPACE_H

#include "buffer.h"

struct local_member;
struct member_partition;

void disk_space_open(struct member_partition *p);
void disk_space_free(struct member_partition *p);
/* Whether the disk is full or nearly full. Call it on every tick: it repeats the measurement when that is due. */
bool disk_space_is_low(struct member_partition *p);
/* The free bytes below which a disk is nearly full. */
uint64_t disk_space_margin(const struct member_partition *p);
/* The free bytes of M's fullest disk, or 0 if one refuses mail. False: a partition has not measured yet. Any thread. */
bool disk_space_least_room(const struct local_member *m, uint64_t *room_r);
/* On a full replica: the master's mail takes BYTES more than this partition's copy, or less if they are negative. */
void disk_space_expect_growth(struct member_partition *p, int64_t bytes);
/* The margin plus the sum of that for the other partitions on the disk. If they shrink, they provide the margin. */
uint64_t disk_space_needed_beside(const struct member_partition *p);
/* Report on every tick whether a checkpoint or compaction that may free space is running or due. */
void disk_space_report(struct member_partition *p, bool is_freeing);

/* The kept mail that this partition has to drop now, before `expunge_delay` is over. */
struct early_drop {
	size_t messages; /* so many of the oldest expunged ones */
	bool mailboxes;  /* the oldest deleted ones */
};
struct early_drop disk_space_early_drop(const struct member_partition *p);
/* Some of it has been submitted. */
void disk_space_note_drop(struct member_partition *p);
/* Append the warning, if there is one, to a JSON object. */
void disk_space_status(const struct member_partition *p, struct buffer *to);

#endif
