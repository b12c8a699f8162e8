/* http_head.h - the head of an HTTP/1.1 message: a start line, header fields and an empty line (RFC 9112). Pure.
 * Results borrow from the input. */
#ifndef ROOST_HTTP_HEAD_H
#define ROOST_HTTP_HEAD_H

#include "buffer.h"

/* The size of the head with which IN begins, including the empty line; 0 if it is not complete yet. */
size_t http_head_size(struct bytes in);
/* Whether HEAD is a request with this METHOD and TARGET. */
bool http_head_is_request(struct bytes head, const char *method, const char *target);
/* The value of the first field called NAME (in any case), without the spaces around it; empty if there is none. */
struct bytes http_head_field(struct bytes head, const char *name);
/* Decode the field "Authorization: Basic" (RFC 7617) into SECRET, which starts empty and which the caller wipes.
 * USER_R and PASSWORD_R point into it. Returns false if the field is missing or malformed. */
bool http_head_credentials(struct bytes head, struct buffer *secret, struct bytes *user_r, struct bytes *password_r);

/* Append TEXT, percent-encoded for a URL or a form (RFC 3986 section 2.1). */
void http_percent_encode(struct buffer *to, struct bytes text);

#endif
