/* test_copy_age.c - when a copy of the registry is behind. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "copy_age.h"

#define LEASE_END_MS 100000

static void make_current(struct copy_age *a)
{
	copy_age_connected(a);
	copy_age_renew_lease(a, LEASE_END_MS);
	copy_age_compared(a);
}

static void a_process_without_a_directory_is_never_behind(void **state)
{
	const struct copy_age a = { 0 };

	assert_false(copy_age_is_behind(&a, 0));
	assert_false(copy_age_is_behind(&a, UINT64_MAX));
}

static void a_start_waits_for_the_comparison_or_for_a_failure(void **state)
{
	struct copy_age a = { 0 };

	copy_age_missed(&a, false);
	copy_age_connecting(&a, 10);
	assert_true(copy_age_is_behind(&a, 9 + COPY_CONNECT_MS));
	assert_false(copy_age_is_behind(&a, 10 + COPY_CONNECT_MS));
	copy_age_unreachable(&a);
	assert_false(copy_age_is_behind(&a, 11));
	copy_age_connected(&a);
	copy_age_renew_lease(&a, LEASE_END_MS);
	assert_true(copy_age_is_behind(&a, 50000));
	copy_age_compared(&a);
	assert_false(copy_age_is_behind(&a, 50000));
}

static void the_oldest_unstored_batch_counts(void **state)
{
	struct copy_age a = { 0 };

	make_current(&a);
	copy_age_received(&a, 1000);
	copy_age_received(&a, 1400);
	copy_age_received(&a, 1450);
	assert_false(copy_age_is_behind(&a, 999 + COPY_MAX_LAG_MS));
	assert_true(copy_age_is_behind(&a, 1000 + COPY_MAX_LAG_MS));
	copy_age_stored(&a, 1000);
	copy_age_stored(&a, 1400);
	assert_false(copy_age_is_behind(&a, 1000 + COPY_MAX_LAG_MS));
	copy_age_unreachable(&a);
	assert_true(copy_age_is_behind(&a, 1450 + COPY_MAX_LAG_MS));
	copy_age_stored(&a, 1450);
	assert_int_equal(copy_age_lag_ms(&a, 9000), 0);
	copy_age_received(&a, 9000);
	assert_int_equal(copy_age_lag_ms(&a, 9001), 1);
	assert_int_equal(copy_age_lag_ms(&a, 8999), 0);
}

static void a_lease_outlasts_the_connection_but_not_a_freeze(void **state)
{
	struct copy_age a = { 0 };

	make_current(&a);
	assert_true(copy_age_is_behind(&a, LEASE_END_MS));
	copy_age_connecting(&a, LEASE_END_MS - 2);
	assert_false(copy_age_is_behind(&a, LEASE_END_MS - 1));
	assert_true(copy_age_is_behind(&a, LEASE_END_MS));
	copy_age_unreachable(&a);
	assert_false(copy_age_is_behind(&a, LEASE_END_MS));
}

static void input_extends_only_a_running_lease(void **state)
{
	struct copy_age a = { 0 };

	make_current(&a);
	copy_age_extend_lease(&a, LEASE_END_MS - 1, LEASE_END_MS + 10);
	copy_age_renew_lease(&a, 5); /* a late answer */
	assert_false(copy_age_is_behind(&a, LEASE_END_MS + 9));
	copy_age_extend_lease(&a, LEASE_END_MS + 10, LEASE_END_MS + 20);
	assert_true(copy_age_is_behind(&a, LEASE_END_MS + 10));
}

static void a_confirmed_change_is_owed_even_without_the_directory(void **state)
{
	struct copy_age a = { 0 };

	make_current(&a);
	copy_age_missed(&a, true);
	copy_age_missed(&a, false);
	copy_age_unreachable(&a);
	assert_true(copy_age_is_behind(&a, 1));
	make_current(&a);
	assert_false(copy_age_is_behind(&a, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_process_without_a_directory_is_never_behind),
		cmocka_unit_test(a_start_waits_for_the_comparison_or_for_a_failure),
		cmocka_unit_test(the_oldest_unstored_batch_counts),
		cmocka_unit_test(a_lease_outlasts_the_connection_but_not_a_freeze),
		cmocka_unit_test(input_extends_only_a_running_lease),
		cmocka_unit_test(a_confirmed_change_is_owed_even_without_the_directory),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
