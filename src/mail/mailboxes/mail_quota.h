/* mail_quota.h - quota roots (RFC 9208). A root has the name of a mailbox. It is shown to its owner, to users who may
 * read that mailbox, and to administrators. Only administrators set limits. */
#ifndef ROOST_MAIL_MAILBOXES_MAIL_QUOTA_H
#define ROOST_MAIL_MAILBOXES_MAIL_QUOTA_H

#include "mail_access.h"

/* The root of exactly that name, which *Q_R borrows. Errors: those of mail_find(). */
bool mail_quota_get(const struct mail_user *u, struct store_view *v, struct bytes root, struct quota *q_r,
                    struct mail_error *e);
/* The root that applies to the mailbox NAME, which need not exist, and which *Q_R borrows. Q_R->root is empty if there
 * is none. A mailbox that is hidden from the user counts as missing. Errors: those of mail_find(). */
bool mail_quota_of(const struct mail_user *u, struct store_view *v, struct bytes name, struct quota *q_r,
                   struct mail_error *e);
/* How full Q is, in percent, if the `quotawarn` keys call for a warning; else 0. Exceeded limits are left out. */
double mail_quota_warning(const struct mail_user *u, const struct quota *q);
/* The usage of the limited resource R above which those keys call for a warning, in the unit of its limit. */
uint64_t mail_quota_warning_level(const struct mail_user *u, const struct quota *q, enum quota_resource r);

/* Error: DENIED. */
bool mail_quota_may_set(const struct mail_user *u, struct bytes root, struct mail_error *e);
/* Give ROOT these limits and no others. Further error: NO_MAILBOX if there is no mailbox at or below ROOT. */
void mail_quota_set(const struct mail_user *u, struct bytes root, const struct quota_limits *limits,
                    mail_done_fn *done);

#endif
