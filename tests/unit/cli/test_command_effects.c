/* test_command_effects.c - every command states its effect, from which auditing and confirmation follow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "commands.h"

static void every_command_has_one_effect(void **state)
{
	struct command_iter it = { 0 };
	size_t count = 0;

	for (const struct cli_command *c; (c = commands_next(&it)) != NULL; count++) {
		if (!command_is_group(c) && (c->effect != 0) == (c->choose_effect != NULL))
			fail_msg("`roost %s` needs either effect or choose_effect", c->name);
	}
	assert_true(count > 100);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(every_command_has_one_effect) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
