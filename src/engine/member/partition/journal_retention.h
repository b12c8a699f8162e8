/* journal_retention.h - decides how much of the journal stays complete, and how often a checkpoint is written
 * (docs/internals/storage.md, "The size of the journal"). On the writer's loop. */
#ifndef ROOST_MEMBER_JOURNAL_RETENTION_H
#define ROOST_MEMBER_JOURNAL_RETENTION_H

#include "backup_marks.h"

struct member_partition;

/* It begins as zeros. */
struct journal_retention {
	uint64_t sampled_ms, sampled_bytes; /* what the journal had written at that time */
	uint64_t burst_end_ms;
	bool is_in_burst;
	uint64_t measure_ms; /* when the rest is next updated */
	uint64_t packed_bytes, mail_bytes;
	struct backup_marks marks;
};

/* Call it before the others in each tick. The reserves do not grow while IS_DISK_LOW. */
void retention_tick(struct journal_retention *r, struct member_partition *p, bool is_disk_low);
/* The newest bytes of the journal that compaction leaves. */
uint64_t retention_keep(const struct journal_retention *r, const struct member_partition *p);
/* Bytes of journal between checkpoints. */
uint64_t retention_checkpoint_distance(const struct journal_retention *r, const struct member_partition *p);

#endif
