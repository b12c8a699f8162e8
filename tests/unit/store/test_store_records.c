/* test_store_records.c - the table of the store's own records is complete, and each name finds its row. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "store_records.h"

static void test_no_row_omits_a_column(void **state)
{
	(void)state;
	for (size_t kind = 0; kind < RECORD_KINDS; kind++) {
		const struct record_rules *r = &record_table[kind];

		assert_non_null(r->user);
		assert_int_not_equal(r->is_prefix, 0);
		assert_int_not_equal(r->is_limited, 0);
		assert_int_not_equal(r->on_full_disk, 0);
		assert_int_not_equal(r->follows_renamed_inbox, 0);
		assert_int_not_equal(r->is_salvaged, 0);
		assert_int_not_equal(r->is_dumped, 0);
		assert_int_not_equal(r->is_prefetched, 0);
		assert_int_not_equal(r->in_move, 0);
		assert_int_not_equal(r->at_cyrus, 0);
		assert_int_not_equal(r->in_restore, 0);
		assert_true(r->at_cyrus != RECORD_LOST || r->description != NULL);
	}
}

static void test_no_row_hides_another(void **state)
{
	(void)state;
	for (size_t kind = 0; kind < RECORD_KINDS; kind++)
		assert_int_equal(record_kind_of(bytes_of(record_table[kind].user)), kind);
}

static void test_only_prefixes_match_longer_names(void **state)
{
	(void)state;
	assert_int_equal(record_kind_of(BYTES_LIT("-jmap-Identity")), RECORD_JMAP);
	assert_int_equal(record_kind_of(BYTES_LIT("-account-registry:3ff")), RECORD_REGISTRY);
	assert_int_equal(record_kind_of(BYTES_LIT("-import-seen:ann")), RECORD_IMPORT);
	assert_int_equal(record_kind_of(BYTES_LIT("-sieves")), RECORD_OF_CLIENT);
	assert_int_equal(record_kind_of(BYTES_LIT("sieve")), RECORD_OF_CLIENT);
	assert_int_equal(record_kind_of(BYTES_NONE), RECORD_OF_CLIENT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_no_row_omits_a_column),
		cmocka_unit_test(test_no_row_hides_another),
		cmocka_unit_test(test_only_prefixes_match_longer_names),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
