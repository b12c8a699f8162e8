/* test_outcome_trend.c - the states that are reported for a series of verdicts, one every ten seconds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "outcome_trend.h"

static const char letters[] = ".spf"; /* by enum outcome_state */

static void check_series(const char *verdicts, bool is_overloaded, const char *expected)
{
	struct outcome_trend t = { 0 };
	char reported[32] = "";

	for (size_t i = 0; verdicts[i] != '\0'; i++) {
		const uint64_t now_ms = 1000000 + i * 10000;
		struct outcome_verdict v = { .state = (enum outcome_state)(strchr(letters, verdicts[i]) - letters) };

		outcome_trend_add(&t, &v, is_overloaded, now_ms);
		(void)outcome_trend_apply(&t, &v, now_ms);
		reported[i] = letters[v.state];
	}
	assert_string_equal(reported, expected);
}

static void a_single_trouble_ends_immediately(void **state)
{
	check_series(".sss..", true, ".sss..");
	check_series(".fffs.", true, ".fffs.");
	check_series("s......s.", true, "s......s.");
}

static void a_state_that_returns_is_held(void **state)
{
	check_series("s.s..s...s......", false, "s.ssssssssssss..");
	check_series("sfsfsspsfs......", true, "sfsffffffffff...");
}

static void failures_without_overload_are_not_held(void **state)
{
	check_series("f.f.p.p.", false, "f.f.p.p.");
}

static void a_worse_state_is_not_hidden(void **state)
{
	check_series("s.sf.", false, "s.sfs");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_single_trouble_ends_immediately),
		cmocka_unit_test(a_state_that_returns_is_held),
		cmocka_unit_test(failures_without_overload_are_not_held),
		cmocka_unit_test(a_worse_state_is_not_hidden),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
