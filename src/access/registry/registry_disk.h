/* registry_disk.h - keeps the registry's thread working while the disk of its copy is stalled.
 *
 * A second thread makes the calls that can wait for the disk. If one takes too long, the registry continues in a spare
 * copy in memory, and returns to the file when that has accepted all changes in time. Without
 * registry_disk_allow_spare(), the registry's thread makes the calls itself. */
#ifndef ROOST_REGISTRY_REGISTRY_DISK_H
#define ROOST_REGISTRY_REGISTRY_DISK_H

#include "kv.h"

/* For the role, before registry_open(). The mupdate server must not call it, because its commits have to be durable. */
void registry_disk_allow_spare(void);
/* How long the file has lacked changes, at least 1; or 0 if it is in use. Other processes read only the file. Any
 * thread. */
uint64_t registry_disk_stalled_ms(void);

/* The rest is private to the registry. */

/* FILE is lent until registry_disk_close(), which waits for the disk. The registry's thread runs between the two. */
bool registry_disk_open(struct kv *file, size_t map_size, struct fault *why);
void registry_disk_close(void);

/* Returns the spare if it is in use, and otherwise FILE. Pass the result to the second function. Any thread. */
struct kv *registry_disk_acquire(struct kv *file);
void registry_disk_release(struct kv *kv);

/* kv_write() and kv_commit() for the copy that is in use. CHANGED has the records that T has stored. */
struct kv_txn *registry_disk_begin(struct fault *why);
bool registry_disk_commit(struct kv_txn **t, struct bytes changed, struct fault *why);
/* Call MAINTAIN, which writes the file without changing a record, or try to return from the spare. MAINTAIN may still
 * be running on the other thread as long as registry_disk_due_ms() is not 0. */
void registry_disk_maintain(void (*maintain)(void));
/* When that function has to be called again, or 0. */
uint64_t registry_disk_due_ms(void);

#endif
