/* s3_sign.h - AWS Signature Version 4. Pure.
 *
 * CURLOPT_AWS_SIGV4 is not used, because the older versions of libcurl that Roost supports omit the payload's hash. */
#ifndef ROOST_OBJECTS_S3_SIGN_H
#define ROOST_OBJECTS_S3_SIGN_H

#include "arena.h"
#include "http_client.h"
#include "s3_settings.h"

/* Set the headers that authenticate R and protect its body, and return their number, which is at most 8. They live in
 * A. R has a method and a URL in canonical form: with a path, percent-encoded, and with sorted NAME=VALUE parameters.
 * STORAGE_CLASS may be NULL. */
size_t s3_sign(struct arena *a, const struct s3_settings *s, int64_t now_s, const char *storage_class,
               struct http_request *r);

#endif
