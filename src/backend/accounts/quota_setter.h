/* quota_setter.h - a master gives its accounts the quotas that have changed in LDAP or SQL (source_account.h). */
#ifndef ROOST_BACKEND_ACCOUNTS_QUOTA_SETTER_H
#define ROOST_BACKEND_ACCOUNTS_QUOTA_SETTER_H

#include "backend_private.h"

struct quota_setter *quota_setter_new(struct backend *b);
/* After registry_stop(). These allow NULL. */
void quota_setter_stop(struct quota_setter *s);
/* When the loops have ended. */
void quota_setter_free(struct quota_setter **s);

#endif
