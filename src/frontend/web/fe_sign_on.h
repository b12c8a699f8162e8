/* fe_sign_on.h - the requests with which the console and the account page log in by OpenID Connect.
 *
 * 1. GET /login/sso puts a new flow (sign_on_flow.h) into a cookie, and sends the browser to the issuer.
 * 2. The issuer sends it back to the page itself, with a code and the state in the query.
 * 3. The page sends both with POST /login/sso. That request is from the page's own origin, so it needs no exception
 *    from the API's rules for cookies and origins, and the page can show why it has failed. */
#ifndef ROOST_FRONTEND_WEB_FE_SIGN_ON_H
#define ROOST_FRONTEND_WEB_FE_SIGN_ON_H

#include "frontend_private.h"
#include "http_server.h"

/* Whether R, a request below API_PREFIX, is one of these. */
bool fe_sign_on_serves(const struct http_request *r);
/* The name of the cookie that holds the flow. */
const char *fe_sign_on_cookie(bool is_console);
/* FLOW is the value of that cookie. */
void fe_sign_on_serve(struct frontend *fe, struct http_exchange *x, bool is_console, struct bytes flow);

#endif
