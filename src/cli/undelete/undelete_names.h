/* undelete_names.h - the names that an operator may give to `roost undelete`. Blocks. */
#ifndef ROOST_CLI_UNDELETE_NAMES_H
#define ROOST_CLI_UNDELETE_NAMES_H

#include "arena.h"
#include "config.h"

/* Replace *NAME, and *AS unless it is NULL, with internal names in A. *NAME is tried as an internal name, a user, and
 * an administrator's name for a mailbox; the first that exists or is kept wins. *AS is read in the same way as *NAME.
 */
void undelete_resolve_names(const struct config *config, const char **name, const char **as, struct arena *a);

#endif
