/* launcher.c - see launcher.h. A request is a word, with descriptors; a mailer's arguments are in a file in memory. The
 * reply is "ERROR PID". */
#include "launcher.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "local_socket.h"
#include "process.h"

#define LAUNCHER_FD 3
#define LAUNCHER_TEXT_SIZE 64
#define MAX_ARGUMENT_BYTES (2u << 20)
#define EXIT_NOT_STARTED 127

enum mailer_fd { MAILER_INPUT, MAILER_OUTPUT, MAILER_ARGUMENTS, MAILER_FDS };

static struct {
	pthread_mutex_t lock; /* from a request to its reply */
	int socket;
} launcher = { PTHREAD_MUTEX_INITIALIZER, -1 };

/* Reads arguments that each end with a NUL. They point into TEXT, and the caller frees both. */
static const char **read_arguments(int fd, struct buffer *text)
{
	const ssize_t n = pread(fd, buffer_reserve(text, MAX_ARGUMENT_BYTES), MAX_ARGUMENT_BYTES, 0);
	const char **argv;

	text->n = n > 0 && n < MAX_ARGUMENT_BYTES && text->p[n - 1] == '\0' ? (size_t)n : 0;
	argv = must_calloc(text->n + 1, sizeof(*argv));
	for (size_t i = 0, at = 0; at < text->n; at += strlen(argv[i++]) + 1)
		argv[i] = (const char *)text->p + at;
	return argv;
}

static const char **read_command_line(struct buffer *text)
{
	int fd = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
	const char **argv = read_arguments(fd, text);

	file_close(&fd);
	return argv;
}

static void raise_oom_score(long pid)
{
	char path[64];
	int fd;

	(void)snprintf(path, sizeof(path), "/proc/%ld/oom_score_adj", pid);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd >= 0)
		(void)dprintf(fd, "1000");
	file_close(&fd);
}

/* The launcher's side. */

static bool skip_argument(const char *const **argv, const char *wanted)
{
	const bool is_there = **argv != NULL && (wanted == NULL || strcmp(**argv, wanted) == 0);

	*argv += is_there;
	return is_there;
}

static bool is_program_of(const struct config *c, const char *key, const char *program)
{
	return bytes_equal_str(bytes_of(config_string(c, key)), program);
}

/* Other options could make sendmail read another configuration, or run a command. */
static bool is_mailer_allowed(const struct config *c, const char *const *argv)
{
	const char *program = *argv++;

	if (program == NULL || argv[0] == NULL)
		return false;
	if (argv[1] == NULL && argv[0][0] != '-')
		return is_program_of(c, "sieve_learn_spam", program) || is_program_of(c, "sieve_learn_ham", program);
	if (!is_program_of(c, "sendmail", program))
		return false;
	if (skip_argument(&argv, "-bV"))
		return *argv == NULL;
	(void)skip_argument(&argv, "-oep");
	return skip_argument(&argv, "-i") && skip_argument(&argv, "-f") && skip_argument(&argv, NULL) &&
	       skip_argument(&argv, "--");
}

/* FDS are those of a mailer, or NULL for a successor. It returns only after a failure, with errno. */
static void execute_launched(char *const *argv, const int *fds)
{
	sigset_t none;

	for (int i = 1; fds != NULL && i < NSIG; i++)
		(void)signal(i, SIG_DFL);
	(void)sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	if (fds == NULL)
		(void)execvp(argv[0], argv);
	else if (setpgid(0, 0) == 0 && dup2(fds[MAILER_INPUT], STDIN_FILENO) >= 0 &&
	         dup2(fds[MAILER_OUTPUT], STDOUT_FILENO) >= 0 && dup2(fds[MAILER_OUTPUT], STDERR_FILENO) >= 0)
		(void)execv(argv[0], argv);
}

/* process_start() cannot give the child another parent. After an error, *PID_R may still have to be reaped. */
static int start_sibling(const char *const *argv, const int *fds, long *pid_r)
{
	int report[2], error = 0;

	if (pipe2(report, O_CLOEXEC) != 0)
		return errno;
	if ((*pid_r = syscall(SYS_clone, (long)(CLONE_PARENT | SIGCHLD), 0L, 0L, 0L, 0L)) == 0) {
		execute_launched((char *const *)(uintptr_t)argv, fds);
		error = errno;
		(void)!write(report[1], &error, sizeof(error));
		_exit(EXIT_NOT_STARTED);
	}
	if (*pid_r < 0)
		error = errno;
	(void)close(report[1]);
	(void)!read(report[0], &error, sizeof(error));
	(void)close(report[0]);
	return error;
}

static int launch_if_allowed(const struct config *c, const int *fds, long *pid_r)
{
	struct buffer text = { 0 };
	const char **argv = fds != NULL ? read_arguments(fds[MAILER_ARGUMENTS], &text) : read_command_line(&text);
	const bool is_allowed = fds != NULL ? is_mailer_allowed(c, argv) : argv[0] != NULL;
	const int error = is_allowed ? start_sibling(argv, fds, pid_r) : EPERM;

	free(argv);
	buffer_fini(&text);
	return error;
}

static void serve_launches(const struct config *first, bool for_successors)
{
	struct config *latest = NULL, *next;
	char text[LAUNCHER_TEXT_SIZE];
	int fds[MAILER_FDS];
	struct fault why;

	for (size_t count = MAILER_FDS; local_receive(LAUNCHER_FD, text, sizeof(text), fds, &count);
	     count = MAILER_FDS) {
		int error = EPERM;
		long pid = 0;

		if (for_successors) {
			if (strcmp(text, "successor") == 0)
				error = launch_if_allowed(first, NULL, &pid);
		} else if (strcmp(text, "mailer") == 0 && count == MAILER_FDS) {
			error = launch_if_allowed(latest != NULL ? latest : first, fds, &pid);
		} else if (strcmp(text, "reload") == 0 && (next = config_read(config_path(first), &why)) != NULL) {
			config_free(&latest);
			latest = next;
		} else if (strncmp(text, "oom ", 4) == 0) {
			raise_oom_score(strtol(text + 4, NULL, 10));
		}
		while (count > 0)
			file_close(&fds[--count]);
		(void)snprintf(text, sizeof(text), "%d %ld", error, pid);
		(void)local_send(LAUNCHER_FD, text, NULL, 0);
	}
}

/* A signal to the whole service is meant for the daemon. The launcher ends when the daemon's socket closes. */
[[noreturn]] static void become_launcher(int socket, const struct config *c, bool for_successors)
{
	sigset_t all;

	(void)sigfillset(&all);
	(void)sigprocmask(SIG_SETMASK, &all, NULL);
	(void)prctl(PR_SET_NAME, "roost-launcher");
	if (dup2(socket, LAUNCHER_FD) >= 0 && fcntl(LAUNCHER_FD, F_SETFD, FD_CLOEXEC) == 0) {
		closefrom(LAUNCHER_FD + 1);
		serve_launches(c, for_successors);
	}
	_exit(0);
}

/* The daemon's side. */

bool launcher_start(const struct config *c, bool for_successors, struct fault *why)
{
	int pair[2] = { -1, -1 };
	const pid_t pid = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) == 0 ? fork() : -1;

	if (pid < 0)
		(void)fault_errno(why, FAULT_OPERATOR, errno, "cannot start the sandbox's launcher");
	if (pid <= 0)
		file_close(&pair[0]);
	if (pid == 0)
		become_launcher(pair[1], c, for_successors);
	file_close(&pair[1]);
	launcher.socket = pair[0];
	return pid > 0;
}

static int ask_launcher(const char *request, const int *fds, size_t count, pid_t *pid_r)
{
	char reply[LAUNCHER_TEXT_SIZE], *rest;
	size_t none = 0;
	int error;
	bool ok;

	(void)pthread_mutex_lock(&launcher.lock);
	ok = local_send(launcher.socket, request, fds, count) &&
	     local_receive(launcher.socket, reply, sizeof(reply), NULL, &none);
	(void)pthread_mutex_unlock(&launcher.lock);
	if (!ok)
		return EPIPE;
	error = (int)strtol(reply, &rest, 10);
	*pid_r = (pid_t)strtol(rest, NULL, 10);
	if (error != 0 && *pid_r > 0)
		(void)waitpid(*pid_r, NULL, 0);
	return error;
}

void launcher_reload(void)
{
	if (launcher.socket >= 0)
		(void)ask_launcher("reload", NULL, 0, &(pid_t){ 0 });
}

bool launcher_is_lost(void)
{
	return launcher.socket >= 0 && poll(&(struct pollfd){ .fd = launcher.socket }, 1, 0) > 0;
}

int launcher_run_mailer(const char *const *argv, int input, int output, pid_t *pid_r)
{
	const struct process_options directly = { .program = argv[0],
		                                  .argv = argv,
		                                  .fds = (const int[]){ input, output, output },
		                                  .fd_count = 3,
		                                  .closes_other_fds = true,
		                                  .resets_signals = true,
		                                  .has_own_group = true };
	int arguments, error = 0;

	if (launcher.socket < 0)
		return process_start(&directly, pid_r);
	if ((arguments = memfd_create("arguments", MFD_CLOEXEC)) < 0)
		return errno;
	for (; error == 0 && *argv != NULL; argv++)
		error = dprintf(arguments, "%s%c", *argv, '\0') < 0 ? errno : 0;
	if (error == 0)
		error = ask_launcher("mailer", (const int[]){ input, output, arguments }, MAILER_FDS, pid_r);
	file_close(&arguments);
	return error;
}

int launcher_run_successor(pid_t *pid_r)
{
	struct buffer text = { 0 };
	const char **argv;
	int error;

	if (launcher.socket >= 0)
		return ask_launcher("successor", NULL, 0, pid_r);
	argv = read_command_line(&text);
	error = argv[0] != NULL ? process_start(&(struct process_options){ .argv = argv }, pid_r) : ENOENT;
	free(argv);
	buffer_fini(&text);
	return error;
}

void launcher_offer_to_oom_killer(pid_t pid)
{
	char request[LAUNCHER_TEXT_SIZE];

	(void)snprintf(request, sizeof(request), "oom %ld", (long)pid);
	if (launcher.socket >= 0)
		(void)ask_launcher(request, NULL, 0, &(pid_t){ 0 });
	else
		raise_oom_score(pid);
}
