/* test_listed.c - a directory's list is sorted, in whatever order it came. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "listed.h"

static void the_last_row_of_each_name_is_found(void **state)
{
	static const struct {
		const char *names;
		size_t count;
	} cases[] = { { "", 0 }, { "b", 1 }, { "abde", 4 }, { "edba", 4 }, { "abb", 2 }, { "dadbad", 3 } };
	struct listed_names l = { 0 };

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		for (const char *p = cases[i].names; *p != '\0'; p++)
			listed_add(&l, (struct listed){ .name = bytes_make(p, 1), .acl = bytes_of(p) });
		listed_finish(&l);
		assert_int_equal(l.n, cases[i].count);
		for (size_t at = 0; at < l.n; at++) {
			assert_true(at == 0 || bytes_compare(l.rows[at - 1].name, l.rows[at].name) < 0);
			assert_true(bytes_equal_str(l.rows[at].acl, strrchr(cases[i].names, l.rows[at].name.p[0])));
		}
		listed_fini(&l);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_last_row_of_each_name_is_found) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
