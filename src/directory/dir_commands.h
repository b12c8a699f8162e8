/* dir_commands.h - passes commands and decided changes to the parts that handle them. On the loop. */
#ifndef ROOST_DIRECTORY_DIR_COMMANDS_H
#define ROOST_DIRECTORY_DIR_COMMANDS_H

#include "dir_session.h"

/* Run a command of an authenticated session. False: the session must not take further commands now. */
bool dir_command(struct dir_session *s, const struct mupdate_line *line);
void dir_changes_done(void *dir, struct dir_change *first);

#endif
