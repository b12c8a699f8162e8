/* pack_cache.h - what the process keeps of packs in memory: open files, descriptions of extents, and decompressed
 * blocks. All partitions share one limit, and the least recently used entries are dropped. Any thread. */
#ifndef ROOST_STORE_PACK_PACK_CACHE_H
#define ROOST_STORE_PACK_PACK_CACHE_H

#include "extent.h"
#include "list.h"

#define PACK_CACHE_DEFAULT (128u << 20) /* bytes */
#define PACK_CACHE_FILES 128            /* open at the same time, beside those in use */
#define PACK_CACHE_FILE_MS 30000
#define PACK_CACHE_REUSE_MS 500
#define PACK_READ_WINDOWS 8

enum cached_kind {
	CACHED_FILE,
	CACHED_EXTENT,
	CACHED_SUMMARY_BLOCK,
	CACHED_MESSAGE_BLOCK, /* when memory is short, these get an eighth of it */
	CACHED_KINDS,
};

struct cached_key {
	uint64_t kind;  /* enum cached_kind */
	uint64_t packs; /* identifies an opened set of packs */
	uint64_t pack, position;
};

/* A part of a file that was requested from the disk. */
struct read_window {
	uint64_t start, end;
};

/* An entry does not change after it was added, except for its windows. */
struct cached {
	struct cached_key key;
	struct extent extent;
	struct buffer block;
	int fd;

	/* The cache's. */
	struct list order;
	size_t references, bytes;
	uint64_t used_ms;
	struct read_window windows[PACK_READ_WINDOWS];
	size_t next_window;
};

void pack_cache_set_limit(uint64_t bytes);
/* With DRAINS, blocks and extents that have been unused for PACK_CACHE_REUSE_MS leave at about 1 MB a second. */
void pack_cache_set_draining(bool drains);
/* Drain the cache as an addition does, and close the files that have been unused for PACK_CACHE_FILE_MS. */
void pack_cache_shrink(uint64_t now_ms);
/* A reference to the entry, or NULL. */
struct cached *pack_cache_get(struct cached_key key);
/* An empty entry to be filled and added, or released. */
struct cached *pack_cache_new(struct cached_key key);
/* The caller keeps its reference. */
void pack_cache_add(struct cached *c);
/* Sets *C to NULL; NULL is allowed. */
void pack_cache_release(struct cached **c);
void pack_cache_forget(struct cached_key key);
void pack_cache_forget_all(uint64_t packs);

/* What to request from the disk for a read of NEEDED in FILE: nothing if it was requested recently, a long window if it
 * continues a recent one, and otherwise WANTED, which includes NEEDED. No window ends after LIMIT. */
struct read_window pack_cache_window(struct cached *file, struct read_window needed, struct read_window wanted,
                                     uint64_t limit);

#endif
