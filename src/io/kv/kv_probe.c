/* kv_probe.c - walks a B-tree as LMDB would, but checks that each page is in memory before it touches it.
 *
 * A damaged page ends the walk as if the rest were present, so that the real access finds and reports the damage. */
#include "kv_cache.h"
#include "kv_page.h"
#include "kv_private.h"

/* Of a long value next to the range. */
#define NEIGHBOUR_PAGES 16
#define LOAD_ROUNDS 8

struct probe_walk {
	const struct kv *kv;
	const struct kv_range *range;
	struct kv_misses *misses;
	struct database tree;
	uint32_t period;
	size_t pages_left;
	size_t keys_beyond; /* of the range, so far */
	uint64_t *found;    /* kv_range_pages() */
	size_t found_count, found_max;
	bool is_missing;   /* a page is not in memory */
	bool is_started;   /* the first leaf was reached */
	bool is_finished;  /* nothing further to the right is needed */
	bool is_uncertain; /* the last leaf was missing, so the walk does not know whether the range ends there */
	bool needs_before; /* the key before the range is in an earlier leaf */
};

/* A page that is in memory. */
struct probe_page {
	const uint8_t *p;
	size_t count, size;
};

static bool probe_has(struct probe_walk *w, uint64_t number)
{
	if (number >= w->kv->map_size / w->kv->page_size) {
		w->is_finished = true;
		return false;
	}
	if (!kv_cache_has(w->kv, w->period, number, w->misses)) {
		w->is_missing = true;
		return false;
	}
	if (w->found_count < w->found_max)
		w->found[w->found_count++] = number;
	return true;
}

/* False: the page is missing or damaged. */
static bool probe_enter(struct probe_walk *w, uint64_t number, unsigned depth, struct probe_page *page_r)
{
	const size_t size = w->kv->page_size;
	const uint8_t *p;
	size_t lower;

	if (!probe_has(w, number))
		return false;
	p = w->kv->base + number * size;
	lower = u16_at(p + 12);
	if (u16_at(p + 10) != (depth == w->tree.depth ? PAGE_LEAF : PAGE_BRANCH) || lower < PAGE_HEAD + 2 ||
	    lower > size) {
		w->is_finished = true;
		return false;
	}
	*page_r = (struct probe_page){ p, (lower - PAGE_HEAD) / 2, size };
	return true;
}

/* Even in a damaged page, the node's head is within the page. */
static const uint8_t *probe_node(const struct probe_page *page, size_t i)
{
	const size_t offset = u16_at(page->p + PAGE_HEAD + 2 * i);

	return page->p + (offset <= page->size - NODE_HEAD ? offset : 0);
}

static struct bytes probe_key(const struct probe_page *page, size_t i)
{
	const uint8_t *node = probe_node(page, i);
	const size_t length = u16_at(node + 6), room = (size_t)(page->p + page->size - node) - NODE_HEAD;

	return bytes_make(node + NODE_HEAD, length < room ? length : room);
}

static bool probe_is_beyond(const struct kv_range *r, struct bytes key)
{
	return r->is_one_key ? bytes_compare(key, r->from) > 0 : bytes_compare(bytes_sub(key, 0, r->to.n), r->to) > 0;
}

/* The first node from LOW on whose key is above KEY. */
static size_t probe_above(const struct probe_page *page, size_t low, struct bytes key)
{
	size_t high = page->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (bytes_compare(probe_key(page, middle), key) > 0)
			high = middle;
		else
			low = middle + 1;
	}
	return low;
}

static void probe_spend(struct probe_walk *w, size_t pages)
{
	w->pages_left -= pages < w->pages_left ? pages : w->pages_left;
	w->is_finished = w->is_finished || w->pages_left == 0;
}

/* The first MAX_PAGES overflow pages of node I of a leaf. Returns their number. */
static size_t probe_value(struct probe_walk *w, const struct probe_page *page, size_t i, size_t max_pages)
{
	const uint8_t *node = probe_node(page, i);
	struct bytes key;
	size_t count;

	if ((u16_at(node + 4) & NODE_BIG) == 0)
		return 0;
	key = probe_key(page, i);
	if (page->p + page->size - (key.p + key.n) < 8 || (w->range->skips_value != NULL && w->range->skips_value(key)))
		return 0;
	count = (PAGE_HEAD + (size_t)u32_at(node) + page->size - 1) / page->size;
	count = count < max_pages ? count : max_pages;
	for (size_t n = 0; n < count; n++)
		(void)probe_has(w, u64_at(key.p + key.n) + n);
	return count;
}

/* Find the start of the range in its first leaf. */
static size_t probe_start(struct probe_walk *w, const struct probe_page *page)
{
	const size_t i = probe_above(page, 0, w->range->from);

	if (i > 0 && bytes_equal(probe_key(page, i - 1), w->range->from))
		return i - 1;
	if (w->range->is_seek && !w->kv->has_checksums && i < page->count)
		return i;
	if (i > 0)
		(void)probe_value(w, page, i - 1, NEIGHBOUR_PAGES);
	w->needs_before = i == 0;
	return i;
}

static void probe_leaf(struct probe_walk *w, const struct probe_page *page)
{
	const struct kv_range *r = w->range;
	size_t i = w->is_started ? 0 : probe_start(w, page);

	if (w->tree.overflows == 0 && !r->is_one_key && page->count - i > r->keys_after)
		i = page->count - 1 - r->keys_after;
	for (; i < page->count && !w->is_finished; i++) {
		const bool is_beyond = probe_is_beyond(r, probe_key(page, i));

		probe_spend(w, probe_value(w, page, i, is_beyond ? NEIGHBOUR_PAGES : w->pages_left));
		w->keys_beyond += is_beyond || r->is_one_key;
		w->is_finished = w->is_finished || w->keys_beyond > r->keys_after;
	}
}

/* The path from page NUMBER at DEPTH to its last key. */
static void probe_last(struct probe_walk *w, uint64_t number, unsigned depth)
{
	struct probe_page page;

	for (; probe_enter(w, number, depth, &page); depth++) {
		if (depth == w->tree.depth) {
			(void)probe_value(w, &page, page.count - 1, NEIGHBOUR_PAGES);
			return;
		}
		number = node_child(probe_node(&page, page.count - 1));
	}
}

static void probe_tree(struct probe_walk *w, uint64_t number, unsigned depth);

static void probe_branch(struct probe_walk *w, const struct probe_page *page, unsigned depth)
{
	/* The first node of a branch has no key. */
	const size_t first = w->is_started ? 0 : probe_above(page, 1, w->range->from) - 1;

	for (size_t i = first; i < page->count && !w->is_finished; i++) {
		if (i > first && w->is_uncertain && probe_is_beyond(w->range, probe_key(page, i))) {
			w->is_finished = true;
			break;
		}
		probe_tree(w, node_child(probe_node(page, i)), depth + 1);
	}
	if (w->needs_before && first > 0) {
		w->needs_before = false;
		probe_last(w, node_child(probe_node(page, first - 1)), depth + 1);
	}
}

static void probe_tree(struct probe_walk *w, uint64_t number, unsigned depth)
{
	struct probe_page page;
	const bool is_present = probe_enter(w, number, depth, &page);

	if (is_present && depth < w->tree.depth) {
		probe_branch(w, &page, depth);
		return;
	}
	if (is_present)
		probe_leaf(w, &page);
	w->is_started = true;
	w->is_uncertain = !is_present;
	/* A missing branch stands for many leaves. */
	probe_spend(w, depth < w->tree.depth ? 64 : 1);
}

static bool probe_is_empty(const struct database *d)
{
	return d->root == NO_PAGE || d->depth == 0 || d->depth > DEPTH_MAX;
}

static void probe_range(struct probe_walk *w, struct kv_txn *t)
{
	if (w->kv->cache == NULL || !kv_table_record(t, w->range->table, &w->tree) || probe_is_empty(&w->tree))
		return;
	w->pages_left = w->range->max_pages != 0 ? w->range->max_pages : KV_RANGE_PAGES;
	probe_tree(w, w->tree.root, 1);
}

bool kv_probe(struct kv_txn *t, const struct kv_range *range, struct kv_misses *misses)
{
	struct probe_walk w = { .kv = kv_of(t), .range = range, .misses = misses, .period = kv_cache_period() };
	const uint64_t id = kv_cache_range_id(range, w.period);

	if (w.kv->cache == NULL || kv_cache_has_range(w.kv, id))
		return true;
	probe_range(&w, t);
	if (!w.is_missing)
		kv_cache_add_range(w.kv, id);
	return !w.is_missing;
}

size_t kv_range_pages(struct kv_txn *t, const struct kv_range *range, uint64_t *pages_r, size_t max)
{
	struct probe_walk w = {
		.kv = kv_of(t), .range = range, .found = pages_r, .found_max = max, .period = kv_cache_period()
	};

	probe_range(&w, t);
	return w.found_count;
}

/* A commit takes the oldest lists of free pages, and appends its own. */
bool kv_probe_commit(struct kv_txn *t, struct kv_misses *misses)
{
	static const struct kv_range oldest = { 0 };
	struct probe_walk w = { .kv = kv_of(t), .range = &oldest, .misses = misses, .pages_left = 4 };

	if (w.kv->cache == NULL)
		return true;
	w.tree = database_at(newest_head(w.kv->base, w.kv->page_size) + HEAD_FREE);
	if (probe_is_empty(&w.tree))
		return true;
	w.period = kv_cache_period();
	probe_tree(&w, w.tree.root, 1);
	probe_last(&w, w.tree.root, 1);
	return !w.is_missing;
}

void kv_load(struct kv_txn *t, const struct kv_range *ranges, size_t count)
{
	for (unsigned round = 0; round < LOAD_ROUNDS; round++) {
		struct kv_misses misses = { 0 };

		for (size_t i = 0; i < count; i++)
			(void)kv_probe(t, &ranges[i], &misses);
		if (misses.count == 0)
			return;
		kv_misses_load(&misses);
	}
}
