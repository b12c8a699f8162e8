/* test_launcher.c - the launcher runs only the configured programs, with the arguments that Roost uses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <sys/wait.h>
#include <unistd.h>

#include "launcher.h"

static void test_only_configured_programs_run(void **state)
{
	static const struct {
		const char *argv[8];
		int error, exit_status;
	} cases[] = {
		{ { "/bin/true", "-i", "-f", "<>", "--", "ann" }, 0, 0 },
		{ { "/bin/true", "-oep", "-i", "-f", "<>", "--", "ann" }, 0, 0 },
		{ { "/bin/true", "-bV" }, 0, 0 },
		{ { "/bin/false", "fred" }, 0, 1 },
		{ { "/nonexistent", "fred" }, ENOENT, 0 },
		{ { "/bin/true", "-bV", "-C/tmp" }, EPERM, 0 },
		{ { "/bin/true", "-i", "-f", "<>", "-C/tmp", "--", "ann" }, EPERM, 0 },
		{ { "/bin/true", "-i", "-f" }, EPERM, 0 },
		{ { "/bin/true" }, EPERM, 0 },
		{ { "/bin/false", "--help" }, EPERM, 0 },
		{ { "/bin/false", "fred", "bob" }, EPERM, 0 },
		{ { "/bin/echo", "fred" }, EPERM, 0 },
		{ { NULL }, EPERM, 0 },
	};
	struct fault why;
	struct config *c = config_parse(
		BYTES_LIT("sendmail: /bin/true\nsieve_learn_spam: /bin/false\nsieve_learn_ham: /nonexistent\n"), "test",
		&why);
	int status;
	pid_t pid;

	assert_true(launcher_start(c, false, &why));
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		assert_int_equal(launcher_run_mailer(cases[i].argv, STDERR_FILENO, STDERR_FILENO, &pid),
		                 cases[i].error);
		if (cases[i].error != 0)
			continue;
		assert_int_equal(getpgid(pid), pid);
		assert_int_equal(waitpid(pid, &status, 0), pid);
		assert_int_equal(status, W_EXITCODE(cases[i].exit_status, 0));
	}
	assert_int_equal(launcher_run_successor(&pid), EPERM);
	assert_int_equal(waitpid(-1, NULL, WNOHANG), 0); /* no zombie is left */
	config_free(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_only_configured_programs_run) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
