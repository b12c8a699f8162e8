/* test_cyrus_files.c - the files of a dump. Those that Cyrus itself writes are in tests/interop. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cyrus_files.h"

#define HEADER CYRUS_MAGIC "Cyrus mailbox header\n\n\n"

static struct arena arena;
static struct fault why;

static void put(uint8_t *at, uint64_t word)
{
	for (int i = 0; i < 4; i++)
		at[i] = (uint8_t)(word >> (24 - 8 * i));
}

static void keywords_keep_their_bits(void **state)
{
	const char *const forms[] = { HEADER "root\tid\na  c \nann\tlr\t\n", HEADER "%(I id A %(ann lr) U (a NIL c))" };
	struct cyrus_header h;

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		assert_true(cyrus_header_read(bytes_of(forms[i]), &arena, &h, &why));
		assert_true(bytes_equal_str(h.unique_id, "id") && bytes_equal_str(h.acl, "ann\tlr\t"));
		assert_true(h.keywords[1].n == 0 && bytes_equal_str(h.keywords[2], "c"));
		for (size_t n = 0; n < strlen(forms[i]); n++)
			assert_false(cyrus_header_read(bytes_make(forms[i], n), &arena, &h, &why));
	}
}

static void check_index(uint32_t version, uint32_t head, uint32_t record, size_t modseq_at)
{
	uint8_t b[400] = { 0 };
	const struct bytes file = bytes_make(b, head + record);
	struct cyrus_index x;

	put(b + 8, version);
	put(b + 12, head);
	put(b + 16, record);
	put(b + 20, 1);
	put(b + (version == 20 ? 88 : 28), 9);
	put(b + (version >= 19 ? 64 : 60), CYRUS_OPTION_SHARED_SEEN);
	put(b + (version >= 19 ? 76 : 72), 56);
	put(b + head, 7);
	put(b + head + modseq_at + 4, 55);
	if (version >= 12) {
		put(b + head - 4, cyrus_crc(bytes_make(b, head - 4)));
		put(b + file.n - 4, cyrus_crc(bytes_make(b + head, record - 4)));
	}
	assert_true(cyrus_index_read(file, BYTES_NONE, &arena, &x, &why));
	assert_true(x.count == 1 && x.last_uid == 9 && x.records[0].uid == 7);
	assert_int_equal(x.records[0].modseq, version >= 8 ? 55 : 0);
	assert_int_equal(x.highestmodseq, version >= 8 ? 56 : 0);
	assert_int_equal(x.options, CYRUS_OPTION_SHARED_SEEN);
	assert_true(version >= 12 || !cyrus_index_read(file, file, &arena, &x, &why));
	for (size_t n = 0; n < file.n; n++) {
		assert_false(cyrus_index_read(bytes_make(b, n), BYTES_NONE, &arena, &x, &why));
		b[n] ^= 0x80;
		assert_true(version < 12 || !cyrus_index_read(file, BYTES_NONE, &arena, &x, &why));
		b[n] ^= 0x80;
	}
}

static void an_index_is_read_only_if_intact(void **state)
{
	(void)state;
	check_index(6, 76, 60, 72);
	check_index(8, 92, 80, 72);
	check_index(10, 96, 88, 80);
	check_index(12, 128, 96, 80);
	check_index(17, 160, 112, 80);
	check_index(19, 160, 112, 80);
	check_index(20, 192, 144, 80);
}

static void a_skiplist_in_a_circle_is_refused(void **state)
{
	const uint32_t words[] = { 257, 0, 0, 64, 1, 1, 'k' << 24, 1, 'v' << 24, 0 };
	uint8_t b[88] = CYRUS_MAGIC "skiplist file";
	struct cyrus_db db;

	(void)state;
	put(b + 20, 1);
	for (size_t i = 0; i < 10; i++)
		put(b + 48 + 4 * i, words[i]);
	assert_true(cyrus_db_read(bytes_make(b, sizeof(b)), &arena, &db, &why));
	assert_true(db.count == 1 && bytes_equal_str(db.at[0].key, "k") && bytes_equal_str(db.at[0].value, "v"));
	put(b + 84, 64);
	assert_false(cyrus_db_read(bytes_make(b, sizeof(b)), &arena, &db, &why));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(keywords_keep_their_bits),
		cmocka_unit_test(an_index_is_read_only_if_intact),
		cmocka_unit_test(a_skiplist_in_a_circle_is_refused),
	};
	const int failed = cmocka_run_group_tests(tests, NULL, NULL);

	arena_fini(&arena);
	return failed;
}
