/* A daemon's log: whoever reads it may be slow, hang or be gone, and nobody waits; what is lost is counted. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "file.h"
#include "log.h"
#include "log_private.h"

/* More than the queue and any pipe or socket take. */
#define MANY 20000
#define PAD "................................"

enum end { EXITS, ABORTS };

static int end_wait_ms = 30000;

/* A daemon whose standard error is FD logs COUNT lines, says so on DONE, and ends in order or by abort(). */
static pid_t start(int fd, int done, unsigned count, enum end end)
{
	pid_t child = fork();

	assert_true(child >= 0);
	if (child > 0)
		return child;
	(void)signal(SIGABRT, SIG_DFL);
	(void)signal(SIGPIPE, SIG_IGN);
	(void)alarm(60);
	if (dup2(fd, STDERR_FILENO) < 0 || close(fd) != 0)
		_exit(2);
	log_detach();
	log_drain_idle_ms = end_wait_ms;
	for (unsigned i = 0; i < count; i++)
		log_event(LOG_INFO, "test.line.said", LOG_U64("i", i), LOG_STR("pad", PAD));
	if (write(done, "x", 1) != 1)
		_exit(3);
	if (end == ABORTS)
		abort();
	log_drain();
	_exit(0);
}

static void wait_until_done(int fd)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };
	char x;

	assert_int_equal(poll(&p, 1, 30000), 1);
	assert_int_equal(read(fd, &x, 1), 1);
}

static int end_of(pid_t child)
{
	int status;

	assert_true(waitpid(child, &status, 0) == child);
	return status;
}

/* SAID has the lines of 0 to COUNT - 1 in order, each whole, or the count of those that are not there. */
static void check_lines(struct buffer *said, unsigned count, bool may_lack)
{
	unsigned next = 0, i;
	unsigned long lost;
	char *line, *end;

	buffer_add_u8(said, 0);
	for (line = (char *)said->p; (end = strchr(line, '\n')) != NULL; line = end + 1) {
		*end = '\0';
		if (sscanf(line, "%*s warning log.lines.lost count=%lu", &lost) == 1) {
			assert_true(may_lack && lost > 0);
			next += (unsigned)lost;
			continue;
		}
		if (sscanf(line, "%*s info test.line.said i=%u", &i) != 1 || strstr(line, " pad=" PAD) == NULL)
			fail_msg("not a whole line: %s", line);
		assert_int_equal(i, next);
		next++;
	}
	assert_int_equal(*line, '\0');
	assert_int_equal(next, count);
}

static void read_to_end(int fd, struct buffer *said)
{
	ssize_t n;

	while ((n = read(fd, buffer_reserve(said, 4096), 4096)) > 0)
		said->n += (size_t)n;
	assert_int_equal(n, 0);
}

static void make_pair(bool is_socket, int fds[2])
{
	assert_int_equal(is_socket ? socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) : pipe2(fds, O_CLOEXEC),
	                 0);
}

static void reader_that_hangs_stops_nobody(void **state)
{
	(void)state;
	for (int is_socket = 0; is_socket < 2; is_socket++) {
		struct buffer said = { 0 };
		int log[2], done[2];
		pid_t child;

		make_pair(is_socket, log);
		assert_int_equal(pipe2(done, O_CLOEXEC), 0);
		child = start(log[1], done[1], MANY, EXITS);
		(void)close(log[1]);
		wait_until_done(done[0]); /* nothing was read by now */
		read_to_end(log[0], &said);
		assert_int_equal(end_of(child), 0);
		check_lines(&said, MANY, true);
		buffer_fini(&said);
		(void)close(log[0]);
		(void)close(done[0]);
		(void)close(done[1]);
	}
}

static void last_lines_of_an_end_come_out(void **state)
{
	(void)state;
	for (int i = 0; i < 4; i++) {
		enum end end = i % 2 == 0 ? EXITS : ABORTS;
		struct buffer said = { 0 };
		int log[2], done[2], status;
		pid_t child;

		make_pair(i / 2, log);
		assert_int_equal(pipe2(done, O_CLOEXEC), 0);
		/* More than the pipe takes, less than the queue. */
		child = start(log[1], done[1], 4000, end);
		(void)close(log[1]);
		wait_until_done(done[0]);
		read_to_end(log[0], &said);
		status = end_of(child);
		assert_true(end == EXITS ? status == 0 : WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
		check_lines(&said, 4000, false);
		buffer_fini(&said);
		(void)close(log[0]);
		(void)close(done[0]);
		(void)close(done[1]);
	}
}

static void end_does_not_wait_for_ever(void **state)
{
	(void)state;
	end_wait_ms = 1000;
	for (int i = 0; i < 2; i++) {
		int log[2], done[2], status;

		make_pair(false, log);
		assert_int_equal(pipe2(done, O_CLOEXEC), 0);
		status = end_of(start(log[1], done[1], MANY, i == 0 ? EXITS : ABORTS));
		assert_true(i == 0 ? status == 0 : WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
		for (int k = 0; k < 2; k++) {
			(void)close(log[k]);
			(void)close(done[k]);
		}
	}
	end_wait_ms = 30000;
}

/* So a process that is killed loses nothing that it logged. */
static void line_in_a_file_is_there_at_once(void **state)
{
	char path[] = "/tmp/roost-test-log-XXXXXX";
	int fd = mkstemp(path);
	pid_t child;

	(void)state;
	assert_true(fd >= 0);
	child = fork();
	assert_true(child >= 0);
	if (child == 0) {
		unsigned late = 0;
		struct stat is;
		off_t size = 0;

		if (dup2(fd, STDERR_FILENO) < 0)
			_exit(100);
		log_patience_ms = 60000;
		log_detach();
		for (unsigned i = 0; i < 500; i++) {
			log_event(LOG_INFO, "test.line.said", LOG_U64("i", i));
			late += fstat(fd, &is) != 0 || is.st_size == size;
			size = is.st_size;
		}
		_exit(late == 0 ? 0 : 1);
	}
	assert_int_equal(end_of(child), 0);
	(void)close(fd);
	(void)unlink(path);
}

static void lines_that_a_full_disk_refused_are_counted(void **state)
{
	char path[] = "/tmp/roost-test-log-XXXXXX";
	struct buffer said = { 0 };
	struct fault why;
	int fd = mkstemp(path);
	pid_t child;

	(void)state;
	assert_true(fd >= 0);
	child = fork();
	assert_true(child >= 0);
	if (child == 0) {
		int full = open("/dev/full", O_WRONLY | O_CLOEXEC);

		(void)signal(SIGABRT, SIG_DFL);
		if (full < 0 || dup2(full, STDERR_FILENO) < 0)
			_exit(2);
		log_detach();
		for (unsigned i = 0; i < 3; i++)
			log_event(LOG_INFO, "test.line.said", LOG_U64("i", i));
		log_drain();
		if (dup2(fd, STDERR_FILENO) < 0) /* there is room again */
			_exit(2);
		log_event(LOG_INFO, "test.line.said", LOG_U64("i", 3), LOG_STR("pad", PAD));
		log_drain();
		_exit(0);
	}
	(void)close(fd);
	assert_int_equal(end_of(child), 0);
	assert_true(file_read_all(path, 1u << 20, &said, NULL, &why));
	check_lines(&said, 4, true);
	buffer_fini(&said);
	(void)unlink(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(reader_that_hangs_stops_nobody),
		cmocka_unit_test(last_lines_of_an_end_come_out),
		cmocka_unit_test(end_does_not_wait_for_ever),
		cmocka_unit_test(line_in_a_file_is_there_at_once),
		cmocka_unit_test(lines_that_a_full_disk_refused_are_counted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
