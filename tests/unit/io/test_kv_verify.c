/* test_kv_verify.c - a flipped bit in a key or a value never yields a wrong answer, and is found by a complete check.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "file.h"
#include "kv_copy.h"
#include "kv_verify.h"

#define MAP_SIZE (16u << 20)
#define RECORDS 120
#define LONG_RECORD 77

static const char *const tables[] = { "records", "numbers" };
static char dir[128], data[160];
static struct fault why;

struct sample {
	char key[16], between[16], value[6000];
	size_t size;
};

static struct sample sample_of(unsigned i)
{
	struct sample s = { .size = i == LONG_RECORD ? sizeof(s.value) : 100 };

	(void)snprintf(s.key, sizeof(s.key), "key-%04u", 2 * i + 1);
	(void)snprintf(s.between, sizeof(s.between), "key-%04u", 2 * i);
	memset(s.value, '.', s.size);
	(void)snprintf(s.value + s.size - 16, 16, "value-%04u", i);
	return s;
}

static void fill(struct kv *kv)
{
	struct kv_txn *t = kv_write(kv, &why);

	for (unsigned i = 0; i < RECORDS; i++) {
		const struct sample s = sample_of(i);

		assert_int_equal(kv_put(t, 0, bytes_of(s.key), bytes_make(s.value, s.size)), KV_OK);
	}
	assert_true(kv_commit(&t, &why));
}

/* Look up each record in every way. Returns the number of lookups that have failed; the others must be right. */
static unsigned count_failures(struct kv *kv)
{
	unsigned failures = 0;

	for (unsigned n = 0; n < 3 * RECORDS; n++) {
		const struct sample s = sample_of(n / 3);
		struct kv_txn *t = kv_read(kv, &why);
		struct bytes key = bytes_of(s.key), value = BYTES_NONE;
		struct kv_cursor *c = NULL;

		if (n % 3 == 0)
			(void)kv_get(t, 0, key, &value);
		else if (n % 3 == 1)
			(void)kv_get_from(t, 0, bytes_of(s.between), &key, &value);
		else
			c = kv_seek(t, 0, bytes_of(s.between), &key, &value);
		if (kv_has_failed(t))
			failures++;
		else
			assert_true(bytes_equal_str(key, s.key) && bytes_equal(value, bytes_make(s.value, s.size)));
		kv_cursor_end(&c);
		kv_end(&t);
	}
	return failures;
}

/* Flip BIT in the last byte of the occurrence of TEXT with that NUMBER. False: there is none. */
static bool flip(const char *text, unsigned number, unsigned bit)
{
	const size_t length = strlen(text);
	struct buffer all = { 0 };
	const uint8_t *at;

	assert_true(file_read_all(data, MAP_SIZE, &all, NULL, &why));
	at = memmem(all.p, all.n, text, length);
	while (at != NULL && number-- > 0)
		at = memmem(at + 1, all.n - (size_t)(at + 1 - all.p), text, length);
	if (at != NULL) {
		const uint8_t flipped = (uint8_t)(at[length - 1] ^ 1u << bit);
		int fd = open(data, O_WRONLY);

		assert_int_equal(pwrite(fd, &flipped, 1, (at - all.p) + (off_t)length - 1), 1);
		file_close(&fd);
	}
	buffer_fini(&all);
	return at != NULL;
}

static void put_back(const struct buffer *content)
{
	int fd = open(data, O_WRONLY);

	assert_int_equal(pwrite(fd, content->p, content->n, 0), content->n);
	file_close(&fd);
}

static struct kv *open_checked(void)
{
	struct kv *kv = kv_open_with_checksums(dir, MAP_SIZE, tables, 2, &why);

	assert_non_null(kv);
	return kv;
}

static struct kv *open_summed(void)
{
	const struct kv_sum sum = { 1, BYTES_LIT("sum"), MAP_SIZE };
	struct kv *kv = kv_open_shared(dir, MAP_SIZE, tables, 2, &sum, &why);

	assert_non_null(kv);
	return kv;
}

static size_t count_and_close(struct kv *kv)
{
	struct kv_txn *t = kv_read(kv, &why);
	const size_t count = kv_count(t, 0);

	kv_end(&t);
	kv_close(&kv);
	return count;
}

/* A key that occurs twice also separates two pages. A reader reports damage without ending the process. */
static void no_lookup_is_wrong_after_a_flip(void **state)
{
	struct kv *kv = open_checked();
	struct buffer content = { 0 };
	unsigned separators = 0;

	(void)state;
	fill(kv);
	kv_close(&kv);
	assert_true(file_read_all(data, MAP_SIZE, &content, NULL, &why));
	assert_non_null(kv = kv_open(dir, MAP_SIZE, tables, 2, false, true, &why));
	assert_int_equal(count_failures(kv), 0);
	for (unsigned i = 0; i < RECORDS; i++) {
		const struct sample s = sample_of(i);

		for (unsigned number = 0; flip(s.key, number, (i + number) % 8); number++) {
			(void)count_failures(kv);
			separators += number > 0;
			put_back(&content);
		}
	}
	assert_true(separators > 0);
	for (unsigned i = 0; i < RECORDS; i += 11) {
		const struct sample s = sample_of(i);

		/* A page that was split keeps stale copies. */
		while (flip(s.value + s.size - 16, 0, i % 8))
			;
		assert_int_equal(count_failures(kv), 3);
		assert_false(kv_verify(kv, &why));
		put_back(&content);
	}
	assert_true(kv_verify(kv, &why));
	kv_close(&kv);
	buffer_fini(&content);
}

static void a_file_of_an_earlier_release_is_converted(void **state)
{
	struct kv *kv = kv_open(dir, MAP_SIZE, tables, 2, false, false, &why);
	struct kv_position at = { 0 };
	unsigned steps = 0;

	(void)state;
	fill(kv);
	kv_close(&kv);
	kv = open_checked();
	assert_int_equal(count_failures(kv), 0);
	while (kv_verify_part(kv, &at, 1000) > 0)
		steps++;
	assert_in_range(steps, 10, 20);
	buffer_fini(&at.key);
	kv_close(&kv);
	assert_true(flip("value-0077", 0, 0));
	assert_int_equal(count_and_close(open_checked()), 0);
}

static void a_sum_follows_all_changes(void **state)
{
	struct kv *kv = open_summed();
	struct kv_txn *t;

	(void)state;
	fill(kv);
	t = kv_write(kv, &why);
	assert_int_equal(kv_clear(t, 0), KV_OK);
	assert_true(kv_commit(&t, &why) && kv_verify(kv, &why));
	fill(kv);
	t = kv_write(kv, &why);
	assert_int_equal(kv_del(t, 0, BYTES_LIT("key-0001")), KV_OK);
	assert_int_equal(kv_put(t, 0, BYTES_LIT("key-0003"), BYTES_LIT("replaced")), KV_OK);
	assert_true(kv_commit(&t, &why));
	kv_close(&kv);
	assert_int_equal(count_and_close(open_summed()), RECORDS - 1);
	assert_true(flip("replaced", 0, 3));
	assert_int_equal(count_and_close(open_summed()), 0);
}

static void changes_of_an_earlier_release_are_no_damage(void **state)
{
	struct kv *kv = open_summed();

	(void)state;
	kv_close(&kv);
	kv = kv_open(dir, MAP_SIZE, tables, 2, false, false, &why);
	fill(kv);
	kv_close(&kv);
	assert_int_equal(count_and_close(open_summed()), RECORDS);
	assert_true(flip("value-0077", 0, 0));
	assert_int_equal(count_and_close(open_summed()), 0);
}

static void a_sum_includes_the_stamps(void **state)
{
	const struct kv_sum sum = { 1, BYTES_LIT("sum"), MAP_SIZE };

	(void)state;
	for (int i = 0; i < 3; i++) {
		struct kv *kv = kv_open(dir, MAP_SIZE, tables, 2, false, false, &why);

		kv_stamp_commits(kv, 1, BYTES_LIT("stamp"));
		assert_true(kv_keep_sum(kv, &sum, &why));
		if (i > 0)
			fill(kv);
		kv_close(&kv);
	}
}

static struct kv *open_large_copy(bool expects_whole)
{
	const struct kv_sum sum = { 1, BYTES_LIT("sum"), .max_bytes = 1 };
	bool is_whole;
	struct kv *kv = kv_copy_open(dir, MAP_SIZE, tables, 2, &sum, BYTES_LIT("stamp"), &is_whole, &why);

	assert_non_null(kv);
	assert_int_equal(is_whole, expects_whole);
	return kv;
}

static void a_large_copy_is_verified_unless_it_was_closed_in_order(void **state)
{
	struct kv *kv = open_large_copy(false);

	fill(kv);
	kv_close(&kv);
	assert_true(kv_copy_mark(dir, false, &why));
	assert_int_equal(count_and_close(open_large_copy(true)), RECORDS);
	assert_true(flip("value-0077", 0, 0) && kv_copy_mark(dir, true, &why));
	assert_int_equal(count_and_close(open_large_copy(true)), RECORDS);
	/* Opening it has replaced the mark. */
	assert_int_equal(count_and_close(open_large_copy(false)), 0);
}

static int make_dir(void **state)
{
	const char *parent = getenv("TMPDIR");

	(void)state;
	(void)snprintf(dir, sizeof(dir), "%s/roost-kv-verify.XXXXXX", parent != NULL ? parent : "/tmp");
	if (mkdtemp(dir) == NULL)
		return -1;
	(void)snprintf(data, sizeof(data), "%s/data.mdb", dir);
	return 0;
}

static int remove_dir(void **state)
{
	static const char *const names[] = { "complete", "data.mdb", "data.mdb.damaged", "lock.mdb", "reserve" };

	(void)state;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		char path[160];

		(void)snprintf(path, sizeof(path), "%s/%s", dir, names[i]);
		(void)unlink(path);
	}
	return rmdir(dir);
}

static void a_shared_file_that_was_cut_short_at_its_creation_is_no_damage(void **state)
{
	const struct kv_sum sum = { 1, BYTES_LIT("sum"), MAP_SIZE };
	struct kv *kv = open_summed(); /* the limit must not hit the file of locks */
	struct rlimit was, small;
	char aside[sizeof(data) + 16];

	(void)state;
	kv_close(&kv);
	assert_int_equal(unlink(data), 0);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &was), 0);
	small = (struct rlimit){ .rlim_cur = 4096, .rlim_max = was.rlim_max };
	(void)signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
	kv = kv_open_shared(dir, MAP_SIZE, tables, 2, &sum, &why);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &was), 0);
	assert_null(kv);
	assert_int_equal(count_and_close(open_summed()), 0);
	(void)snprintf(aside, sizeof(aside), "%s.damaged", data);
	assert_int_not_equal(access(aside, F_OK), 0);
}

static void a_long_value_that_has_shrunk_is_no_damage(void **state)
{
	static const uint8_t value[20000];

	for (size_t size = 1000; size < sizeof(value); size += 2000) {
		struct kv *kv = kv_open(dir, MAP_SIZE, tables, 2, true, false, &why);
		struct kv_txn *t;

		assert_non_null(kv);
		t = kv_write(kv, &why);
		assert_int_equal(kv_put(t, 0, BYTES_LIT("key"), bytes_make(value, sizeof(value))), KV_OK);
		assert_int_equal(kv_put(t, 0, BYTES_LIT("key"), bytes_make(value, size)), KV_OK);
		assert_true(kv_commit(&t, &why));
		kv_close(&kv);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_long_value_that_has_shrunk_is_no_damage, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(no_lookup_is_wrong_after_a_flip, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_file_of_an_earlier_release_is_converted, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_large_copy_is_verified_unless_it_was_closed_in_order, make_dir,
		                                remove_dir),
		cmocka_unit_test_setup_teardown(a_sum_follows_all_changes, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_sum_includes_the_stamps, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(changes_of_an_earlier_release_are_no_damage, make_dir, remove_dir),
		cmocka_unit_test_setup_teardown(a_shared_file_that_was_cut_short_at_its_creation_is_no_damage, make_dir,
		                                remove_dir),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
