/* domain_expiry.h - how long a domain's users keep mail in Trash and Junk (docs/quotas.md). Any thread. */
#ifndef ROOST_ACCOUNTS_DOMAIN_EXPIRY_H
#define ROOST_ACCOUNTS_DOMAIN_EXPIRY_H

#include "registry_txn.h"

/* Members of a domain's record: a number of days, or "never". */
#define DOMAIN_TRASH_EXPIRY "trash_expire_days"
#define DOMAIN_JUNK_EXPIRY "junk_expire_days"

#define DOMAIN_EXPIRY_DEFAULT 0 /* the member is missing, so the backends' key applies */
#define DOMAIN_EXPIRY_MAX_DAYS 3650
#define DOMAIN_EXPIRY_NEVER UINT64_MAX

/* RECORD may be NULL. A value that this release does not understand counts as "never". */
uint64_t domain_expiry_days(const json_t *record, const char *member);
/* RECORD is a result of registry_edit(). */
void domain_expiry_set(json_t *record, const char *member, uint64_t days);

#endif
