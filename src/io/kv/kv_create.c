/* kv_create.c - the first file of a durable store. It is made in a subdirectory, and moved to its place when it is
 * complete. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "alloc.h"
#include "file.h"
#include "kv.h"
#include "kv_copy.h"

static bool is_absent(const char *path)
{
	struct stat file;

	return lstat(path, &file) != 0 && errno == ENOENT;
}

/* It is not opened as a durable store, because that would take a reserve on the disk. */
static bool make_draft(const char *draft_dir, size_t map_size, const char *const *tables, size_t table_count,
                       struct fault *why)
{
	struct kv *draft = kv_open(draft_dir, map_size, tables, table_count, false, false, why);
	const bool ok = draft != NULL && kv_sync(draft, why);

	kv_close(&draft);
	return ok;
}

/* The lock on DIR keeps two processes from sharing a draft. */
bool kv_create(const char *dir, size_t map_size, const char *const *tables, size_t table_count, struct fault *why)
{
	char *path = must_printf("%s/data.mdb", dir), *draft_dir = must_printf("%s.draft", path);
	char *draft_path = must_printf("%s/data.mdb", draft_dir);
	int lock = file_make_dirs(dir, 0700, why) ? file_open(dir, O_RDONLY | O_DIRECTORY, 0, why) : -1;
	bool ok = lock >= 0 && (flock(lock, LOCK_EX | LOCK_NB) == 0 ||
	                        fault_set(why, FAULT_OPERATOR, "%s: in use by another process: stop it first", path));

	if (ok)
		kv_copy_discard(draft_dir); /* of a process that was killed */
	if (ok && is_absent(path)) {
		ok = make_draft(draft_dir, map_size, tables, table_count, why) &&
		     (rename(draft_path, path) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s", path));
		kv_copy_discard(draft_dir);
	}
	file_close(&lock);
	free(draft_path);
	free(draft_dir);
	free(path);
	return ok;
}
