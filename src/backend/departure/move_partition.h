/* move_partition.h - which partitions take part in a move. Any thread. */
#ifndef ROOST_BACKEND_USER_MOVE_PARTITION_H
#define ROOST_BACKEND_USER_MOVE_PARTITION_H

#include "backend_private.h"

/* The partition to which JOB brings mailboxes; PARTITION_NONE: it names one that is not here. */
size_t move_partition_of_target(struct backend *b, const struct user_job_line *job);
/* The one from which ROOT and all below it leave, for KEPT, or for another server (PARTITION_NONE). False: they are on
 * several, and a move reads one. */
bool move_partition_of_source(struct store_view *v, struct bytes root, size_t kept, size_t *partition_r);

#endif
