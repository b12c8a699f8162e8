/* login_factor.h - keeps the password of a user who needs a second factor from opening anything alone.
 *
 * Such a password is not even compared: the login fails like that of an unknown user, so neither the answer nor its
 * time shows whether the password was right. The exceptions are the login form, which asks for the factor next, and a
 * password that follows webmail's ticket (factor_seal.h). All on the login's loop. */
#ifndef ROOST_LOGIN_LOGIN_FACTOR_H
#define ROOST_LOGIN_LOGIN_FACTOR_H

#include "login_private.h"

/* login_check() and login_find_key() with that rule. */
enum check_result login_factor_check(struct login *l, const struct sasl_question *q, struct buffer *name_r,
                                     struct fault *why);
bool login_factor_find_key(void *arg, struct bytes name, struct users_key *key_r);
/* Whether L's proof is enough for NAME. It is asked again at the end, when a source has replaced the name that the
 * client gave. False with WHY, a FAULT_CLIENT unless the registry cannot be read. */
bool login_factor_admit(const struct login *l, struct bytes name, struct fault *why);
/* Read the records that those functions need for NAME, so that an interim copy fetches them. */
void login_factor_fetch(const struct login *l, struct bytes name);

#endif
