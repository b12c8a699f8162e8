/* test_metric.c - the metrics of several partitions on one page. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "metric.h"

static void expect_merged(const char *first, const char *second, const char *third, const char *want)
{
	static const char *const names[] = { "default", "b", "c" };
	const char *const in[] = { first, second, third };
	struct buffer texts[3] = { { 0 } }, to = { 0 };

	for (size_t i = 0; i < 3; i++)
		buffer_add_str(&texts[i], in[i]);
	metric_merge(&to, texts, names, 3);
	buffer_add_u8(&to, 0);
	assert_string_equal((const char *)to.p, want);
	buffer_fini(&to);
	for (size_t i = 0; i < 3; i++)
		buffer_fini(&texts[i]);
}

static void samples_of_one_metric_stand_together(void **state)
{
	(void)state;
	expect_merged("# TYPE x gauge\nx 1\n# TYPE xy gauge\nxy 2\n", "# TYPE x gauge\nx 3\n# TYPE xy gauge\nxy 4\n",
	              "x 5\n",
	              "# TYPE x gauge\nx 1\nx{partition=\"b\"} 3\nx{partition=\"c\"} 5\n"
	              "# TYPE xy gauge\nxy 2\nxy{partition=\"b\"} 4\n");
}

static void labels_are_kept(void **state)
{
	(void)state;
	expect_merged("x{m=\"1\"} 1\nx{m=\"2\"} 2\n", "x{m=\"1\"} 3\n", "",
	              "x{m=\"1\"} 1\nx{m=\"2\"} 2\nx{partition=\"b\",m=\"1\"} 3\n");
}

static void a_writer_may_have_no_figures_yet(void **state)
{
	(void)state;
	expect_merged("x 1\n", "", "", "x 1\n");
	expect_merged("", "x 1\n", "", "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(samples_of_one_metric_stand_together),
		cmocka_unit_test(labels_are_kept),
		cmocka_unit_test(a_writer_may_have_no_figures_yet),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
