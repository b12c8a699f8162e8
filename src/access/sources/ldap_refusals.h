/* ldap_refusals.h - keeps a device with an old password from locking its owner's entry in OpenLDAP.
 *
 * A password that ppolicy has counted as wrong is not sent again while the answer would be the same: the entry's
 * password is unchanged, and its failures have not been cleared. Any thread. */
#ifndef ROOST_SOURCES_LDAP_REFUSALS_H
#define ROOST_SOURCES_LDAP_REFUSALS_H

#include "bytes.h"

struct ldap_password_state {
	const char *dn;
	struct bytes changed;                     /* pwdChangedTime, or nothing */
	struct bytes first_failure, last_failure; /* of pwdFailureTime, or nothing */
};

bool ldap_refusal_is_known(const struct ldap_password_state *state, struct bytes password);
/* A bind with PASSWORD was refused between these two states. */
void ldap_refusal_add(const struct ldap_password_state *before, const struct ldap_password_state *after,
                      struct bytes password);

#endif
