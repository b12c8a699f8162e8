/* login_admins.h - the rules of policy.h about acting as another user, including the administrators of domains that the
 * registry lists. Any thread. */
#ifndef ROOST_LOGIN_LOGIN_ADMINS_H
#define ROOST_LOGIN_LOGIN_ADMINS_H

#include "config.h"

/* Whether NAME administers the cluster or a domain. */
bool login_is_any_admin(const struct config *c, struct bytes name);
/* As auth_may_act_as(). A domain's administrator cannot act as another one, or as an appointed administrator of the
 * cluster. */
bool login_may_act_as(const struct config *c, struct bytes authcid, struct bytes authzid);
/* Whether the login is AUTHZID's own, also through a proxy, and not that of an administrator who acts for the user. */
bool login_is_own(const struct config *c, struct bytes authcid, struct bytes authzid);

#endif
