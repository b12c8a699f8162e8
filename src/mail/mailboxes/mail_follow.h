/* mail_follow.h - makes a user's subscriptions follow the folders that other people share and rename (follow_plan.h).
 *
 * The functions with a mail_done_fn follow the rules of mail_user.h. */
#ifndef ROOST_MAIL_MAILBOXES_MAIL_FOLLOW_H
#define ROOST_MAIL_MAILBOXES_MAIL_FOLLOW_H

#include "follow_plan.h"
#include "mail_access.h"

/* Whether U is subscribed to another person's mailbox NAME unless they choose otherwise. Any thread. */
bool mail_is_granted(const struct mail_user *u, struct bytes name, struct bytes acl);

/* List the folders on this server that U could follow. With a NAME, only that one is listed. */
void mail_follow_find(const struct mail_user *u, struct bytes name, mail_done_fn *done);
/* The list in the successful result of mail_follow_find(). */
struct bytes mail_follow_list(const struct mail_result *r);

/* Bring the subscriptions of U up to date with the folders on this server, and with those in the list of REQUEST. It
 * does nothing unless this server has their INBOX. */
void mail_follow(const struct mail_user *u, const struct follow_request *request, mail_done_fn *done);

#endif
