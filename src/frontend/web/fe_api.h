/* fe_api.h - the frontend's part of the API: it authenticates a request, and has a worker process answer it. */
#ifndef ROOST_FRONTEND_WEB_FE_API_H
#define ROOST_FRONTEND_WEB_FE_API_H

#include "api_message.h"
#include "frontend_private.h"
#include "http_server.h"
#include "web_session.h"

/* The handlers for API_PREFIX at api_listen, and at the users' ports. */
void fe_api_serve_admin(struct frontend *fe, struct http_exchange *x);
void fe_api_serve_user(struct frontend *fe, struct http_exchange *x);
/* Begin a session at the console, or else at the account page, for USER, whose login the caller has accepted. Append
 * the value of Set-Cookie for the response to X. */
void fe_api_begin_session(struct frontend *fe, struct http_exchange *x, bool is_console, const char *user,
                          const struct web_login *login, struct buffer *set_cookie);
/* Have a worker answer X for USER, whom the caller has authenticated for this request alone. SET_COOKIE may be empty.
 */
void fe_api_continue_as(struct frontend *fe, struct http_exchange *x, bool is_console, const char *user,
                        struct bytes set_cookie);
/* False with WHY: C has an HTTP port, and lacks what the workers need to run commands. */
bool fe_api_check_config(const struct config *c, struct fault *why);

/* fe_api_worker.c. Pass the request of X to a worker, and respond to X with its answer. WHO has the port and the
 * caller. SET_COOKIE, which may be empty, is sent with a success. Both are copied. */
void fe_api_forward(struct frontend *fe, struct http_exchange *x, const struct api_message *who,
                    struct bytes set_cookie);
/* fe_api_recheck.c. The same, unless LDAP or SQL has lost the caller, or the frontend has newer records of them. */
void fe_api_recheck_and_forward(struct frontend *fe, struct http_exchange *x, const struct api_message *who,
                                struct bytes set_cookie);
/* Answer 401, and record a failed login with the token ID. */
void fe_api_refuse_token(struct http_exchange *x, struct bytes id, const struct fault *why);

struct inflight;
struct inflight_share;
/* Charge SHARE for a response of SIZE bytes that is arriving on FROM. False: X has been refused instead. */
bool fe_api_admit_response(struct http_exchange *x, struct conn *from, struct inflight *budget,
                           struct inflight_share *share, size_t size);
void fe_api_refuse_large_body(struct http_exchange *x);
/* Let the login process authenticate and serve X. */
void fe_api_relay(struct frontend *fe, struct http_exchange *x, bool is_console);

#endif
