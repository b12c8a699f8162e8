/* move_removal.h - what is left here of mailboxes that have moved to another server is removed, without a word to the
 * directory and in bounded steps. Their names go first, all together, so sessions learn at once that they are gone. */
#ifndef ROOST_BACKEND_USER_MOVE_REMOVAL_H
#define ROOST_BACKEND_USER_MOVE_REMOVAL_H

#include "backend_private.h"
#include "user_part.h"

/* Begin; JOB and ROOT, an internal name, are copied. DONE as of user_part_start(). On a shard's loop.
 * KEPT: the partition that the mailboxes have moved to; PARTITION_NONE: they are another server's, and each step
 * checks that JOB has taken them away. Otherwise the caller holds the gate. */
void move_removal_start(struct backend *b, struct bytes job, struct bytes root, size_t kept, user_part_fn *done,
                        void *arg);
/* The same for the source of the committed move LINE. If it cannot prove that its copy is the one that the target has
 * read, it quarantines the copy instead. TENURE is from before LINE was read. */
void move_removal_start_checked(struct backend *b, const struct user_job_line *line, uint64_t tenure,
                                user_part_fn *done, void *arg);

#endif
