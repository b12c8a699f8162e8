/* login_guess.h - applies the limits on guessing: first that of the address (address_gate.h), then that of the account
 * (guess_table.h).
 *
 * They apply to passwords and SCRAM proofs, but not to valid application passwords. The account's limit also exempts
 * trusted networks, addresses at which that user has logged in, and the cluster's own logins. All on the login's loop.
 */
#ifndef ROOST_LOGIN_LOGIN_GUESS_H
#define ROOST_LOGIN_LOGIN_GUESS_H

#include "login.h"

/* Call it before the check. PASSWORD is empty with SCRAM. False: the attempt has been turned away. Otherwise, while
 * *WAIT_MS_R is not 0, wait with login_wait() and call it again. */
bool login_guess_admit(struct login *l, struct bytes password, uint64_t *wait_ms_r);
/* The attempt has succeeded, with any kind of credential. */
void login_guess_accept(struct login *l);
/* A login form has also accepted the second factor of NAME, if there is one. Only this makes its client's address
 * known. */
void login_guess_accept_form(struct login_service *s, struct bytes name, const char *peer, bool is_proxied);

#endif
