/* object_directory.c - objects as files below a root directory.
 *
 * A file is written in ROOT/.incoming, synced, and renamed. What a crash leaves there is removed by a later PUT. Since
 * that directory stays, a root that has been used is never empty. An empty or absent root therefore suggests a disk
 * that is not mounted, and does not prove that an object is gone.
 *
 * Files are private, unless the root is writable by its group and has the set-group-ID bit. All that is below it then
 * belongs to that group too, so that hosts can share it although their users have different numbers.
 *
 * The superuser also writes here, although the directory, and often its parent, belongs to a daemon. So every change is
 * made through a descriptor from open_object_dir(), and never by a path, in which the daemon could plant a link. */
#include "object_private.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "mounts.h"
#include "thread.h"

#define LEFTOVER_AGE_S 3600
#define PUBLISH_ATTEMPTS 8
#define PUBLISH_PAUSE_US 10000
#define NO_GROUP ((gid_t)-1)
#define MAX_NESTED_LINKS 8
#define INCOMING_DIR ".incoming"

static enum object_result path_failed(struct object_request *r, const char *action, const char *path)
{
	(void)fault_errno(&r->why, FAULT_OPERATOR, errno, "cannot %s %s", action, path);
	return OBJECT_FAILED;
}

static struct bytes object_folder(struct bytes name)
{
	const size_t slash = bytes_rfind(name, '/');

	return bytes_sub(name, 0, slash < name.n ? slash : 0);
}

static const char *object_leaf(const char *name)
{
	const char *slash = strrchr(name, '/');

	return slash != NULL ? slash + 1 : name;
}

static bool root_has_entries(const char *root)
{
	DIR *dir = opendir(root);
	bool has = false;

	if (dir == NULL)
		return false;
	for (const struct dirent *e; !has && (e = readdir(dir)) != NULL;)
		has = strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0;
	(void)closedir(dir);
	return has;
}

static enum object_result read_open_object(int fd, const char *path, struct object_request *r)
{
	struct stat st;
	uint64_t length;

	if (fstat(fd, &st) != 0)
		return path_failed(r, "read", path);
	r->size = (uint64_t)st.st_size;
	if (!S_ISREG(st.st_mode) || !object_has_range(r))
		return OBJECT_MISSING;
	length = r->length != 0 ? r->length : r->size;
	if (r->method == OBJECT_HEAD || length == 0)
		return OBJECT_OK;
	if (length > OBJECT_SIZE_MAX) {
		errno = EFBIG;
		return path_failed(r, "read", path);
	}
	if (!file_pread(fd, buffer_reserve(r->to, length), length, r->length != 0 ? (off_t)r->offset : 0, path,
	                &r->why))
		return OBJECT_FAILED;
	r->to->n += length;
	return OBJECT_OK;
}

static enum object_result read_object_file(const char *path, struct object_request *r)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	enum object_result result;

	if (fd < 0)
		return errno == ENOENT ? OBJECT_MISSING : path_failed(r, "open", path);
	result = read_open_object(fd, path, r);
	file_close(&fd);
	return result;
}

/* DIR may have been opened with O_PATH. */
static int reopen_object_dir(int dir)
{
	return openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* The time is that of NEW_FILE: the hosts that share a file system may not agree with its clock. */
static void sweep_leftovers(struct object_directory *d, int incoming, int new_file)
{
	struct stat st;
	const int64_t now = fstat(new_file, &st) == 0 ? st.st_mtime : 0;
	DIR *dir = now >= d->next_sweep_s ? fdopendir(reopen_object_dir(incoming)) : NULL;

	if (dir == NULL)
		return;
	d->next_sweep_s = now + LEFTOVER_AGE_S;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
		if (fstatat(dirfd(dir), e->d_name, &st, 0) == 0 && S_ISREG(st.st_mode) &&
		    st.st_mtime < now - LEFTOVER_AGE_S)
			(void)unlinkat(dirfd(dir), e->d_name, 0);
	}
	(void)closedir(dir);
}

static gid_t sharing_group(const struct object_directory *d)
{
	struct stat st;

	return stat(d->root, &st) == 0 && (st.st_mode & S_ISGID) != 0 && (st.st_mode & S_IWGRP) != 0 ? st.st_gid
	                                                                                             : NO_GROUP;
}

/* The umask may have removed the group's rights. The systemd units forbid setting the set-group-ID bit, so the group is
 * set explicitly. A failure leaves the file private. */
static void share_with_group(int fd, gid_t group, mode_t mode)
{
	struct stat st;

	if (group != NO_GROUP && fstat(fd, &st) == 0 && (st.st_gid != group || (st.st_mode & mode) != mode) &&
	    (st.st_gid == group || fchown(fd, (uid_t)-1, group) == 0))
		(void)fchmod(fd, mode);
}

/* Like file_give(), for FD in DIR. */
static void give_to_dir_owner(int dir, int fd)
{
	struct stat st;

	if (geteuid() == 0 && fstat(dir, &st) == 0 && st.st_uid != 0)
		(void)!fchownat(fd, "", st.st_uid, st.st_gid, AT_EMPTY_PATH);
}

/* False with errno. */
static bool sync_object_dir(int dir)
{
	int fd = reopen_object_dir(dir);
	const bool ok = fd >= 0 && fsync(fd) == 0;

	file_close(&fd);
	return ok;
}

struct dir_walk {
	bool creates;
	unsigned links; /* how deeply they may be nested */
	gid_t group;    /* with which the directories are shared */
};

static int walk_object_dirs(int start, struct bytes path, struct dir_walk w);

/* The superuser follows the link of another user only to a directory of that user. -1 with errno. */
static int follow_dir_link(int dir, const char *name, unsigned links)
{
	int entry = openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC), fd = -1;
	struct stat own, reached;
	char target[PATH_MAX];
	ssize_t n;

	if (entry < 0 || fstat(entry, &own) != 0 || (n = readlinkat(entry, "", target, sizeof(target))) <= 0) {
		errno = ENOTDIR;
	} else if (links == 0) {
		errno = ELOOP;
	} else {
		fd = walk_object_dirs(dir, bytes_make(target, (size_t)n),
		                      (struct dir_walk){ .links = links - 1, .group = NO_GROUP });
		if (fd >= 0 && geteuid() == 0 && own.st_uid != 0 &&
		    (fstat(fd, &reached) != 0 || reached.st_uid != own.st_uid)) {
			file_close(&fd);
			errno = ELOOP;
		}
	}
	file_close(&entry);
	return fd;
}

/* The last name is synced even if it exists, because whoever made it may have died first. -1 with errno. */
static int enter_object_dir(int dir, const char *name, bool is_last, struct dir_walk w)
{
	const int flags = O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
	int fd = openat(dir, name, flags), readable;
	bool is_new = false;

	if (fd < 0 && errno == ENOENT && w.creates && ((is_new = mkdirat(dir, name, 0700) == 0) || errno == EEXIST))
		fd = openat(dir, name, flags);
	if (fd < 0)
		return errno == ENOTDIR ? follow_dir_link(dir, name, w.links) : -1;
	if (is_new)
		give_to_dir_owner(dir, fd);
	readable = w.group != NO_GROUP ? reopen_object_dir(fd) : -1;
	share_with_group(readable, w.group, 0770);
	file_close(&readable);
	if (w.creates && (is_new || is_last) && !sync_object_dir(dir) && errno != EACCES)
		file_close(&fd);
	return fd;
}

/* -1 with errno, which is ELOOP for a link that must not be followed. */
static int walk_object_dirs(int start, struct bytes path, struct dir_walk w)
{
	int dir = openat(start, bytes_starts(path, BYTES_LIT("/")) ? "/" : ".", O_PATH | O_DIRECTORY | O_CLOEXEC);

	while (dir >= 0 && path.n > 0) {
		char *name = bytes_to_str(bytes_cut(&path, '/'));
		const int next = enter_object_dir(dir, name[0] != '\0' ? name : ".", path.n == 0, w);

		free(name);
		file_close(&dir);
		dir = next;
	}
	return dir;
}

/* Opens FOLDER with O_PATH. Links may lead to the root, but none is followed below it. -1 with WHY and errno. */
static int open_object_dir(const struct object_directory *d, struct bytes folder, bool creates, struct fault *why)
{
	const struct dir_walk above = { creates && (folder.n == 0 || access(d->root, F_OK) != 0), MAX_NESTED_LINKS,
		                        NO_GROUP };
	const struct dir_walk below = { creates, 0, creates ? sharing_group(d) : NO_GROUP };
	int root = walk_object_dirs(AT_FDCWD, bytes_of(d->root), above);
	const int dir = root >= 0 ? walk_object_dirs(root, folder, below) : -1, error = errno;

	if (dir < 0 && error == ELOOP && root < 0)
		(void)fault_set(
			why, FAULT_OPERATOR,
			"a symbolic link in this path loops, or leads to a directory that the link's owner does not "
			"own; if you have made the link, give it to root (chown -h)");
	else if (dir < 0 && error == ELOOP)
		(void)fault_set(why, FAULT_OPERATOR, "the path %.*s contains a symbolic link; remove it",
		                BYTES_FMT(folder));
	else if (dir < 0)
		(void)fault_errno(why, FAULT_OPERATOR, error, "cannot %s %s/%.*s", creates ? "create" : "open", d->root,
		                  BYTES_FMT(folder));
	file_close(&root);
	errno = error;
	return dir;
}

static bool write_incoming_file(struct object_directory *d, int incoming, const char *path, struct object_request *r)
{
	struct iovec v = { (void *)(uintptr_t)r->content.p, r->content.n };
	int fd = openat(incoming, object_leaf(path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	size_t written;
	bool ok;

	if (fd < 0)
		return fault_errno(&r->why, FAULT_OPERATOR, errno, "%s: cannot open", path);
	give_to_dir_owner(incoming, fd);
	sweep_leftovers(d, incoming, fd);
	share_with_group(fd, sharing_group(d), 0660);
	ok = (r->content.n == 0 || file_pwritev(fd, &v, 1, 0, path, &written, &r->why)) &&
	     file_datasync(fd, path, &r->why);
	file_close(&fd);
	return ok;
}

/* False with errno. */
static bool name_object_file(int incoming, const char *temporary, int dir, const struct object_request *r)
{
	const char *name = object_leaf(r->name);

	/* A file system without hard links cannot do this atomically. */
	if (r->keeps_existing && (linkat(incoming, temporary, dir, name, 0) == 0 || faccessat(dir, name, F_OK, 0) == 0))
		return true;
	return renameat(incoming, temporary, dir, name) == 0;
}

static bool publish_object_file(const struct object_directory *d, int incoming, const char *temporary,
                                struct object_request *r)
{
	bool ok = false;
	int dir = -1;

	/* A concurrent DELETE can remove the directory while it is empty, and another host may not have shared a new
	 * one yet. */
	for (unsigned i = 0; i < PUBLISH_ATTEMPTS && !ok; i++) {
		file_close(&dir);
		ok = (dir = open_object_dir(d, object_folder(bytes_of(r->name)), true, &r->why)) >= 0 &&
		     (name_object_file(incoming, temporary, dir, r) ||
		      fault_errno(&r->why, FAULT_OPERATOR, errno, "cannot create %s/%s", d->root, r->name));
		if (!ok && errno == EACCES)
			thread_sleep_us(PUBLISH_PAUSE_US);
		else if (!ok && errno != ENOENT && errno != ESTALE)
			break;
	}
	ok = ok &&
	     (sync_object_dir(dir) || fault_errno(&r->why, FAULT_OPERATOR, errno, "%s/%s: sync", d->root, r->name));
	file_close(&dir);
	return ok;
}

static enum object_result write_object_file(struct object_directory *d, struct object_request *r)
{
	int incoming = open_object_dir(d, BYTES_LIT(INCOMING_DIR), false, &r->why);
	uint64_t random = 0;
	char *temporary;
	bool ok;

	if (incoming < 0 && errno == ENOENT && mount_is_present(d->root, &r->why))
		incoming = open_object_dir(d, BYTES_LIT(INCOMING_DIR), true, &r->why);
	(void)!getrandom(&random, sizeof(random), 0); /* O_EXCL detects a collision */
	temporary = must_printf("%s/" INCOMING_DIR "/%016" PRIx64, d->root, random);
	ok = incoming >= 0 && write_incoming_file(d, incoming, temporary, r) &&
	     publish_object_file(d, incoming, object_leaf(temporary), r);
	r->is_full = !ok && (errno == ENOSPC || errno == EDQUOT);
	if (incoming >= 0 && (!ok || r->keeps_existing))
		(void)unlinkat(incoming, object_leaf(temporary), 0);
	if (ok)
		d->has_existed = true;
	free(temporary);
	file_close(&incoming);
	return ok ? OBJECT_OK : OBJECT_FAILED;
}

/* FLAGS are those of unlinkat(). False with WHY and errno. */
static bool remove_object_entry(const struct object_directory *d, struct bytes name, int flags, struct fault *why)
{
	int dir = open_object_dir(d, object_folder(name), false, why);
	char *text = bytes_to_str(name);
	const bool ok = dir >= 0 && (unlinkat(dir, object_leaf(text), flags) == 0 ||
	                             fault_errno(why, FAULT_OPERATOR, errno, "cannot delete %s/%s", d->root, text));

	free(text);
	file_close(&dir);
	return ok;
}

/* Also removes the directories that become empty. */
static enum object_result delete_object_file(const struct object_directory *d, struct object_request *r)
{
	if (!root_has_entries(d->root)) {
		(void)fault_set(&r->why, FAULT_OPERATOR,
		                "the directory is missing, empty or unreadable; check that its disk is mounted");
		return OBJECT_FAILED;
	}
	if (!remove_object_entry(d, bytes_of(r->name), 0, &r->why) && errno != ENOENT)
		return OBJECT_FAILED;
	for (struct bytes folder = object_folder(bytes_of(r->name));; folder = object_folder(folder)) {
		bool ok;
		int dir;

		if (folder.n > 0 && remove_object_entry(d, folder, AT_REMOVEDIR, &r->why))
			continue;
		ok = (dir = open_object_dir(d, folder, false, &r->why)) >= 0 &&
		     (sync_object_dir(dir) ||
		      fault_errno(&r->why, FAULT_OPERATOR, errno, "%s/%s: sync", d->root, r->name));
		file_close(&dir);
		if (ok)
			return OBJECT_OK;
		if (folder.n == 0 || (errno != ENOENT && errno != ESTALE))
			return OBJECT_FAILED;
	}
}

static enum object_result list_object_files(const struct object_directory *d, const char *path,
                                            struct object_request *r);

static enum object_result list_object_path(const struct object_directory *d, const char *path, struct object_request *r)
{
	const char *name = path + strlen(d->root) + 1;
	const bool is_valid = object_name_is_valid(bytes_of(name), false);
	struct stat st;

	if (!bytes_starts(bytes_of(name), bytes_of(r->name)) || (!is_valid && !r->lists_foreign))
		return OBJECT_OK;
	if (stat(path, &st) != 0)
		return errno == ENOENT ? OBJECT_OK : path_failed(r, "read", path);
	if (S_ISREG(st.st_mode))
		r->on_object(r->arg, &(struct object_info){ name, (uint64_t)st.st_size, st.st_mtime, false });
	return is_valid && S_ISDIR(st.st_mode) ? list_object_files(d, path, r) : OBJECT_OK;
}

/* The entries are sorted, so that a simulation can be repeated. */
static enum object_result list_object_files(const struct object_directory *d, const char *path,
                                            struct object_request *r)
{
	enum object_result result = OBJECT_OK;
	struct dirent **entries;
	const int count = scandir(path, &entries, NULL, alphasort);

	if (count < 0)
		return errno == ENOENT ? OBJECT_OK : path_failed(r, "list", path);
	for (int i = 0; i < count; i++) {
		char *child = must_printf("%s/%s", path, entries[i]->d_name);

		if (result == OBJECT_OK)
			result = list_object_path(d, child, r);
		free(child);
		free(entries[i]);
	}
	free(entries);
	return result;
}

/* The usual advice, to change the owner, would shut out the host that has written the file. */
static void explain_other_owner(const struct object_directory *d, const char *name, struct fault *why)
{
	char *path = must_printf("%s/%s", d->root, name);
	struct stat st;

	for (; strlen(path) > strlen(d->root); path[bytes_rfind(bytes_of(path), '/')] = '\0') {
		if (stat(path, &st) == 0 && st.st_uid != geteuid() && st.st_uid != 0 &&
		    access(path, S_ISDIR(st.st_mode) ? R_OK | W_OK | X_OK : R_OK) != 0 && errno == EACCES)
			(void)fault_set(
				why, FAULT_OPERATOR,
				"%s belongs to user %u, and this is user %u; give the user the same number on all hosts, or "
				"share the directory through a group (chgrp -R, chmod -R g+rwX, and chmod g+s on its top)",
				path, (unsigned)st.st_uid, (unsigned)geteuid());
	}
	free(path);
}

/* Landlock does not restrict access(). */
static void explain_sandbox(const struct object_directory *d, struct fault *why)
{
	char real[PATH_MAX];
	int fd;

	path_resolve_nearest(d->root, real);
	fd = open(real, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0 && errno == EACCES && strcmp(real, "/") != 0 && access(real, R_OK) == 0)
		(void)fault_set(
			why, FAULT_OPERATOR,
			"%s is outside the sandbox; if it was mounted after the daemon started, restart the daemon",
			real);
	file_close(&fd);
}

enum object_result object_directory_send(struct object_directory *d, struct object_request *r)
{
	const bool had_existed = d->has_existed;
	enum object_result result;
	char *path;

	if (access(d->root, F_OK) == 0) {
		d->has_existed = true;
	} else if (had_existed && errno == ENOENT) {
		(void)fault_set(&r->why, FAULT_OPERATOR,
		                "the directory has disappeared; mount its disk, or create it again");
		return OBJECT_FAILED;
	}
	path = must_printf("%s/%s", d->root, r->name);
	switch (r->method) {
	case OBJECT_PUT:
		result = write_object_file(d, r);
		break;
	case OBJECT_DELETE:
		result = delete_object_file(d, r);
		break;
	case OBJECT_LIST:
		path[bytes_rfind(bytes_of(path), '/')] = '\0';
		result = list_object_files(d, path, r);
		break;
	default:
		result = read_object_file(path, r);
	}
	if (result == OBJECT_FAILED) {
		explain_sandbox(d, &r->why);
		explain_other_owner(d, r->name, &r->why);
		if (r->method == OBJECT_PUT)
			explain_other_owner(d, INCOMING_DIR, &r->why);
	}
	free(path);
	return result;
}
