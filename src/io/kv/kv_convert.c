/* kv_convert.c - opens a store with checksums. A file of an earlier release is copied, and then replaced by the copy.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "kv_copy.h"
#include "kv_private.h"
#include "log.h"

#define BYTES_PER_COMMIT (8u << 20)

/* A failure shows at the commit of *TO. */
static bool copy_records(struct kv_txn *from, struct kv_txn **to, size_t table, struct fault *why)
{
	struct kv *target = kv_of(*to);
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(from, table, BYTES_NONE, &key, &value);
	size_t bytes = 0;
	bool ok = true;

	for (bool has = c != NULL; has && ok && !kv_has_failed(*to); has = kv_next(c, &key, &value)) {
		(void)kv_put_last(*to, table, key, value);
		bytes += key.n + value.n;
		if (bytes > BYTES_PER_COMMIT) {
			bytes = 0;
			ok = kv_commit(to, why) && (*to = kv_write(target, why)) != NULL;
		}
	}
	kv_cursor_end(&c);
	return ok;
}

static bool copy_store(struct kv *old, struct kv *copy, struct fault *why)
{
	struct kv_txn *from = kv_read(old, why), *to = from != NULL ? kv_write(copy, why) : NULL;
	bool ok = to != NULL;

	for (size_t table = 0; ok && table < old->table_count; table++)
		ok = copy_records(from, &to, table, why);
	if (ok && kv_has_failed(from))
		ok = kv_is_damaged(old, why, "cannot be read to its end");
	ok = ok && kv_commit(&to, why) && kv_sync(copy, why);
	kv_end(&to);
	kv_end(&from);
	return ok;
}

/* Readers of the old file keep its lock file to themselves. */
static bool replace_file(const char *dir, const char *next, struct fault *why)
{
	char *from = must_printf("%s/data.mdb", next), *to = must_printf("%s/data.mdb", dir);
	const bool ok = rename(from, to) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s", to);

	if (ok) {
		kv_remove_lock_file(dir);
		(void)file_sync_dir(dir, why);
	}
	free(from);
	free(to);
	return ok;
}

/* Whether the file of OLD was replaced. */
static bool convert_file(struct kv *old, const char *const *tables, struct fault *why)
{
	char *next = must_printf("%s/next", old->dir);
	struct kv *copy = NULL;
	uint64_t used, room;
	bool ok;

	kv_copy_discard(next);
	kv_estimate(old, &used, &room);
	if (room / 2 < used)
		(void)fault_set(why, FAULT_OPERATOR, "%s: there is no room for a second copy", old->dir);
	else
		copy = kv_open_checked(next, old->map_size, tables, old->table_count, why);
	ok = copy != NULL && copy_store(old, copy, why);
	kv_close(&copy);
	ok = ok && replace_file(old->dir, next, why);
	kv_copy_discard(next);
	free(next);
	return ok;
}

struct kv *kv_open_with_checksums(const char *dir, size_t map_size, const char *const *tables, size_t table_count,
                                  struct fault *why)
{
	struct kv *kv = kv_open_checked(dir, map_size, tables, table_count, why);
	struct fault failure;

	if (kv == NULL || kv->has_checksums)
		return kv;
	if (!convert_file(kv, tables, &failure)) {
		log_event(LOG_WARNING, "kv.checksums.postponed", LOG_FAULT(&failure));
		return kv;
	}
	kv_close(&kv);
	log_event(LOG_INFO, "kv.checksums.added", LOG_STR("dir", dir));
	return kv_open_checked(dir, map_size, tables, table_count, why);
}
