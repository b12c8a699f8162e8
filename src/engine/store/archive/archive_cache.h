/* archive_cache.h - ranges of objects in memory, and the requests for them. Private to archive_read.c.
 *
 * Each request runs on a thread of its own, so that a reader can stop waiting for it. All functions need the lock. */
#ifndef ROOST_STORE_ARCHIVE_ARCHIVE_CACHE_H
#define ROOST_STORE_ARCHIVE_ARCHIVE_CACHE_H

#include <pthread.h>

#include "archive_read.h"
#include "keyring.h"
#include "list.h"
#include "map.h"

#define ARCHIVE_MAX_SUSPECTS 64

/* The stored bytes of an object from START up to, but without, END. */
struct archive_extent {
	uint64_t start, end;
};

/* How an object has been read recently. */
struct archive_pattern {
	struct archive_extent message; /* the latest one */
	uint32_t skip;
	unsigned neighbours; /* consecutive messages that were next to their predecessors */
	unsigned misses;     /* in quick succession */
	uint64_t missed_ms;
	bool is_backwards;
};

struct cached_object {
	struct archive_cache *cache;
	struct archive_object object;
	size_t references; /* readers and spans */
	struct list spans;
	uint64_t used_ms;
	uint64_t cautious_until_ms; /* after an error, only the necessary bytes are requested */
	bool has_key;
	struct seal_key key;
	uint64_t block_offset;
	struct buffer block; /* the one that was decoded last */
	struct archive_pattern pattern;
};

/* LOCK guards the rest, and all objects. */
struct archive_cache {
	struct archive *archive;
	pthread_mutex_t lock;
	pthread_cond_t changed;
	struct map objects;
	struct list by_use; /* the loaded spans, least recently used first */
	uint64_t bytes, loading_bytes, hits, misses;
	uint64_t size, size_read_ms; /* archive_cache_size */
	uint64_t crowded_until_ms;   /* bytes were evicted before their reader came to them */

	size_t request_count;
	bool has_ended_thread;
	pthread_t ended_thread; /* it has not been joined yet */

	bool is_hanging;
	uint64_t timeouts; /* nobody waits for a request that began before the latest one */
	uint64_t answered_ms, probed_ms;

	struct list wanted; /* the readers in archive_await_copy() */

	uint8_t suspects[ARCHIVE_MAX_SUSPECTS][ARCHIVE_ID_SIZE];
	uint64_t suspect_count; /* since the start; the array is a ring */
};

struct cached_object *cached_object_get(struct archive_cache *c, const struct archive_object *object);
void cached_object_release(struct cached_object *o);
/* Report O as a suspect, and forget the bytes in BAD. */
void cached_object_reject(struct cached_object *o, struct archive_extent bad);
/* BLOCK is given. */
void cached_object_keep_block(struct cached_object *o, uint64_t offset, struct buffer block);

/* The first offset from START on that is neither in memory nor requested. */
uint64_t cached_object_next_gap(struct cached_object *o, uint64_t start);
/* Request E in the background. False: there is no room for that at present. */
bool cached_object_read_ahead(struct cached_object *o, struct archive_extent e);
/* Append the first bytes of *REST to TO, and remove them from *REST. False: they are not in memory. */
bool cached_object_copy(struct cached_object *o, struct archive_extent *rest, struct buffer *to);
/* The same for bytes that are not in memory. If necessary, it requests WANTED, which includes the first of them. The
 * lock is released meanwhile. False with WHY. */
bool cached_object_load(struct cached_object *o, struct archive_extent *rest, struct archive_extent wanted,
                        struct buffer *to, struct fault *why);

#endif
