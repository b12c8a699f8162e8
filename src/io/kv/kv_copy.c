/* kv_copy.c - copies of what is elsewhere: not synced, so they outlive the process and not the machine. "complete"
 * beside one says that it holds all, and in which life of the machine it was written, or "clean" after an orderly stop.
 */
#include "kv_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "kv_boot.h"
#include "kv_private.h"
#include "log.h"

/* Of a copy. The first one says that the others are complete, so it is the first to be removed, and the last to come.
 */
static const char *const files[] = { "complete", "lock.mdb", "data.mdb" };
#define FILE_COUNT (sizeof(files) / sizeof(files[0]))

bool kv_copy_mark(const char *dir, bool is_clean, struct fault *why)
{
	char *path = must_printf("%s/complete", dir);
	bool ok = kv_boot_mark(path, is_clean, why);

	free(path);
	return ok;
}

static enum kv_boot_state copy_state(const char *dir)
{
	char *path = must_printf("%s/complete", dir), *data = must_printf("%s/data.mdb", dir);
	const enum kv_boot_state state = access(data, F_OK) == 0 ? kv_boot_read(path) : KV_BOOT_LOST;

	free(path);
	free(data);
	return state;
}

bool kv_copy_is_whole(const char *dir)
{
	return copy_state(dir) != KV_BOOT_LOST;
}

static bool remove_copy(const char *dir, struct fault *why)
{
	bool ok = true;

	for (size_t i = 0; ok && i < FILE_COUNT; i++)
		ok = file_remove_in(dir, files[i], why);
	return ok;
}

/* The commit that begins a sum must be stamped, too. */
static struct kv *verified_copy(struct kv *kv, const struct kv_sum *sum, struct bytes stamp_key, struct fault *why)
{
	if (kv == NULL)
		return NULL;
	kv_stamp_commits(kv, sum->table, stamp_key);
	if (!kv_keep_sum(kv, sum, why))
		kv_set_aside(&kv, why);
	return kv;
}

struct kv *kv_copy_open(const char *dir, size_t map_size, const char *const *tables, size_t table_count,
                        const struct kv_sum *sum, struct bytes stamp_key, bool *is_whole_r, struct fault *why)
{
	struct kv_sum check = *sum;
	enum kv_boot_state state;
	struct kv *kv = NULL;

	*is_whole_r = false;
	if (kv_is_in_use(dir, why)) /* its files must not be removed */
		return NULL;
	state = copy_state(dir);
	if (state == KV_BOOT_UNCLOSED) /* only the sum of all records reveals an outdated page */
		check.max_bytes = UINT64_MAX;
	*is_whole_r = state != KV_BOOT_LOST && kv_copy_mark(dir, false, why);
	if (*is_whole_r) {
		kv = kv_open(dir, map_size, tables, table_count, false, false, why);
		if (kv == NULL)
			log_event(LOG_WARNING, "kv.copy.discarded", LOG_FAULT(why));
		kv = verified_copy(kv, &check, stamp_key, why);
		*is_whole_r = kv != NULL;
	}
	if (kv == NULL && remove_copy(dir, why))
		kv = verified_copy(kv_open(dir, map_size, tables, table_count, false, false, why), sum, stamp_key, why);
	return kv;
}

/* All of KV as it is at one moment. LMDB's own function for a path writes past the system's cache, and waits for the
 * disk.
 */
static bool write_copy(const struct kv *kv, const char *dir, struct fault *why)
{
	char *path = must_printf("%s/data.mdb", dir);
	int fd = file_open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600, why), rc = 0;

	if (fd >= 0) {
		KV_CALL(kv, rc, mdb_env_copyfd(kv->env, fd));
		if (rc != 0)
			(void)fault_set(why, FAULT_OPERATOR, "%s: cannot be copied: %s", path, mdb_strerror(rc));
	}
	free(path);
	if (fd < 0)
		return false;
	file_close(&fd);
	return rc == 0;
}

bool kv_copy_duplicate(const char *from, const char *dir, size_t map_size, const char *const *tables,
                       size_t table_count, struct fault *why)
{
	struct kv *kv = NULL;
	bool ok = file_make_dirs(dir, 0700, why) && remove_copy(dir, why);

	if (!ok)
		return false;
	if (!kv_copy_is_whole(from))
		return fault_set(why, FAULT_OPERATOR, "%s: is not complete", from);
	kv = kv_open(from, map_size, tables, table_count, false, true, why);
	ok = kv != NULL && write_copy(kv, dir, why) && kv_copy_mark(dir, false, why);
	kv_close(&kv);
	if (!ok)
		kv_copy_discard(dir);
	return ok;
}

static bool move_file(const char *from, const char *to, const char *name, struct fault *why)
{
	char *old = must_printf("%s/%s", from, name), *new = must_printf("%s/%s", to, name);
	bool ok = rename(old, new) == 0 || errno == ENOENT ||
	          fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be moved", old);

	free(old);
	free(new);
	return ok;
}

bool kv_copy_move(struct kv *copy, const char *to, struct fault *why)
{
	char *from = copy->dir;
	bool ok = file_make_dirs(to, 0700, why) && remove_copy(to, why);

	/* "complete" comes last. */
	for (size_t i = 1; ok && i <= FILE_COUNT; i++)
		ok = move_file(from, to, files[i % FILE_COUNT], why);
	if (!ok)
		return false;
	copy->former_dir = from;
	copy->dir = must_strdup(to);
	kv_copy_discard(from);
	return true;
}

void kv_copy_leave(struct kv *copy)
{
	atomic_store(&copy->is_nameless, true);
}

void kv_copy_discard(const char *dir)
{
	struct fault ignored;

	(void)(remove_copy(dir, &ignored) && rmdir(dir) == 0);
}
