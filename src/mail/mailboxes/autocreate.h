/* autocreate.h - a user's INBOX and first folders, made when he logs in or is sent mail for the first time (the
 * autocreate_ keys).
 *
 * Everything is reserved at the directory first, INBOX before all, so that of two servers one makes it; the folders are
 * made before INBOX, so that whatever was broken off is gone on with the next time; what is there already is left. Two
 * who do it at once both find it done. */
#ifndef ROOST_MAIL_MAILBOXES_AUTOCREATE_H
#define ROOST_MAIL_MAILBOXES_AUTOCREATE_H

#include "mail_client.h"

/* Whether the keys say what can be. False with WHY. */
bool autocreate_check(const struct config *cfg, struct fault *why);
enum autocreate_cause { AUTOCREATE_AT_LOGIN, AUTOCREATE_FOR_MAIL, AUTOCREATE_FOR_FRONTENDS_MAIL };
/* Whether USER has no INBOX here, and may get one. */
bool autocreate_is_due(const struct mail_server *s, struct bytes user, enum autocreate_cause cause);
/* Create it for the client C, log the outcome, and call DONE as mail_user.h describes. */
void autocreate_start(struct client *c, struct bytes user, mail_done_fn *done);

#define AUTOCREATE_MAX_NEW_FOLDERS 50

struct mailbox_op;
/* Add to OP the INBOX of USER, with ATTRIBUTES, and the subscribed folders of `new_user_folders`. */
void autocreate_add_new_user(struct mailbox_op *op, struct bytes user, const struct attribute_changes *attributes);

#endif
