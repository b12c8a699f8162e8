/* last_login.h - when a user logged in last: an attribute of the server that only he has, kept where his INBOX is. It
 * goes along when he is renamed, deleted or moved, as all that the server has for him. */
#ifndef ROOST_BACKEND_LAST_LOGIN_H
#define ROOST_BACKEND_LAST_LOGIN_H

#include "backend_private.h"
#include "mail_metadata.h"

/* USER, who is not an administrator acting for him, has logged in just now. If his INBOX is here and nothing was noted
 * for `lastlogin_interval_s`, have it noted. Nobody waits for that or is told: where it cannot be done the next login
 * tries again. On a shard's loop. */
void last_login_note(struct backend *b, struct bytes user);

#endif
