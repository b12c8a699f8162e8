/* object_directory.c - objects as files below a root directory.
 *
 * A file is written in ROOT/.incoming, synced, and renamed. What a crash leaves there is removed by a later PUT. Since
 * that directory stays, a root that has been used is never empty. An empty or absent root therefore suggests a disk
 * that is not mounted, and does not prove that an object is gone.
 *
 * Files are private, unless the root is writable by its group and has the set-group-ID bit. All that is below it then
 * belongs to that group too, so that hosts can share it although their users have different numbers. */
#include "object_private.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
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

static enum object_result path_failed(struct object_request *r, const char *action, const char *path)
{
	(void)fault_errno(&r->why, FAULT_OPERATOR, errno, "cannot %s %s", action, path);
	return OBJECT_FAILED;
}

static char *parent_path(const char *path)
{
	return bytes_to_str(bytes_make(path, bytes_rfind(bytes_of(path), '/')));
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

/* The time is that of NEW_FILE: the hosts that share a file system may not agree with its clock. */
static void sweep_leftovers(struct object_directory *d, const char *incoming, const char *new_file)
{
	struct stat st;
	const int64_t now = stat(new_file, &st) == 0 ? st.st_mtime : 0;
	DIR *dir = now >= d->next_sweep_s ? opendir(incoming) : NULL;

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

/* DIR is the root, or below it. */
static bool make_object_dirs(const struct object_directory *d, const char *dir, struct fault *why)
{
	const gid_t group = sharing_group(d);
	char *path;

	if (!file_make_dirs(dir, 0700, why))
		return false;
	path = must_strdup(dir);
	while (group != NO_GROUP && strlen(path) > strlen(d->root)) {
		int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

		share_with_group(fd, group, 0770);
		file_close(&fd);
		path[bytes_rfind(bytes_of(path), '/')] = '\0';
	}
	free(path);
	return true;
}

static bool write_incoming_file(struct object_directory *d, const char *incoming, const char *path,
                                struct object_request *r)
{
	struct iovec v = { (void *)(uintptr_t)r->content.p, r->content.n };
	int fd = file_open(path, O_WRONLY | O_CREAT | O_EXCL, 0600, &r->why);
	size_t written;
	bool ok;

	if (fd < 0)
		return false;
	sweep_leftovers(d, incoming, path);
	share_with_group(fd, sharing_group(d), 0660);
	ok = (r->content.n == 0 || file_pwritev(fd, &v, 1, 0, path, &written, &r->why)) &&
	     file_datasync(fd, path, &r->why);
	file_close(&fd);
	return ok;
}

/* False with errno. */
static bool name_object_file(const char *temporary, const char *path, bool keeps_existing)
{
	/* A file system without hard links cannot do this atomically. */
	if (keeps_existing && (link(temporary, path) == 0 || access(path, F_OK) == 0))
		return true;
	return rename(temporary, path) == 0;
}

static bool publish_object_file(const struct object_directory *d, const char *temporary, const char *path,
                                struct object_request *r)
{
	char *parent = parent_path(path);
	bool ok = false;

	/* A concurrent DELETE can remove the directory while it is empty, and another host may not have shared a new
	 * one yet. */
	for (unsigned i = 0; i < PUBLISH_ATTEMPTS && !ok; i++) {
		ok = make_object_dirs(d, parent, &r->why) &&
		     (name_object_file(temporary, path, r->keeps_existing) ||
		      fault_errno(&r->why, FAULT_OPERATOR, errno, "cannot create %s", path));
		if (!ok && errno == EACCES)
			thread_sleep_us(PUBLISH_PAUSE_US);
		else if (!ok && errno != ENOENT)
			break;
	}
	ok = ok && file_sync_dir(parent, &r->why);
	free(parent);
	return ok;
}

static enum object_result write_object_file(struct object_directory *d, const char *path, struct object_request *r)
{
	char *incoming = must_printf("%s/.incoming", d->root), *temporary;
	uint64_t random = 0;
	bool ok;

	(void)!getrandom(&random, sizeof(random), 0); /* O_EXCL detects a collision */
	temporary = must_printf("%s/%016" PRIx64, incoming, random);
	ok = (access(incoming, F_OK) == 0 ||
	      (mount_is_present(d->root, &r->why) && make_object_dirs(d, incoming, &r->why))) &&
	     write_incoming_file(d, incoming, temporary, r) && publish_object_file(d, temporary, path, r);
	r->is_full = !ok && (errno == ENOSPC || errno == EDQUOT);
	if (!ok || r->keeps_existing)
		(void)unlink(temporary);
	if (ok)
		d->has_existed = true;
	free(temporary);
	free(incoming);
	return ok ? OBJECT_OK : OBJECT_FAILED;
}

/* Also removes the directories that become empty. PATH is overwritten. */
static enum object_result delete_object_file(const struct object_directory *d, char *path, struct object_request *r)
{
	if (!root_has_entries(d->root)) {
		(void)fault_set(&r->why, FAULT_OPERATOR,
		                "the directory is missing, empty or unreadable; check that its disk is mounted");
		return OBJECT_FAILED;
	}
	if (unlink(path) != 0 && errno != ENOENT)
		return path_failed(r, "delete", path);
	for (;;) {
		bool is_root;

		path[bytes_rfind(bytes_of(path), '/')] = '\0';
		is_root = strlen(path) <= strlen(d->root);
		if (!is_root && rmdir(path) == 0)
			continue;
		if (file_sync_dir(path, &r->why))
			return OBJECT_OK;
		if (is_root || errno != ENOENT)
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
		result = write_object_file(d, path, r);
		break;
	case OBJECT_DELETE:
		result = delete_object_file(d, path, r);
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
			explain_other_owner(d, ".incoming", &r->why);
	}
	free(path);
	return result;
}
