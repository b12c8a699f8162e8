/* http_url.h - percent-encoding (RFC 3986 section 2.1) and Basic credentials (RFC 7617). Pure. */
#ifndef ROOST_HTTP_URL_H
#define ROOST_HTTP_URL_H

#include "buffer.h"

/* Append TEXT, percent-encoded for a URL or a form. */
void http_percent_encode(struct buffer *to, struct bytes text);
/* Append TEXT decoded, which can yield any byte, including NUL. Returns false for a bad escape. */
bool http_percent_decode(struct bytes text, bool plus_is_space, struct buffer *to);
/* The value of the first parameter NAME, in any case, in QUERY. It is still encoded, and empty if there is none. */
struct bytes http_query_value(struct bytes query, const char *name);
/* Whether QUERY has that parameter, with or without a value. */
bool http_query_has(struct bytes query, const char *name);
/* Decode the value of an Authorization field into SECRET, which starts empty and which the caller wipes. USER_R and
 * PASSWORD_R point into it. Returns false if the value is malformed or has another scheme than Basic. */
bool http_basic_credentials(struct bytes authorization_value, struct buffer *secret, struct bytes *user_r,
                            struct bytes *password_r);

#endif
