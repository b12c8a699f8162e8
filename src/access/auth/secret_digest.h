/* secret_digest.h - a value that stands for a password in this process's memory. Any thread. */
#ifndef ROOST_AUTH_SECRET_DIGEST_H
#define ROOST_AUTH_SECRET_DIGEST_H

#include "bytes.h"

#define SECRET_DIGEST_SIZE 32

/* Write the digest of CONTEXT and PASSWORD under the random KEY. It is for comparisons and is not a MAC, so it must
 * never leave the process. */
void secret_digest(const uint8_t key[SECRET_DIGEST_SIZE], struct bytes context, struct bytes password,
                   uint8_t to[SECRET_DIGEST_SIZE]);

#endif
