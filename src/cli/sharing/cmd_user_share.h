/* cmd_user_share.h - the steps of `roost user share`, which `roost user leave` also takes. Blocks. */
#ifndef ROOST_CLI_CMD_USER_SHARE_H
#define ROOST_CLI_CMD_USER_SHARE_H

#include "command.h"

struct user_sharing;

/* Read the folders of OWNER. The result is in the command's arena. NULL with WHY. */
struct user_sharing *user_sharing_open(const struct args *a, const char *owner, struct fault *why);
/* False with WHY: the folders cannot be shared with WHO, a user or `group:NAME`. It changes nothing. */
bool user_sharing_check(const struct user_sharing *s, const char *who, struct fault *why);
/* ACCESS is "read", "write" or "none". After a failure some folders may have changed, and it can be repeated. */
bool user_sharing_change(struct user_sharing *s, const char *who, const char *access, bool is_only_inbox,
                         struct fault *why);
/* Print the list "shares". */
void user_sharing_print(const struct user_sharing *s);

#endif
