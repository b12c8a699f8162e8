/* kv_temporary.c - the files are removed as soon as they are open. They are in memory if TMPDIR is full. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "kv_copy.h"
#include "kv_private.h"

#define MEMORY_DIRECTORY "/dev/shm"
#define MIN_TEMPORARY_ROOM (16u << 20)
#define TEMPORARY_INODES 3 /* a directory and two files */

static const char *memory_parent(void)
{
	const char *in_sandbox = getenv("MEMORY_TMPDIR");

	return in_sandbox != NULL ? in_sandbox : MEMORY_DIRECTORY;
}

/* A temporary store often stands in for one on a full disk, and TMPDIR is often on the same disk. */
static const char *temporary_parent(void)
{
	const char *given = getenv("TMPDIR"), *parent = given != NULL && given[0] != '\0' ? given : "/tmp";
	const struct file_space space = file_space(parent);
	const bool is_full = space.available < MIN_TEMPORARY_ROOM || space.inodes < TEMPORARY_INODES;

	return is_full && access(memory_parent(), W_OK) == 0 ? memory_parent() : parent;
}

static struct kv *open_unlinked(const char *parent, const char *purpose, size_t map_size, const char *const *tables,
                                size_t table_count, struct fault *why)
{
	char *dir = must_printf("%s/roost-%s.XXXXXX", parent, purpose);
	struct kv *kv = NULL;

	if (mkdtemp(dir) == NULL) {
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s", dir);
	} else {
		kv = kv_open_in_temporary_dir(dir, map_size, tables, table_count, why);
		for (size_t i = 0; i < 2; i++) {
			char *path = must_printf("%s/%s", dir, i == 0 ? "data.mdb" : "lock.mdb");

			(void)unlink(path);
			free(path);
		}
		(void)rmdir(dir);
	}
	free(dir);
	return kv;
}

struct kv *kv_open_temporary(const char *purpose, size_t map_size, const char *const *tables, size_t table_count,
                             struct fault *why)
{
	return open_unlinked(temporary_parent(), purpose, map_size, tables, table_count, why);
}

struct kv *kv_open_in_memory(const char *purpose, size_t map_size, const char *const *tables, size_t table_count,
                             struct fault *why)
{
	return open_unlinked(memory_parent(), purpose, map_size, tables, table_count, why);
}
