/* login_canonical.h - replaces the names in a login with their canonical forms from LDAP (`ldap_user_attribute`).
 *
 * Accounts with special rights are never looked up, nor is the user that a frontend acts for. A name that
 * LDAP does not know is kept if it has a password here, or if an administrator acts as it. Any other is refused,
 * because it could be a second name of somebody known to saslauthd or a token's issuer. All on the login's loop. */
#ifndef ROOST_LOGIN_LOGIN_CANONICAL_H
#define ROOST_LOGIN_LOGIN_CANONICAL_H

#include "login.h"

enum canonical_result {
	CANONICAL_DONE,
	CANONICAL_WAITS,       /* call again after login_canonical_poll_ms() */
	CANONICAL_UNAVAILABLE, /* WHY is set */
	CANONICAL_REFUSED,     /* WHY is set */
};

/* Look up the authentication id if RESPONSE, which the mechanism has not seen yet, gives it. A refusal is kept until
 * the credentials have been checked, so that it does not reveal which names exist. */
enum canonical_result login_canonical_before_step(struct login *l, struct bytes response, struct fault *why);
/* The credentials are right: append the names that count, also where LDAP is not used. */
enum canonical_result login_canonical_after_proof(struct login *l, bool is_token, struct buffer *authcid,
                                                  struct buffer *authzid, struct fault *why);
uint64_t login_canonical_poll_ms(const struct login *l);
/* For a user named in a command, who need not be in LDAP. NAME_R stays empty unless GIVEN is to be replaced.
 * WAITED_MS is the time since the first call. */
enum canonical_result login_canonical_user(const struct login_service *s, struct bytes given, uint64_t waited_ms,
                                           struct buffer *name_r, struct fault *why);

/* The authentication id as the client gave it; empty if it was not looked up. Lent for the attempt. */
struct bytes login_canonical_given(const struct login *l);
/* As `spell` of struct sasl_options, for the login ARG: one user has one name, whatever its case. That id is replaced.
 */
void login_canonical_spell(void *arg, struct bytes name, struct buffer *to);
/* The attempt is over. */
void login_canonical_free(struct login *l);

#endif
