/* login_guess.h - decides which attempts are guesses at an account, and passes them to guess_table.h.
 *
 * A password or a SCRAM proof is a guess unless it is a valid application password, or comes from a trusted network or
 * from an address at which that user has logged in, or is one of the cluster's own logins. All on the login's loop. */
#ifndef ROOST_LOGIN_LOGIN_GUESS_H
#define ROOST_LOGIN_LOGIN_GUESS_H

#include "login.h"

/* Call it before the check. PASSWORD is empty with SCRAM. False: the attempt must fail temporarily without a check.
 * Otherwise it has to wait for *WAIT_MS_R, which is 0 at all later calls for this attempt. */
bool login_guess_admit(struct login *l, struct bytes password, uint64_t *wait_ms_r);
/* The attempt has succeeded, with any kind of credential. */
void login_guess_accept(struct login *l);
/* A login form has also accepted the second factor of NAME, if there is one. Only this makes its client's address
 * known. */
void login_guess_accept_form(struct login_service *s, struct bytes name, const char *peer, bool is_proxied);

#endif
