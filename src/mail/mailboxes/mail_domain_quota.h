/* mail_domain_quota.h - the quota of a domain, which is kept in the registry. DOMAIN is a normalized name. */
#ifndef ROOST_MAIL_MAILBOXES_MAIL_DOMAIN_QUOTA_H
#define ROOST_MAIL_MAILBOXES_MAIL_DOMAIN_QUOTA_H

#include "mail_access.h"

/* It is shown to administrators of the cluster and of that domain. Errors: DENIED, NO_MAILBOX. */
bool mail_domain_quota_may_get(const struct mail_user *u, struct bytes domain, struct mail_error *e);
/* Only administrators of the cluster set it. LIMIT_KB is NULL for no limit. Errors: DENIED, NO_MAILBOX, UNAVAILABLE. */
void mail_domain_quota_set(const struct mail_user *u, struct bytes domain, const uint64_t *limit_kb,
                           mail_done_fn *done);

#endif
