/* file.c - system calls in loops until all is done, with the path in every fault. A file is replaced by writing
 * beside it and renaming, with both the file and its directory synced. */
#include "file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "alloc.h"

static char *dir_of(const char *path)
{
	const char *slash = strrchr(path, '/');

	if (slash == NULL)
		return must_strdup(".");
	if (slash == path)
		return must_strdup("/");
	return bytes_to_str(bytes_make(path, (size_t)(slash - path)));
}

void file_give(const char *path)
{
	struct stat dir, file;
	char *in;

	if (geteuid() != 0)
		return;
	in = dir_of(path);
	/* By name, as closing another descriptor of the file would end locks that this process has on it. A link is
	 * left alone. */
	if (stat(in, &dir) == 0 && lstat(path, &file) == 0 && file.st_uid == 0 && dir.st_uid != 0 &&
	    ((S_ISREG(file.st_mode) && file.st_nlink == 1) || S_ISDIR(file.st_mode)))
		(void)!lchown(path, dir.st_uid, dir.st_gid);
	free(in);
}

int file_open(const char *path, int flags, mode_t mode, struct fault *why)
{
	int fd = open(path, flags | O_CLOEXEC, mode);

	if (fd < 0)
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot open", path);
	else if ((flags & O_CREAT) != 0)
		file_give(path);
	return fd;
}

bool file_is_readable(const char *path, struct fault *why)
{
	int fd = file_open(path, O_RDONLY | O_NONBLOCK, 0, why);
	bool ok = fd >= 0;

	file_close(&fd);
	return ok;
}

void file_close(int *fd)
{
	if (*fd >= 0)
		(void)close(*fd);
	*fd = -1;
}

bool file_pread(int fd, void *to, size_t n, off_t off, const char *path, struct fault *why)
{
	uint8_t *p = to;

	while (n > 0) {
		ssize_t got = pread(fd, p, n, off);

		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0)
			return fault_errno(why, FAULT_OPERATOR, errno, "%s: read at %lld", path, (long long)off);
		if (got == 0)
			return fault_set(why, FAULT_OPERATOR, "%s: ends before %lld", path,
			                 (long long)off + (long long)n);
		p += got;
		off += got;
		n -= (size_t)got;
	}
	return true;
}

bool file_pwritev(int fd, struct iovec *v, int count, off_t off, const char *path, size_t *written_r, struct fault *why)
{
	*written_r = 0;
	while (count > 0) {
		ssize_t put = pwritev(fd, v, count > IOV_MAX ? IOV_MAX : count, off);

		if (put < 0 && errno == EINTR)
			continue;
		if (put < 0)
			return fault_errno(why, FAULT_OPERATOR, errno, "%s: write at %lld", path, (long long)off);
		*written_r += (size_t)put;
		off += put;
		while (count > 0 && (size_t)put >= v->iov_len) {
			put -= (ssize_t)v->iov_len;
			v++;
			count--;
		}
		if (count > 0) {
			v->iov_base = (uint8_t *)v->iov_base + put;
			v->iov_len -= (size_t)put;
		}
	}
	return true;
}

bool file_overwrites_in_place(int fd)
{
	struct statfs fs;

	return fstatfs(fd, &fs) == 0 && (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC);
}

struct file_space file_space(const char *path)
{
	struct statvfs v;

	if (statvfs(path, &v) != 0 || v.f_blocks == 0)
		return (struct file_space){ UINT64_MAX, UINT64_MAX, UINT64_MAX };
	return (struct file_space){ .size = (uint64_t)v.f_blocks * v.f_frsize,
		                    .available = (uint64_t)v.f_bavail * v.f_frsize,
		                    .inodes = v.f_files == 0 ? UINT64_MAX : v.f_favail };
}

const char *file_system_flaw(uint32_t type)
{
	/* NFS, CIFS, SMB2, Ceph, AFS and 9P; ZFS and Btrfs. Older kernel headers lack some of the names. */
	static const uint32_t remote[] = { 0x6969, 0xff534d42, 0xfe534d42, 0x00c36400, 0x5346414f, 0x01021997 };
	static const uint32_t copying[] = { 0x2fc12fc1, 0x9123683e };

	for (size_t i = 0; i < sizeof(remote) / sizeof(remote[0]); i++) {
		if (type == remote[i])
			return "is on a network file system, where the index can be damaged: use a local disk with ext4 or XFS";
	}
	for (size_t i = 0; i < sizeof(copying) / sizeof(copying[0]); i++) {
		if (type == copying[i])
			return "is on ZFS or Btrfs, where space cannot be reserved: never let it fill up, or use ext4 or XFS";
	}
	return NULL;
}

bool file_can_make_dir(const char *dir, struct fault *why)
{
	char *path = must_strdup(dir), *slash;
	struct stat st;
	int err;

	while ((err = stat(path, &st) == 0 ? 0 : errno) == ENOENT && (slash = strrchr(path, '/')) != NULL &&
	       path[1] != '\0')
		slash[slash == path] = '\0';
	/* What is left of a relative path is created in the working directory. */
	if (err == 0 && !S_ISDIR(st.st_mode))
		err = ENOTDIR;
	else if (err == 0 || (err == ENOENT && dir[0] != '\0'))
		err = faccessat(AT_FDCWD, err == 0 ? path : ".", W_OK | X_OK, AT_EACCESS) == 0 ? 0 : errno;
	free(path);
	return err == 0 || fault_errno(why, FAULT_OPERATOR, err, "%s: cannot write there", dir);
}

/* Linux silently shortens such advice to the device's largest request, which is usually 1,280 KiB. */
void file_request(int fd, uint64_t start, uint64_t end)
{
	const uint64_t step = 1u << 20, page = (uint64_t)sysconf(_SC_PAGESIZE);

	for (uint64_t at = start - start % page; start < end && at < end; at += step)
		(void)posix_fadvise(fd, (off_t)at, (off_t)(end - at < step ? end - at : step), POSIX_FADV_WILLNEED);
}

uint64_t file_version(const char *path)
{
	struct stat st;

	if (stat(path, &st) != 0)
		return 0;
	return (uint64_t)st.st_mtim.tv_sec * 1000000000 + (uint64_t)st.st_mtim.tv_nsec + st.st_ino;
}

bool file_datasync(int fd, const char *path, struct fault *why)
{
	if (fdatasync(fd) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: sync", path);
	return true;
}

bool file_sync_dir(const char *dir, struct fault *why)
{
	int fd = file_open(dir, O_RDONLY | O_DIRECTORY, 0, why);
	bool ok;

	if (fd < 0)
		return false;
	ok = fsync(fd) == 0;
	if (!ok)
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: sync", dir);
	file_close(&fd);
	return ok;
}

/* Let FD, which will take the place of PATH, have its owner, group and mode; nothing if there is no PATH yet. */
static bool take_rights(int fd, const char *path, struct fault *why)
{
	struct stat old, new;

	if (stat(path, &old) != 0)
		return errno == ENOENT || fault_errno(why, FAULT_OPERATOR, errno, "%s", path);
	if (fstat(fd, &new) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s", path);
	if ((new.st_uid != old.st_uid || new.st_gid != old.st_gid) && fchown(fd, old.st_uid, old.st_gid) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno,
		                   "%s: its owner and group cannot be kept; do this as root", path);
	return fchmod(fd, old.st_mode & 07777) == 0 ||
	       fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot keep its mode", path);
}

bool file_replace(const char *link, struct bytes content, mode_t mode, struct fault *why)
{
	char *real = realpath(link, NULL), *path = real != NULL ? real : must_strdup(link);
	char *beside = must_printf("%s.new.%ld", path, (long)getpid());
	char *dir = dir_of(path);
	struct iovec v = { (void *)(uintptr_t)content.p, content.n };
	size_t written;
	bool ok = false;
	int fd = file_open(beside, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, mode, why);

	if (fd < 0)
		goto out;
	ok = take_rights(fd, path, why) && (content.n == 0 || file_pwritev(fd, &v, 1, 0, beside, &written, why)) &&
	     file_datasync(fd, beside, why);
	if (ok && rename(beside, path) != 0)
		ok = fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot replace", path);
	if (ok)
		ok = file_sync_dir(dir, why);
	else
		(void)unlink(beside);
out:
	file_close(&fd);
	free(dir);
	free(beside);
	free(path);
	return ok;
}

bool file_read_all(const char *path, size_t limit, struct buffer *b, int *errno_r, struct fault *why)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	size_t start = b->n;
	bool ok = false;

	if (errno_r != NULL)
		*errno_r = fd < 0 ? errno : 0;
	if (fd < 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot open", path);
	for (;;) {
		ssize_t got = read(fd, buffer_reserve(b, 16384), 16384);

		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0) {
			(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: read", path);
			break;
		}
		if (got == 0) {
			ok = true;
			break;
		}
		b->n += (size_t)got;
		if (b->n - start > limit) {
			(void)fault_set(why, FAULT_OPERATOR, "%s: larger than %zu bytes", path, limit);
			break;
		}
	}
	file_close(&fd);
	return ok;
}

/* The name of DIR, in its parent, is durable. Who may not read the parent cannot sync it, nor has made it. */
static bool sync_name(const char *dir, struct fault *why)
{
	char *parent = dir_of(dir);
	int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool ok = fd >= 0 ? fsync(fd) == 0 : errno == EACCES;

	if (!ok)
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: sync", parent);
	file_close(&fd);
	free(parent);
	return ok;
}

bool file_make_dirs(const char *dir, mode_t mode, struct fault *why)
{
	char *path = must_strdup(dir);
	bool ok = true;

	for (char *p = path + 1; ok; p++) {
		char c = *p;
		bool is_new;

		if (c != '/' && c != '\0')
			continue;
		*p = '\0';
		is_new = mkdir(path, mode) == 0;
		if (is_new)
			file_give(path);
		if (!is_new && errno != EEXIST)
			ok = fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot create", path);
		/* The last also where it is there: who made it may have died before its sync. Those above it are
		 * durable then. */
		if (ok && (is_new || c == '\0'))
			ok = sync_name(path, why);
		*p = c;
		if (c == '\0')
			break;
	}
	free(path);
	return ok;
}

bool file_exists_in(const char *dir, const char *name)
{
	char *path = must_printf("%s/%s", dir, name);
	const bool exists = access(path, F_OK) == 0;

	free(path);
	return exists;
}

bool file_remove_in(const char *dir, const char *name, struct fault *why)
{
	char *path = must_printf("%s/%s", dir, name);
	const bool ok = unlink(path) == 0 || errno == ENOENT ||
	                fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be removed", path);

	free(path);
	return ok;
}
