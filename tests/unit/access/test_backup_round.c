/* test_backup_round.c - what the registry records of backups and restore tests, and when a round is repeated. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "account.h"
#include "backup_round.h"
#include "backup_test.h"
#include "txn_lib.h"

#define SERVER BYTES_LIT("a")

static struct registry_txn *txn;
static json_t *run, *job;

/* Assign the latest round to a member that has the changes up to SETTLED. */
static void assign(uint64_t settled)
{
	registry_set_text(run, "server", SERVER);
	registry_set_number(run, "attempt", json_get_number(run, "attempt") + 1);
	registry_set_number(run, "round", json_get_number(backup_round_request(txn), "round"));
	registry_set_number(run, "change", json_get_number(backup_round_request(txn), "change"));
	registry_set_number(run, "settled", settled);
	json_decref(job);
	job = json_deep_copy(run);
}

static int set_up(void **state)
{
	txn = begin_update();
	registry_set_number(registry_edit(txn, SITE_RECORDS, BYTES_LIT("changes")), "last", 10);
	run = registry_edit(txn, BACKUP_RUN_RECORDS, SERVER);
	job = NULL;
	(void)backup_round_begin(txn, false);
	assign(10);
	return 0;
}

static int tear_down(void **state)
{
	json_decref(job);
	registry_end(&txn);
	return 0;
}

/* The run has seen the change MOVE, which took a user to TARGET. Returns whether another round has begun. */
static bool finish(const char *target, int move, const char *error)
{
	json_t *outcome = json_pack("{s:i, s:{s:i}, s:s*}", "time", 1, "arrivals", target, move, "error", error);

	backup_run_finish(txn, job, outcome);
	json_decref(outcome);
	return json_get_number(backup_round_request(txn), "round") > json_get_number(job, "round");
}

static void a_move_that_a_backup_may_lack_repeats_the_round(void **state)
{
	assert_false(finish("a", 10, NULL));
	(void)backup_round_begin(txn, false);
	assign(9);
	assert_true(finish("a", 10, NULL));
	for (int repeats = 1; repeats <= 5; repeats++) {
		assert_null(json_object_get(json_object_get(run, "outcome"), "error"));
		assign(11);
		assert_int_equal(finish("b", 11, NULL), repeats < 5);
	}
	assert_non_null(json_object_get(json_object_get(run, "outcome"), "error"));
}

static void neither_a_replaced_run_nor_a_failed_one_is_a_success(void **state)
{
	registry_set_number(run, "attempt", 2);
	assert_false(finish("b", 1, NULL));
	assert_true(backup_run_is_open(run));
	assign(10);
	assert_false(finish("b", 1, "no room"));
	assert_false(backup_run_is_current(txn, job));
	assert_string_equal(json_get_text(json_object_get(run, "outcome"), "error"), "no room");
	assert_int_equal(json_get_number(run, "success"), 0);
	assert_int_equal(json_get_number(run, "stored"), 0);
}

static void a_failed_restore_test_counts_until_one_passes(void **state)
{
	static const struct backup_test_outcome outcomes[] = { { .error = "damaged" },
		                                               { .error = "down", .is_inconclusive = true },
		                                               { 0 } };

	for (size_t i = 0; i < 3; i++) {
		backup_test_record(txn, SERVER, &outcomes[i]);
		assert_false(finish("b", 1, NULL));
		assert_int_equal(registry_get(txn, BACKUP_TEST_RECORDS, SERVER) != NULL, i < 2);
		assert_int_equal(json_get_flag(backup_test_state(txn, SERVER), "verifies_all"), i < 2);
		assert_int_equal(json_get_number(backup_test_state(txn, SERVER), "passed") == 0, i < 2);
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_move_that_a_backup_may_lack_repeats_the_round),
		TEST(neither_a_replaced_run_nor_a_failed_one_is_a_success),
		TEST(a_failed_restore_test_counts_until_one_passes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
