/* setup_programs.c - runs the programs that setup needs, without a shell. Their input and output are files in memory,
 * so no pipe can fill up, and passwords appear neither on a disk nor in a command line. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "process.h"
#include "setup_private.h"

#define PROGRAM_STREAMS 3

const char *setup_find_program(struct setup *s, const char *name)
{
	const char *path = getenv("PATH");
	char *dirs = arena_printf(&s->arena, "%s:/usr/sbin:/usr/bin:/sbin:/bin", path != NULL ? path : "");

	for (const char *dir; (dir = strsep(&dirs, ":")) != NULL;) {
		const char *file = arena_printf(&s->arena, "%s/%s", dir, name);

		if (dir[0] == '/' && access(file, X_OK) == 0)
			return file;
	}
	return NULL;
}

static char *read_stream(struct setup *s, int fd)
{
	struct stat st;
	const size_t size = fstat(fd, &st) == 0 ? (size_t)st.st_size : 0;
	uint8_t *text = arena_alloc(&s->arena, size + 1);
	const ssize_t n = pread(fd, text, size, 0);

	return arena_str(&s->arena, bytes_trim(bytes_make(text, n > 0 ? (size_t)n : 0)));
}

/* Returns 0, or an error number. */
static int spawn_and_wait(const char *program, const char *const *argv, const int fds[PROGRAM_STREAMS], int *status_r)
{
	const struct process_options o = { .program = program, .argv = argv, .fds = fds, .fd_count = PROGRAM_STREAMS };
	pid_t pid;
	const int error = process_start(&o, &pid);

	return error != 0 ? error : waitpid(pid, status_r, 0) == pid ? 0 : errno;
}

static void describe_failure(struct setup *s, const char *const *argv, const int fds[PROGRAM_STREAMS],
                             struct fault *why)
{
	char *message = read_stream(s, fds[STDERR_FILENO]);

	if (message[0] == '\0')
		message = read_stream(s, fds[STDOUT_FILENO]);
	for (char *end = message; (end = strchr(end, '\n')) != NULL;)
		*end = ' ';
	(void)fault_set(why, FAULT_OPERATOR, "`%s %s` failed: %s", argv[0], argv[1], message);
}

const char *setup_run(struct setup *s, const char *const *argv, const char *input, struct fault *why)
{
	const char *program = strcmp(argv[0], "roost") == 0 ? PROCESS_SELF : setup_find_program(s, argv[0]);
	const char *output = NULL;
	int fds[PROGRAM_STREAMS], error = program == NULL ? ENOENT : 0, status = 0;

	(void)fflush(stdout); /* the program may take long */
	for (int i = 0; i < PROGRAM_STREAMS; i++) {
		if ((fds[i] = memfd_create("setup", MFD_CLOEXEC)) < 0)
			error = errno;
	}
	if (error == 0 && input != NULL && pwrite(fds[STDIN_FILENO], input, strlen(input), 0) < 0)
		error = errno;
	if (error == 0)
		error = spawn_and_wait(program, argv, fds, &status);
	if (error != 0)
		(void)fault_errno(why, FAULT_OPERATOR, error, "cannot run %s", argv[0]);
	else if (status != 0)
		describe_failure(s, argv, fds, why);
	else
		output = read_stream(s, fds[STDOUT_FILENO]);
	for (int i = 0; i < PROGRAM_STREAMS; i++)
		file_close(&fds[i]);
	return output;
}

const char *setup_run_script(struct setup *s, const char *name, const char *option, struct fault *why)
{
	char program[PATH_MAX] = "";

	if (readlink("/proc/self/exe", program, sizeof(program) - 1) <= 0) {
		(void)fault_set(why, FAULT_OPERATOR, "cannot find %s, because /proc is not mounted", name);
		return NULL;
	}
	program[bytes_rfind(bytes_of(program), '/')] = '\0';
	return setup_run(s, SETUP_ARGS("bash", arena_printf(&s->arena, "%s/../share/roost/%s", program, name), option),
	                 NULL, why);
}

bool setup_pause_until(uint64_t end_ms)
{
	const struct timespec pause = { .tv_nsec = 250000000 };

	if (clock_mono_ms() >= end_ms)
		return false;
	(void)fflush(stdout);
	(void)nanosleep(&pause, NULL);
	return true;
}
