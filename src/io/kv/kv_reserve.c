/* kv_reserve.c - room on the disk and in the map. LMDB writes a page again to change it, so on a full disk, or in a
 * full map, nothing could even be deleted. A durable store therefore has a file "reserve" beside it, which takes room
 * on the disk and is given up for changes that make room, and the last of the map is theirs, too. What grows waits
 * until the reserve is there again, or as much is free in the store itself.
 *
 * Pages that were freed after a reader began cannot be reused until it ends, so they are not room. */
#include "kv_private.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"

static char *reserve_path(const struct kv *kv)
{
	return must_printf("%s/reserve", kv->dir);
}

void kv_take_reserve(struct kv *kv)
{
	char *path = reserve_path(kv);
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	int rc = fd < 0 ? errno : posix_fallocate(fd, 0, KV_RESERVE);

	file_give(path);
	if (fd >= 0)
		(void)close(fd);
	/* Half of one is none, and in the way. */
	if (rc != 0)
		(void)unlink(path);
	kv->has_reserve = rc == 0;
	free(path);
}

/* LINE has the process, the thread and the transaction of a reader. The heading and idle slots do not match. */
static int note_reader(const char *line, void *arg)
{
	const struct bytes text = bytes_trim(bytes_of(line));
	size_t *oldest = arg;
	uint64_t id;

	if (bytes_to_u64(bytes_from(text, bytes_rfind(text, ' ') + 1), SIZE_MAX, &id) && id < *oldest)
		*oldest = (size_t)id;
	return 0;
}

size_t kv_lagging_reader(struct kv *kv)
{
	size_t oldest = SIZE_MAX;
	MDB_envinfo info;

	(void)mdb_reader_list(kv->env, note_reader, &oldest);
	return mdb_env_info(kv->env, &info) == 0 && oldest < info.me_last_txnid ? oldest : SIZE_MAX;
}

bool kv_has_lagging_reader(struct kv *kv)
{
	return kv_lagging_reader(kv) != SIZE_MAX;
}

/* Bytes of the file that transactions before BEFORE have freed. Those of the last one can be used a little later. The
 * list may be long, so counting stops at ENOUGH. */
static size_t free_bytes(struct kv *kv, size_t before, size_t enough)
{
	MDB_cursor *cursor;
	MDB_val k, v;
	MDB_txn *txn;
	size_t pages = 0, count, id;
	int rc = mdb_txn_begin(kv->env, NULL, MDB_RDONLY, &txn);

	if (rc != 0)
		return 0;
	rc = mdb_cursor_open(txn, 0, &cursor);
	if (rc == 0) {
		while ((rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT)) == 0 && k.mv_size == sizeof(id) &&
		       v.mv_size >= sizeof(count)) {
			memcpy(&id, k.mv_data, sizeof(id));
			if (id >= before || pages * kv->page_size >= enough)
				break;
			memcpy(&count, v.mv_data, sizeof(count));
			pages += count;
		}
		mdb_cursor_close(cursor);
	}
	mdb_txn_abort(txn);
	return pages * kv->page_size;
}

bool kv_may_grow(struct kv_txn *t, size_t bytes, struct fault *why)
{
	struct kv *kv = kv_of(t);
	MDB_envinfo info;
	size_t is_free;
	bool fits;

	if (!kv->has_reserve)
		kv_take_reserve(kv);
	fits = mdb_env_info(kv->env, &info) == 0 &&
	       (info.me_last_pgno + 1) * kv->page_size + bytes + KV_RESERVE <= info.me_mapsize;
	if (kv->has_reserve && fits)
		return true;
	KV_CALL(kv, is_free, free_bytes(kv, SIZE_MAX, bytes + KV_RESERVE));
	if (is_free >= bytes + KV_RESERVE)
		return true;
	return fault_set(why, FAULT_OPERATOR, "%s/data.mdb: %s; what is left is kept for changes that make room",
	                 kv->dir,
	                 fits ? "No space left on device; free space on that file system, or enlarge it"
	                      : "index_map_size is used up");
}

/* IS_FREE bytes of the file are in free pages, and no reader needs REUSABLE of them. */
static void measure_with(struct kv *kv, uint64_t is_free, uint64_t reusable, uint64_t *used_r, uint64_t *room_r)
{
	uint64_t size, room;
	MDB_envinfo info;
	const uint64_t available = file_space(kv->dir).available;
	uint64_t held_to = atomic_load(&kv->held_to), held;

	size = mdb_env_info(kv->env, &info) == 0 ? (info.me_last_pgno + 1) * kv->page_size : 0;
	room = size < kv->map_size ? kv->map_size - size : 0;
	held = held_to > size ? held_to - size : 0;
	/* Holes are used before the file grows, and they need space on the disk. */
	if (atomic_load(&kv->has_holes)) {
		room += reusable;
		reusable = held = 0;
	}
	if (available < room && available + held < room)
		room = available + held;
	*used_r = is_free < size ? size - is_free : 0;
	*room_r = room + reusable;
}

void kv_measure(struct kv *kv, uint64_t *used_r, uint64_t *room_r)
{
	const size_t reader = kv_lagging_reader(kv);
	uint64_t is_free, reusable;

	KV_CALL(kv, is_free, free_bytes(kv, SIZE_MAX, SIZE_MAX));
	KV_CALL(kv, reusable, reader == SIZE_MAX ? is_free : free_bytes(kv, reader, SIZE_MAX));
	measure_with(kv, is_free, reusable, used_r, room_r);
}

void kv_estimate(struct kv *kv, uint64_t *used_r, uint64_t *room_r)
{
	measure_with(kv, 0, 0, used_r, room_r);
}

bool kv_hold_room(struct kv *kv, size_t bytes, struct fault *why)
{
	MDB_envinfo info;
	uint64_t end;

	if (mdb_env_info(kv->env, &info) != 0)
		return true;
	end = (info.me_last_pgno + 1) * kv->page_size;
	if (kv->held_to >= end + bytes)
		return true;
	/* More than is asked for, so that not every turn does this. */
	for (size_t n = 2 * bytes; n >= bytes; n -= bytes) {
		if (fallocate(kv->fd, FALLOC_FL_KEEP_SIZE, (off_t)end, (off_t)n) == 0 ||
		    (errno != ENOSPC && errno != EDQUOT)) {
			kv->held_to = end + n;
			return true;
		}
	}
	return fault_errno(why, FAULT_OPERATOR, errno, "%s/data.mdb: no room to grow by %zu bytes", kv->dir, bytes);
}

void kv_release_room(struct kv *kv)
{
	struct stat file;

	/* Truncation frees the blocks behind the end, even if the size stays the same. */
	if (fstat(kv->fd, &file) == 0 && ftruncate(kv->fd, file.st_size) == 0)
		kv->held_to = 0;
}

bool kv_must_wait_for_reader(struct kv *kv, size_t bytes)
{
	size_t reader, reusable;
	MDB_envinfo info;
	int dead;

	if (mdb_env_info(kv->env, &info) != 0 || kv->held_to >= (info.me_last_pgno + 1) * kv->page_size + bytes ||
	    (reader = kv_lagging_reader(kv)) == SIZE_MAX)
		return false;
	KV_CALL(kv, reusable, free_bytes(kv, reader, bytes));
	if (reusable >= bytes || kv_hold_room(kv, bytes, NULL))
		return false;
	/* A tool that was killed leaves its slot behind. */
	(void)mdb_reader_check(kv->env, &dead);
	return kv_has_lagging_reader(kv);
}

bool kv_is_within(struct kv *kv, uint64_t bytes)
{
	uint64_t used, room;
	MDB_envinfo info;

	/* The free pages are counted only where it matters. */
	if (mdb_env_info(kv->env, &info) == 0 && (info.me_last_pgno + 1) * kv->page_size <= bytes)
		return true;
	kv_measure(kv, &used, &room);
	return used <= bytes;
}

bool kv_is_tight(const struct kv_txn *t)
{
	return kv_of(t)->is_durable && !kv_of(t)->has_reserve;
}

bool kv_give_up_reserve(struct kv *kv)
{
	char *path = reserve_path(kv);
	bool had = kv->has_reserve && unlink(path) == 0;
	struct stat file;

	/* At once into the store's file, or somebody else takes it. */
	if (had && fstat(kv->fd, &file) == 0)
		(void)posix_fallocate(kv->fd, file.st_size, KV_RESERVE);
	kv->has_reserve = false;
	free(path);
	return had;
}
