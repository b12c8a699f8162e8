/* registry.h - this daemon's copy of the registry (docs/internals/accounts.md). A process has at most one, which its
 * role opens. Without one, the registry is empty and complete, and every update fails. Any thread.
 *
 * One thread, the registry's, writes the copy, decides updates and calls all callbacks. A callback must not wait. */
#ifndef ROOST_REGISTRY_REGISTRY_H
#define ROOST_REGISTRY_REGISTRY_H

#include "buffer.h"
#include "registry_txn.h"

/* A snapshot for reading; never NULL. It is cheap, and must end before the loop's turn does. */
struct registry_txn *registry_read(void);
/* Sets *T to NULL; NULL is allowed. */
void registry_end(struct registry_txn **t);

/* Like registry_is_certain(), for reads that are about to begin. */
bool registry_suits(enum registry_use use);

/* Whether an update can succeed now. Background work waits for this; watchers are called when it becomes true. */
bool registry_can_update(void);
/* Whether changes fail because the daemon is stopping. */
bool registry_is_stopping(void);

/* The copy's state, only for the code that maintains or reports it; the lint has the list. All other code passes its
 * reads to registry_certainty(). */

/* Whether the copy may lack a change that a command has reported as done (copy_age.h). */
bool registry_is_behind(void);
/* Whether the copy has been synchronized at some time, or the cluster has no registry, or this thread's reads are
 * fetched on demand (on_demand.h). Otherwise a missing record proves nothing. */
bool registry_is_complete(void);
/* Whether the copy is synchronized and receives changes now, or the directory is of a release without a registry. */
bool registry_is_current(void);
/* Whether the copy receives no changes because it cannot be written, as on a full disk. */
bool registry_is_stuck(void);

/* WHY is NULL after a success. A FAULT_TRANSIENT may leave the outcome open. */
typedef void registry_done_fn(void *arg, const struct fault *why);
/* Decide an update with FN, and commit it at the directory. DONE, which may be NULL, is called exactly once, after the
 * copy has the change. It fails immediately if the copy is not current, and at the latest in registry_stop(); without
 * a running registry it is called from within this call. Concurrent updates share their round trips and syncs. */
void registry_update(registry_update_fn *fn, registry_done_fn *done, void *arg);

/* NAME is that of a record that was written or removed. It is empty when the copy has become current: look at
 * everything then. */
typedef void registry_watch_fn(void *arg, struct bytes name);
/* Call FN after each change of a record of KIND ("" for all, with the complete key as NAME), and soon with an empty
 * name if the copy is current already. It lasts until registry_stop(). */
void registry_watch(const char *kind, registry_watch_fn *fn, void *arg);

/* A batch is records in text form, one a line (registry_batch.h). These two keep records in other places. */

/* Append the line of a stored record, also of a removed one. False: there never was one. */
bool registry_export_record(struct registry_txn *t, struct bytes key, struct buffer *batch);
/* Append the lines of the records whose keys begin with PREFIX and are greater than AFTER, removed ones included, until
 * BATCH has MAX bytes. Sets LAST to the last key. Returns whether more may follow. */
bool registry_export(struct registry_txn *t, struct bytes prefix, struct bytes after, size_t max, struct buffer *batch,
                     struct buffer *last);
/* Adopt the records of BATCH that are newer than the copy's, and pass them on to the directory, now or when it is
 * reached. BATCH is copied; its limit is REGISTRY_MAX_BATCH. DONE, which may be NULL, follows the local commit. */
void registry_offer(struct bytes batch, registry_done_fn *done, void *arg);

/* For the role. If DIRECTORY is NULL or cannot be used, the copy ends with the process. With IS_SHARED a second process
 * may write it, and watchers are also called for records that are received again. */
bool registry_open(const char *directory, size_t map_size, bool is_shared, struct fault *why);
/* For a process that only reads the copy of a running daemon. False with WHY, also if that copy is not complete. */
bool registry_open_reader(const char *directory, struct fault *why);
/* Let the daemon reuse the pages that T has read. T's values stay valid, and its next read sees a newer state. */
void registry_release(struct registry_txn *t);
/* Fail the pending updates and end the thread. No callback follows, but reading still works. The role calls this when
 * it begins to stop, before the `stop` of its class. */
void registry_stop(void);
void registry_close(void);
/* Append "registry" to a JSON object. */
void registry_json(struct buffer *to);
void registry_metrics(struct buffer *to);

#endif
