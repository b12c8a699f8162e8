/* login_source.h - logins of users who live in LDAP or SQL (sources.h). All on the login's loop. */
#ifndef ROOST_LOGIN_LOGIN_SOURCE_H
#define ROOST_LOGIN_LOGIN_SOURCE_H

#include "login_canonical.h"
#include "login_private.h"

/* A source of passwords, for login_check(). */
enum check_result login_source_check(struct login *l, const struct sasl_question *q, struct fault *why);
/* The credentials are right, wherever they were checked: replace the names with that of the entry's account. After
 * CANONICAL_WAITS, this calls login_accept() again. */
enum canonical_result login_source_after_proof(struct login *l, struct buffer *authcid, struct buffer *authzid,
                                               struct fault *why);
/* The attempt is over. */
void login_source_free(struct login *l);

#endif
