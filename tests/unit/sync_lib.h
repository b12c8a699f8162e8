/* Records what has been synced, so that a test can ask what would survive a power loss. The program needs fsync and
 * fdatasync in unit_wraps, and may sync in only one thread while it records. Include this after cmocka.h. */
#ifndef ROOST_UNIT_SYNC_LIB_H
#define ROOST_UNIT_SYNC_LIB_H

#include <errno.h>
#include <sys/stat.h>

#define SYNCS_MAX 256

static struct {
	bool is_recording, is_failing;
	struct stat files[SYNCS_MAX]; /* as they were at each sync */
	size_t count;
} syncs;

/* Forget earlier syncs. With IS_FAILING, syncing a regular file fails from now on. */
static inline void record_syncs(bool is_failing)
{
	syncs.is_recording = true;
	syncs.is_failing = is_failing;
	syncs.count = 0;
}

static inline int stop_recording_syncs(void **state)
{
	syncs.is_recording = false;
	return 0;
}

static inline int record_sync(int fd)
{
	struct stat st;

	assert_int_equal(fstat(fd, &st), 0);
	if (syncs.is_failing && S_ISREG(st.st_mode)) {
		errno = EIO;
		return -1;
	}
	assert_true(syncs.count < SYNCS_MAX);
	syncs.files[syncs.count++] = st;
	return 0;
}

/* Whether PATH was synced, under any name, with its present size and modification time. */
static inline bool is_synced(const char *path)
{
	struct stat now;

	assert_int_equal(stat(path, &now), 0);
	for (size_t i = 0; i < syncs.count; i++) {
		const struct stat *then = &syncs.files[i];

		if (then->st_ino == now.st_ino && then->st_size == now.st_size &&
		    then->st_mtim.tv_sec == now.st_mtim.tv_sec && then->st_mtim.tv_nsec == now.st_mtim.tv_nsec)
			return true;
	}
	return false;
}

int __real_fsync(int fd);
int __wrap_fsync(int fd);
int __wrap_fsync(int fd)
{
	return syncs.is_recording ? record_sync(fd) : __real_fsync(fd);
}

int __real_fdatasync(int fd);
int __wrap_fdatasync(int fd);
int __wrap_fdatasync(int fd)
{
	return syncs.is_recording ? record_sync(fd) : __real_fdatasync(fd);
}

#endif
