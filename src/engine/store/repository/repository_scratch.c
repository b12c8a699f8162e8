/* repository_scratch.c - the temporary directory of a download that can be resumed.
 *
 * Its name depends on the user, the repository and the server, so the next command finds it. Others can predict that
 * name too, so a directory that is not private, or that another command has locked, is passed over for a random one. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "partition_files.h"
#include "repository_private.h"

#define DOWNLOAD_TREE_DEPTH 8
/* A test must not rely on what it has read from the backup long ago. */
#define DOWNLOAD_KEPT_S (7 * 86400)

struct download_scratch {
	const char *path;
	int lock; /* -1: the name is random */
	bool is_kept;
};

void repository_note_kept(const char *dir, FILE *out)
{
	(void)fprintf(out, "the next attempt continues with the download in %s; delete it if you give up\n", dir);
}

static void release_download_scratch(void *arg)
{
	struct download_scratch *s = arg;

	if (!s->is_kept)
		(void)store_remove_tree(s->path, DOWNLOAD_TREE_DEPTH, NULL);
	file_close(&s->lock);
}

static int lock_private_dir(const char *path)
{
	int fd = mkdir(path, 0700) == 0 || errno == EEXIST ? open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
	                                                   : -1;
	struct stat st;

	if (fd >= 0 && (flock(fd, LOCK_EX | LOCK_NB) != 0 || fstat(fd, &st) != 0 || st.st_uid != geteuid() ||
	                (st.st_mode & 077) != 0 || st.st_nlink == 0))
		file_close(&fd);
	return fd;
}

/* The file BEGUN has the time of the first attempt, and contains the serial of its point, which becomes *FIRST_R.
 * Another object with the same content says nothing about the one that a test must read. So only chunks up to that
 * serial may be reused, and only for a P that is not older, because the first point then has the same ones. */
static bool renew_old_download(struct arena *a, const char *scratch, const char *dir, const struct backup_point *p,
                               uint64_t *first_r, struct fault *why)
{
	struct stat st;

	if (stat(arena_printf(a, "%s/begun", scratch), &st) == 0 &&
	    llabs(clock_wall_s() - st.st_mtime) <= DOWNLOAD_KEPT_S && store_read_lsn(scratch, "begun", first_r, NULL) &&
	    *first_r <= p->serial)
		return true;
	*first_r = p->serial;
	return store_remove_tree(dir, DOWNLOAD_TREE_DEPTH, why) && store_write_lsn(scratch, "begun", p->serial, why);
}

const char *repository_download_scratch(struct repository *r, const struct backup_point *p,
                                        enum repository_download what, const char *purpose, struct arena *a,
                                        struct fault *why)
{
	const char *tmp = getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/var/tmp", *dir;
	const uint64_t hash = entry_hash(bytes_of(arena_printf(a, "%s\n%s\n%s", r->url, p->server, purpose)));
	struct download_scratch *s = arena_alloc(a, sizeof(*s));
	uint64_t first = 0;

	*s = (struct download_scratch){ .path = arena_printf(a, "%s/roost-restore.%u-%016llx", tmp, (unsigned)geteuid(),
		                                             (unsigned long long)hash) };
	if ((s->lock = lock_private_dir(s->path)) < 0 &&
	    (s->path = mkdtemp(arena_printf(a, "%s/roost-restore.XXXXXX", tmp))) == NULL) {
		(void)fault_set(why, FAULT_OPERATOR,
		                "cannot create a directory in %s: set TMPDIR to a writable directory", tmp);
		return NULL;
	}
	arena_on_free(a, release_download_scratch, s);
	dir = arena_printf(a, "%s/download", s->path);
	r->is_interrupted = false;
	if (renew_old_download(a, s->path, dir, p, &first, why) && file_make_dirs(dir, 0700, why) &&
	    repository_download_point(r, p, what, first, dir, why))
		return dir;
	s->is_kept = r->is_interrupted && s->lock >= 0;
	if (s->is_kept)
		repository_note_kept(s->path, stderr);
	return NULL;
}
