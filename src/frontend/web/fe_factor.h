/* fe_factor.h - the second step of a login form, after the password.
 *
 * The browser first sends the name and the password. If the user has a factor, the refusal lists the possible proofs,
 * and the browser repeats the request with one of them. No frontend keeps anything between the two requests. */
#ifndef ROOST_FRONTEND_WEB_FE_FACTOR_H
#define ROOST_FRONTEND_WEB_FE_FACTOR_H

#include "http_server.h"
#include "web_session.h"

/* USER and LOGIN are borrowed for the call. */
typedef void fe_factor_fn(struct http_exchange *x, const char *user, const struct web_login *login, void *arg);

/* Check the factor in the body of X, whose client has proved the password of WHO. Either FN is called, perhaps from
 * within this call, or X is answered. ARG is released with free() in any case. */
void fe_factor_check(const struct config *config, struct login_service *logins, struct http_exchange *x,
                     const struct identity *who, fe_factor_fn *fn, void *arg);

#endif
