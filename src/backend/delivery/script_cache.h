/* script_cache.h - compiled scripts by the digest of their text. Any thread. */
#ifndef ROOST_BACKEND_SIEVE_SCRIPT_CACHE_H
#define ROOST_BACKEND_SIEVE_SCRIPT_CACHE_H

#include <pthread.h>

#include "list.h"
#include "map.h"
#include "sieve.h"

struct script_cache {
	pthread_mutex_t lock; /* guards all below, and the entries' users */
	struct map entries;   /* digest and extensions -> struct cached_script, owned */
	struct list idle;     /* the entries without users, the oldest first */
	size_t idle_bytes, idle_max;
	uint64_t compilations;
};

void script_cache_init(struct script_cache *c, size_t idle_max);
/* When no script is in use. */
void script_cache_fini(struct script_cache *c);
/* TEXT as it is stored (sieve_records.h), in A. */
struct bytes script_record(struct bytes text, struct arena *a);
/* The script of RECORD; it lives as long as A. NULL with WHY: it does not compile.
 * Unless DEFERRED is NULL, nothing is compiled: a script that is not here sets *DEFERRED and yields NULL. */
const struct sieve_script *script_cache_get(struct script_cache *c, struct bytes record, sieve_extensions_t allowed,
                                            bool *deferred, struct arena *a, struct fault *why);
void script_cache_metrics(struct script_cache *c, struct buffer *to);

#endif
