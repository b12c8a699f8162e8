/* cmd_session.h - what `roost session end` shares with `roost user disable`. */
#ifndef ROOST_CLI_CMD_SESSION_H
#define ROOST_CLI_CMD_SESSION_H

#include "args.h"

/* End USER's sessions at all frontends, and print them as the list "sessions". Returns the exit status. */
int session_end_all(const struct args *a, const char *user);

#endif
