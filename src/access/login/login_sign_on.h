/* login_sign_on.h - a browser's login by OpenID Connect, with an authorization code.
 *
 * The code and its flow (sign_on_flow.h) form a proof, which passes through a login in the place of a bearer token. The
 * attempt is therefore throttled, admitted and logged as any login with a token. Only the check differs: a worker
 * exchanges the code at the issuer, and verifies the ID token. No token reaches the browser or is stored. */
#ifndef ROOST_LOGIN_LOGIN_SIGN_ON_H
#define ROOST_LOGIN_LOGIN_SIGN_ON_H

#include "login.h"
#include "login_oauth.h"
#include "sign_on_flow.h"

#define SIGN_ON_MAX_CODE 4096 /* bytes */

/* ENDPOINT is borrowed for the call. It is empty with WHY. */
typedef void sign_on_endpoint_fn(void *arg, struct bytes endpoint, const struct fault *why);
/* Find the issuer's authorization endpoint. FN is called once on this loop, perhaps from within this call. */
void sign_on_find_endpoint(struct login_service *s, sign_on_endpoint_fn *fn, void *arg);

void sign_on_add_proof(const struct sign_on_flow *flow, struct bytes code, struct buffer *to);
/* login.c. As login_token_of_request(), but `sasl_mech_list` and the class's TAKES_TOKENS do not apply. *PROBLEM_R is
 * lent until the result. It is set if the issuer has not confirmed a user, and may be shown to the client. */
enum login_result login_sign_on(struct login *l, struct bytes proof, struct fault *problem_r);
/* As oauth_ask(), for a proof. Blocks. */
enum oauth_result sign_on_verify(struct login_service *s, struct bytes proof, struct worker *on, struct buffer *name_r,
                                 struct fault *why);

#endif
