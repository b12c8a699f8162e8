/* move_target.h - this server takes over mailboxes from another, as a job of the directory says. What has arrived stays
 * hidden until the directory has made it this server's (parcel.h). */
#ifndef ROOST_BACKEND_USER_MOVE_TARGET_H
#define ROOST_BACKEND_USER_MOVE_TARGET_H

#include "backend_private.h"
#include "user_part.h"

/* Begin, or go on from what has arrived. JOB is copied; TENURE is from before it was read. DONE as of
 * user_part_start(): DONE when the mailboxes are in place; LEFT also when the directory was asked to give the job up.
 * On a shard's loop. */
void move_target_start(struct backend *b, const struct user_job_line *job, uint64_t tenure, user_part_fn *done,
                       void *arg);

/* What the directory tells of a job that brings mailboxes here: nobody is served any that are on their way. Any thread.
 */
void move_target_told(struct backend *b, const struct user_job_line *job);
/* The job ID is over, so ROOT is no longer refused on its account. Any thread. */
void move_target_over(struct backend *b, struct bytes id, struct bytes root);

#endif
