/* outbox_program.c - runs sendmail or a learner. Its input is a file in memory: from a pipe it would take half a
 * message for a complete one if this process died. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "launcher.h"
#include "outbox_private.h"

#define PROGRAM_SAID_MAX 200
#define OUTPUT_KEPT_MAX (sizeof((struct program_end){ 0 }.output) - 1)
#define PROGRAM_LOOK_MS 50
#define STATUS_OF_SIGNALS 128 /* above it a shell tells that its child was killed */

/* -1 with errno. */
static int file_in_memory(struct bytes content)
{
	int fd = memfd_create("message", MFD_CLOEXEC);

	for (size_t at = 0; fd >= 0 && at < content.n;) {
		const ssize_t n = pwrite(fd, content.p + at, content.n - at, (off_t)at);

		if (n > 0)
			at += (size_t)n;
		else if (errno != EINTR)
			file_close(&fd);
	}
	return fd;
}

/* Wait at most MS for output, and keep its start. *OUTPUT is closed at its end. */
static void hear_program(int *output, int ms, struct buffer *said)
{
	struct pollfd p = { .fd = *output, .events = POLLIN };
	uint8_t piece[4096];
	ssize_t n;

	if (poll(&p, 1, ms) <= 0)
		return;
	n = read(*output, piece, sizeof(piece));
	if (n > 0)
		buffer_add(said, bytes_sub(bytes_make(piece, (size_t)n), 0, OUTPUT_KEPT_MAX - said->n));
	else if (n == 0)
		file_close(output);
}

static enum attempt attempt_of_exit(int code, struct bytes said, struct fault *why)
{
	if (code == EX_OK)
		return ATTEMPT_DONE;
	(void)fault_set(why, FAULT_TRANSIENT, "status %d", code);
	if (said.n > 0)
		(void)fault_context(why, "%.*s", BYTES_FMT(said));
	if (code == EX_DATAERR || code == EX_NOUSER || code == EX_NOHOST)
		return ATTEMPT_REFUSED;
	return code > STATUS_OF_SIGNALS ? ATTEMPT_UNKNOWN : ATTEMPT_LATER;
}

static enum attempt await_program(struct outbox *o, pid_t pid, int *output, struct program_end *end_r,
                                  struct fault *why)
{
	const uint64_t until = clock_mono_ms() + config_number(o->backend->cfg, "outbox_timeout_s") * 1000;
	enum attempt result = ATTEMPT_UNKNOWN;
	struct buffer said = { 0 };
	pid_t ended;
	int status;

	while ((ended = waitpid(pid, &status, WNOHANG)) == 0 && clock_mono_ms() < until && !o->is_broken_off)
		hear_program(output, *output < 0 ? 1 : PROGRAM_LOOK_MS, &said);
	hear_program(output, 0, &said);
	if (said.n > 0)
		memcpy(end_r->output, said.p, said.n);
	if (ended == pid)
		end_r->status = WIFEXITED(status) ? WEXITSTATUS(status) : STATUS_OF_SIGNALS + WTERMSIG(status);
	if (!config_switch(o->backend->cfg, "log_addresses"))
		buffer_clear(&said); /* it may name a recipient in any form */
	if (ended == pid)
		result = attempt_of_exit(end_r->status, bytes_trim(bytes_sub(buffer_bytes(&said), 0, PROGRAM_SAID_MAX)),
		                         why);
	else
		(void)fault_set(why, FAULT_TRANSIENT, "it did not end in time");
	if (ended == 0 && kill(-pid, SIGKILL) == 0)
		(void)waitpid(pid, NULL, 0);
	buffer_fini(&said);
	return result;
}

enum attempt outbox_run(struct outbox *o, const char *const *argv, struct bytes input, struct program_end *end_r,
                        struct fault *why)
{
	int file = file_in_memory(input), output[2] = { -1, -1 };
	enum attempt result = ATTEMPT_LATER;
	pid_t pid = 0;
	const int error = file < 0 || pipe2(output, O_CLOEXEC) != 0 ? errno
	                                                            : launcher_run_mailer(argv, file, output[1], &pid);

	*end_r = (struct program_end){ .status = -1 };
	file_close(&file);
	file_close(&output[1]);
	if (error == 0 && pid > 0)
		result = await_program(o, pid, &output[0], end_r, why);
	else
		(void)fault_errno(why, FAULT_OPERATOR, error, "cannot be run");
	file_close(&output[0]);
	if (result != ATTEMPT_DONE)
		(void)fault_context(why, "%s", argv[0]);
	return result;
}
