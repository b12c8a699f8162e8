/* dir_jobs_private.h - private to dir_jobs.c and dir_moves*.c. */
#ifndef ROOST_DIRECTORY_DIR_JOBS_PRIVATE_H
#define ROOST_DIRECTORY_DIR_JOBS_PRIVATE_H

#include "dir_jobs.h"
#include "open_job.h"

/* dir_jobs.c */
/* Whether a member of S is connected that was not told of such jobs: of those of level JOBS. */
bool dir_server_is_old(const struct server *s, unsigned jobs);
/* Whether there is a mailbox at or below ROOT; of only one server if SERVER is not empty. *ELSEWHERE_R, if not NULL:
 * one of them is at a server that is none of WORDS. False with IS_OK false: it cannot be read. */
bool dir_has_mailboxes(struct directory *d, struct bytes root, struct bytes server, struct bytes words,
                       bool *elsewhere_r, bool *is_ok);
/* Have C, or the chain that begins with it, decided; LINE's session waits for C. */
void dir_job_submit(struct dir_session *s, const struct mupdate_line *line, struct dir_change *c);
const char *dir_job_id(struct arena *a);

/* dir_moves.c */
void dir_move_begin(struct dir_session *s, const struct mupdate_line *line);
void dir_move_cancel(struct dir_session *s, const struct mupdate_line *line);
/* Have the rows of the mailboxes changed that JOB has moved. False: there are none left. */
bool dir_move_follow(struct directory *d, const struct job *job);
/* * XUSERMOVE id from source target options missing down attempt moved copied total note */
void dir_move_write(struct buffer *to, const struct job *job, struct bytes down);
/* JOB is news of BEFORE, NULL if it was not known. */
void dir_move_log(const struct open_job *before, const struct job *job);

/* dir_moves_foreign.c */
bool dir_is_cyrus_scripts(struct bytes name);
/* Mark JOB as a move to Cyrus. NULL, or why it cannot begin. */
const char *dir_move_prepare_foreign(struct dir_session *s, struct job *job, const struct server *source);

/* dir_job_guard.c. Why `restrict_backends` forbids S to begin JOB, which is a rename or deletion, a move, or a move
 * that has committed before. NULL: it does not. */
const char *dir_job_guard_user(struct dir_session *s, const struct job *job);
const char *dir_job_guard_move(struct dir_session *s, const struct job *job);
const char *dir_job_guard_report(struct dir_session *s, const struct job *job);

#endif
