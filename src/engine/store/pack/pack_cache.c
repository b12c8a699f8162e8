/* pack_cache.c - see pack_cache.h. The cache holds one reference to each entry that it lists. */
#include "pack_cache.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/param.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "map.h"

#define DRAINED_BYTES_PER_MS 1024
#define READ_AHEAD (2u << 20)
#define SEQUENTIAL_GAP (256u << 10) /* a read that begins so close behind a window continues it */

static struct {
	pthread_mutex_t lock; /* guards the others, and the cache's part of all entries */
	struct map entries;
	struct list order[CACHED_KINDS]; /* the least recently used first */
	uint64_t bytes[CACHED_KINDS];    /* of files: their number */
	uint64_t limit;
	bool drains;
	uint64_t drained_ms; /* the time up to which the rate of draining has been used */
} pack_cache = { .lock = PTHREAD_MUTEX_INITIALIZER, .limit = PACK_CACHE_DEFAULT };

static struct bytes map_key_of(const struct cached_key *key)
{
	return bytes_make(key, sizeof(*key));
}

static void lock_cache(void)
{
	(void)pthread_mutex_lock(&pack_cache.lock);
	for (size_t i = 0; i < CACHED_KINDS && pack_cache.order[i].next == NULL; i++)
		list_init(&pack_cache.order[i]);
}

static void free_cached(struct cached *c)
{
	extent_fini(&c->extent);
	buffer_fini(&c->block);
	file_close(&c->fd);
	free(c);
}

/* Entries in UNUSED are freed without the lock, because closing a deleted file can take long. */
static void unlock_cache(struct list *unused)
{
	(void)pthread_mutex_unlock(&pack_cache.lock);
	for (struct list *m; unused != NULL && (m = list_shift(unused)) != NULL;)
		free_cached(LIST_OBJECT(m, struct cached, order));
}

static void drop_cached(struct cached *c, struct list *unused)
{
	(void)map_take(&pack_cache.entries, map_key_of(&c->key));
	list_remove(&c->order);
	pack_cache.bytes[c->key.kind] -= c->bytes;
	if (--c->references == 0)
		list_push(unused, &c->order);
}

/* The kind that has to give up an entry, or CACHED_KINDS. */
static enum cached_kind kind_in_excess(void)
{
	const uint64_t *bytes = pack_cache.bytes, share = pack_cache.limit / 8;

	if (bytes[CACHED_FILE] > PACK_CACHE_FILES)
		return CACHED_FILE;
	if (bytes[CACHED_EXTENT] + bytes[CACHED_SUMMARY_BLOCK] + bytes[CACHED_MESSAGE_BLOCK] <= pack_cache.limit)
		return CACHED_KINDS;
	if (bytes[CACHED_MESSAGE_BLOCK] > share)
		return CACHED_MESSAGE_BLOCK;
	return bytes[CACHED_EXTENT] > share ? CACHED_EXTENT : CACHED_SUMMARY_BLOCK;
}

static void trim_cache(struct list *unused)
{
	for (enum cached_kind kind; (kind = kind_in_excess()) != CACHED_KINDS;)
		drop_cached(LIST_OBJECT(pack_cache.order[kind].next, struct cached, order), unused);
}

void pack_cache_set_limit(uint64_t bytes)
{
	struct list unused;

	list_init(&unused);
	lock_cache();
	pack_cache.limit = bytes;
	trim_cache(&unused);
	unlock_cache(&unused);
}

void pack_cache_set_draining(bool drains)
{
	lock_cache();
	pack_cache.drains = drains;
	pack_cache.drained_ms = 0;
	unlock_cache(NULL);
}

/* The least recently used entry, other than a file, or NULL. */
static struct cached *oldest_cached(void)
{
	struct cached *oldest = NULL;

	for (size_t kind = CACHED_EXTENT; kind < CACHED_KINDS; kind++) {
		struct cached *c;

		if (list_is_empty(&pack_cache.order[kind]))
			continue;
		c = LIST_OBJECT(pack_cache.order[kind].next, struct cached, order);
		if (oldest == NULL || c->used_ms < oldest->used_ms)
			oldest = c;
	}
	return oldest;
}

/* The cache grows only while it is filled faster than it drains, which is when it saves noticeable work. */
static void drain_cache(uint64_t now_ms, struct list *unused)
{
	for (struct cached *c; pack_cache.drains && (c = oldest_cached()) != NULL;) {
		const uint64_t due_ms = MAX(pack_cache.drained_ms, c->used_ms + PACK_CACHE_REUSE_MS);

		if (due_ms > now_ms)
			break;
		pack_cache.drained_ms = due_ms + c->bytes / DRAINED_BYTES_PER_MS;
		alloc_note_released(c->bytes);
		drop_cached(c, unused);
	}
}

void pack_cache_shrink(uint64_t now_ms)
{
	struct list unused;

	list_init(&unused);
	lock_cache();
	drain_cache(now_ms, &unused);
	LIST_EACH(m, &pack_cache.order[CACHED_FILE])
	{
		struct cached *c = LIST_OBJECT(m, struct cached, order);

		if (now_ms >= c->used_ms + PACK_CACHE_FILE_MS)
			drop_cached(c, &unused);
	}
	unlock_cache(&unused);
}

struct cached *pack_cache_get(struct cached_key key)
{
	struct cached *c;

	lock_cache();
	c = map_get(&pack_cache.entries, map_key_of(&key));
	if (c != NULL) {
		c->references++;
		c->used_ms = clock_mono_ms();
		list_remove(&c->order);
		list_push(&pack_cache.order[key.kind], &c->order);
	}
	unlock_cache(NULL);
	return c;
}

struct cached *pack_cache_new(struct cached_key key)
{
	struct cached *c = must_alloc(sizeof(*c));

	*c = (struct cached){ .key = key, .fd = -1, .references = 1 };
	return c;
}

/* The arrays of an extent have room for up to twice their elements. */
static size_t memory_of(const struct cached *c)
{
	const struct extent *e = &c->extent;

	return sizeof(*c) + c->block.cap +
	       2 * (e->item_count * sizeof(*e->items) + e->block_count * sizeof(*e->blocks) +
	            e->use_count * sizeof(*e->uses));
}

void pack_cache_add(struct cached *c)
{
	struct list unused;
	struct cached *old;

	list_init(&unused);
	c->bytes = c->key.kind == CACHED_FILE ? 1 : memory_of(c);
	lock_cache();
	if ((old = map_get(&pack_cache.entries, map_key_of(&c->key))) != NULL)
		drop_cached(old, &unused);
	c->references++;
	c->used_ms = clock_mono_ms();
	(void)map_put(&pack_cache.entries, map_key_of(&c->key), c);
	list_push(&pack_cache.order[c->key.kind], &c->order);
	pack_cache.bytes[c->key.kind] += c->bytes;
	drain_cache(c->used_ms, &unused);
	trim_cache(&unused);
	unlock_cache(&unused);
}

void pack_cache_release(struct cached **c)
{
	bool is_unused;

	if (*c == NULL)
		return;
	lock_cache();
	is_unused = --(*c)->references == 0;
	unlock_cache(NULL);
	if (is_unused)
		free_cached(*c);
	*c = NULL;
}

void pack_cache_forget(struct cached_key key)
{
	struct list unused;
	struct cached *c;

	list_init(&unused);
	lock_cache();
	if ((c = map_get(&pack_cache.entries, map_key_of(&key))) != NULL)
		drop_cached(c, &unused);
	unlock_cache(&unused);
}

void pack_cache_forget_all(uint64_t packs)
{
	struct list unused;

	list_init(&unused);
	lock_cache();
	for (size_t kind = 0; kind < CACHED_KINDS; kind++) {
		LIST_EACH(m, &pack_cache.order[kind])
		{
			struct cached *c = LIST_OBJECT(m, struct cached, order);

			if (c->key.packs == packs)
				drop_cached(c, &unused);
		}
	}
	if (pack_cache.entries.n == 0)
		map_fini(&pack_cache.entries);
	unlock_cache(&unused);
}

struct read_window pack_cache_window(struct cached *file, struct read_window needed, struct read_window wanted,
                                     uint64_t limit)
{
	struct read_window *continued = NULL;
	bool is_requested = false;

	lock_cache();
	for (struct read_window *w = file->windows; w < file->windows + PACK_READ_WINDOWS; w++) {
		if (w->end == 0 || needed.start < w->start)
			continue;
		is_requested = is_requested || needed.end <= w->end;
		continued = needed.start <= w->end + SEQUENTIAL_GAP && wanted.end < limit ? w : continued;
	}
	if (is_requested)
		wanted = (struct read_window){ 0 };
	else if (continued != NULL)
		*continued = wanted = (struct read_window){ needed.start, limit - needed.end < READ_AHEAD
			                                                          ? limit
			                                                          : needed.end + READ_AHEAD };
	else
		file->windows[file->next_window++ % PACK_READ_WINDOWS] = wanted;
	unlock_cache(NULL);
	return wanted;
}
