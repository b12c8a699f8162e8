/* http_compress.h - responses that are compressed with gzip if the client accepts that. On the connection's loop.
 *
 * The size of a compressed body reveals whether a stranger's text in it resembles a secret in it. Handlers therefore
 * choose compression for each response, and never for one that contains a credential. */
#ifndef ROOST_HTTP_COMPRESS_H
#define ROOST_HTTP_COMPRESS_H

#include "http_server.h"

/* As http_respond_buffer(): X has ended for the caller, and its abort function is not called. The time and the memory
 * count against USER. An ETag becomes weak if the client accepts gzip. */
void http_respond_compressed(struct http_exchange *x, const char *user, unsigned status, const char *type,
                             struct buffer *body);

#endif
