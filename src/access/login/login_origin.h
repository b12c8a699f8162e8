/* login_origin.h - decides from which addresses, and at which HTTP ports, privileged accounts may log in
 * (docs/reference/logins.md). */
#ifndef ROOST_LOGIN_LOGIN_ORIGIN_H
#define ROOST_LOGIN_LOGIN_ORIGIN_H

#include "login.h"

/* Whether NAME may log in from PEER, by the known addresses of `privileged_networks`. IS_CONSOLE: at api_listen, where
 * appointed administrators have their rights. False with WHY, which is only for the log. Any thread. */
bool login_origin_allows(const struct login_service *s, struct bytes name, const char *peer, bool is_proxied,
                         bool is_console, struct fault *why);

/* Call it before the mechanism gets RESPONSE. False: it must not get it, and *RESULT_R is the attempt's result. If the
 * attempt has to wait, it is held with RESPONSE, and RETRY(L) is called later. On L's loop. */
bool login_origin_admits(struct login *l, struct bytes response, loop_fn *retry, enum login_result *result_r);
/* Check the proven name too, which a token or a source of accounts may have supplied. False with WHY. */
bool login_origin_confirm(const struct login *l, struct bytes authcid, struct fault *why);

#endif
