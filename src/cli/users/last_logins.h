/* last_logins.h - when users logged in last, as a frontend hears it of their servers. */
#ifndef ROOST_VERBS_LAST_LOGINS_H
#define ROOST_VERBS_LAST_LOGINS_H

#include "imap_admin.h"

/* USER logged in last at WHEN (UTC_READABLE). Both are lent. */
typedef void last_login_fn(void *arg, struct bytes user, struct bytes when);

/* Ask FRONTEND about USER; empty: about all users. TOLD is called for those of whom it is known. False with WHY: not
 * all could be asked. */
bool last_logins_ask(struct imap_client *frontend, struct bytes user, last_login_fn *told, void *arg,
                     struct fault *why);

#endif
