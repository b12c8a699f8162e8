/* dir_jobs.h - jobs (job_record.h) as the mupdate server's sessions begin, do and hear of them. On the loop. */
#ifndef ROOST_DIRECTORY_DIR_JOBS_H
#define ROOST_DIRECTORY_DIR_JOBS_H

#include "dir_session.h"

/* False with WHY: the store cannot be read. */
bool dir_jobs_load(struct directory *d, struct fault *why);
void dir_jobs_fini(struct directory *d);

/* XUSER from to options; XUSERDONE from id server [attempt] */
void dir_job_begin(struct dir_session *s, const struct mupdate_line *line);
void dir_job_done(struct dir_session *s, const struct mupdate_line *line);
/* XUSERSTATE from id copied total note [attempt]; XUSERMOVED from id attempt epoch location;
 * XUSERTHAW from id attempt */
void dir_move_state(struct dir_session *s, const struct mupdate_line *line);
void dir_move_commit(struct dir_session *s, const struct mupdate_line *line);
void dir_move_thaw(struct dir_session *s, const struct mupdate_line *line);
/* A CHANGE_MOVE_ROW is decided. */
void dir_move_row_noted(struct directory *d, const struct dir_change *c);
/* The store is there: rows of mailboxes that have moved follow. */
void dir_moves_resume(struct directory *d);
/* SERVER lists mailboxes. A Cyrus does so before it deletes those that are not its own, so what has been copied to it
 * must not be committed. */
void dir_moves_target_lists(struct directory *d, struct bytes server);
/* SERVER is lost for good, says an administrator: no job waits for it. */
void dir_jobs_give_up(struct directory *d, const char *server);
/* C changed a job, or repeats what another mupdate server did: whoever watches is told. */
void dir_jobs_noted(struct directory *d, const struct dir_change *c);
/* A member has come or gone: tell again who is missing and down. */
void dir_jobs_changed(struct directory *d);
/* Append a line for each open job that clients of LEVEL know, and the line that ends them. */
void dir_jobs_write(struct directory *d, struct buffer *to, unsigned level);

#endif
