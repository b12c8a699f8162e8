/* dir_resume.h - XUPDATE, the update stream that resumes from a position (docs/internals/formats.md, "MUPDATE"). */
#ifndef ROOST_DIRECTORY_DIR_RESUME_H
#define ROOST_DIRECTORY_DIR_RESUME_H

#include "dir_session.h"

/* XUPDATE position */
void dir_resume_begin(struct dir_session *s, const struct mupdate_line *line);
/* Send S the next changes from the history, as far as its output has room. */
void dir_resume_send(struct dir_session *s);
/* The same for every such session that is waiting for changes. */
void dir_resume_send_all(struct directory *d);
/* Send the changes so far, because the news of a job must not overtake them. */
void dir_resume_before_job(struct directory *d);

#endif
