/* test_listed.c - a directory's list is found again in whatever order it came. */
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
		for (const char *p = "abbcdefeda"; *p != '\0'; p++) {
			const struct listed *row = listed_find(&l, bytes_make(p, 1));
			const char *last = strrchr(cases[i].names, *p);

			assert_true(last == NULL ? row == NULL : row != NULL && bytes_equal_str(row->acl, last));
		}
		listed_fini(&l);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_last_row_of_each_name_is_found) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
