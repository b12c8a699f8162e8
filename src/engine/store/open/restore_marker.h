/* restore_marker.h - the file that keeps a partition from being opened while a restore of it is unfinished.
 *
 * A restore marks all its partitions, first to last, before it writes anything else. When all are filled it commits by
 * renaming the first one's marker, and removes the markers last to first. Until the commit a new restore starts over;
 * after it only the markers are left to remove. The caller holds the partition's lock for every change. */
#ifndef ROOST_STORE_TRANSFER_RESTORE_MARKER_H
#define ROOST_STORE_TRANSFER_RESTORE_MARKER_H

#include "store.h"

/* False with WHY, which explains what to do, if the partition in DIR has a marker. */
bool restore_marker_check(const char *dir, struct fault *why);
/* Whether the partition has a marker that is not committed: its content may be deleted. */
bool restore_marker_is_pending(const char *dir);
/* Whether it has the committed marker of the restore that PLAN describes. */
bool restore_marker_is_committed(const char *dir, struct bytes plan);
/* These three are durable when they return true. */
bool restore_marker_write(const char *dir, struct bytes plan, struct fault *why);
bool restore_marker_commit(const char *dir, struct fault *why);
bool restore_marker_remove(const char *dir, struct fault *why);

/* As store_open(), for the restore itself: the marker is ignored, and the caller holds the lock (store.c). */
struct store *store_open_marked(const struct store_options *options, struct fault *why);

#endif
