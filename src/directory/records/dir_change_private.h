/* dir_change_private.h - private to dir_change*.c. */
#ifndef ROOST_DIRECTORY_DIR_CHANGE_PRIVATE_H
#define ROOST_DIRECTORY_DIR_CHANGE_PRIVATE_H

#include "dir_change.h"

/* Whether C's member is the master that is on record. */
enum kv_result change_may_write(const struct dir_view *v, void *at, const struct dir_change *c, bool *may_r);
void change_refuse_member(struct dir_change *c);

/* C's member makes a new mailbox, or goes on to. Nobody gets a name of a user who is being renamed or deleted: the
 * servers that do it need none reserved; nor does the source of a move that was made. */
enum kv_result change_check_jobs(const struct dir_view *v, void *at, struct dir_change *c, bool *may_r);
enum kv_result change_decide_job(const struct dir_view *v, void *at, struct dir_change *c);
enum kv_result change_decide_job_done(const struct dir_view *v, void *at, struct dir_change *c);
/* Make C's job be JOB, and put it; one that nobody is missing of is removed. */
enum kv_result change_put_job(const struct dir_view *v, void *at, struct dir_change *c, const struct job *job);

/* CHANGE_MOVE_... */
enum kv_result change_decide_move(const struct dir_view *v, void *at, struct dir_change *c);

#endif
