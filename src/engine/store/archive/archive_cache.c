/* archive_cache.c - a span is the result of one request. Spans may overlap, and are evicted as a unit.
 *
 * When a reader has waited in vain, the archive counts as hanging. One reader at a time then probes it with a short
 * deadline, and the others fail almost immediately. The first answer ends that state. */
#include "archive_cache.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "metric.h"
#include "object_store.h"
#include "thread.h"

#define CACHE_ACTIVE_SIZE (32u << 20) /* objects that are being read may use this much, however small the cache is */
#define CACHE_ACTIVE_MS 2000
#define CACHE_RELOAD_MS 100
#define CACHE_CAUTION_MS 5000
#define CACHE_MAX_REQUESTS 128
#define CACHE_MAX_REQUESTS_AHEAD 16
#define CACHE_GRACE_MS 2000 /* a reader gives up if no request at all is answered within s3_timeout_s and this */
#define CACHE_COPY_WAIT_MS 30000
#define CACHE_COPY_POLL_MS 200 /* for the end of the process */
#define CACHE_PROBE_MS 1000
#define CACHE_PROBE_SHARE_MS 250 /* the other readers wait for this part of a probe */

struct cached_span {
	struct list in_object, in_use_order;
	struct cached_object *owner;
	struct archive_extent extent;
	size_t references; /* the object's list, and waiting readers */
	uint64_t timeouts; /* the cache's count when it was requested */
	enum { SPAN_LOADING, SPAN_LOADED, SPAN_FAILED } state;
	bool was_read;
	struct buffer bytes;
	struct fault why;
};

void cached_object_release(struct cached_object *o)
{
	if (--o->references > 0)
		return;
	(void)map_take(&o->cache->objects, bytes_make(o->object.id, ARCHIVE_ID_SIZE));
	cached_object_keep_block(o, 0, (struct buffer){ 0 });
	explicit_bzero(&o->key, sizeof(o->key));
	free(o);
}

static void span_release(struct cached_span *s)
{
	if (--s->references > 0)
		return;
	cached_object_release(s->owner);
	buffer_fini(&s->bytes);
	free(s);
}

static void span_remove(struct cached_span *s)
{
	if (s->state == SPAN_LOADED)
		s->owner->cache->bytes -= s->bytes.cap + sizeof(*s);
	list_remove(&s->in_object);
	list_remove(&s->in_use_order);
	span_release(s);
}

static uint64_t cache_capacity(const struct archive_cache *c)
{
	return c->size > CACHE_ACTIVE_SIZE ? c->size : CACHE_ACTIVE_SIZE;
}

static void cache_evict(struct archive_cache *c)
{
	const uint64_t now = clock_mono_ms();

	if (now - c->size_read_ms >= CACHE_RELOAD_MS) {
		c->size = config_number(c->archive->config, "archive_cache_size");
		c->size_read_ms = now;
	}
	LIST_EACH(m, &c->by_use)
	{
		struct cached_span *s = LIST_OBJECT(m, struct cached_span, in_use_order);
		const bool is_active = now - s->owner->used_ms < CACHE_ACTIVE_MS;

		if (c->bytes <= (is_active ? cache_capacity(c) : c->size))
			break;
		if (is_active && !s->was_read)
			c->crowded_until_ms = now + CACHE_CAUTION_MS;
		span_remove(s);
	}
}

struct cached_object *cached_object_get(struct archive_cache *c, const struct archive_object *object)
{
	const struct bytes id = bytes_make(object->id, ARCHIVE_ID_SIZE);
	struct cached_object *o;

	cache_evict(c);
	o = map_get(&c->objects, id);
	if (o == NULL) {
		o = must_alloc(sizeof(*o));
		*o = (struct cached_object){ .cache = c, .object = *object };
		list_init(&o->spans);
		(void)map_put(&c->objects, id, o);
	}
	o->references++;
	o->used_ms = clock_mono_ms();
	return o;
}

void cached_object_keep_block(struct cached_object *o, uint64_t offset, struct buffer block)
{
	o->cache->bytes = o->cache->bytes - o->block.cap + block.cap;
	buffer_fini(&o->block);
	o->block = block;
	o->block_offset = offset;
}

static void cache_add_suspect(struct archive_cache *c, const uint8_t id[ARCHIVE_ID_SIZE])
{
	memcpy(c->suspects[c->suspect_count++ % ARCHIVE_MAX_SUSPECTS], id, ARCHIVE_ID_SIZE);
}

void cached_object_reject(struct cached_object *o, struct archive_extent bad)
{
	cache_add_suspect(o->cache, o->object.id);
	o->cautious_until_ms = clock_mono_ms() + CACHE_CAUTION_MS;
	cached_object_keep_block(o, 0, (struct buffer){ 0 });
	LIST_EACH(m, &o->spans)
	{
		struct cached_span *s = LIST_OBJECT(m, struct cached_span, in_object);

		if (s->state == SPAN_LOADED && s->extent.start < bad.end && bad.start < s->extent.end)
			span_remove(s);
	}
}

/* The span with the byte at OFFSET, preferably a loaded one; NULL: there is none that is worth waiting for. */
static struct cached_span *span_find(struct cached_object *o, uint64_t offset)
{
	struct cached_span *loading = NULL;

	LIST_EACH(m, &o->spans)
	{
		struct cached_span *s = LIST_OBJECT(m, struct cached_span, in_object);

		if (offset < s->extent.start || offset >= s->extent.end)
			continue;
		if (s->state == SPAN_LOADED)
			return s;
		if (s->timeouts == o->cache->timeouts)
			loading = s;
	}
	return loading;
}

uint64_t cached_object_next_gap(struct cached_object *o, uint64_t start)
{
	for (const struct cached_span *s; (s = span_find(o, start)) != NULL;)
		start = s->extent.end;
	return start;
}

static uint64_t cache_timeout_ms(const struct archive_cache *c)
{
	return (config_number(c->archive->config, "s3_timeout_s") + object_store_patience_s(c->archive->objects)) *
	       1000;
}

static void cache_count_timeout(struct archive_cache *c)
{
	c->is_hanging = true;
	c->timeouts++;
	(void)pthread_cond_broadcast(&c->changed);
}

static void span_finish(struct cached_span *s, const struct object_request *r, uint64_t started_ms)
{
	struct cached_object *o = s->owner;
	struct archive_cache *c = o->cache;
	const uint64_t now = clock_mono_ms();

	c->request_count--;
	c->loading_bytes -= r->length;
	if (r->result != OBJECT_FAILED) {
		c->answered_ms = o->used_ms = now;
		c->is_hanging = false;
	} else if (!c->is_hanging && c->answered_ms <= started_ms && now - started_ms >= cache_timeout_ms(c) / 2) {
		cache_count_timeout(c);
	}
	if (r->result == OBJECT_OK) {
		s->state = SPAN_LOADED;
		c->bytes += s->bytes.cap + sizeof(*s);
		list_push(&c->by_use, &s->in_use_order);
		cache_evict(c);
		return;
	}
	if (r->result == OBJECT_MISSING)
		cache_add_suspect(c, o->object.id);
	o->cautious_until_ms = now + CACHE_CAUTION_MS;
	s->state = SPAN_FAILED;
	s->why = r->why;
	span_remove(s);
}

/* Each thread joins the one that ended before it. */
static void *span_main(void *arg)
{
	struct cached_span *s = arg;
	struct archive_cache *c = s->owner->cache;
	const struct archive_name name = archive_object_name(s->owner->object.id);
	const uint64_t started_ms = clock_mono_ms();
	struct object_request r = { .method = OBJECT_GET,
		                    .name = name.text,
		                    .offset = s->extent.start,
		                    .length = s->extent.end - s->extent.start,
		                    .to = &s->bytes };
	pthread_t previous;
	bool has_previous;

	s->bytes = (struct buffer){ .p = must_alloc((size_t)r.length), .cap = (size_t)r.length };
	(void)object_store_send(c->archive->objects, &r);
	(void)pthread_mutex_lock(&c->lock);
	span_finish(s, &r, started_ms);
	previous = c->ended_thread;
	has_previous = c->has_ended_thread;
	c->ended_thread = pthread_self();
	c->has_ended_thread = true;
	(void)pthread_cond_broadcast(&c->changed);
	(void)pthread_mutex_unlock(&c->lock);
	if (has_previous)
		(void)pthread_join(previous, NULL);
	return NULL;
}

/* NULL with WHY. */
static struct cached_span *span_request(struct cached_object *o, struct archive_extent e, struct fault *why)
{
	struct archive_cache *c = o->cache;
	struct cached_span *s;
	pthread_t thread;

	if (c->request_count >= CACHE_MAX_REQUESTS) {
		(void)fault_set(why, FAULT_TRANSIENT, "too many requests are waiting for the archive");
		return NULL;
	}
	s = must_alloc(sizeof(*s));
	*s = (struct cached_span){ .owner = o, .extent = e, .references = 1, .timeouts = c->timeouts };
	if (!thread_start(&thread, "archive-read", span_main, s, why)) {
		free(s);
		return NULL;
	}
	list_init(&s->in_use_order);
	list_push(&o->spans, &s->in_object);
	o->references++;
	c->request_count++;
	c->loading_bytes += e.end - e.start;
	return s;
}

bool cached_object_read_ahead(struct cached_object *o, struct archive_extent e)
{
	const struct archive_cache *c = o->cache;
	const uint64_t now = clock_mono_ms();

	return !c->is_hanging && now >= c->crowded_until_ms && now >= o->cautious_until_ms &&
	       c->request_count < CACHE_MAX_REQUESTS_AHEAD &&
	       c->loading_bytes + (e.end - e.start) <= cache_capacity(c) / 2 && span_request(o, e, NULL) != NULL;
}

static void span_copy(struct cached_span *s, struct archive_extent *rest, struct buffer *to)
{
	const uint64_t end = rest->end < s->extent.end ? rest->end : s->extent.end;

	buffer_add(to, bytes_make(s->bytes.p + (rest->start - s->extent.start), (size_t)(end - rest->start)));
	rest->start = end;
	s->was_read = true;
}

bool cached_object_copy(struct cached_object *o, struct archive_extent *rest, struct buffer *to)
{
	struct cached_span *s = span_find(o, rest->start);

	if (s == NULL || s->state != SPAN_LOADED)
		return false;
	span_copy(s, rest, to);
	list_remove(&s->in_use_order);
	list_push(&o->cache->by_use, &s->in_use_order);
	return true;
}

/* Wait for a change. False: DEADLINE_MS has already passed. */
static bool cache_wait(struct archive_cache *c, uint64_t deadline_ms)
{
	const uint64_t now = clock_mono_ms();
	struct timespec deadline;

	if (now >= deadline_ms)
		return false;
	deadline = clock_deadline(deadline_ms - now);
	(void)pthread_cond_timedwait(&c->changed, &c->lock, &deadline);
	return true;
}

static bool cache_admits_reader(struct archive_cache *c)
{
	if (c->is_hanging && clock_mono_ms() - c->probed_ms >= CACHE_PROBE_MS) {
		c->probed_ms = clock_mono_ms();
		c->timeouts++;
		return true;
	}
	while (c->is_hanging) {
		if (!cache_wait(c, c->probed_ms + CACHE_PROBE_SHARE_MS))
			return false;
	}
	return true;
}

static void span_wait(const struct cached_span *s)
{
	struct archive_cache *c = s->owner->cache;
	const uint64_t started_ms = clock_mono_ms();

	while (s->state == SPAN_LOADING && s->timeouts == c->timeouts) {
		const uint64_t silent_since_ms = c->answered_ms > started_ms ? c->answered_ms : started_ms;

		if (!cache_wait(c, silent_since_ms +
		                           (c->is_hanging ? CACHE_PROBE_MS : cache_timeout_ms(c) + CACHE_GRACE_MS)))
			cache_count_timeout(c);
	}
	if (s->state == SPAN_FAILED) /* if this was the probe, the next one may begin */
		c->probed_ms = 0;
}

static bool cache_report_silence(const struct archive_cache *c, struct fault *why)
{
	return fault_set(why, FAULT_TRANSIENT, "%s does not answer", object_store_url(c->archive->objects));
}

bool cached_object_load(struct cached_object *o, struct archive_extent *rest, struct archive_extent wanted,
                        struct buffer *to, struct fault *why)
{
	struct cached_span *s;
	bool ok;

	if (!cache_admits_reader(o->cache))
		return cache_report_silence(o->cache, why);
	if ((s = span_find(o, rest->start)) == NULL && (s = span_request(o, wanted, why)) == NULL)
		return false;
	s->references++;
	span_wait(s);
	ok = s->state == SPAN_LOADED;
	if (ok)
		span_copy(s, rest, to);
	else if (s->state == SPAN_LOADING)
		(void)cache_report_silence(o->cache, why);
	else if (why != NULL)
		*why = s->why;
	span_release(s);
	return ok;
}

bool archive_next_suspect(struct archive *a, uint64_t *position, uint8_t id_r[ARCHIVE_ID_SIZE])
{
	struct archive_cache *c = a->cache;
	bool has_suspect;

	(void)pthread_mutex_lock(&c->lock);
	cache_evict(c); /* the regular calls let an idle cache shrink */
	if (c->suspect_count - *position > ARCHIVE_MAX_SUSPECTS)
		*position = c->suspect_count - ARCHIVE_MAX_SUSPECTS;
	has_suspect = *position < c->suspect_count;
	if (has_suspect)
		memcpy(id_r, c->suspects[(*position)++ % ARCHIVE_MAX_SUSPECTS], ARCHIVE_ID_SIZE);
	(void)pthread_mutex_unlock(&c->lock);
	return has_suspect;
}

bool archive_cached_copy(struct archive *a, const struct archive_object *object, struct buffer *to)
{
	struct archive_extent rest = { 0, object->size };
	struct cached_object *o;

	buffer_clear(to);
	(void)pthread_mutex_lock(&a->cache->lock);
	o = cached_object_get(a->cache, object);
	while (rest.start < rest.end && cached_object_copy(o, &rest, to))
		continue;
	cached_object_release(o);
	(void)pthread_mutex_unlock(&a->cache->lock);
	return to->n == object->size && entry_hash(buffer_bytes(to)) == object->hash;
}

/* It is on the reader's stack. */
struct wanted_copy {
	struct list in_cache; /* until it is answered */
	const void *partition;
	const struct archive_object *object;
	bool is_provided;
};

bool archive_await_copy(struct archive *a, const void *partition, const struct archive_object *o)
{
	const uint64_t end_ms = clock_mono_ms() + CACHE_COPY_WAIT_MS;
	struct wanted_copy w = { .partition = partition, .object = o };
	struct archive_cache *c = a->cache;

	(void)pthread_mutex_lock(&c->lock);
	list_push(&c->wanted, &w.in_cache);
	while (!list_is_empty(&w.in_cache) && atomic_load(&a->has_other_copy) && clock_mono_ms() < end_ms)
		(void)cache_wait(c, clock_mono_ms() + CACHE_COPY_POLL_MS);
	list_remove(&w.in_cache);
	(void)pthread_mutex_unlock(&c->lock);
	return w.is_provided;
}

bool archive_next_wanted(struct archive *a, const void *partition, struct archive_object *o_r)
{
	bool is_wanted = false;

	(void)pthread_mutex_lock(&a->cache->lock);
	LIST_EACH(m, &a->cache->wanted)
	{
		const struct wanted_copy *w = LIST_OBJECT(m, struct wanted_copy, in_cache);

		if ((is_wanted = w->partition == partition)) {
			*o_r = *w->object;
			break;
		}
	}
	(void)pthread_mutex_unlock(&a->cache->lock);
	return is_wanted;
}

/* The other spans may have the damaged bytes. The new span gets the reference to O. */
static void cached_object_replace(struct cached_object *o, struct buffer content)
{
	struct cached_span *s = must_alloc(sizeof(*s));

	*s = (struct cached_span){
		.owner = o, .extent = { 0, content.n }, .references = 1, .state = SPAN_LOADED, .bytes = content
	};
	cached_object_reject(o, s->extent);
	list_push(&o->spans, &s->in_object);
	list_push(&o->cache->by_use, &s->in_use_order);
	o->cache->bytes += s->bytes.cap + sizeof(*s);
}

void archive_provide(struct archive *a, const struct archive_object *o, struct buffer content)
{
	struct archive_cache *c = a->cache;

	(void)pthread_mutex_lock(&c->lock);
	if (content.n > 0)
		cached_object_replace(cached_object_get(c, o), content);
	LIST_EACH(m, &c->wanted)
	{
		struct wanted_copy *w = LIST_OBJECT(m, struct wanted_copy, in_cache);

		if (memcmp(w->object->id, o->id, ARCHIVE_ID_SIZE) == 0) {
			w->is_provided = content.n > 0;
			list_remove(m);
		}
	}
	(void)pthread_cond_broadcast(&c->changed);
	(void)pthread_mutex_unlock(&c->lock);
}

struct archive_cache *archive_cache_new(struct archive *a)
{
	struct archive_cache *c = must_calloc(1, sizeof(*c));

	c->archive = a;
	list_init(&c->by_use);
	list_init(&c->wanted);
	(void)pthread_mutex_init(&c->lock, NULL);
	thread_cond_init(&c->changed);
	return c;
}

void archive_cache_free(struct archive_cache **cache)
{
	struct archive_cache *c = *cache;

	if (c == NULL)
		return;
	(void)pthread_mutex_lock(&c->lock);
	if (c->request_count > 0)
		object_store_cancel(c->archive->objects);
	while (c->request_count > 0)
		(void)pthread_cond_wait(&c->changed, &c->lock);
	(void)pthread_mutex_unlock(&c->lock);
	if (c->has_ended_thread)
		(void)pthread_join(c->ended_thread, NULL);
	LIST_EACH(m, &c->by_use)
	span_remove(LIST_OBJECT(m, struct cached_span, in_use_order));
	map_fini(&c->objects);
	(void)pthread_cond_destroy(&c->changed);
	(void)pthread_mutex_destroy(&c->lock);
	free(c);
	*cache = NULL;
}

void archive_cache_metrics(struct archive_cache *c, struct buffer *to)
{
	(void)pthread_mutex_lock(&c->lock);
	cache_evict(c);
	metric_add(to, "roost_archive_cache_hits_total", c->hits);
	metric_add(to, "roost_archive_cache_misses_total", c->misses);
	metric_add(to, "roost_archive_cache_bytes", c->bytes);
	(void)pthread_mutex_unlock(&c->lock);
}
