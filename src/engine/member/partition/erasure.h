/* erasure.h - decides when a cleanup (cleanup.h) must erase the mail that was removed: in time for erase_within, and
 * immediately after a purge. The last complete erasure is recorded in the file "journal/erased". On the writer
 * loop. */
#ifndef ROOST_MEMBER_ERASURE_H
#define ROOST_MEMBER_ERASURE_H

#include "buffer.h"
#include "fault.h"

struct member_partition;

void erasure_open(struct member_partition *p);
void erasure_free(struct member_partition *p);
void erasure_tick(struct member_partition *p);
bool erasure_is_due(const struct member_partition *p);
/* Whether the cleanup may now remove its segments. For a deadline that is later than its beginning, so that backups and
 * members that were away can still read them. */
bool erasure_may_proceed(const struct member_partition *p);
/* Whether a purge still keeps the journal for a member that has just disconnected. */
bool erasure_awaits_member(const struct member_partition *p);
/* Whether a purge has arrived since erasure_begin(). */
bool erasure_has_new_purge(const struct member_partition *p);
/* The partition's history has changed, so entries that were erased may be back. */
void erasure_reset(struct member_partition *p);

/* A cleanup begins. When it has erased everything, erasure_save() records that on the maintenance thread, and is
 * followed by erasure_end() unless it returns false with WHY. */
void erasure_begin(struct member_partition *p);
bool erasure_save(struct member_partition *p, struct fault *why);
void erasure_end(struct member_partition *p);

/* Append members of a JSON object, and Prometheus lines. */
void erasure_status(const struct member_partition *p, struct buffer *to);
void erasure_metrics(const struct member_partition *p, struct buffer *to);

#endif
