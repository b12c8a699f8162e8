/* kv_cache.h - reading a kv without waiting for the disk.
 *
 * LMDB reads through a mapping, so a page that is not in memory stops the thread that touches it. A thread that
 * must not wait probes the keys first. A probe collects the missing pages, and another thread loads them:
 *
 *	while (!kv_probe(t, &range, &misses))
 *		kv_misses_load(&misses); // on another thread; T may be ended and begun again meanwhile
 *
 * A probe cannot see below a missing branch page, so each round loads one level of the tree. Probe everything that is
 * needed before loading, so that the pages are requested together. Limit the rounds: pages can be evicted again, and a
 * page that cannot be read stays missing. The answers are hints, and no result depends on them. */
#ifndef ROOST_KV_CACHE_H
#define ROOST_KV_CACHE_H

#include "kv.h"

/* The keys from FROM to TO, both included. TO also includes every key that begins with it, so FROM = TO selects one key
 * or one prefix, and an empty TO extends to the end of the table. */
struct kv_range {
	size_t table;
	struct bytes from, to;
	size_t max_pages;  /* only about so many pages at its start count; 0: KV_RANGE_PAGES */
	size_t keys_after; /* so many more keys are read after the first one that is beyond TO, or after the one key */
	bool is_one_key;   /* only FROM itself is read; TO is ignored */
	bool is_seek;      /* FROM is found by kv_seek(), which usually needs the key before it only for checksums */
	bool (*skips_value)(struct bytes key); /* whether the long value of KEY is not read; NULL: all are */
};
#define KV_RANGE_PAGES 256

/* Pages to load, of any number of stores. Zero-initialize. It may outlive the transactions and the stores. */
struct kv_misses {
	struct kv_miss *pages;
	size_t count, capacity;
};
/* Further pages are left to the next round. */
#define KV_MISSES_MAX 4096

/* Whether RANGE can be read in T without waiting: by kv_get(), or by a cursor that stops at the first key after it, and
 * including the key before it if FROM does not exist. Missing pages are added to MISSES, which may be NULL. Pages and
 * ranges that were found in the last 0.13 seconds are not checked again. A write transaction probes the last commit. */
bool kv_probe(struct kv_txn *t, const struct kv_range *range, struct kv_misses *misses);
/* The same for the pages that a commit reads to find and record free pages. */
bool kv_probe_commit(struct kv_txn *t, struct kv_misses *misses);

/* Read the pages and wait for them, then empty MISSES. Pages that are close together share one request. Any thread. */
void kv_misses_load(struct kv_misses *misses);
/* Only start the reads, for a thread that will probe again later. */
void kv_misses_request(struct kv_misses *misses);
/* Empty MISSES without reading. */
void kv_misses_fini(struct kv_misses *misses);

/* Probe and load the COUNT RANGES until they are in memory, for a thread that may wait. It needs far fewer requests
 * than the page faults would. */
void kv_load(struct kv_txn *t, const struct kv_range *ranges, size_t count);

/* Lock the pages that every access needs in memory: the table of readers, the heads, the table of tables, and the root
 * of each table. Without this, beginning a transaction and probing can themselves wait. Commits move these pages, so
 * call it again some time after commits; it is cheap if there were none. It does nothing if the system refuses. One
 * thread at a time. */
void kv_lock_roots(struct kv *kv);
/* The same, and also the pages of COUNT short RANGES, which are loaded if necessary. */
void kv_lock_ranges(struct kv *kv, const struct kv_range *ranges, size_t count);
/* Instead of these two: load and lock the file from its start, up to MAX_BYTES or half of the process's limit on locked
 * memory. Call it again after commits, for the pages that were added. */
void kv_lock_file(struct kv *kv, size_t max_bytes);

#endif
