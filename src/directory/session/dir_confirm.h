/* dir_confirm.h - XREGWAIT, which reports whether each daemon has the registry's changes so far
 * (docs/internals/formats.md). On the loop. */
#ifndef ROOST_DIRECTORY_DIR_CONFIRM_H
#define ROOST_DIRECTORY_DIR_CONFIRM_H

#include "dir_session.h"

void dir_confirm_start(void);
void dir_confirm_wait(struct dir_session *s, const struct mupdate_line *line);
void dir_confirm_ack(struct dir_session *s, const struct mupdate_line *line);
/* S has ended, and no longer follows the registry. */
void dir_confirm_left(const struct dir_session *s);

#endif
