/* test_guess_table.c - how many guesses at one name are checked, and the bounds of the table. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "guess_table.h"

#define LIMIT 20
#define HOUR_MS (GUESS_PERIOD_S * 1000ull)

static struct config *config;
static struct throttle *delays;
static struct guess_table *table;

static int open_table(void **state)
{
	struct fault why;

	config = config_parse(BYTES_LIT("\n"), "test", &why);
	delays = throttle_new(&(struct throttle_options){ .delay_ms = 500, .delay_max_ms = 15000, .trusted = config },
	                      &why);
	table = guess_table_new(delays);
	return 0;
}

static int close_table(void **state)
{
	guess_table_free(&table);
	throttle_free(&delays);
	config_free(&config);
	return 0;
}

/* Sends ten guesses a second for an hour, and returns how many are checked. */
static size_t guess_for_an_hour(struct guess g, uint64_t networks)
{
	size_t checked = 0;

	for (g.limit = LIMIT; g.now_ms < HOUR_MS; g.now_ms += 100) {
		struct guess_turn turn;

		g.network = ++g.what % networks;
		turn = guess_table_add(table, &g);
		assert_true(turn.wait_ms <= MAX_GUESS_WAIT_MS);
		checked += !turn.is_refused;
	}
	return checked;
}

static void the_guesses_of_an_hour_are_limited(void **state)
{
	assert_in_range(guess_for_an_hour((struct guess){ .name = 1 }, 1), 260, 270);
	assert_in_range(guess_for_an_hour((struct guess){ .name = 2 }, 100), 360, 370);
	assert_in_range(guess_for_an_hour((struct guess){ .name = 3 }, 1000000), 260, 270 + GUESS_NETWORKS);
	assert_in_range(guess_for_an_hour((struct guess){ .name = 4, .elsewhere = { 100, 2 } }, 1), 80, 85);
	assert_int_equal(guess_table_paced_names(table, HOUR_MS - 1), 4);
	assert_int_equal(guess_table_paced_names(table, HOUR_MS), 0);
}

static void right_and_repeated_passwords_do_not_count(void **state)
{
	const struct guess stale = { .name = 1, .what = 1, .limit = 2 }, right = { .name = 1, .limit = 2 };

	for (int i = 0; i < 5; i++) {
		assert_int_equal(guess_table_add(table, &stale).is_counted, i == 0);
		guess_table_take_back(table, &right, guess_table_add(table, &right).is_counted);
	}
	assert_int_equal(guess_table_paced_names(table, 0), 0);
	assert_false(guess_table_has_changes(table, 0));
}

static void a_flood_of_names_does_not_reset_a_count(void **state)
{
	const struct guess target = { .name = 1, .limit = LIMIT };
	struct guess_count *counts;
	size_t n;

	for (int i = 0; i < LIMIT; i++)
		(void)guess_table_add(table, &target);
	for (uint64_t i = 0; i < 8ull * MAX_GUESSED_NAMES; i++)
		(void)guess_table_add(table, &(struct guess){ .name = 2 + i / 4, .limit = LIMIT });
	assert_true(guess_table_add(table, &target).begins_pacing);
	assert_false(guess_table_add(table, &(struct guess){ .name = 2, .limit = 1 }).begins_pacing);
	counts = guess_table_export(table, 0, &n);
	assert_int_equal(n, MAX_SHARED_GUESS_COUNTS);
	assert_int_equal(counts[0].name, target.name);
	free(counts);
	assert_false(guess_table_has_changes(table, HOUR_MS - 1));
	assert_true(guess_table_has_changes(table, HOUR_MS));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_guesses_of_an_hour_are_limited, open_table, close_table),
		cmocka_unit_test_setup_teardown(right_and_repeated_passwords_do_not_count, open_table, close_table),
		cmocka_unit_test_setup_teardown(a_flood_of_names_does_not_reset_a_count, open_table, close_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
