/* test_outcome_row.c - the verdict on a service, from its users' requests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "outcome_row.h"

enum { SELECT, FETCH, APPEND };

static struct outcome_row row;
static uint64_t now_ms;

static int start_row(void **state)
{
	row = (struct outcome_row){ 0 };
	now_ms = 1000000;
	return 0;
}

static void add(uint64_t user, uint16_t kind, enum outcome outcome, uint32_t wait_ms)
{
	const struct outcome_event e = { .user = (user + 1) * 0x9e3779b97f4a7c15u >> 20,
		                         .kind = kind,
		                         .wait_ms = wait_ms,
		                         .is_write = kind == APPEND };

	outcome_row_add(&row, &e, outcome, now_ms);
}

/* Each second, each of USERS selects and fetches. The FETCH of AFFECTED in every ten has OUTCOME. */
static struct outcome_verdict run(unsigned seconds, unsigned users, unsigned affected, enum outcome outcome)
{
	for (unsigned i = 0; i < seconds * users; i++) {
		now_ms += 1000 / users;
		add(i % users, FETCH, i % users % 10 < affected ? outcome : OUTCOME_SERVED, 1);
		add(i % users, SELECT, OUTCOME_SERVED, 1);
	}
	return outcome_row_judge(&row, now_ms);
}

static void most_users_decide_on_sites_of_any_size(void **state)
{
	for (unsigned users = 10; users <= 1000; users *= 10) {
		(void)start_row(state);
		assert_int_equal(run(20, users, 0, OUTCOME_FAILED).state, OUTCOMES_OK);
		assert_int_equal(run(20, users, 3, OUTCOME_FAILED).state, OUTCOMES_PARTIAL);
		assert_true(run(5, users, 8, OUTCOME_FAILED).blames_server);
		assert_int_equal(run(2, users, 0, OUTCOME_FAILED).state, OUTCOMES_OK);
		assert_false(run(1, users, 10, OUTCOME_FAILED).blames_server);
		assert_true(run(3, users, 10, OUTCOME_FAILED).blames_server);
	}
}

static struct outcome_verdict run_with_writers(unsigned writers, unsigned failing)
{
	for (int second = 0; second < 8; second++) {
		(void)run(1, 50, 0, OUTCOME_FAILED);
		for (uint64_t user = 0; user < writers; user++)
			add(user, APPEND, user < failing ? OUTCOME_FAILED : OUTCOME_SERVED, 1);
	}
	return outcome_row_judge(&row, now_ms);
}

static void readers_do_not_outweigh_those_who_store_mail(void **state)
{
	const uint64_t began_ms = now_ms;
	struct outcome_verdict v;

	assert_false(run_with_writers(1, 1).blames_server);
	assert_false(run_with_writers(4, 2).blames_server);
	assert_true(outcome_row_has_served(&row, OUTCOME_GROUP_WRITES, began_ms, now_ms));
	assert_false(outcome_row_has_served(&row, OUTCOME_GROUP_WRITES, now_ms + 1, now_ms + 1));
	v = run_with_writers(4, 3);
	assert_true(v.blames_server);
	assert_int_equal(v.group, OUTCOME_GROUP_WRITES);
	assert_int_equal(v.state, OUTCOMES_PARTIAL);
	assert_false(outcome_row_has_served(&row, OUTCOME_GROUP_WRITES, began_ms, now_ms));
	assert_true(outcome_row_has_served(&row, OUTCOME_GROUP_ALL, began_ms, now_ms));
}

static void one_user_is_reported_only_alone_and_never_blames_the_server(void **state)
{
	for (int i = 0; i < 1000; i++, now_ms += 10)
		add(0, FETCH, OUTCOME_FAILED, 1);
	assert_int_equal(outcome_row_judge(&row, now_ms).state, OUTCOMES_FAILING);
	assert_false(outcome_row_judge(&row, now_ms).blames_server);
	assert_int_equal(outcome_row_judge(&row, now_ms + 60000).state, OUTCOMES_OK);
	add(1, FETCH, OUTCOME_SERVED, 1);
	assert_int_equal(outcome_row_judge(&row, now_ms).state, OUTCOMES_OK);
}

static void a_quiet_site_is_judged_by_its_last_users(void **state)
{
	(void)run(1, 10, 0, OUTCOME_FAILED);
	for (uint64_t user = 0; user < 5; user++) {
		now_ms += 12000;
		add(user, FETCH, OUTCOME_FAILED, 1);
		assert_int_equal(outcome_row_judge(&row, now_ms).blames_server, user == 4);
	}
}

static void limits_and_mistakes_do_not_blame_the_server(void **state)
{
	struct outcome_verdict v = run(10, 10, 10, OUTCOME_IGNORED);

	assert_int_equal(v.state, OUTCOMES_OK);
	assert_int_equal(outcome_counts_sum(&row.total), 100);
	v = run(10, 10, 10, OUTCOME_SHED);
	assert_true(v.state == OUTCOMES_FAILING && !v.blames_server);
	assert_int_equal(row.total.of[OUTCOME_FAILED], 100);
}

static void late_answers_extend_the_patience_for_a_minute(void **state)
{
	const struct outcome_event waiting = { .wait_ms = 14000 };

	assert_true(outcome_row_is_overdue(&row, &waiting, now_ms));
	add(0, FETCH, OUTCOME_SERVED, 5000);
	add(0, FETCH, OUTCOME_SERVED, 5000);
	assert_int_equal(outcome_row_judge(&row, now_ms).state, OUTCOMES_SLOW);
	assert_true(outcome_row_is_strained(&row, now_ms));
	assert_false(outcome_row_is_overdue(&row, &waiting, now_ms));
	assert_true(outcome_row_is_overdue(&row, &waiting, now_ms + 60000));
}

static void waiting_through_a_failover_is_late_but_does_not_make_the_new_master_slow(void **state)
{
	outcome_row_reset(&row, now_ms);
	for (uint64_t user = 0; user < 5; user++)
		add(user, FETCH, OUTCOME_SERVED, 9000);
	assert_int_equal(outcome_row_last_minute(&row, now_ms).of[OUTCOME_LATE], 5);
	assert_int_equal(outcome_row_judge(&row, now_ms).state, OUTCOMES_OK);
}

static void a_request_that_was_repeated_with_success_leaves_its_user_served(void **state)
{
	(void)run(3, 10, 0, OUTCOME_FAILED);
	for (uint64_t user = 0; user < 10; user++)
		add(user, FETCH, OUTCOME_UNANSWERED, 20000);
	assert_int_equal(outcome_row_judge(&row, now_ms).state, OUTCOMES_OK);
	assert_int_equal(row.total.of[OUTCOME_UNANSWERED], 10);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(most_users_decide_on_sites_of_any_size, start_row),
		cmocka_unit_test_setup(readers_do_not_outweigh_those_who_store_mail, start_row),
		cmocka_unit_test_setup(one_user_is_reported_only_alone_and_never_blames_the_server, start_row),
		cmocka_unit_test_setup(a_quiet_site_is_judged_by_its_last_users, start_row),
		cmocka_unit_test_setup(limits_and_mistakes_do_not_blame_the_server, start_row),
		cmocka_unit_test_setup(late_answers_extend_the_patience_for_a_minute, start_row),
		cmocka_unit_test_setup(waiting_through_a_failover_is_late_but_does_not_make_the_new_master_slow,
		                       start_row),
		cmocka_unit_test_setup(a_request_that_was_repeated_with_success_leaves_its_user_served, start_row),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
