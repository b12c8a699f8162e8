/* compact_request.c - the locks belong to the open file and cover one byte each. They can be tested without being
 * taken.
 */
#include "compact_request.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"

enum request_lock { LOCK_OF_COMMAND, LOCK_OF_MEMBER };

static char *compact_request_path(const char *dir)
{
	return must_printf("%s/compact", dir);
}

static bool take_request_lock(int fd, enum request_lock which)
{
	struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = which, .l_len = 1 };

	return fcntl(fd, F_OFD_SETLK, &lock) == 0;
}

static bool is_request_locked(int fd, enum request_lock which)
{
	struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = which, .l_len = 1 };

	return fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static bool write_progress(int fd, enum compact_state state, const char *text, const char *path, struct fault *why)
{
	struct compact_progress progress = { .state = (char)state };
	struct iovec v = { &progress, sizeof(progress) };
	size_t written;

	(void)snprintf(progress.text, sizeof(progress.text), "%s", text);
	return file_pwritev(fd, &v, 1, 0, path, &written, why);
}

/* A read that overlaps a write may see parts of both, so it is repeated until two agree. */
static bool read_progress(int fd, struct compact_progress *progress_r, struct fault *why)
{
	struct compact_progress again;

	do {
		if (!file_pread(fd, progress_r, sizeof(again), 0, "the request", why) ||
		    !file_pread(fd, &again, sizeof(again), 0, "the request", why))
			return false;
	} while (memcmp(progress_r, &again, sizeof(again)) != 0);
	progress_r->text[sizeof(progress_r->text) - 1] = '\0';
	return true;
}

static int open_as_command(const char *path, struct fault *why)
{
	int fd = file_open(path, O_RDWR | O_CREAT, 0600, why);

	if (fd < 0 || take_request_lock(fd, LOCK_OF_COMMAND))
		return fd;
	if (errno == EAGAIN || errno == EACCES)
		(void)fault_set(why, FAULT_TRANSIENT, "%s: another roost compact is running", path);
	else
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot lock", path);
	file_close(&fd);
	return -1;
}

int compact_request_make(const char *dir, struct fault *why)
{
	char *path = compact_request_path(dir);
	int fd = open_as_command(path, why);

	/* The member may still be writing to the file of a command that was interrupted. */
	if (fd >= 0 && lseek(fd, 0, SEEK_END) > 0) {
		compact_request_end(dir, &fd);
		fd = open_as_command(path, why);
	}
	if (fd >= 0 && !write_progress(fd, COMPACT_ASKED, "", path, why))
		compact_request_end(dir, &fd);
	free(path);
	return fd;
}

bool compact_request_read(int request, struct compact_progress *progress_r, struct fault *why)
{
	if (!read_progress(request, progress_r, why))
		return false;
	if (progress_r->state != COMPACT_RUNNING || is_request_locked(request, LOCK_OF_MEMBER))
		return true;
	/* It may have finished since the first read. */
	return read_progress(request, progress_r, why) &&
	       (progress_r->state != COMPACT_RUNNING ||
	        fault_set(why, FAULT_TRANSIENT, "the member has stopped; start it, and run the command again"));
}

int compact_request_accept(const char *dir)
{
	char *path = compact_request_path(dir);
	int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	struct compact_progress progress;

	free(path);
	if (fd >= 0 && compact_request_is_wanted(fd) && take_request_lock(fd, LOCK_OF_MEMBER) &&
	    read_progress(fd, &progress, NULL) && progress.state == COMPACT_ASKED)
		return fd;
	file_close(&fd);
	return -1;
}

bool compact_request_is_wanted(int request)
{
	return is_request_locked(request, LOCK_OF_COMMAND);
}

void compact_request_report(int request, enum compact_state state, const char *text)
{
	(void)write_progress(request, state, text, "the request", NULL);
}

void compact_request_end(const char *dir, int *request)
{
	char *path = compact_request_path(dir);
	struct stat ours, named;

	if (*request >= 0 && fstat(*request, &ours) == 0 && stat(path, &named) == 0 && ours.st_ino == named.st_ino)
		(void)unlink(path);
	file_close(request);
	free(path);
}
