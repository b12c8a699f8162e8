/* long_name.h - earlier versions kept the subscriptions, private metadata and seen state of a user who logged in as
 * fred@DEFAULTDOMAIN under that name. They are transferred to the short name at the user's next login. */
#ifndef ROOST_BACKEND_IMAP_SESSION_LONG_NAME_H
#define ROOST_BACKEND_IMAP_SESSION_LONG_NAME_H

#include "prefetch.h"
#include "session_private.h"

/* Name the records by which long_name_transfer() decides. */
void long_name_prefetch(struct prefetch *p, const struct session *s);
/* Start the transfer if the session's user has a subscription under the long name. True: the current command must wait
 * (CMD_WANT_COMMIT), and is resumed with CMD_DONE. A transfer that fails continues at the next login. */
bool long_name_transfer(struct session *s);

#endif
