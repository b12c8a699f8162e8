/* test_kv_erase.c - deleted records leave the file, and the others stay, beside a writer and readers. */
#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "file.h"
#include "kv_copy.h"
#include "kv_erase.h"
#include "thread.h"

#define RECORDS 2000
#define MAX_VALUE 9000
#define SECRET "@secret@"
#define PUBLIC "-public-"

static char dir[] = "/tmp/roost-test-erase.XXXXXX", path[64];
static const char *const tables[] = { "one" };
static atomic_bool never;
static struct kv *kv;

static struct bytes key_of(unsigned i, uint8_t key[16])
{
	return bytes_make(key, (size_t)snprintf((char *)key, 16, "%05u", i));
}

/* Most values share a page, and some have several. */
static struct bytes value_of(unsigned i, const char *word, uint8_t value[MAX_VALUE])
{
	const size_t n = i % 16 < 2 ? 2000 + i * 37 % (MAX_VALUE - 2000) : 16 + i * 37 % 400;

	for (size_t at = 0; at < n; at++)
		value[at] = (uint8_t)word[at % 8];
	return bytes_make(value, n);
}

/* Write every other record from FIRST up to END; without a WORD, delete them. */
static bool change(unsigned first, unsigned end, const char *word)
{
	struct kv_txn *t = kv_write(kv, NULL);
	uint8_t key[16], value[MAX_VALUE];

	for (unsigned i = first; i < end; i += 2)
		(void)(word == NULL ? kv_del(t, 0, key_of(i, key))
		                    : kv_put(t, 0, key_of(i, key), value_of(i, word, value)));
	return kv_commit(&t, NULL);
}

static void check_records(struct kv_txn *t, unsigned first, const char *word)
{
	uint8_t key[16], value[MAX_VALUE];
	struct bytes got;

	for (unsigned i = first; i < RECORDS; i += 2) {
		assert_int_equal(kv_get(t, 0, key_of(i, key), &got), KV_OK);
		assert_true(bytes_equal(got, value_of(i, word, value)));
	}
}

static bool file_has_secret(void)
{
	struct buffer file = { 0 };
	bool has;

	assert_true(file_read_all(path, 1u << 30, &file, NULL, NULL));
	has = memmem(file.p, file.n, SECRET, 8) != NULL;
	buffer_fini(&file);
	return has;
}

static void assert_only_public_is_left(void)
{
	struct kv_txn *t = kv_read(kv, NULL);

	assert_false(file_has_secret());
	check_records(t, 0, PUBLIC);
	kv_end(&t);
}

static int open_filled(void **state)
{
	(void)state;
	kv = kv_open(dir, 1u << 30, tables, 1, false, false, NULL);
	return kv != NULL && change(0, RECORDS, PUBLIC) && change(1, RECORDS, SECRET) ? 0 : -1;
}

static int close_and_remove(void **state)
{
	(void)state;
	kv_close(&kv);
	kv_copy_discard(dir);
	return 0;
}

static void deleted_records_do_not_return(void **state)
{
	(void)state;
	assert_true(change(1, RECORDS, NULL) && file_has_secret());
	assert_true(kv_erase(kv, false, &never, NULL));
	assert_only_public_is_left();
	/* A large transaction uses all of LMDB's buffers. */
	assert_true(change(0, RECORDS, PUBLIC) && change(1, RECORDS, PUBLIC));
	assert_only_public_is_left();
}

static void a_small_file_gets_few_buffers(void **state)
{
	size_t before;

	(void)state;
	assert_non_null(kv = kv_open(dir, 1u << 30, tables, 1, false, false, NULL));
	assert_true(change(0, 100, PUBLIC) && change(1, 100, SECRET) && change(1, 100, NULL));
	before = mallinfo2().uordblks;
	assert_true(kv_erase(kv, false, &never, NULL));
	assert_true(mallinfo2().uordblks < before + 200 * (size_t)sysconf(_SC_PAGESIZE));
	assert_true(change(0, 200, PUBLIC) && change(1, 200, PUBLIC));
	assert_false(file_has_secret());
}

static void reader_keeps_its_pages(void **state)
{
	struct kv_txn *old = kv_read(kv, NULL);
	struct fault why;

	(void)state;
	assert_true(change(1, RECORDS, NULL));
	assert_false(kv_erase(kv, true, &never, &why));
	assert_int_equal(why.kind, FAULT_TRANSIENT);
	/* Trimming starts without waiting for the reader. */
	assert_false(kv_trim(kv, 4096, &never, NULL));
	check_records(old, 1, SECRET);
	kv_end(&old);
	assert_true(kv_erase(kv, true, &never, NULL));
	assert_only_public_is_left();
}

static void *keep_writing(void *is_done)
{
	for (unsigned i = 0; !atomic_load((atomic_bool *)is_done); i = (i + 74) % (RECORDS - 20)) {
		if (!change(i, i + 20, PUBLIC))
			abort();
	}
	return NULL;
}

static void writer_continues_meanwhile(void **state)
{
	atomic_bool is_done = false;
	pthread_t writer;

	(void)state;
	for (int round = 0; round < 4; round++) {
		assert_true(change(1, RECORDS, SECRET) && change(1, RECORDS, NULL));
		atomic_store(&is_done, false);
		assert_true(thread_start(&writer, "writer", keep_writing, &is_done, NULL));
		assert_true(kv_erase(kv, round % 2 == 0, &never, NULL));
		atomic_store(&is_done, true);
		(void)pthread_join(writer, NULL);
		assert_only_public_is_left();
	}
}

static uint64_t allocated_bytes(void)
{
	struct stat file;

	assert_int_equal(stat(path, &file), 0);
	return (uint64_t)file.st_blocks * 512;
}

static void trimming_releases_many_free_pages(void **state)
{
	uint64_t before;

	(void)state;
	assert_true(change(1, RECORDS, NULL) && change(RECORDS / 10, RECORDS, NULL));
	before = allocated_bytes();
	assert_true(kv_trim(kv, before, &never, NULL));
	assert_int_equal(allocated_bytes(), before);
	assert_true(kv_trim(kv, 4096, &never, NULL));
	assert_true(allocated_bytes() < before / 4);
}

static void stop_ends_the_wait_for_the_writer(void **state)
{
	const atomic_bool is_stopping = true;
	struct kv_txn *t = kv_write(kv, NULL);

	(void)state;
	assert_false(kv_erase(kv, false, &is_stopping, NULL));
	kv_end(&t);
	assert_true(change(1, RECORDS, NULL));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(deleted_records_do_not_return, open_filled, close_and_remove),
		cmocka_unit_test_teardown(a_small_file_gets_few_buffers, close_and_remove),
		cmocka_unit_test_setup_teardown(reader_keeps_its_pages, open_filled, close_and_remove),
		cmocka_unit_test_setup_teardown(writer_continues_meanwhile, open_filled, close_and_remove),
		cmocka_unit_test_setup_teardown(trimming_releases_many_free_pages, open_filled, close_and_remove),
		cmocka_unit_test_setup_teardown(stop_ends_the_wait_for_the_writer, open_filled, close_and_remove),
	};

	if (mkdtemp(dir) == NULL)
		return 1;
	(void)snprintf(path, sizeof(path), "%s/data.mdb", dir);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
