/* dir_frontends.h - frontends are remembered in the store until an operator removes them, so that a dead one stays in
 * the status when the mupdate server restarts. On the loop. */
#ifndef ROOST_DIRECTORY_DIR_FRONTENDS_H
#define ROOST_DIRECTORY_DIR_FRONTENDS_H

#include "dir_session.h"

/* Store the name and addresses of F, which has connected. */
void dir_frontends_remember(struct directory *d, const struct node *f);
/* Make the node table's disconnected frontends equal to the stored ones, and notify the watchers: at the start, and
 * after each CHANGE_FRONTEND. */
void dir_frontends_load(struct directory *d);
/* XFORGET name */
void dir_frontends_forget(struct dir_session *s, const struct mupdate_line *line);

#endif
