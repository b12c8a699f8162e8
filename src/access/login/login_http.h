/* login_http.h - one HTTP exchange with an issuer of tokens, on a worker's thread: bounded in time and size, no
 * redirects, no proxies. */
#ifndef ROOST_LOGIN_LOGIN_HTTP_H
#define ROOST_LOGIN_LOGIN_HTTP_H

#include <jansson.h>

#include "buffer.h"
#include "config.h"
#include "fault.h"
#include "http_client.h"
#include "login_workers.h"

/* Append the answer's body to TO. False with WHY, which names the URL's host only: no connection, another status than
 * 200 (its body is in TO, too), too long an answer, no answer in time, or the worker is being stopped. */
bool login_http(const struct http_request *r, struct worker *on, struct buffer *to, struct fault *why);
/* The same with the CAs and the time-out of C. The caller releases *ANSWER_R, which may also be set after a failure. */
bool login_http_json(const struct config *c, const struct http_request *r, struct worker *on, json_t **answer_r,
                     struct fault *why);
/* Show in the status that the requests about SUBJECT fail, or with a WHY of NULL that they work again. Any thread. */
void login_http_report(const char *subject, const struct fault *why);

#endif
