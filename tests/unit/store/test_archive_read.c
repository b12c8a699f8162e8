/* test_archive_read.c - reads from an archive in a directory, and counts the requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "archive_cache.h"
#include "archive_format.h"
#include "object_store.h"
#include "partition_files.h"
#include "thread.h"

#define MESSAGES 400
#define LARGE 200 /* the number of the message with LARGE_SIZE */
#define LARGE_SIZE (3u << 20)
#define PIECE 65536u
#define READERS 8

static char dir[64];
static struct config *config;
static struct archive *archive;
static struct archive_builder built;
static struct buffer messages[MESSAGES];
static atomic_uint_fast64_t requests, requested_bytes, now_ms = 1000000;
static atomic_bool hangs, releases;

enum object_result __real_object_store_send(struct object_store *s, struct object_request *r);
enum object_result __wrap_object_store_send(struct object_store *s, struct object_request *r);
uint64_t __wrap_clock_mono_ms(void);

uint64_t __wrap_clock_mono_ms(void)
{
	return now_ms;
}

enum object_result __wrap_object_store_send(struct object_store *s, struct object_request *r)
{
	const bool is_held = hangs;

	requested_bytes += r->length;
	requests++;
	while (is_held && !releases)
		thread_sleep_us(1000);
	return __real_object_store_send(s, r);
}

static void pass_time(uint64_t ms)
{
	(void)pthread_mutex_lock(&archive->cache->lock);
	now_ms += ms;
	(void)pthread_cond_broadcast(&archive->cache->changed);
	(void)pthread_mutex_unlock(&archive->cache->lock);
}

/* The cache has its smallest size. */
static int reopen(void **state)
{
	struct fault why;

	(void)state;
	releases = true;
	archive_close(&archive);
	assert_true(archive_open(config, &archive, &why));
	hangs = releases = false;
	requests = requested_bytes = 0;
	return 0;
}

static void send_object(enum object_method method)
{
	const struct archive_name name = archive_object_name(built.object.id);
	struct object_request r = { .method = method, .name = name.text, .content = buffer_bytes(&built.stored) };

	assert_int_equal(__real_object_store_send(archive->objects, &r), OBJECT_OK);
}

static int build_object(void **state)
{
	unsigned seed = 1;
	struct fault why;
	char text[128];

	(void)snprintf(dir, sizeof(dir), "/tmp/roost-archive.XXXXXX");
	assert_non_null(mkdtemp(dir));
	(void)snprintf(text, sizeof(text), "archive_url: %s\narchive_cache_size: 0\n", dir);
	config = config_parse(bytes_of(text), "test", &why);
	(void)reopen(state);
	assert_true(archive_builder_begin(&built, archive->keys, 0, &why));
	for (size_t i = 0; i < MESSAGES; i++) {
		const size_t size = i == LARGE ? LARGE_SIZE
		                               : 1 + (size_t)rand_r(&seed) % (i % 20 == 0 ? 400000 : 30000);

		while (messages[i].n < size)
			buffer_add_u32le(&messages[i], (uint32_t)rand_r(&seed));
		archive_builder_add(&built, i + 1, buffer_bytes(&messages[i]));
	}
	archive_builder_finish(&built);
	send_object(OBJECT_PUT);
	return 0;
}

static int remove_object(void **state)
{
	struct fault why;

	(void)state;
	releases = true;
	archive_close(&archive);
	config_free(&config);
	archive_builder_fini(&built);
	for (size_t i = 0; i < MESSAGES; i++)
		buffer_fini(&messages[i]);
	return !store_remove_tree(dir, 4, &why);
}

/* Read the first UNTIL bytes of message I in pieces. */
static bool read_start(size_t i, size_t until, bool may_wait)
{
	struct archive_read r = { .object = built.object, .body = built.bodies[i], .until = until };
	struct buffer got = { 0 };
	struct fault why;
	bool ok = true;

	while (ok && got.n < until) {
		r.offset = got.n;
		r.size = until - got.n < PIECE ? until - got.n : PIECE;
		ok = archive_read(archive, &r, may_wait, &got, &why);
	}
	assert_true(bytes_equal(buffer_bytes(&got), bytes_make(messages[i].p, ok ? until : r.offset)));
	buffer_fini(&got);
	return ok;
}

static bool read_message(size_t i)
{
	return read_start(i, messages[i].n, true);
}

static void a_message_takes_one_request(void **state)
{
	for (size_t i = 0; i < MESSAGES; i += 10) {
		(void)reopen(state);
		assert_false(read_start(i, 1, false));
		assert_true(read_message(i));
		assert_true(read_start(i, messages[i].n, false));
		assert_int_equal(requests, 1);
		assert_true(requested_bytes < messages[i].n + ARCHIVE_BLOCK + 1000);
	}
}

static void the_header_of_a_large_message_takes_one_block(void **state)
{
	(void)state;
	assert_true(read_start(LARGE, 2000, true));
	assert_true(requested_bytes < ARCHIVE_BLOCK + 1000);
}

static void a_download_in_any_order_takes_less_than_a_request_per_megabyte(void **state)
{
	static const size_t strides[] = { 1, MESSAGES - 1, 37 };

	for (size_t k = 0; k < sizeof(strides) / sizeof(strides[0]); k++) {
		(void)reopen(state);
		for (size_t i = 1; i <= MESSAGES; i++)
			assert_true(read_message(i * strides[k] % MESSAGES));
		assert_in_range(requests, 1, built.object.size >> 20);
		assert_true(requested_bytes < built.object.size / 4 * 5);
	}
}

static void an_idle_cache_shrinks_to_its_size(void **state)
{
	(void)state;
	assert_true(read_message(LARGE));
	pass_time(10000);
	assert_false(read_start(LARGE, 1, false));
	assert_int_equal(archive->cache->bytes, 0);
}

static void expect_suspect(uint64_t *position)
{
	uint8_t id[ARCHIVE_ID_SIZE];

	assert_true(archive_next_suspect(archive, position, id));
	assert_memory_equal(id, built.object.id, sizeof(id));
	assert_false(archive_next_suspect(archive, position, id));
}

static void bad_bytes_are_reported_and_not_kept(void **state)
{
	uint64_t position = 0;

	(void)state;
	send_object(OBJECT_DELETE);
	assert_false(read_message(0));
	expect_suspect(&position);
	built.stored.p[ARCHIVE_HEADER_SIZE + 5] ^= 1;
	send_object(OBJECT_PUT);
	assert_false(read_message(0));
	expect_suspect(&position);
	assert_true(read_message(LARGE));
	built.stored.p[ARCHIVE_HEADER_SIZE + 5] ^= 1;
	send_object(OBJECT_PUT);
	assert_true(read_message(0));
}

static atomic_uint ended, succeeded;

static void *reader_main(void *arg)
{
	succeeded += read_message(1);
	ended++;
	return arg;
}

/* While the readers run, the time advances in steps of STEP_MS. */
static void run_readers(uint64_t step_ms)
{
	pthread_t threads[READERS];

	ended = succeeded = 0;
	for (size_t i = 0; i < READERS; i++)
		assert_true(thread_start(&threads[i], "reader", reader_main, NULL, NULL));
	while (ended < READERS || requests == 0) {
		pass_time(step_ms);
		thread_sleep_us(1000);
	}
	for (size_t i = 0; i < READERS; i++)
		(void)pthread_join(threads[i], NULL);
}

static void concurrent_readers_share_a_request(void **state)
{
	(void)state;
	run_readers(0);
	assert_int_equal(succeeded, READERS);
	assert_int_equal(requests, 1);
}

static void readers_give_up_and_recover_while_old_requests_still_hang(void **state)
{
	(void)state;
	hangs = true;
	run_readers(500);
	assert_int_equal(succeeded, 0);
	assert_true(archive->cache->is_hanging);
	hangs = false;
	pass_time(1000);
	run_readers(0);
	assert_int_equal(succeeded, READERS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_message_takes_one_request),
		cmocka_unit_test_setup(the_header_of_a_large_message_takes_one_block, reopen),
		cmocka_unit_test(a_download_in_any_order_takes_less_than_a_request_per_megabyte),
		cmocka_unit_test_setup(an_idle_cache_shrinks_to_its_size, reopen),
		cmocka_unit_test_setup(bad_bytes_are_reported_and_not_kept, reopen),
		cmocka_unit_test_setup(concurrent_readers_share_a_request, reopen),
		cmocka_unit_test_setup(readers_give_up_and_recover_while_old_requests_still_hang, reopen),
	};

	return cmocka_run_group_tests(tests, build_object, remove_object);
}
