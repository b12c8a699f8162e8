/* kv_cache.c - which pages are in memory, loading the others, and locking the roots. */
#include "kv_cache.h"

#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

#include "alloc.h"
#include "file.h"
#include "kv_page.h"
#include "kv_private.h"
#include "order.h"

/* One mincore() covers a window of pages. Its result is kept for the rest of a period of 2^27 ns. */
#define WINDOW_PAGES 32
#define WINDOW_SLOTS 4096
#define PERIOD_SHIFT 27
#define PERIOD_BITS 14
/* A range that was found in memory is remembered for the same time. */
#define RANGE_SLOTS 2048

/* A disk reads these amounts in about the time of one seek. A request covers whole units, and also the gap between two
 * units if it is small. */
#define READ_UNIT (64u << 10)
#define READ_GAP_MAX (256u << 10)
/* One mailbox needs a few scattered pages, and none of their neighbours. So the first requests of each second have no
 * units and smaller gaps. More requests indicate a scan or many users, which the neighbours will serve. */
#define NARROW_REQUESTS 16
#define NARROW_PERIODS 8
#define NARROW_GAP_MAX (96u << 10)
#define READ_MAX (1u << 20)
#define MAX_PIECES (READ_MAX / 4096)

#define RECENT_MISSES 4
#define LOCKED_MAX 64

struct kv_cache {
	atomic_size_t references; /* the kv's, and one for each miss */
	int fd;
	size_t page_size;
	/* The upper half identifies a window and a period; the lower half has a bit for each page in memory. */
	_Atomic uint64_t windows[WINDOW_SLOTS];
	_Atomic uint64_t ranges[RANGE_SLOTS];      /* kv_cache_range_id() */
	_Atomic uint32_t requests, requests_since; /* about so many were made since that period */

	uint64_t locked[LOCKED_MAX], locked_commit;
	size_t locked_count;
	bool has_locked_readers;
	size_t locked_bytes; /* kv_lock_file() */
};

struct kv_miss {
	struct kv_cache *cache;
	uint64_t offset;
};

void kv_cache_open(struct kv *kv)
{
	void *memory;
	int fd;

	if (kv->base == NULL || kv->page_size != (size_t)sysconf(_SC_PAGESIZE) || mdb_env_get_fd(kv->env, &fd) != 0 ||
	    (fd = fcntl(fd, F_DUPFD_CLOEXEC, 0)) < 0)
		return;
	/* A small file uses few of the windows, and calloc() would touch them all. */
	memory = mmap(NULL, sizeof(*kv->cache), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (memory == MAP_FAILED) {
		(void)close(fd);
		return;
	}
	kv->cache = memory;
	kv->cache->references = 1;
	kv->cache->fd = fd;
	kv->cache->page_size = kv->page_size;
}

static void release_cache(struct kv_cache *c)
{
	if (atomic_fetch_sub(&c->references, 1) == 1) {
		(void)close(c->fd);
		(void)munmap(c, sizeof(*c));
	}
}

void kv_cache_close(struct kv *kv)
{
	if (kv->cache != NULL)
		release_cache(kv->cache);
	kv->cache = NULL;
}

uint32_t kv_cache_period(void)
{
	struct timespec now;

	(void)clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
	return (uint32_t)(((uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec) >> PERIOD_SHIFT);
}

/* If the system does not answer, all pages count as present. */
static uint32_t read_window(const struct kv *kv, uint64_t window)
{
	const size_t offset = window * WINDOW_PAGES * kv->page_size, rest = (kv->map_size - offset) / kv->page_size;
	const size_t count = rest < WINDOW_PAGES ? rest : WINDOW_PAGES;
	unsigned char states[WINDOW_PAGES];
	uint32_t bits = 0;

	if (mincore((void *)((uintptr_t)kv->base + offset), count * kv->page_size, states) != 0)
		return UINT32_MAX;
	for (size_t i = 0; i < count; i++)
		bits |= (uint32_t)(states[i] & 1) << i;
	return bits;
}

static void add_miss(struct kv_misses *m, struct kv_cache *c, uint64_t number)
{
	m->pages = must_grow(m->pages, m->count, &m->capacity, sizeof(*m->pages));
	atomic_fetch_add(&c->references, 1);
	m->pages[m->count++] = (struct kv_miss){ c, number * c->page_size };
}

/* Probes of neighbouring keys miss the same pages. */
static bool is_recent_miss(const struct kv_misses *m, const struct kv_cache *c, uint64_t number)
{
	for (size_t i = m->count; i > 0 && i + RECENT_MISSES > m->count; i--) {
		if (m->pages[i - 1].offset == number * c->page_size && m->pages[i - 1].cache == c)
			return true;
	}
	return false;
}

bool kv_cache_has(const struct kv *kv, uint32_t period, uint64_t number, struct kv_misses *misses)
{
	const uint64_t window = number / WINDOW_PAGES;
	const uint32_t tag = (uint32_t)(window / WINDOW_SLOTS) << PERIOD_BITS | (period & ((1u << PERIOD_BITS) - 1));
	const uint32_t bit = 1u << (number % WINDOW_PAGES);
	_Atomic uint64_t *slot = &kv->cache->windows[window % WINDOW_SLOTS];
	uint64_t known = atomic_load_explicit(slot, memory_order_relaxed);

	if (known >> 32 == tag && (known & bit) != 0)
		return true;
	if (misses != NULL && (misses->count == KV_MISSES_MAX || is_recent_miss(misses, kv->cache, number)))
		return false;
	known = (uint64_t)tag << 32 | read_window(kv, window);
	atomic_store_explicit(slot, known, memory_order_relaxed);
	if ((known & bit) == 0 && misses != NULL)
		add_miss(misses, kv->cache, number);
	return (known & bit) != 0;
}

uint64_t kv_cache_range_id(const struct kv_range *r, uint32_t period)
{
	const uint64_t numbers[] = { period,
		                     r->table,
		                     r->max_pages,
		                     r->keys_after,
		                     r->is_one_key,
		                     r->is_seek,
		                     XXH3_64bits(r->from.p, r->from.n),
		                     XXH3_64bits(r->to.p, r->to.n) };

	return XXH3_64bits(numbers, sizeof(numbers));
}

bool kv_cache_has_range(const struct kv *kv, uint64_t id)
{
	return atomic_load_explicit(&kv->cache->ranges[id % RANGE_SLOTS], memory_order_relaxed) == id;
}

void kv_cache_add_range(const struct kv *kv, uint64_t id)
{
	atomic_store_explicit(&kv->cache->ranges[id % RANGE_SLOTS], id, memory_order_relaxed);
}

static int compare_misses(const void *a, const void *b)
{
	const struct kv_miss *x = a, *y = b;

	if (x->cache != y->cache)
		return (uintptr_t)x->cache < (uintptr_t)y->cache ? -1 : 1;
	return (x->offset > y->offset) - (x->offset < y->offset);
}

/* Request the bytes from START to END, which include the COUNT sorted PAGES. If holes have divided them into pieces on
 * the disk, each piece is a request of its own, so those without one of the pages are left out. */
static void request_pieces(const struct kv_miss *pages, size_t count, uint64_t start, uint64_t end)
{
	const int fd = pages[0].cache->fd;
	struct fiemap *map = must_calloc(1, sizeof(*map) + MAX_PIECES * sizeof(*map->fm_extents));
	size_t next = 0;

	map->fm_start = start;
	map->fm_length = end - start;
	map->fm_extent_count = MAX_PIECES;
	if (ioctl(fd, FS_IOC_FIEMAP, map) != 0)
		map->fm_mapped_extents = 0;
	for (size_t i = 0; i < map->fm_mapped_extents && next < count; i++) {
		const uint64_t from = map->fm_extents[i].fe_logical, to = from + map->fm_extents[i].fe_length;

		if (pages[next].offset < to)
			file_request(fd, from > start ? from : start, to < end ? to : end);
		while (next < count && pages[next].offset < to)
			next++;
		start = to;
	}
	if (next < count)
		file_request(fd, start, end);
	free(map);
}

/* The same, where pages that are in memory divide the bytes. */
static void request_runs(const struct kv_miss *pages, size_t count, uint64_t start, uint64_t end)
{
	const size_t size = pages[0].cache->page_size, total = (end - start) / size;
	void *map = mmap(NULL, end - start, PROT_NONE, MAP_SHARED, pages[0].cache->fd, (off_t)start);
	unsigned char states[MAX_PIECES] = { 0 };

	if (map != MAP_FAILED) {
		(void)mincore(map, end - start, states);
		(void)munmap(map, end - start);
	}
	for (size_t i = 0, n; i < count; i += n) {
		size_t from = (pages[i].offset - start) / size, to = from + 1;

		while (from > 0 && (states[from - 1] & 1) == 0)
			from--;
		while (to < total && (states[to] & 1) == 0)
			to++;
		for (n = 1; i + n < count && pages[i + n].offset < start + to * size;)
			n++;
		request_pieces(pages + i, n, start + from * size, start + to * size);
	}
}

/* Count a request, and return whether it is one of few. */
static bool take_narrow_request(struct kv_cache *c)
{
	const uint32_t period = kv_cache_period();

	if (period - c->requests_since >= NARROW_PERIODS) {
		c->requests_since = period;
		c->requests = 0;
	}
	return c->requests++ < NARROW_REQUESTS;
}

/* Start one request for the first of the COUNT sorted PAGES and its neighbours. Returns how many it covers. */
static size_t request_pages(const struct kv_miss *pages, size_t count)
{
	const bool is_narrow = take_narrow_request(pages[0].cache) && count <= NARROW_REQUESTS;
	const uint64_t size = is_narrow ? pages[0].cache->page_size : READ_UNIT;
	const uint64_t gap = is_narrow ? NARROW_GAP_MAX : READ_GAP_MAX, start = pages[0].offset / size * size;
	uint64_t end = start + size;
	size_t n = 1;

	for (; n < count && pages[n].cache == pages[0].cache; n++) {
		const uint64_t unit = pages[n].offset / size * size;

		if (unit > end + gap || unit + size - start > READ_MAX)
			break;
		end = unit + size;
	}
	request_runs(pages, n, start, end);
	return n;
}

void kv_misses_request(struct kv_misses *m)
{
	order_sort(m->pages, m->count, sizeof(*m->pages), compare_misses);
	for (size_t i = 0; i < m->count;)
		i += request_pages(m->pages + i, m->count - i);
}

void kv_misses_load(struct kv_misses *m)
{
	kv_misses_request(m);
	/* A read waits for the request. Errors are left to the access that needs the page. */
	for (size_t i = 0; i < m->count; i++) {
		uint8_t byte;

		if (pread(m->pages[i].cache->fd, &byte, 1, (off_t)m->pages[i].offset) < 0)
			break;
	}
	kv_misses_fini(m);
}

void kv_misses_fini(struct kv_misses *m)
{
	for (size_t i = 0; i < m->count; i++)
		release_cache(m->pages[i].cache);
	free(m->pages);
	*m = (struct kv_misses){ 0 };
}

/* The pages to lock, as of T. Returns their number. */
static size_t find_roots(struct kv_txn *t, uint64_t pages[LOCKED_MAX])
{
	const struct kv *kv = kv_of(t);
	const uint8_t *head = newest_head(kv->base, kv->page_size);
	struct database d;
	size_t count = 0;

	pages[count++] = 0;
	pages[count++] = 1;
	pages[count++] = database_at(head + HEAD_FREE).root;
	pages[count++] = database_at(head + HEAD_TABLES).root;
	for (size_t i = 0; i < kv->table_count; i++) {
		if (kv_table_record(t, i, &d))
			pages[count++] = d.root;
	}
	return count;
}

/* Call CHANGE for each of PAGES that is not among the OTHERS. */
static void change_locks(const struct kv *kv, int (*change)(const void *, size_t), const uint64_t *pages, size_t count,
                         const uint64_t *others, size_t other_count)
{
	for (size_t i = 0; i < count; i++) {
		bool is_skipped = pages[i] >= kv->map_size / kv->page_size;

		for (size_t j = 0; j < other_count && !is_skipped; j++)
			is_skipped = others[j] == pages[i];
		if (!is_skipped)
			(void)change(kv->base + pages[i] * kv->page_size, kv->page_size);
	}
}

/* Every transaction writes to it. */
static void lock_reader_table(const struct kv *kv)
{
	if (!kv->cache->has_locked_readers && kv->lock_map != NULL)
		(void)mlock(kv->lock_map, KV_LOCK_FILE_SIZE);
	kv->cache->has_locked_readers = true;
}

void kv_lock_ranges(struct kv *kv, const struct kv_range *ranges, size_t range_count)
{
	struct kv_cache *c = kv->cache;
	uint64_t pages[LOCKED_MAX];
	struct kv_txn *t;
	MDB_envinfo info;
	size_t count;

	if (c == NULL || mdb_env_info(kv->env, &info) != 0 || info.me_last_txnid == c->locked_commit ||
	    (t = kv_read(kv, NULL)) == NULL)
		return;
	lock_reader_table(kv);
	kv_load(t, ranges, range_count);
	count = find_roots(t, pages);
	for (size_t i = 0; i < range_count; i++)
		count += kv_range_pages(t, &ranges[i], pages + count, LOCKED_MAX - count);
	change_locks(kv, munlock, c->locked, c->locked_count, pages, count);
	change_locks(kv, mlock, pages, count, c->locked, c->locked_count);
	kv_end(&t);
	memcpy(c->locked, pages, count * sizeof(*pages));
	c->locked_count = count;
	c->locked_commit = info.me_last_txnid;
}

void kv_lock_roots(struct kv *kv)
{
	kv_lock_ranges(kv, NULL, 0);
}

void kv_lock_file(struct kv *kv, size_t max_bytes)
{
	struct kv_cache *c = kv->cache;
	struct rlimit limit;
	struct stat file;
	size_t end;

	if (c == NULL || fstat(c->fd, &file) != 0 || getrlimit(RLIMIT_MEMLOCK, &limit) != 0)
		return;
	lock_reader_table(kv);
	end = (size_t)file.st_size < max_bytes ? (size_t)file.st_size : max_bytes;
	end = end < kv->map_size ? end : kv->map_size;
	end = end < limit.rlim_cur / 2 ? end : limit.rlim_cur / 2;
	end -= end % kv->page_size;
	/* Page faults would read the pages one by one. */
	while (c->locked_bytes < end) {
		const size_t step = end - c->locked_bytes < READ_MAX ? end - c->locked_bytes : READ_MAX;

		file_request(c->fd, c->locked_bytes, c->locked_bytes + step);
		if (mlock(kv->base + c->locked_bytes, step) != 0)
			return;
		c->locked_bytes += step;
	}
}
