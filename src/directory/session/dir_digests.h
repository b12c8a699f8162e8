/* dir_digests.h - the commands with which a master compares its mailboxes with the directory's records. */
#ifndef ROOST_DIRECTORY_DIR_DIGESTS_H
#define ROOST_DIRECTORY_DIR_DIGESTS_H

#include "dir_session.h"

/* XDIGEST server [from] */
void dir_digests_send(struct dir_session *s, const struct mupdate_line *line);
/* XROWS server from end */
void dir_digests_send_rows(struct dir_session *s, const struct mupdate_line *line);

#endif
