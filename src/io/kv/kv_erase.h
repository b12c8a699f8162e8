/* kv_erase.h - removes deleted records from the file, and returns its free pages to the file system.
 *
 * LMDB leaves the bytes of a deleted record in free pages, in the unused part of live pages, and in its write buffers,
 * from which they would reach the file again.
 *
 * These functions block. One thread at a time may call them, beside the writer and the readers; it must have no
 * transaction of KV open, and no other process may write the file. They delay the writer for a few milliseconds at a
 * time, and read nothing from the disk meanwhile. They fail soon after *IS_STOPPING is set. */
#ifndef ROOST_KV_ERASE_H
#define ROOST_KV_ERASE_H

#include <stdatomic.h>

#include "kv.h"

/* Erase everything that was deleted before the call, and sync the file. The exception is a deleted key that still
 * separates two pages of a table. With RELEASES, free pages become holes; otherwise they are overwritten. It reads the
 * entire file from one snapshot. False with WHY, which is FAULT_TRANSIENT if a reader still needs the old pages. */
bool kv_erase(struct kv *kv, bool releases, const atomic_bool *is_stopping, struct fault *why);

/* The same for a store of kv_open_shared(), on the only thread that writes it. It fails with FAULT_TRANSIENT while
 * another process has the file open for writing. A file that was set aside as damaged is removed. */
bool kv_erase_shared(struct kv *kv, const atomic_bool *is_stopping, struct fault *why);

/* Turn the free pages into holes if they take at least MIN_BYTES and a fifth of the file's space. LMDB uses its free
 * pages in turn, so the holes are filled again over time. */
bool kv_trim(struct kv *kv, uint64_t min_bytes, const atomic_bool *is_stopping, struct fault *why);

#endif
