/* archiver.h - a partition's part in the archive (docs/internals/archive.md). The master uploads, rewrites and retires
 * objects. Every member verifies them, gives up its own copies, and deletes what has expired. On the writer loop. */
#ifndef ROOST_MEMBER_ARCHIVER_H
#define ROOST_MEMBER_ARCHIVER_H

#include "buffer.h"
#include "fault.h"

struct member_partition;
struct peer_message;

void archiver_open(struct member_partition *p);
/* Make its jobs end soon. The loop runs until they have. */
void archiver_close(struct member_partition *p);
void archiver_free(struct member_partition *p);
void archiver_tick(struct member_partition *p);
/* Entries were applied. A move waits for the archiver, so it does not wait for its tick. */
void archiver_note_commit(struct member_partition *p);
/* Applied entries were taken back, or the partition was replaced. */
void archiver_restart(struct member_partition *p);
/* False: the message is not for the archiver. */
bool archiver_message(struct member_partition *p, size_t peer, const struct peer_message *msg);

/* For `roost compact` with an archive: have the master do everything that is due, and follow it. Repeat the call until
 * it returns true; FAILURE_R is then set, with FAULT_NONE after a success. *OBSTACLE_R may be set to a constant text.
 */
bool archiver_catch_up(struct member_partition *p, struct fault *failure_r, const char **obstacle_r);
void archiver_cancel_catch_up(struct member_partition *p);

/* Append "archive" to a JSON object, and Prometheus lines, if the partition has an archive or needs one. */
void archiver_status(const struct member_partition *p, struct buffer *to);
void archiver_metrics(const struct member_partition *p, struct buffer *to);

#endif
