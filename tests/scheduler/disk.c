/* disk.c - crashes, errors and virtual times at changes of files. */
#include "disk.h"

#include "faults.h"
#include "processes.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <signal.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#define MIN_SYNC_NS (100 * US)
#define MAX_SYNC_NS MS

static bool is_sync(const struct thread *t)
{
	const long number = call_number(t);

	return number == SYS_fsync || number == SYS_fdatasync || number == SYS_syncfs || number == SYS_msync;
}

static bool is_log(const struct thread *t)
{
	return t->file >= 0 && int_argument(t, 0) <= STDERR_FILENO;
}

/* CALL:PATH, such as "fdatasync:/dev/shm/tmp/a/journal/1.seg". */
static void name_point(const struct thread *t, char *point, size_t size)
{
	const long number = call_number(t);
	const bool has_directory = number == SYS_openat || number == SYS_mkdirat || number == SYS_unlinkat ||
	                           number == SYS_renameat || number == SYS_renameat2 || number == SYS_linkat;
	char link[64], path[PATH_MAX] = "";

	snprintf(link, sizeof link, "/proc/self/fd/%d", t->file);
	if (t->file >= 0 && readlink(link, path, sizeof path - 1) < 0)
		path[0] = '\0';
	if (t->file < 0 && number != SYS_msync)
		thread_peek_string(t, argument(t, has_directory ? 1 : 0), path, sizeof path);
	snprintf(point, size, "%s:%s", t->call->name, path);
}

static bool is_open_to_faults(const struct thread *t)
{
	return t->process->is_product && faults_window_is_open() && !is_log(t) &&
	       (t->file < 0 || !S_ISCHR(t->file_status.st_mode));
}

static bool is_blocked(const struct thread *t)
{
	char point[PATH_MAX + 32];

	if (t->faults == 0 || !is_open_to_faults(t))
		return false;
	name_point(t, point, sizeof point);
	return faults_block_change(t, point);
}

/* The test's own files are no steps, since Python writes some only on its first run. */
enum arrival disk_arrive(struct thread *t)
{
	if (!t->process->is_product)
		return NO_SWITCH;
	if (is_sync(t))
		t->delayed_until_ns = now() + faults_sync_ns(t) + MIN_SYNC_NS + random_below(MAX_SYNC_NS - MIN_SYNC_NS);
	if (is_blocked(t))
		t->stalled_until_ns = NEVER;
	return SWITCH;
}

static enum arrival arrive_with_descriptor(struct thread *t)
{
	return thread_open_file(t) ? disk_arrive(t) : NO_SWITCH;
}

/* Returns true if the call does not take place. T may be freed then. */
static bool meets_fault(struct thread *t)
{
	char point[PATH_MAX + 32];
	int error;

	if (!is_open_to_faults(t))
		return false;
	name_point(t, point, sizeof point);
	error = faults_at_disk(t, point);
	if (error == FAULT_CRASH)
		process_signal(t->process, SIGKILL);
	else if (error != 0)
		thread_skip_call(t, -error);
	return error != 0;
}

/* Only files in memory belong to the run. */
static void set_virtual_time(int fd)
{
	const struct timespec wall = to_timespec(now() + WALL_OFFSET_NS), times[2] = { wall, wall };
	struct statfs system;

	if (fstatfs(fd, &system) == 0 && system.f_type == TMPFS_MAGIC)
		(void)futimens(fd, times);
}

/* The kernel sets both times to the same value when it creates or empties a file, and set_virtual_time() does not. */
static void open_file(struct thread *t)
{
	const long fd = thread_run_call(t);
	const int copy = fd >= 0 ? thread_copy_fd(t, (int)fd) : -1;
	struct stat file;

	if (copy < 0)
		return;
	if (fstat(copy, &file) == 0 && S_ISREG(file.st_mode) && file.st_mtim.tv_sec == file.st_ctim.tv_sec &&
	    file.st_mtim.tv_nsec == file.st_ctim.tv_nsec)
		set_virtual_time(copy);
	close(copy);
}

void disk_perform(struct thread *t, enum wakeup why)
{
	if (meets_fault(t))
		return;
	if (is_sync(t))
		thread_skip_call(t, 0);
	else if (call_number(t) == SYS_openat)
		open_file(t);
	else if (t->file >= 0 && S_ISREG(t->file_status.st_mode) && !is_log(t) && thread_run_call(t) >= 0)
		set_virtual_time(t->file);
}

const struct call disk_calls[] = {
	CALL(fsync, arrive_with_descriptor, disk_perform),
	CALL(fdatasync, arrive_with_descriptor, disk_perform),
	CALL(syncfs, arrive_with_descriptor, disk_perform),
	CALL(ftruncate, arrive_with_descriptor, disk_perform),
	CALL(fallocate, arrive_with_descriptor, disk_perform),
	CALL(msync, disk_arrive, disk_perform),
	CALL(openat, disk_arrive, disk_perform), /* only with O_CREAT or O_TRUNC */
	CALL(mkdir, disk_arrive, disk_perform),
	CALL(mkdirat, disk_arrive, disk_perform),
	CALL(rmdir, disk_arrive, disk_perform),
	CALL(link, disk_arrive, disk_perform),
	CALL(linkat, disk_arrive, disk_perform),
	CALL(rename, disk_arrive, disk_perform),
	CALL(renameat, disk_arrive, disk_perform),
	CALL(renameat2, disk_arrive, disk_perform),
	CALL(unlink, disk_arrive, disk_perform),
	CALL(unlinkat, disk_arrive, disk_perform),
	END_OF_CALLS,
};
