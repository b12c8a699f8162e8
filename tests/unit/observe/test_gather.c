/* test_gather.c - when the status reads the roster again. The daemons have no address, so no request is sent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "gather.h"

struct scripted_roster {
	bool is_up, cancels;
	unsigned expected_reads, reads;
	struct gather *gather;
};

static json_t *read_roster(void *arg)
{
	struct scripted_roster *r = arg;

	r->reads++;
	if (r->cancels)
		gather_cancel(r->gather);
	return json_pack("{s:[{s:b,s:s}]}", "daemons", "up", r->is_up, "silence", "refused");
}

static void a_silent_daemon_that_is_up_causes_one_repetition_unless_cancelled(void **state)
{
	struct scripted_roster cases[] = {
		{ .is_up = false, .expected_reads = 1 },
		{ .is_up = true, .expected_reads = 2 },
		{ .is_up = true, .cancels = true, .expected_reads = 1 },
	};

	for (struct scripted_roster *r = cases; r < cases + sizeof(cases) / sizeof(*cases); r++) {
		json_t *facts;

		r->gather = gather_new();
		facts = gather_status(r->gather, read_roster, r);
		assert_non_null(facts);
		assert_int_equal(r->reads, r->expected_reads);
		json_decref(facts);
		gather_free(&r->gather);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_silent_daemon_that_is_up_causes_one_repetition_unless_cancelled),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
