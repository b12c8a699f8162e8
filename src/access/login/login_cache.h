/* login_cache.h - the passwords that were found to match a hash. It keeps only keyed digests of both, so a new hash
 * never finds an old password. It holds about a million, in at most 16 MiB. Any thread. */
#ifndef ROOST_LOGIN_LOGIN_CACHE_H
#define ROOST_LOGIN_LOGIN_CACHE_H

#include "bytes.h"

struct login_cache;

/* EXPORTED is a descriptor from login_cache_export(), usually of the previous process, and stays the caller's. If it is
 * -1 or has anything else, the cache begins empty. */
struct login_cache *login_cache_new(int exported);
/* Returns a descriptor of a copy in memory, which the caller closes; -1 if the cache is empty or the copy fails. The
 * copy has the key of the digests, so passwords could be guessed quickly with it: it must never be written to a disk.
 */
int login_cache_export(struct login_cache *c);
/* Sets *C to NULL; NULL is allowed. */
void login_cache_free(struct login_cache **c);
void login_cache_add(struct login_cache *c, struct bytes hash, struct bytes password);
bool login_cache_has(struct login_cache *c, struct bytes hash, struct bytes password);

#endif
