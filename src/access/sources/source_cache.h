/* source_cache.h - the lookups of a process: a cache, and the threads that ask the source. Any thread.
 *
 * Equal lookups share one request. When no server answers, the source is down: lookups then fail immediately, until a
 * probe succeeds. Failures appear in the status (groups_problems.h). */
#ifndef ROOST_SOURCES_SOURCE_CACHE_H
#define ROOST_SOURCES_SOURCE_CACHE_H

#include "source_driver.h"

struct source_cache;
struct source_lookup;

enum lookup_state { LOOKUP_PENDING, LOOKUP_DONE, LOOKUP_FAILED };

/* CONFIG has a source that has passed its check. NULL with WHY. */
struct source_cache *source_cache_open(const struct config *config, struct fault *why);
/* For the end of the process; all lookups must have been released. Sets *C to NULL, unless a request hangs: its thread
 * and the cache are left behind then. NULL is allowed. */
void source_cache_close(struct source_cache **c);

/* Append the text that identifies QUERY. It does not reveal the password. */
void source_cache_key(const struct source_cache *c, const struct source_query *query, struct buffer *to);
/* The lookup of QUERY: a cached one if it began at SINCE_NS (clock_mono_ns()) or later, or else a new one. Never NULL.
 */
struct source_lookup *source_cache_get(struct source_cache *c, const struct source_query *query, uint64_t since_ns);
void source_cache_release(struct source_cache *c, struct source_lookup *l);

/* With LOOKUP_DONE, *ENTRY_R lasts until L is released. With LOOKUP_FAILED, WHY is set. */
enum lookup_state source_lookup_result(const struct source_lookup *l, const struct source_entry **entry_r,
                                       struct fault *why);
uint64_t source_lookup_began_ns(const struct source_lookup *l);

#endif
