/* file_watch.c - uses inotify directly, because libuv's watch of a directory also reports each write to its files. */
#include "file_watch.h"

#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "alloc.h"
#include "loop_private.h"

struct file_watch {
	uv_poll_t poll;
	int fd;
	loop_fn *changed;
	void *arg;
};

static void read_file_events(uv_poll_t *poll, int status, int events)
{
	struct file_watch *w = poll->data;
	char discarded[4096];

	if (read(w->fd, discarded, sizeof(discarded)) > 0)
		w->changed(w->arg);
}

struct file_watch *file_watch_new(struct loop *l, loop_fn *changed, void *arg)
{
	const int fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	struct file_watch *w;

	if (fd < 0)
		return NULL;
	w = must_alloc(sizeof(*w));
	*w = (struct file_watch){ .fd = fd, .changed = changed, .arg = arg };
	if (uv_poll_init(loop_uv(l), &w->poll, fd) != 0) {
		(void)close(fd);
		free(w);
		return NULL;
	}
	w->poll.data = w;
	(void)uv_poll_start(&w->poll, UV_READABLE, read_file_events);
	return w;
}

/* The kernel reports neither the changes that another host makes, nor those behind a symbolic link. */
static bool are_changes_reported(const char *path)
{
	struct statfs fs;
	struct stat st;

	return lstat(path, &st) == 0 && !S_ISLNK(st.st_mode) && statfs(path, &fs) == 0 &&
	       (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC || fs.f_type == BTRFS_SUPER_MAGIC ||
	        fs.f_type == TMPFS_MAGIC || fs.f_type == OVERLAYFS_SUPER_MAGIC);
}

/* Renaming any directory of PATH also replaces the file. */
static bool watch_file_content(const struct file_watch *w, const char *path)
{
	char *prefix = must_strdup(path), *slash;
	bool ok = inotify_add_watch(w->fd, path, IN_MODIFY | IN_ATTRIB | IN_DELETE_SELF | IN_MOVE_SELF) >= 0 &&
	          are_changes_reported(path);

	while (ok && (slash = strrchr(prefix, '/')) != NULL && slash != prefix) {
		*slash = '\0';
		ok = inotify_add_watch(w->fd, prefix, IN_MOVE_SELF) >= 0 && are_changes_reported(prefix);
	}
	free(prefix);
	return ok;
}

bool file_watch_add(struct file_watch *w, const char *path, enum file_watch_kind kind)
{
	if (w == NULL || path == NULL)
		return false;
	if (kind == FILE_WATCH_CONTENT)
		return watch_file_content(w, path);
	return inotify_add_watch(w->fd, path, IN_CREATE | IN_MOVED_TO | IN_DELETE_SELF | IN_MOVE_SELF) >= 0;
}

static void release_file_watch(uv_handle_t *poll)
{
	struct file_watch *w = poll->data;

	(void)close(w->fd);
	free(w);
}

void file_watch_free(struct file_watch **w)
{
	if (*w != NULL)
		uv_close((uv_handle_t *)&(*w)->poll, release_file_watch);
	*w = NULL;
}
