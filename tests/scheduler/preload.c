/* preload.c - the library that the scheduler preloads into every process.
 *
 * It reads the virtual clock without a system call, lets the scheduler switch threads at mutexes, hides the machine's
 * paging, and passes on the product's test points. A process without it still runs correctly, because the scheduler
 * hides the vDSO. */
#include "shared.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

typedef int mutex_fn(pthread_mutex_t *);
typedef int open_fn(const char *, int, ...);

bool scheduler_test_point(const char *request, const char *name);

static struct shared *shared;

__attribute__((constructor)) static void map_shared_page(void)
{
	const int fd = open(SHARED_FILE, O_RDWR | O_CLOEXEC);
	void *page;

	if (fd < 0)
		return;
	page = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	shared = page == MAP_FAILED ? NULL : page;
	close(fd);
}

int clock_gettime(clockid_t id, struct timespec *ts)
{
	const bool is_wall = id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE;
	uint64_t ns;

	if (shared == NULL ||
	    !(is_wall || id == CLOCK_MONOTONIC || id == CLOCK_MONOTONIC_COARSE || id == CLOCK_BOOTTIME))
		return (int)syscall(SYS_clock_gettime, id, ts);
	shared->now_ns += CLOCK_READING_NS;
	ns = shared->now_ns + (is_wall ? WALL_OFFSET_NS : 0);
	*ts = (struct timespec){ .tv_sec = (time_t)(ns / SECOND), .tv_nsec = (long)(ns % SECOND) };
	return 0;
}

/* The daemons export their resident memory and their page faults, which depend on the machine's other work. Their
 * defaults depend on its memory and its cgroups. */
static const char *repeatable_file(const char *path)
{
	if (fnmatch("/proc/self/task/*/stat", path, FNM_PATHNAME) == 0 || strcmp(path, "/proc/self/cgroup") == 0)
		return "/dev/null";
	if (strcmp(path, "/proc/meminfo") == 0)
		return HOST_MEMORY_FILE;
	return strcmp(path, "/proc/self/statm") == 0 ? MEMORY_FILE : path;
}

int open64(const char *path, int flags, ...)
{
	static open_fn *next;
	mode_t mode = 0;
	va_list rest;

	va_start(rest, flags);
	if ((flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE)
		mode = va_arg(rest, mode_t);
	va_end(rest);
	if (next == NULL)
		*(void **)&next = dlsym(RTLD_NEXT, "open64");
	return next(shared != NULL && strncmp(path, "/proc/", 6) == 0 ? repeatable_file(path) : path, flags, mode);
}

/* A master identifies its journal by the inode and the time of its creation, which the kernel takes from the real
 * clock. */
int statx(int directory, const char *path, int flags, unsigned mask, struct statx *status_r)
{
	const int result = (int)syscall(SYS_statx, directory, path, flags, mask, status_r);

	if (result == 0 && shared != NULL) {
		status_r->stx_mask &= ~STATX_BTIME;
		status_r->stx_btime = (struct statx_timestamp){ 0 };
	}
	return result;
}

static void offer_switch(void)
{
	if (shared != NULL && shared->locks_until_switch > 0 && --shared->locks_until_switch == 0)
		syscall(SYS_sched_yield);
}

static int call_next(mutex_fn **next, const char *name, pthread_mutex_t *mutex)
{
	if (*next == NULL)
		*(void **)next = dlsym(RTLD_NEXT, name);
	return (*next)(mutex);
}

int pthread_mutex_lock(pthread_mutex_t *mutex)
{
	static mutex_fn *next;

	offer_switch();
	return call_next(&next, "pthread_mutex_lock", mutex);
}

int pthread_mutex_unlock(pthread_mutex_t *mutex)
{
	static mutex_fn *next;
	const int result = call_next(&next, "pthread_mutex_unlock", mutex);

	offer_switch();
	return result;
}

/* See src/base/test_points.h. */
bool scheduler_test_point(const char *request, const char *name)
{
	const int saved_errno = errno;
	char text[128];
	const int n = snprintf(text, sizeof text, "%s %.100s", request, name);
	const bool answer = syscall(SYS_write, CONTROL_FD, text, (size_t)n) == 1;

	errno = saved_errno;
	return answer;
}
