/* converter_process.c - runs the converter. Its input is a file in memory, so it may seek, and need not read at all.
 *
 * posix_spawn() cannot set limits, and fork() would copy the daemon's page tables, so the process is made by vfork().
 */
#include "converter.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "arena.h"
#include "clock.h"
#include "file.h"
#include "launcher.h"
#include "sandbox.h"
#include "thread.h"

#define CANCEL_CHECK_MS 50
#define MAX_ERROR_TEXT 200
#define MAX_OPEN_FILES 256
#define PIPE_PIECE 65536
/* As in a shell: the command cannot be executed, or was not found. */
#define EXIT_NOT_EXECUTABLE 126
#define EXIT_NOT_FOUND 127

struct converter_launch {
	const char *argv[CONVERTER_MAX_WORDS + 2];
	int stdio[3];
	struct converter_limits limits;
	struct sandbox sandbox;
	pid_t parent;
	volatile int error; /* the child sets it if it cannot execute the program */
};

struct converter_child {
	pid_t pid;
	int pidfd;          /* -1 on old kernels, where the exit is noticed by polling */
	int output, errors; /* -1 after their ends */
	struct buffer error_text;
};

static bool lower_limit(unsigned resource, rlim_t value)
{
	struct rlimit limit;

	if (getrlimit(resource, &limit) != 0)
		return false;
	limit.rlim_cur = limit.rlim_max = value < limit.rlim_max ? value : limit.rlim_max;
	return setrlimit(resource, &limit) == 0;
}

static bool set_up_descriptors(const int stdio[3])
{
	for (int fd = 0; fd < 3; fd++) {
		if (dup2(stdio[fd], fd) < 0 || fcntl(fd, F_SETFD, 0) != 0)
			return false;
	}
	closefrom(3);
	return true;
}

/* The limit on CPU time also ends processes that have left the group, or have outlived the daemon. */
static bool restrict_process(const struct converter_launch *l)
{
	thread_set_priority(THREAD_IDLE);
	return setsid() >= 0 && chdir("/") == 0 && prctl(PR_SET_PDEATHSIG, (long)SIGKILL) == 0 &&
	       getppid() == l->parent && lower_limit(RLIMIT_CORE, 0) &&
	       lower_limit(RLIMIT_CPU, l->limits.timeout_s + 1) && lower_limit(RLIMIT_NOFILE, MAX_OPEN_FILES) &&
	       lower_limit(RLIMIT_FSIZE, l->limits.memory) && lower_limit(RLIMIT_AS, l->limits.memory);
}

/* In the child, which shares the daemon's memory until execve(): it must not allocate, lock or log. */
__attribute__((noinline, noreturn)) static void become_converter(struct converter_launch *l)
{
	static const char *const environment[] = { "PATH=/usr/local/bin:/usr/bin:/bin", "LANG=C.UTF-8", NULL };
	const struct sigaction standard = { .sa_handler = SIG_DFL };
	sigset_t none;

	for (int i = 1; i < NSIG; i++)
		(void)sigaction(i, &standard, NULL);
	(void)sigemptyset(&none);
	if (sandbox_apply(&l->sandbox) && set_up_descriptors(l->stdio) && restrict_process(l) &&
	    sigprocmask(SIG_SETMASK, &none, NULL) == 0)
		(void)execve(l->argv[0], (char *const *)(uintptr_t)l->argv, (char *const *)(uintptr_t)environment);
	l->error = errno;
	_exit(EXIT_NOT_FOUND);
}

/* Signals are blocked so that none of the daemon's handlers runs in the child. */
__attribute__((noinline)) static pid_t launch_converter(struct converter_launch *l)
{
	sigset_t all, previous;
	pid_t pid;

	(void)sigfillset(&all);
	(void)pthread_sigmask(SIG_SETMASK, &all, &previous);
	pid = vfork();
	if (pid == 0)
		become_converter(l);
	if (pid < 0)
		l->error = errno;
	(void)pthread_sigmask(SIG_SETMASK, &previous, NULL);
	return pid;
}

static int input_file(struct bytes content, struct fault *why)
{
	struct iovec v = { (void *)(uintptr_t)content.p, content.n };
	int fd = memfd_create("attachment", MFD_CLOEXEC);
	size_t written;

	if (fd < 0)
		(void)fault_errno(why, FAULT_OPERATOR, errno, "cannot create its input");
	else if (!file_pwritev(fd, &v, 1, 0, "its input", &written, why))
		file_close(&fd);
	return fd;
}

static bool open_pipe(int *ours_r, int *theirs_r, struct fault *why)
{
	int ends[2];

	if (pipe2(ends, O_CLOEXEC) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "cannot create a pipe");
	*ours_r = ends[0];
	*theirs_r = ends[1];
	(void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
	return true;
}

/* Even after a failure, the caller reaps CHILD if it has a pid, and closes its descriptors. */
static bool start_child(const struct config *c, const struct conversion_input *in, struct converter_child *child,
                        struct fault *why)
{
	struct converter_launch l = { .stdio = { input_file(in->content, why), -1, -1 },
		                      .limits = in->limits,
		                      .parent = getpid() };
	struct arena a = { 0 };
	struct bytes word;
	size_t n = 0;
	bool ok = sandbox_prepare(&l.sandbox, "converter", c, why) && l.stdio[0] >= 0 &&
	          open_pipe(&child->output, &l.stdio[1], why) && open_pipe(&child->errors, &l.stdio[2], why);

	for (; n < CONVERTER_MAX_WORDS && config_word(c, "search_converter", n, &word); n++)
		l.argv[n] = arena_str(&a, word);
	l.argv[n] = in->type;
	if (ok) {
		child->pid = launch_converter(&l);
		ok = l.error == 0 || fault_errno(why, FAULT_OPERATOR, l.error, "cannot execute %s", l.argv[0]);
	}
	if (ok) {
		child->pidfd = (int)syscall(SYS_pidfd_open, child->pid, 0);
		launcher_offer_to_oom_killer(child->pid);
	}
	for (size_t i = 0; i < 3; i++)
		file_close(&l.stdio[i]);
	sandbox_fini(&l.sandbox);
	arena_fini(&a);
	return ok;
}

/* Read one piece, and let TO grow to MAX bytes at most. False: the pipe is empty. */
static bool read_pipe(int *fd, struct buffer *to, size_t max)
{
	uint8_t piece[PIPE_PIECE];
	const ssize_t n = *fd >= 0 ? read(*fd, piece, sizeof(piece)) : 0;

	if (n == 0)
		file_close(fd);
	if (n > 0)
		buffer_add(to, bytes_sub(bytes_make(piece, (size_t)n), 0, max - to->n));
	return n > 0;
}

/* The process is left unreaped, so that its group's id cannot be reused before the group is killed. */
static bool has_exited(pid_t pid, siginfo_t *info)
{
	info->si_pid = 0;
	return waitid(P_PID, (id_t)pid, info, WEXITED | WNOHANG | WNOWAIT) == 0 && info->si_pid == pid;
}

/* Standard error may quote the attachment, so it is reported only if the converter has not run. */
static enum conversion judge_exit(const siginfo_t *info, struct bytes error_text, struct fault *why)
{
	const int status = info->si_status;

	if (info->si_code != CLD_EXITED) {
		(void)fault_set(why, FAULT_OPERATOR, "it was killed by signal %d", status);
		if (status == SIGKILL)
			return CONVERSION_INTERRUPTED;
		/* A service manager that stops the daemon sends these to all of its processes. */
		return status == SIGTERM || status == SIGINT || status == SIGHUP ? CONVERSION_UNAVAILABLE
		                                                                 : CONVERSION_FAILED;
	}
	if (status == 0)
		return CONVERSION_DONE;
	(void)fault_set(why, FAULT_OPERATOR, "it exited with status %d", status);
	if (status != EXIT_NOT_EXECUTABLE && status != EXIT_NOT_FOUND)
		return CONVERSION_FAILED;
	if (bytes_trim(error_text).n > 0)
		(void)fault_context(why, "%.*s", BYTES_FMT(bytes_trim(error_text)));
	return CONVERSION_UNAVAILABLE;
}

/* A process that the converter has left behind may keep the pipes open, so their ends are not awaited. */
static enum conversion await_child(struct converter_child *child, const struct conversion_input *in,
                                   struct buffer *text, struct fault *why)
{
	const uint64_t until_ms = clock_mono_ms() + in->limits.timeout_s * 1000;
	const size_t max = in->limits.max_output;

	while (!atomic_load(in->is_cancelled)) {
		struct pollfd fds[] = { { child->output, POLLIN, 0 },
			                { child->errors, POLLIN, 0 },
			                { child->pidfd, POLLIN, 0 } };
		siginfo_t info;
		bool is_over;

		(void)poll(fds, 3, CANCEL_CHECK_MS);
		is_over = has_exited(child->pid, &info);
		while (text->n < max && read_pipe(&child->output, text, max))
			continue;
		(void)read_pipe(&child->errors, &child->error_text, MAX_ERROR_TEXT);
		if (text->n == max)
			return CONVERSION_DONE;
		if (is_over)
			return judge_exit(&info, buffer_bytes(&child->error_text), why);
		if (clock_mono_ms() >= until_ms) {
			(void)fault_set(why, FAULT_LIMIT,
			                "it ran for more than %u s (limit: search_converter_timeout_s)",
			                (unsigned)in->limits.timeout_s);
			return CONVERSION_INTERRUPTED;
		}
	}
	return CONVERSION_CANCELLED;
}

static uint64_t cpu_ms_of(const struct rusage *u)
{
	return (uint64_t)((u->ru_utime.tv_sec + u->ru_stime.tv_sec) * 1000 +
	                  (u->ru_utime.tv_usec + u->ru_stime.tv_usec) / 1000);
}

enum conversion converter_run(const struct config *c, const struct conversion_input *in, struct buffer *text,
                              struct fault *why)
{
	struct converter_child child = { .pid = -1, .pidfd = -1, .output = -1, .errors = -1 };
	enum conversion result = CONVERSION_UNAVAILABLE;
	struct rusage usage = { 0 };

	buffer_clear(text);
	if (start_child(c, in, &child, why))
		result = await_child(&child, in, text, why);
	if (child.pid > 0) {
		(void)kill(-child.pid, SIGKILL);
		(void)kill(child.pid, SIGKILL);
		while (wait4(child.pid, NULL, 0, &usage) < 0 && errno == EINTR)
			continue;
	}
	if (result == CONVERSION_INTERRUPTED && cpu_ms_of(&usage) >= in->limits.timeout_s * 1000 / 2)
		result = CONVERSION_FAILED;
	if (result != CONVERSION_DONE)
		buffer_clear(text);
	file_close(&child.pidfd);
	file_close(&child.output);
	file_close(&child.errors);
	buffer_fini(&child.error_text);
	return result;
}
