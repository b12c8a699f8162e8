/* test_kv_cache.c - after a probe has reported that a range is in memory, reading it causes no major page fault. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <link.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "alloc.h"
#include "kv_cache.h"
#include "kv_private.h"

#define KEYS 12000 /* only the even ones exist */
#define KEY_SIZE 120
#define TRIALS 12

static const char *const tables[] = { "short", "long", "empty" };
static char dir[] = "/tmp/roost-test-kv-cache.XXXXXX";
static struct kv *kv;

/* Loading reads nothing but the missing pages, so that neighbours cannot hide a page that a probe has left out. */
int __real_posix_fadvise64(int fd, off_t offset, off_t size, int advice);
int __wrap_posix_fadvise64(int fd, off_t offset, off_t size, int advice);
static unsigned requests;

int __wrap_posix_fadvise64(int fd, off_t offset, off_t size, int advice)
{
	requests += advice == POSIX_FADV_WILLNEED;
	return __real_posix_fadvise64(fd, offset, size, advice == POSIX_FADV_WILLNEED ? POSIX_FADV_RANDOM : advice);
}

/* Long keys make the tree deep. */
static struct bytes key_of(unsigned number, char to[KEY_SIZE + 1])
{
	return bytes_make(to, (size_t)snprintf(to, KEY_SIZE + 1, "%06u%0*d", number % 1000000, KEY_SIZE - 6, 0));
}

static int fill(void **state)
{
	static const uint8_t value[10000];
	struct fault why;
	struct kv_txn *t;
	char key[KEY_SIZE + 1];

	(void)state;
	assert_non_null(mkdtemp(dir));
	assert_non_null(kv = kv_open(dir, 64u << 20, tables, 3, false, false, &why));
	assert_non_null(t = kv_write(kv, &why));
	for (unsigned i = 0; i < KEYS; i += 2) {
		assert_int_equal(kv_put(t, 0, key_of(i, key), bytes_make(value, 200)), KV_OK);
		assert_int_equal(kv_put(t, 1, key_of(i, key), bytes_make(value, i % 14 == 0 ? 10000 : 200)), KV_OK);
	}
	assert_true(kv_commit(&t, &why) && kv_sync(kv, &why));
	return 0;
}

static int clean_up(void **state)
{
	static const char *const names[] = { "data.mdb", "lock.mdb" };

	(void)state;
	kv_close(&kv);
	for (size_t i = 0; i < 2; i++) {
		char *path = must_printf("%s/%s", dir, names[i]);

		(void)unlink(path);
		free(path);
	}
	return rmdir(dir);
}

/* Also forgets which pages were found. The table of tables is read again, as if it were locked. */
static void evict(struct kv_txn *t)
{
	const struct kv_range all = { .table = 0 };

	assert_int_equal(madvise((void *)(uintptr_t)kv->base, kv->map_size, MADV_DONTNEED), 0);
	assert_int_equal(posix_fadvise(kv->fd, 0, 0, POSIX_FADV_DONTNEED), 0);
	kv_cache_close(kv);
	kv_cache_open(kv);
	if (kv_probe(t, &all, NULL)) {
		kv_end(&t);
		print_message("%s is on a file system that keeps its files in memory\n", dir);
		skip();
	}
}

static long major_faults(void)
{
	struct rusage usage;

	assert_int_equal(getrusage(RUSAGE_THREAD, &usage), 0);
	return usage.ru_majflt;
}

/* The count of faults includes the pages of this program and its libraries, so they are read in advance. */
__attribute__((no_sanitize_address)) static int load_segments(struct dl_phdr_info *object, size_t size, void *arg)
{
	const uintptr_t page_size = (uintptr_t)sysconf(_SC_PAGESIZE);

	for (size_t i = 0; i < object->dlpi_phnum; i++) {
		const uintptr_t start = object->dlpi_addr + object->dlpi_phdr[i].p_vaddr;
		const uintptr_t end = start + object->dlpi_phdr[i].p_filesz;

		if (object->dlpi_phdr[i].p_type != PT_LOAD)
			continue;
		for (uintptr_t page = start - start % page_size; page < end; page += page_size)
			(void)*(const volatile uint8_t *)page;
	}
	return 0;
}

static void touch(struct bytes value)
{
	for (size_t i = 0; i < value.n; i += 100)
		assert_int_equal(value.p[i], 0);
}

static void read_range(struct kv_txn *t, const struct kv_range *r)
{
	struct bytes key, value;
	struct kv_cursor *c;
	size_t beyond = 0;

	if (!r->is_seek && kv_get(t, r->table, r->from, &value) == KV_OK)
		touch(value);
	if (r->is_one_key)
		return;
	c = kv_seek(t, r->table, r->from, &key, &value);
	for (bool has = c != NULL; has; has = kv_next(c, &key, &value)) {
		touch(value);
		if (bytes_compare(key, r->to) > 0 && beyond++ == r->keys_after)
			break;
	}
	kv_cursor_end(&c);
}

/* The ranges of one trial are far apart, and begin at every position within a leaf. */
static void loaded_ranges_are_read_without_a_fault(void **state)
{
	struct kv_txn *t = kv_read(kv, NULL);
	char from[KEY_SIZE + 1], to[KEY_SIZE + 1];
	unsigned seed = 29;

	(void)state;
	(void)dl_iterate_phdr(load_segments, NULL);
	for (unsigned trial = 0; trial < TRIALS; trial++) {
		evict(t);
		for (unsigned at = trial; at < KEYS + 200; at += 151) {
			const struct kv_range r = { .table = trial % 2,
				                    .from = key_of(at, from),
				                    .to = key_of(at + (unsigned)rand_r(&seed) % 60, to),
				                    .keys_after = (size_t)rand_r(&seed) % 2,
				                    .is_one_key = trial % 3 == 0,
				                    .is_seek = trial % 6 >= 4 };
			long faults = major_faults();

			kv_load(t, &r, 1);
			assert_true(kv_probe(t, &r, NULL));
			read_range(t, &r);
			assert_int_equal(major_faults(), faults);
		}
	}
	kv_end(&t);
}

static void a_level_is_requested_together_and_within_the_limit(void **state)
{
	const struct kv_range start = { .table = 0, .max_pages = 100 }, all = { .table = 0, .max_pages = 10000 };
	struct kv_txn *t = kv_read(kv, NULL);

	(void)state;
	evict(t);
	assert_true(kv_probe(t, &(struct kv_range){ .table = 2 }, NULL));
	requests = 0;
	kv_load(t, &start, 1);
	assert_true(kv_probe(t, &start, NULL));
	assert_in_range(requests, 2, 12);
	assert_false(kv_probe(t, &all, NULL));
	kv_end(&t);
}

static void a_seek_does_not_load_the_value_before_it(void **state)
{
	char key[KEY_SIZE + 1];
	struct kv_range r = { .table = 1, .from = key_of(1415, key), .is_one_key = true, .is_seek = true };
	struct kv_txn *t = kv_read(kv, NULL);

	(void)state;
	evict(t);
	kv_load(t, &r, 1);
	assert_true(kv_probe(t, &r, NULL));
	r.is_seek = false;
	assert_false(kv_probe(t, &r, NULL));
	kv_end(&t);
}

static void misses_outlive_their_store(void **state)
{
	const struct kv_range all = { .table = 0, .max_pages = 1 };
	struct kv_txn *t = kv_read(kv, NULL);
	struct kv_misses misses = { 0 };
	struct fault why;

	(void)state;
	evict(t);
	assert_false(kv_probe(t, &all, &misses));
	assert_int_equal(misses.count, 1);
	kv_end(&t);
	kv_close(&kv);
	kv_misses_load(&misses);
	assert_int_equal(misses.count, 0);
	assert_non_null(kv = kv_open(dir, 64u << 20, tables, 3, false, false, &why));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(loaded_ranges_are_read_without_a_fault),
		cmocka_unit_test(a_level_is_requested_together_and_within_the_limit),
		cmocka_unit_test(a_seek_does_not_load_the_value_before_it),
		cmocka_unit_test(misses_outlive_their_store),
	};

	return cmocka_run_group_tests(tests, fill, clean_up);
}
