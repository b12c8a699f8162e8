/* cleanup.h - one pass over a partition, after which no file has anything that was removed before the pass began. An
 * erasure starts it (erasure.h), or the end of a conversion (conversion.h), or `roost compact`, for which it also makes
 * the partition as small as possible.
 *
 * A pass keeps no state on the disk. One that was interrupted begins again, and finds less to do. On the writer loop.
 */
#ifndef ROOST_MEMBER_CLEANUP_H
#define ROOST_MEMBER_CLEANUP_H

struct member_partition;

void cleanup_open(struct member_partition *p);
void cleanup_free(struct member_partition *p);

/* Accept a request of the command, and report the progress to it. */
void cleanup_tick(struct member_partition *p);
/* Begin a pass that is due, or continue the current one. No maintenance job is under way; this may begin one. */
void cleanup_advance(struct member_partition *p);
void cleanup_between_turns(struct member_partition *p);
/* Entries that were not applied have been cut off the journal. */
void cleanup_note_truncation(struct member_partition *p);
/* Applied entries were taken back, or the partition was replaced. No maintenance job is under way. */
void cleanup_restart(struct member_partition *p);

bool cleanup_is_running(const struct member_partition *p);
/* Whether the pass is compacting, which replaces the regular compaction. */
bool cleanup_is_compacting(const struct member_partition *p);
/* The current step and its obstacle, for operators; "" if there is no pass. Valid until the next tick. */
const char *cleanup_activity(const struct member_partition *p);

#endif
