/* archive_read.c - decodes the blocks of a message, and decides which ranges to request.
 *
 * For a single message, one request covers all that the caller is likely to read. For a download, the object is divided
 * into windows, and the next ones are requested in the background. */
#include "archive_read.h"

#include "archive_cache.h"
#include "archive_format.h"
#include "clock.h"

#define READ_SMALL_OBJECT (128u << 10) /* these are requested completely, whichever part is needed */
#define READ_SMALL_MESSAGE (1u << 20)
#define READ_MAX_REQUEST (8u << 20)
#define READ_WINDOW (2u << 20)
#define READ_WINDOWS_AHEAD 3
#define READ_MAX_WITHOUT_WAIT (1u << 20) /* decoding more would stall an event loop */
#define DOWNLOAD_NEIGHBOURS 2
#define DOWNLOAD_MISSES 6
#define DOWNLOAD_MISS_INTERVAL_MS 500

/* The functions that take one hold the cache's lock. */
struct archive_reading {
	const struct archive_read *read;
	struct cached_object *cached;
	struct archive_place place;
	struct archive_extent message;
	struct archive_extent expected; /* the blocks that the caller reads, now or soon */
	bool may_wait, has_waited;
	struct fault *why;
};

static uint64_t lower_offset(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* The blocks with the message's bytes from START to END. */
static struct archive_extent extent_of_range(const struct archive_place *p, uint64_t start, uint64_t end)
{
	struct cursor sizes = cursor_of(p->blocks);
	struct archive_extent e = { p->offset, p->offset };

	for (uint64_t at = 0, size; at < end && cursor_varint(&sizes, &size); at += ARCHIVE_BLOCK) {
		e.end += size;
		if (at + ARCHIVE_BLOCK <= start)
			e.start = e.end;
	}
	return e;
}

static bool locate_reading(struct archive_reading *g)
{
	const struct archive_read *r = g->read;
	const uint64_t end = r->offset + r->size;

	if (!archive_place_read(r->body.place, r->body.size, &g->place))
		return fault_set(g->why, FAULT_OPERATOR, "the message's place in the archive is invalid");
	g->message = extent_of_range(&g->place, 0, r->body.size);
	g->expected = extent_of_range(&g->place, r->offset, r->until > end ? r->until : end);
	return (g->message.start < g->message.end && g->message.end <= r->object.size) ||
	       fault_set(g->why, FAULT_OPERATOR, "the message's place is outside its object in the archive");
}

static void record_message(const struct archive_reading *g)
{
	struct archive_pattern *p = &g->cached->pattern;
	const bool is_same_block = g->message.start == p->message.start;

	if (is_same_block && g->place.skip == p->skip)
		return;
	p->neighbours = g->message.start <= p->message.end && p->message.start <= g->message.end ? p->neighbours + 1
	                                                                                         : 0;
	p->is_backwards = is_same_block ? g->place.skip < p->skip : g->message.start < p->message.start;
	p->message = g->message;
	p->skip = g->place.skip;
}

static void record_miss(struct archive_pattern *p)
{
	p->misses = clock_mono_ms() - p->missed_ms < DOWNLOAD_MISS_INTERVAL_MS ? p->misses + 1 : 1;
}

static bool is_in_download(const struct archive_reading *g)
{
	return g->read->is_download || g->cached->pattern.neighbours >= DOWNLOAD_NEIGHBOURS;
}

/* The last window includes the remainder of the object. */
static struct archive_extent window_around(const struct archive_object *o, uint64_t offset)
{
	const uint64_t last = o->size < READ_WINDOW ? 0 : o->size / READ_WINDOW - 1;
	const uint64_t n = lower_offset(offset / READ_WINDOW, last);

	return (struct archive_extent){ n * READ_WINDOW, n == last ? o->size : (n + 1) * READ_WINDOW };
}

/* The range to request if the expected byte at OFFSET is missing. */
static struct archive_extent plan_request(const struct archive_reading *g, uint64_t offset)
{
	struct cached_object *o = g->cached;
	struct archive_extent e = { offset, lower_offset(g->expected.end, offset + READ_MAX_REQUEST) };

	if (clock_mono_ms() < o->cautious_until_ms)
		return e;
	if (is_in_download(g) || o->pattern.misses >= DOWNLOAD_MISSES || o->object.size <= READ_SMALL_OBJECT)
		e = window_around(&o->object, offset);
	else if (g->message.end - g->message.start <= READ_SMALL_MESSAGE)
		e = g->message;
	else if (offset > g->message.start && e.end - offset < READ_WINDOW &&
	         cached_object_next_gap(o, offset - 1) == offset) /* a client fetches the message in pieces */
		e.end = lower_offset(g->message.end, offset + READ_WINDOW);
	e.start = lower_offset(cached_object_next_gap(o, e.start), offset);
	return e;
}

/* Request the missing parts of E in the background. */
static void request_gaps(const struct archive_reading *g, struct archive_extent e)
{
	while ((e.start = cached_object_next_gap(g->cached, e.start)) < e.end) {
		const struct archive_extent planned = plan_request(g, e.start);

		if (planned.end <= e.start || !cached_object_read_ahead(g->cached, planned))
			break;
	}
}

static void request_ahead(const struct archive_reading *g, uint64_t offset)
{
	const uint64_t distance = (uint64_t)READ_WINDOWS_AHEAD * READ_WINDOW, first = g->message.start;

	request_gaps(g, (struct archive_extent){ offset, lower_offset(g->expected.end, offset + distance) });
	/* A reader of headers skips most of a large message. */
	if (!is_in_download(g) || g->message.end - g->expected.end > READ_WINDOW)
		return;
	if (!g->cached->pattern.is_backwards)
		request_gaps(g,
		             (struct archive_extent){ offset, lower_offset(g->read->object.size, offset + distance) });
	else if (g->message.end - offset <= distance && first > ARCHIVE_HEADER_SIZE)
		request_gaps(g, (struct archive_extent){ first - lower_offset(first, distance), first });
}

static bool report_uncached(const struct archive_reading *g)
{
	return fault_set(g->why, FAULT_TRANSIENT, "the message is not in the archive's cache");
}

static bool report_changed_object(const struct archive_reading *g, struct archive_extent bad)
{
	cached_object_reject(g->cached, bad);
	return fault_set(g->why, FAULT_OPERATOR, "the archive's object %s is damaged at offset %llu",
	                 archive_object_name(g->read->object.id).text, (unsigned long long)bad.start);
}

static bool find_reading_key(const struct archive_reading *g)
{
	struct cached_object *o = g->cached;
	struct seal_key key;
	bool ok;

	if (o->has_key)
		return true;
	if (!g->may_wait)
		return report_uncached(g);
	(void)pthread_mutex_unlock(&o->cache->lock);
	ok = archive_object_key(o->cache->archive->keys, &o->object, &key, g->why);
	(void)pthread_mutex_lock(&o->cache->lock);
	if (!ok) {
		cached_object_reject(o, g->message);
	} else if (!o->has_key) { /* once it is set, it is read without the lock */
		o->key = key;
		o->has_key = true;
	}
	return ok;
}

static bool gather_block(struct archive_reading *g, struct archive_extent rest, struct buffer *to)
{
	struct cached_object *o = g->cached;

	while (rest.start < rest.end) {
		if (cached_object_copy(o, &rest, to))
			continue;
		if (!g->may_wait)
			return report_uncached(g);
		if (cached_object_next_gap(o, rest.start) == rest.start)
			record_miss(&o->pattern);
		g->has_waited = true;
		request_ahead(g, rest.start);
		if (!cached_object_load(o, &rest, plan_request(g, rest.start), to, g->why))
			return false;
		o->pattern.missed_ms = clock_mono_ms();
	}
	return true;
}

/* Make the block at E the object's decoded one. */
static bool decode_cached_block(struct archive_reading *g, struct archive_extent e)
{
	struct cached_object *o = g->cached;
	struct buffer stored = { 0 }, block = { 0 };
	bool ok;

	if (o->block.n > 0 && o->block_offset == e.start)
		return true;
	ok = gather_block(g, e, &stored);
	if (ok) {
		(void)pthread_mutex_unlock(&o->cache->lock);
		ok = archive_block_decode(&o->key, e.start, buffer_bytes(&stored), &block);
		(void)pthread_mutex_lock(&o->cache->lock);
		cached_object_keep_block(o, e.start, block);
		ok = ok || report_changed_object(g, e);
	}
	if (ok)
		request_ahead(g, e.end);
	buffer_fini(&stored);
	return ok;
}

static bool copy_from_blocks(struct archive_reading *g, struct buffer *to)
{
	const uint64_t end = g->read->offset + g->read->size;
	const struct buffer *block = &g->cached->block;

	for (uint64_t at = g->read->offset; at < end;) {
		const struct archive_extent e = extent_of_range(&g->place, at, at + 1);
		const size_t skip = g->place.skip + (size_t)(at % ARCHIVE_BLOCK);
		const size_t n = (size_t)lower_offset(end - at, ARCHIVE_BLOCK - at % ARCHIVE_BLOCK);

		if (!decode_cached_block(g, e))
			return false;
		if (skip > block->n || n > block->n - skip)
			return report_changed_object(g, e);
		buffer_add(to, bytes_make(block->p + skip, n));
		at += n;
	}
	return true;
}

static bool check_message_hash(const struct archive_reading *g, struct bytes message)
{
	bool ok;

	(void)pthread_mutex_unlock(&g->cached->cache->lock);
	ok = entry_hash(message) == g->read->body.hash;
	(void)pthread_mutex_lock(&g->cached->cache->lock);
	return ok || report_changed_object(g, g->message);
}

bool archive_read(struct archive *a, const struct archive_read *r, bool may_wait, struct buffer *to, struct fault *why)
{
	struct archive_reading g = { .read = r, .may_wait = may_wait, .why = why };
	struct archive_cache *c = a->cache;
	const size_t start = to->n;
	bool ok;

	if (!may_wait && r->size > READ_MAX_WITHOUT_WAIT)
		return report_uncached(&g);
	if (!locate_reading(&g))
		return false;
	(void)buffer_reserve(to, r->size);
	(void)pthread_mutex_lock(&c->lock);
	g.cached = cached_object_get(c, &r->object);
	record_message(&g);
	ok = find_reading_key(&g) && copy_from_blocks(&g, to) &&
	     (r->size < r->body.size || check_message_hash(&g, bytes_from(buffer_bytes(to), start)));
	c->misses += g.has_waited;
	c->hits += ok && !g.has_waited;
	cached_object_release(g.cached);
	(void)pthread_mutex_unlock(&c->lock);
	if (!ok)
		to->n = start;
	return ok;
}

void archive_read_ahead(struct archive *a, const struct archive_read *r)
{
	struct archive_reading g = { .read = r, .may_wait = true };

	if (!locate_reading(&g))
		return;
	(void)pthread_mutex_lock(&a->cache->lock);
	g.cached = cached_object_get(a->cache, &r->object);
	if (find_reading_key(&g))
		request_gaps(&g, (struct archive_extent){ g.expected.start, g.expected.start + 1 });
	cached_object_release(g.cached);
	(void)pthread_mutex_unlock(&a->cache->lock);
}
