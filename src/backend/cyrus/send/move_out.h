/* move_out.h - a tree moves to a Cyrus server. That knows of no jobs, so this server does the target's part for it
 * (docs/internals/directory.md, "Moves to Cyrus"). */
#ifndef ROOST_BACKEND_TO_CYRUS_MOVE_OUT_H
#define ROOST_BACKEND_TO_CYRUS_MOVE_OUT_H

#include "backend_private.h"
#include "user_part.h"

/* Make one attempt. JOB is copied. DONE as of user_part_start(): DONE when Cyrus has the mailboxes, and the directory
 * knows it. On the first shard's loop. */
void move_out_start(struct backend *b, const struct user_job_line *job, user_part_fn *done, void *arg);
/* B is not master any more, or stops: nothing more reaches Cyrus. On the same loop. */
void move_out_break_off(struct backend *b);

#endif
