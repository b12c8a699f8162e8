/* directory_find.h - what the directory's answer to MEMBER_FIND proves. Any thread. */
#ifndef ROOST_BACKEND_DIRECTORY_FIND_H
#define ROOST_BACKEND_DIRECTORY_FIND_H

#include "backend_private.h"

/* Whether R, which has been answered, shows that the mailbox exists or that it does not. A missing record shows nothing
 * while another server has yet to report its mailboxes, as after the loss of the directory. */
bool directory_find_is_certain(const struct backend *b, const struct member_directory_request *r);
/* The same for a script's lookup. The owner's folders (IS_OWN) belong with the INBOX, so another server's outage must
 * not hold up their mail. */
bool directory_find_settles(const struct backend *b, const struct member_directory_request *r, bool is_own);

#endif
