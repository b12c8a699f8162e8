/* directory_backup.h - the forms of `roost backup` that write or verify a member's backup directory. They print their
 * progress, record their outcome for `roost status`, and return false with WHY. */
#ifndef ROOST_CLI_DIRECTORY_BACKUP_H
#define ROOST_CLI_DIRECTORY_BACKUP_H

#include "args.h"

bool directory_backup_make(const struct args *a, const char *dir, struct fault *why);
/* C may be NULL. */
bool directory_backup_verify(const struct config *c, const char *dir, struct fault *why);

#endif
