/* ldap_refusals.h - keeps a device with an old password from locking its owner's entry in OpenLDAP.
 *
 * A refused password is not sent again while ppolicy shows that the answer would be the same: the password is
 * unchanged, its failures are still counted, and no lockout was the reason. Any thread. */
#ifndef ROOST_SOURCES_LDAP_REFUSALS_H
#define ROOST_SOURCES_LDAP_REFUSALS_H

#include "ldap_client.h"

/* The first values of these attributes, or nothing. */
struct ldap_password_state {
	struct bytes changed, failure, locked; /* pwdChangedTime, pwdFailureTime, pwdAccountLockedTime */
};

/* As ldap_client_check_password(). */
bool ldap_check_password_once(struct ldap_client *client, const char *dn, const struct ldap_password_state *state,
                              struct bytes password, bool *is_right_r, struct fault *why);

#endif
