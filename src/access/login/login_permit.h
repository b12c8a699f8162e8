/* login_permit.h - gives an accepted login its permit. */
#ifndef ROOST_LOGIN_LOGIN_PERMIT_H
#define ROOST_LOGIN_LOGIN_PERMIT_H

#include "login.h"

/* HOLDER is AUTHCID's name as in their INBOX, and USER that of the user for whom they act. Returns NULL for a login
 * between daemons. The caller frees the result. */
struct permit *login_permit_issue(const struct login *l, const char *authcid, const char *holder, const char *user);
/* False with WHY: the line of users_file has changed during the exchange. */
bool login_permit_is_current(const struct login *l, struct fault *why);
/* For a login that has waited since it was accepted. P is NULL if a watch has it, and ends the session instead. */
bool login_permit_was_revoked(const struct login_service *s, struct permit *p);
/* If the session has called login_on_revoked(), move the identity's permit into a watch. */
void login_permit_watch(struct login *l);

#endif
