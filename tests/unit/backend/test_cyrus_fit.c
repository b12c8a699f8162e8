/* test_cyrus_fit.c - the scripts that may move to Cyrus. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cyrus_fit.h"

static void a_script_needs_only_what_cyrus_has(void **state)
{
	const struct bytes name = BYTES_LIT("main");
	struct fault why;

	assert_true(cyrus_fits_script(name, BYTES_LIT("require [\"regex\", \"comparator-i;ascii-numeric\"];"), &why));
	assert_false(cyrus_fits_script(name, BYTES_LIT("require \"spamtestplus\";"), &why));
	assert_false(cyrus_fits_script(name, BYTES_LIT("require \"comparator-i;unicode-casemap\";"), &why));
	assert_non_null(strstr(why.what, "i;unicode-casemap"));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_script_needs_only_what_cyrus_has) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
