/* login_http.h - one HTTP exchange with an issuer of tokens, on a worker's thread: bounded in time and size, no
 * redirects, no proxies. */
#ifndef ROOST_LOGIN_LOGIN_HTTP_H
#define ROOST_LOGIN_LOGIN_HTTP_H

#include "buffer.h"
#include "fault.h"
#include "http_client.h"
#include "login_workers.h"

/* Append the answer's body to TO. False with WHY, which names the URL's host only: no connection, another status than
 * 200 (its body is in TO, too), too long an answer, no answer in time, or the worker is being stopped. */
bool login_http(const struct http_request *r, struct worker *on, struct buffer *to, struct fault *why);

#endif
