/* login_fetch.h - a login at a frontend that is still loading its copies (on_demand.h). A step of a mechanism cannot be
 * repeated, so everything that it will read about a user is read beforehand. */
#ifndef ROOST_LOGIN_LOGIN_FETCH_H
#define ROOST_LOGIN_LOGIN_FETCH_H

#include "login_canonical.h"

/* CANONICAL_DONE: the records of both users are available. CANONICAL_WAITS: call again after L->fetch.delay_ms.
 * CANONICAL_UNAVAILABLE with WHY. A name may be empty. */
enum canonical_result login_fetch_users(struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why);
/* The same for the users that the exchange has named so far, or that the client's RESPONSE names. */
enum canonical_result login_fetch_before_step(struct login *l, struct bytes response, struct fault *why);

#endif
