/* test_crash_records.c - which inputs the list of crashes leaves out, and for how long. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "crash_records.h"

#define HOUR 3600
#define DAY (24 * HOUR)
#define START (1000 * DAY)

/* A crash at START in the input INNER of the given KIND, within the command "search". */
static void add_crash(json_t *list, unsigned number, const char *kind, const char *inner)
{
	json_t *crashes;
	char id[16];

	(void)snprintf(id, sizeof(id), "%u", number);
	crashes = json_pack("[{s:s, s:i, s:[{s:s, s:s}, {s:s, s:s}]}]", "id", id, "time", START, "inputs", "id", inner,
	                    "kind", kind, "id", "search", "kind", "command");
	crash_list_merge(list, crashes, START);
	json_decref(crashes);
}

static bool is_left_out(json_t *list, const char *id, uint64_t age)
{
	json_t *suspects, *suspect;
	bool is = false;
	size_t i;

	crash_list_merge(list, NULL, START + age);
	suspects = crash_list_suspects(list, START + age);
	json_array_foreach (suspects, i, suspect) {
		if (strcmp(json_get_text(suspect, "id"), id) == 0)
			is = json_get_flag(suspect, "left_out");
	}
	json_decref(suspects);
	return is;
}

static void a_crash_that_is_reported_twice_counts_once(void **state)
{
	json_t *list = json_array();

	add_crash(list, 1, "message", "a");
	add_crash(list, 1, "message", "a");
	assert_false(is_left_out(list, "a", 0));
	add_crash(list, 2, "message", "a");
	assert_true(is_left_out(list, "a", 0));
	assert_false(is_left_out(list, "search", 0));
	json_decref(list);
}

static void an_enclosing_command_is_left_out_later_and_briefly(void **state)
{
	json_t *list = json_array();

	add_crash(list, 1, "message", "a");
	add_crash(list, 2, "message", "b");
	add_crash(list, 3, "message", "c");
	assert_true(is_left_out(list, "search", HOUR - 1));
	assert_false(is_left_out(list, "search", HOUR));
	json_decref(list);
}

static void a_script_is_tried_again_sooner_than_a_message(void **state)
{
	json_t *list = json_array();

	add_crash(list, 1, "message", "a");
	add_crash(list, 2, "message", "a");
	add_crash(list, 3, "script", "b");
	add_crash(list, 4, "script", "b");
	assert_true(is_left_out(list, "b", DAY - 1));
	assert_false(is_left_out(list, "b", DAY));
	assert_true(is_left_out(list, "a", 30 * DAY - 1));
	assert_false(is_left_out(list, "a", 30 * DAY));
	json_decref(list);
}

static void a_full_list_keeps_the_messages_that_are_left_out(void **state)
{
	json_t *list = json_array();
	char name[2000];

	add_crash(list, 1, "message", "a");
	add_crash(list, 2, "message", "a");
	for (unsigned i = 3; i < 70; i++) {
		(void)snprintf(name, sizeof(name), "%01900u", i);
		add_crash(list, i, "message", name);
	}
	assert_true(json_array_size(list) < 60);
	assert_true(is_left_out(list, "a", 0));
	json_decref(list);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_crash_that_is_reported_twice_counts_once),
		cmocka_unit_test(an_enclosing_command_is_left_out_later_and_briefly),
		cmocka_unit_test(a_script_is_tried_again_sooner_than_a_message),
		cmocka_unit_test(a_full_list_keeps_the_messages_that_are_left_out),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
