/* test_process.c - the descriptors, signals, group and environment that a child process inherits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "process.h"

/* Returns the exit status, or the negated number of the signal that ended the shell. */
static int run_script(const char *script, struct process_options o)
{
	const char *const argv[] = { "sh", "-c", script, NULL };
	int status;
	pid_t pid;

	o.argv = argv;
	assert_int_equal(process_start(&o, &pid), 0);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

static void test_descriptors_are_installed_or_closed(void **state)
{
	const int fds[] = { -1, -1, -1, 9 };
	const struct process_options o = { .fds = fds, .fd_count = 4, .closes_other_fds = true };
	char output[8] = "";
	int ends[2];

	(void)state;
	assert_int_equal(pipe(ends), 0);
	assert_int_equal(dup2(ends[1], 9), 9);
	assert_int_equal(run_script("cat && echo lost && echo kept >&3 && test ! -e /dev/fd/9", o), 0);
	assert_int_equal(read(ends[0], output, sizeof(output) - 1), 5);
	assert_string_equal(output, "kept\n");
	assert_int_equal(run_script("test -e /dev/fd/9", (struct process_options){ 0 }), 0);
	assert_int_equal(run_script("test -e /dev/fd/2", (struct process_options){ .closes_other_fds = true }), 0);
}

static void test_signals_are_unblocked_and_reset_on_request(void **state)
{
	sigset_t blocked;

	(void)state;
	(void)sigemptyset(&blocked);
	(void)sigaddset(&blocked, SIGUSR1);
	(void)sigprocmask(SIG_BLOCK, &blocked, NULL);
	(void)signal(SIGPIPE, SIG_IGN);
	assert_int_equal(run_script("kill -USR1 $$", (struct process_options){ 0 }), -SIGUSR1);
	assert_int_equal(run_script("kill -PIPE $$", (struct process_options){ 0 }), 0);
	assert_int_equal(run_script("kill -PIPE $$", (struct process_options){ .resets_signals = true }), -SIGPIPE);
}

static void test_group_and_environment_can_be_chosen(void **state)
{
	const char *leads_group = "read pid name state parent group rest </proc/self/stat; test $group = $pid";
	char variable[] = "STATUS=7";
	char *const environment[] = { variable, NULL };

	(void)state;
	assert_int_equal(run_script(leads_group, (struct process_options){ 0 }), 1);
	assert_int_equal(run_script(leads_group, (struct process_options){ .has_own_group = true }), 0);
	assert_int_equal(run_script("exit $STATUS", (struct process_options){ .environment = environment }), 7);
}

static void test_an_explicit_program_is_not_searched_for(void **state)
{
	const char *const argv[] = { "true", NULL };
	pid_t pid;

	(void)state;
	assert_int_equal(process_start(&(struct process_options){ .program = "true", .argv = argv }, &pid), ENOENT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_descriptors_are_installed_or_closed),
		cmocka_unit_test(test_signals_are_unblocked_and_reset_on_request),
		cmocka_unit_test(test_group_and_environment_can_be_chosen),
		cmocka_unit_test(test_an_explicit_program_is_not_searched_for),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
