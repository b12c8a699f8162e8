/* test_reply_outcome.c - which replies count against a master. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "reply_outcome.h"
#include "suspect.h"

static void only_errors_that_a_move_could_cure_blame_the_master(void **state)
{
	static const struct {
		const char *reply;
		enum outcome outcome;
	} rows[] = {
		{ "250 2.0.0 delivered", OUTCOME_SERVED },
		{ "550 5.1.1 no such user", OUTCOME_IGNORED },
		{ "452 4.2.2 over quota", OUTCOME_IGNORED },
		{ "452 4.5.3 too many recipients", OUTCOME_IGNORED },
		{ "451 4.6.0 this message " SUSPECT_REFUSAL, OUTCOME_IGNORED },
		{ "451 4.3.0 too much data (max_inflight_user_percent)", OUTCOME_IGNORED },
		{ "451 4.3.0 too much data (max_inflight)", OUTCOME_SHED },
		{ "451 4.3.0 the archive does not answer", OUTCOME_SHED },
		{ "451 4.3.0 the directory does not answer", OUTCOME_SHED },
		{ "451 4.3.0 an error without a name", OUTCOME_FAILED },
		{ "421", OUTCOME_FAILED },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (outcome_of_lmtp(bytes_of(rows[i].reply)) != rows[i].outcome)
			fail_msg("%s", rows[i].reply);
	}
	assert_int_equal(outcome_of_pop3(BYTES_LIT("-ERR no such message")), OUTCOME_IGNORED);
	assert_int_equal(outcome_of_pop3(BYTES_LIT("-ERR [SYS/TEMP] input/output error")), OUTCOME_FAILED);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(only_errors_that_a_move_could_cure_blame_the_master) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
