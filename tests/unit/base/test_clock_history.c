/* test_clock_history.c - steps of a wall clock, and the cutoffs that follow from them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "clock_history.h"

#define START INT64_C(1800000000)
#define DAY INT64_C(86400)
#define WEEK (7 * DAY)
#define YEAR (365 * DAY)

/* SECONDS pass, and then the wall clock is set by STEP. */
static void advance(struct clock_history *h, int64_t seconds, int64_t step)
{
	(void)clock_history_observe(h, h->wall + seconds + step, h->mono + seconds);
}

static void an_excursion_into_the_future_leaves_no_trace(void **state)
{
	struct clock_history h = clock_history_begin(START, 10);

	(void)state;
	advance(&h, 100, YEAR);
	assert_int_equal(h.jump, YEAR);
	assert_int_equal(clock_history_cutoff(&h, WEEK), START + 100 - WEEK);
	advance(&h, 5, -YEAR + 1);
	assert_int_equal(h.jump, 0);
	assert_int_equal(clock_history_cutoff(&h, WEEK), h.wall - WEEK);
}

static void a_reboot_is_a_jump_only_after_a_long_gap_or_backwards(void **state)
{
	static const struct {
		int64_t gap, jump;
	} rows[] = { { 0, 0 }, { 3600, 0 }, { -30, 0 }, { -3600, -3600 }, { 2 * DAY, 2 * DAY } };

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct clock_history h = clock_history_begin(START, 5000);

		clock_history_reboot(&h, START + rows[i].gap, 20);
		assert_int_equal(h.jump, rows[i].jump);
		assert_true(clock_history_cutoff(&h, 600) <= START - 600);
	}
}

static void only_a_steady_peer_that_is_older_than_the_jump_confirms_it(void **state)
{
	struct clock_history h = clock_history_begin(START - YEAR, 0), steady = clock_history_begin(START, 0);
	struct clock_history same_host = h, wrong = h, fresh = clock_history_begin(START + 100, 100);

	(void)state;
	advance(&h, 100, YEAR);
	advance(&same_host, 100, YEAR);
	advance(&steady, 100, 0);
	advance(&wrong, 100, 0);
	assert_true(clock_history_is_confirmed_by(&h, &steady));
	assert_false(clock_history_is_confirmed_by(&h, &same_host));
	assert_false(clock_history_is_confirmed_by(&h, &wrong));
	assert_false(clock_history_is_confirmed_by(&h, &fresh));
}

static void no_stamp_expires_early_whatever_the_steps(void **state)
{
	enum { HOURS = 400 };
	uint64_t random = 1;

	(void)state;
	for (int run = 0; run < 20; run++) {
		struct clock_history h = clock_history_begin(START, 0);
		int64_t stamps[HOURS];

		for (int now = 0; now < HOURS; now++) {
			random = random * UINT64_C(6364136223846793005) + 1442695040888963407;
			advance(&h, 3600, random >> 62 == 0 ? ((int64_t)(random >> 32 & 0xff) - 100) * DAY : 0);
			stamps[now] = h.wall;
			for (int then = now > 167 ? now - 167 : 0; then <= now; then++)
				assert_true(stamps[then] >= clock_history_cutoff(&h, WEEK));
		}
		advance(&h, WEEK + 1, 0);
		assert_int_equal(clock_history_cutoff(&h, WEEK), h.wall - WEEK);
	}
}

static void the_text_form_is_read_back_and_bad_text_is_refused(void **state)
{
	static const char *const bad[] = {
		"", "1 2 3", "1 2 3 4 5 6 x", "1 2 3 4 5 6 7 8", "1 2 3 - 5 6 7", "99999999999999999999 2 3 4 5 6 7"
	};
	struct clock_history h = clock_history_begin(START, 0), copy;
	struct buffer text = { 0 };

	(void)state;
	advance(&h, 10, -YEAR);
	advance(&h, 10, DAY);
	clock_history_write(&h, &text);
	assert_true(clock_history_read(buffer_bytes(&text), &copy));
	assert_int_equal(copy.jump, DAY - YEAR);
	assert_int_equal(clock_history_cutoff(&copy, WEEK), h.wall - WEEK - DAY);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_false(clock_history_read(bytes_of(bad[i]), &copy));
	buffer_fini(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_excursion_into_the_future_leaves_no_trace),
		cmocka_unit_test(a_reboot_is_a_jump_only_after_a_long_gap_or_backwards),
		cmocka_unit_test(only_a_steady_peer_that_is_older_than_the_jump_confirms_it),
		cmocka_unit_test(no_stamp_expires_early_whatever_the_steps),
		cmocka_unit_test(the_text_form_is_read_back_and_bad_text_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
