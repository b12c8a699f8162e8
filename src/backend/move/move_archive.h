/* move_archive.h - the target's side of moving messages that stay in the archive. On a shard's loop. */
#ifndef ROOST_BACKEND_MOVE_MOVE_ARCHIVE_H
#define ROOST_BACKEND_MOVE_MOVE_ARCHIVE_H

#include "backend_private.h"

/* The identity of the archive to which a source may refer; 0: it must send all messages. */
uint64_t move_archive_identity(const struct backend *b);
/* For struct intent_arrive. */
uint64_t move_archive_holder(const struct backend *b, size_t partition);

/* FAILURE is NULL, or a constant text. */
typedef void move_archive_fn(void *arg, const char *failure);
/* Wait until PARTITION has valid claims to the objects that have arrived with ROOT. Before that, the source must not
 * give up its copy of the tree. DONE is called once, never from within. ROOT is borrowed until then. */
void move_archive_await(struct backend *b, size_t partition, struct bytes root, move_archive_fn *done, void *arg);

#endif
