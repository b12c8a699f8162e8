/* test_backoff.c - pauses between tries, and what is logged of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "backoff.h"

/* Tries of what fails at once, from START for MS. */
static unsigned tries_within(struct backoff *b, uint64_t start, uint64_t ms)
{
	uint64_t now = start;
	unsigned n = 0;

	for (; now < start + ms; n++)
		now += backoff_failed(b, now);
	return n;
}

static void who_comes_back_is_met_soon_after_whatever_time_it_was_away(void **state)
{
	static const uint64_t away[] = { 5, 40, 300, 1000, 4000, 60000 };

	(void)state;
	for (size_t i = 0; i < sizeof(away) / sizeof(away[0]); i++) {
		struct backoff b;
		uint64_t now = 1000;

		backoff_init(&b, 2, 2000);
		while (now < 1000 + away[i])
			now += backoff_failed(&b, now);
		assert_true(now - 1000 - away[i] <= (away[i] / 4 > 2 ? away[i] / 4 : 2));
		assert_true(now - 1000 - away[i] <= 2000);
	}
}

static void who_stays_away_is_asked_seldom(void **state)
{
	struct backoff b;

	(void)state;
	backoff_init(&b, 2, 2000);
	assert_true(tries_within(&b, 1000, 10000) < 60);
	/* 60 s at three quarters of 2 s each are 40 tries. */
	assert_in_range(tries_within(&b, 11000, 60000), 30, 41);
}

static void success_that_did_not_last_changes_nothing(void **state)
{
	struct backoff b;
	uint64_t now = 1000;
	unsigned n = 0;

	(void)state;
	backoff_init(&b, 2, 2000);
	/* It accepts each connection and ends it 5 ms later. */
	for (; now < 61000; n++) {
		backoff_worked(&b, now);
		now += 5;
		now += backoff_failed(&b, now);
	}
	assert_true(n < 110);
}

static void success_that_lasted_begins_again(void **state)
{
	struct backoff b;

	(void)state;
	backoff_init(&b, 2, 2000);
	(void)tries_within(&b, 1000, 60000);
	backoff_worked(&b, 70000);
	assert_int_equal(backoff_failed(&b, 72000), 2);
	(void)tries_within(&b, 72002, 60000);
	backoff_reset(&b);
	assert_int_equal(backoff_failed(&b, 140000), 2);
}

static void a_reason_is_told_once_and_then_counted(void **state)
{
	struct backoff b;
	uint64_t times = 0;
	unsigned lines = 0, counted = 0;

	(void)state;
	backoff_init(&b, 2, 2000);
	assert_true(backoff_tells(&b, "refused", 1000, &times));
	assert_int_equal(times, 1);
	/* Another address fails in another way, in turn. */
	assert_true(backoff_tells(&b, "silent", 1001, &times));
	for (uint64_t now = 2000; now < 24ull * 3600 * 1000; now += 2000) {
		if (backoff_tells(&b, "refused", now, &times)) {
			lines++;
			counted += (unsigned)times;
		}
		assert_true(!backoff_tells(&b, "silent", now, &times) || times > 1);
	}
	assert_in_range(lines, 24, 32);
	assert_in_range(counted, 41000, 43200);
	backoff_reset(&b);
	assert_true(backoff_tells(&b, "refused", 25ull * 3600 * 1000, &times));
	assert_int_equal(times, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_comes_back_is_met_soon_after_whatever_time_it_was_away),
		cmocka_unit_test(who_stays_away_is_asked_seldom),
		cmocka_unit_test(success_that_did_not_last_changes_nothing),
		cmocka_unit_test(success_that_lasted_begins_again),
		cmocka_unit_test(a_reason_is_told_once_and_then_counted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
