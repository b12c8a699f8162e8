/* body_slow.c - a back end for tests, in which no body is in memory and reads are slow.
 *
 * The environment variable ROOST_SLOW_READS names a directory. A test controls the reads with files in it:
 *
 *	delay    while it exists, reads are slow; it holds the milliseconds that each takes
 *	hold     while it exists, no slow read ends
 *	started  each slow read appends the name of its thread as a line, before it waits
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "body_backend.h"

#define HOLD_POLL_MS 2

static const char *control_dir;

static int open_control(const char *name, int flags)
{
	char path[PATH_MAX];

	(void)snprintf(path, sizeof(path), "%s/%s", control_dir, name);
	return open(path, flags | O_CLOEXEC, 0600);
}

/* False: the file does not exist. */
static bool read_control(const char *name, unsigned long *number_r)
{
	const int fd = open_control(name, O_RDONLY);
	char line[32] = "";

	if (fd < 0)
		return false;
	*number_r = read(fd, line, sizeof(line) - 1) > 0 ? strtoul(line, NULL, 10) : 0;
	(void)close(fd);
	return true;
}

static void record_start(void)
{
	const int fd = open_control("started", O_WRONLY | O_CREAT | O_APPEND);
	char thread[16] = "";

	if (fd < 0)
		return;
	(void)pthread_getname_np(pthread_self(), thread, sizeof(thread));
	(void)dprintf(fd, "%s\n", thread);
	(void)close(fd);
}

static void sleep_for(unsigned long ms)
{
	struct timespec left = { .tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000 };

	while (nanosleep(&left, &left) != 0 && errno == EINTR)
		continue;
}

static bool slow_read_cached(const struct body_handle *h, struct body_range range, struct buffer *to)
{
	unsigned long ms;

	return !read_control("delay", &ms) && body_stored.read_cached(h, range, to);
}

static enum body_result slow_read(const struct body_handle *h, struct body_range range, struct buffer *to,
                                  struct fault *why)
{
	unsigned long ms;

	if (read_control("delay", &ms)) {
		record_start();
		sleep_for(ms);
		while (read_control("hold", &ms))
			sleep_for(HOLD_POLL_MS);
	}
	return body_stored.read(h, range, to, why);
}

static void find_control_dir(void)
{
	const char *dir = secure_getenv("ROOST_SLOW_READS");

	control_dir = dir != NULL && dir[0] != '\0' ? dir : NULL;
}

const struct body_backend *body_slow_backend(void)
{
	static const struct body_backend slow = { .read_cached = slow_read_cached, .read = slow_read };
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	(void)pthread_once(&once, find_control_dir);
	return control_dir != NULL ? &slow : NULL;
}
