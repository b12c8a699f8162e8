/* http_any.h - fetches a small document that one of several servers has. It blocks. */
#ifndef ROOST_CLIENT_HTTP_ANY_H
#define ROOST_CLIENT_HTTP_ANY_H

#include "buffer.h"

#define HTTP_ANY_MAX_SERVERS 128

/* GET http://SERVER PATH concurrently from each of the words SERVERS, up to HTTP_ANY_MAX_SERVERS of them. Append the
 * first body with status 200 and at most MAX_BODY bytes to TO. False: none has arrived within TIMEOUT_MS. */
bool http_get_any(struct bytes servers, const char *path, size_t max_body, uint64_t timeout_ms, struct buffer *to);

#endif
