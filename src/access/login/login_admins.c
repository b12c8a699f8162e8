/* login_admins.c - the registry is read only for logins on behalf of another user. */
#include "login_admins.h"

#include "admin_role.h"
#include "domain.h"
#include "policy.h"
#include "user_name.h"

bool login_is_any_admin(const struct config *c, struct bytes name)
{
	return auth_is_any_admin(c, name) || domain_is_admin(c, name);
}

bool login_may_act_as(const struct config *c, struct bytes authcid, struct bytes authzid)
{
	if (user_name_same(c, authcid, authzid) || auth_is_proxy(c, authcid) || auth_is_admin(c, authcid))
		return true;
	return auth_is_plain_user_of_domain(c, authcid, authzid) && login_is_any_admin(c, authcid) &&
	       !domain_is_admin(c, authzid) && !admin_role_is_held(c, authzid);
}

bool login_is_own(const struct config *c, struct bytes authcid, struct bytes authzid)
{
	return user_name_same(c, authcid, authzid) || !login_is_any_admin(c, authcid);
}
