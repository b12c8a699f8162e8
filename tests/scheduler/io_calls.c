/* io_calls.c - reads and writes. Those of files continue in disk.c, and sends over TCP in network.c. */
#include "calls.h"
#include "control.h"
#include "disk.h"
#include "network.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <unistd.h>

static bool is_stream(const struct thread *t)
{
	return t->file >= 0 && !S_ISREG(t->file_status.st_mode) && !S_ISDIR(t->file_status.st_mode) &&
	       !S_ISCHR(t->file_status.st_mode);
}

/* Whoever reads the scheduler's own output is outside, and their speed must not affect the schedule. */
static bool is_own_output(const struct stat *file)
{
	static struct stat outputs[2];

	if (outputs[0].st_ino == 0 &&
	    (fstat(STDOUT_FILENO, &outputs[0]) != 0 || fstat(STDERR_FILENO, &outputs[1]) != 0))
		die(EXIT_BROKEN, "cannot examine the standard output:");
	for (size_t i = 0; i < COUNT_OF(outputs); i++)
		if (file->st_dev == outputs[i].st_dev && file->st_ino == outputs[i].st_ino)
			return true;
	return false;
}

static int message_flags(const struct thread *t)
{
	if (call_number(t) == SYS_recvfrom || call_number(t) == SYS_sendto)
		return int_argument(t, 3);
	return call_number(t) == SYS_recvmsg || call_number(t) == SYS_sendmsg ? int_argument(t, 2) : 0;
}

static void wait_if_blocking(struct thread *t, short events)
{
	struct timeval timeout = { 0 };
	socklen_t size = sizeof timeout;
	uint64_t ns;

	if ((message_flags(t) & MSG_DONTWAIT) != 0 || (fcntl(t->file, F_GETFL) & O_NONBLOCK) != 0)
		return;
	if (S_ISSOCK(t->file_status.st_mode))
		getsockopt(t->file, SOL_SOCKET, events == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO, &timeout, &size);
	ns = (uint64_t)timeout.tv_sec * SECOND + (uint64_t)timeout.tv_usec * US;
	thread_wait_until(t, ns > 0 ? now() + ns : NEVER);
	thread_wait_for_fd(t, int_argument(t, 0), events);
}

static enum arrival arrive_at_read(struct thread *t)
{
	if (!thread_open_file(t) || !is_stream(t))
		return NO_SWITCH;
	wait_if_blocking(t, POLLIN);
	return SWITCH;
}

static bool is_random_device(const struct stat *file)
{
	return S_ISCHR(file->st_mode) && (file->st_rdev == makedev(1, 8) || file->st_rdev == makedev(1, 9));
}

/* A pending signal interrupts the real call before it blocks. */
static void perform_read(struct thread *t, enum wakeup why)
{
	if (why == WAKEUP_DEADLINE)
		thread_skip_call(t, -EAGAIN);
	else if (t->file >= 0 && call_number(t) == SYS_read && is_random_device(&t->file_status))
		return_random_bytes(t, argument(t, 1), argument(t, 2));
}

static enum arrival arrive_at_write(struct thread *t)
{
	if (int_argument(t, 0) == CONTROL_FD || !thread_open_file(t))
		return NO_SWITCH;
	if (is_own_output(&t->file_status)) {
		close(t->file);
		t->file = -1;
		return NO_SWITCH;
	}
	if (!is_stream(t))
		return disk_arrive(t);
	wait_if_blocking(t, POLLOUT);
	return SWITCH;
}

/* A blocking write would wait until all its data fits. Instead it returns a partial count. */
static void write_without_blocking(struct thread *t)
{
	const int flags = fcntl(t->file, F_GETFL);

	fcntl(t->file, F_SETFL, flags | O_NONBLOCK);
	if (thread_run_call(t) == -EAGAIN)
		thread_repeat_call(t, &t->regs);
	fcntl(t->file, F_SETFL, flags);
}

static void perform_write(struct thread *t, enum wakeup why)
{
	if (int_argument(t, 0) == CONTROL_FD)
		thread_skip_call(t, control_request(t));
	else if (why == WAKEUP_DEADLINE)
		thread_skip_call(t, -EAGAIN);
	else if (t->file < 0 || why == WAKEUP_SIGNAL)
		return;
	else if (!is_stream(t))
		disk_perform(t, why);
	else if (!network_intercepts_send(t) && t->wait.is_active)
		write_without_blocking(t);
}

const struct call io_calls[] = {
	CALL(read, arrive_at_read, perform_read),       CALL(readv, arrive_at_read, perform_read),
	CALL(recvfrom, arrive_at_read, perform_read),   CALL(recvmsg, arrive_at_read, perform_read),
	CALL(accept, arrive_at_read, perform_read),     CALL(accept4, arrive_at_read, perform_read),
	CALL(write, arrive_at_write, perform_write),    CALL(writev, arrive_at_write, perform_write),
	CALL(pwrite64, arrive_at_write, perform_write), CALL(pwritev, arrive_at_write, perform_write),
	CALL(pwritev2, arrive_at_write, perform_write), CALL(sendto, arrive_at_write, perform_write),
	CALL(sendmsg, arrive_at_write, perform_write),  END_OF_CALLS,
};
