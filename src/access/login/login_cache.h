/* login_cache.h - the passwords that were found to match a hash. It keeps only keyed digests of both, so a new hash
 * never finds an old password. It holds about a million, in at most 16 MiB. Any thread. */
#ifndef ROOST_LOGIN_LOGIN_CACHE_H
#define ROOST_LOGIN_LOGIN_CACHE_H

#include "bytes.h"

struct login_cache;

struct login_cache *login_cache_new(void);
/* Sets *C to NULL; NULL is allowed. */
void login_cache_free(struct login_cache **c);
void login_cache_add(struct login_cache *c, struct bytes hash, struct bytes password);
bool login_cache_has(struct login_cache *c, struct bytes hash, struct bytes password);

#endif
