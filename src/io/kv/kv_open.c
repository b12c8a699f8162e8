/* kv_open.c - opening and closing: the file is this store's, whole, and nobody else's. */
#include "kv_private.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "kv_page.h"
#include "kv_record.h"
#include "log.h"

#define MAX_LMDB_PAGE 32768

/* LMDB writes to its lock file through a mapping, where a full disk would be a SIGBUS: take the room beforehand. Not
 * while it is open, as closing any descriptor of it would drop LMDB's own locks. For the same
 * reason it is mapped here, so that it can be locked in memory later. */
static bool take_lock_room(struct kv *kv, const char *dir, struct fault *why)
{
	char *path = must_printf("%s/lock.mdb", dir);
	int fd = file_open(path, O_RDWR | O_CREAT, 0600, why), rc;

	if (fd >= 0) {
		void *map = mmap(NULL, KV_LOCK_FILE_SIZE, PROT_READ, MAP_SHARED, fd, 0);

		kv->lock_map = map != MAP_FAILED ? map : NULL;
		rc = posix_fallocate(fd, 0, KV_LOCK_FILE_SIZE);
		file_close(&fd);
		if (rc != 0 && rc != EOPNOTSUPP && rc != EINVAL) {
			(void)fault_errno(why, FAULT_OPERATOR, rc, "%s", path);
			free(path);
			return false;
		}
		free(path);
		return true;
	}
	free(path);
	return false;
}

static bool is_verified_at_start(const struct kv *kv)
{
	struct stat file;

	return fstat(kv->fd, &file) == 0 && file.st_size <= KV_VERIFIED_AT_START;
}

/* The file is nobody else's, and sound. A copy may be large and is rebuilt where it turns out not to be. */
static bool take_file(struct kv *kv, struct fault *why)
{
	char *path = must_printf("%s/data.mdb", kv->dir);
	bool ok = true;

	/* Created here, it is for LMDB a new one. */
	kv->fd = file_open(path, O_RDWR | O_CREAT, 0600, why);
	if (kv->fd < 0)
		ok = false;
	else if (flock(kv->fd, LOCK_EX | LOCK_NB) != 0)
		ok = fault_set(why, FAULT_OPERATOR, "%s: in use by another process: stop it first", path);
	free(path);
	kv->is_unusable = ok &&
	                  !kv_check(kv, kv->fd, kv->is_copy && !(kv->wants_checksums && is_verified_at_start(kv)), why);
	return ok && !kv->is_unusable;
}

bool kv_is_in_use(const char *dir, struct fault *why)
{
	char *data = must_printf("%s/data.mdb", dir);
	int fd = open(data, O_RDWR | O_CLOEXEC);
	bool is = fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0;

	if (fd >= 0)
		(void)close(fd);
	if (is)
		(void)fault_set(why, FAULT_OPERATOR, "%s: in use by another process: stop it first", data);
	free(data);
	return is;
}

bool kv_has_foreign_pages(const char *dir)
{
	char *data = must_printf("%s/data.mdb", dir);
	int fd = open(data, O_RDONLY | O_CLOEXEC);
	uint32_t size = 0;

	if (fd >= 0)
		(void)!pread(fd, &size, sizeof(size), PAGE_HEAD + HEAD_FREE);
	file_close(&fd);
	free(data);
	return size != 0 && powerof2(size) && size != MIN(sysconf(_SC_PAGESIZE), MAX_LMDB_PAGE);
}

/* Each table of the file is one of TABLES, or the mark of checksums. A new file gets that mark if they are wanted. */
static int check_names(struct kv *kv, MDB_txn *txn, const char *const *tables, struct fault *why)
{
	MDB_cursor *cursor;
	MDB_val k, v;
	MDB_dbi names, mark;
	MDB_stat shape;
	size_t count = 0;
	int rc = mdb_dbi_open(txn, NULL, 0, &names);

	if (rc == 0)
		rc = mdb_stat(txn, names, &shape);
	if (rc == 0 && shape.ms_entries == 0 && kv->wants_checksums) {
		rc = mdb_dbi_open(txn, KV_CHECKSUMS_TABLE, MDB_CREATE, &mark);
		shape.ms_entries++;
	}
	if (rc == 0)
		rc = mdb_cursor_open(txn, names, &cursor);
	if (rc != 0)
		return rc;
	while ((rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT)) == 0) {
		struct bytes name = bytes_make(k.mv_data, k.mv_size);
		bool is_ours = bytes_equal_str(name, KV_CHECKSUMS_TABLE);

		count++;
		kv->has_checksums = kv->has_checksums || is_ours;
		for (size_t i = 0; i < kv->table_count; i++)
			is_ours = is_ours || bytes_equal_str(name, tables[i]);
		if (!is_ours) {
			(void)kv_is_damaged(kv, why, "holds a table \"%.*s\", so it is no file of this store",
			                    BYTES_FMT(bytes_sub(name, 0, 64)));
			rc = MDB_INCOMPATIBLE;
			break;
		}
	}
	mdb_cursor_close(cursor);
	if (rc != MDB_NOTFOUND)
		return rc;
	return count == shape.ms_entries ? 0 : MDB_CORRUPTED;
}

static bool cannot_be_used(const struct kv *kv, int rc, struct fault *why)
{
	/* LMDB's own errors are below 0. */
	if (rc < 0)
		return kv_is_damaged(kv, why, "cannot be used: %s", mdb_strerror(rc));
	if (rc != ENOMEM)
		return fault_errno(why, FAULT_OPERATOR, rc, "%s/data.mdb: cannot be used", kv->dir);
	(void)fault_set(
		why, FAULT_OPERATOR,
		"%s/data.mdb: too little address space is left; lower index_map_size, or raise the limit of ulimit -v",
		kv->dir);
	if (why != NULL)
		why->code = KV_NO_ADDRESS_SPACE;
	return false;
}

/* The map is aligned only to the machine's pages. A larger page, from another machine, is recognized by its header. */
static const uint8_t *page_of_first_key(const uint8_t *key, size_t page_size)
{
	const size_t step = MIN(page_size, (size_t)sysconf(_SC_PAGESIZE));
	size_t at = (uintptr_t)key % step;

	while (at + step < page_size &&
	       (u16_at(key - at + 10) != PAGE_LEAF || u16_at(key - at + PAGE_HEAD) + NODE_HEAD != at))
		at += step;
	return key - at;
}

/* Find where the file is mapped, from an entry's place and the number that its page carries. */
static int find_base(struct kv *kv, MDB_txn *txn)
{
	const uint8_t *page;
	MDB_cursor *cursor;
	MDB_val k, v;
	MDB_dbi names;
	MDB_stat shape;
	size_t number;
	uint32_t magic;
	int rc = mdb_env_stat(kv->env, &shape);

	if (rc == 0)
		rc = mdb_dbi_open(txn, NULL, 0, &names);
	if (rc != 0)
		return rc;
	rc = mdb_cursor_open(txn, names, &cursor);
	if (rc != 0)
		return rc;
	rc = mdb_cursor_get(cursor, &k, &v, MDB_FIRST);
	mdb_cursor_close(cursor);
	if (rc != 0)
		return rc;
	page = page_of_first_key(k.mv_data, shape.ms_psize);
	memcpy(&number, page, sizeof(number));
	page -= number * shape.ms_psize;
	/* By a wrong number this is an address that is not there, which is told as damage, too. */
	memcpy(&magic, page + 16, sizeof(magic));
	if (magic != 0xbeefc0de)
		return MDB_CORRUPTED;
	kv->base = page;
	kv->names_dbi = names;
	kv->page_size = shape.ms_psize;
	return 0;
}

/* LMDB's result; WHY is set where it alone says too little. */
static int open_tables(struct kv *kv, const char *const *tables, bool is_reader, struct fault *why)
{
	MDB_txn *txn;
	int rc = mdb_txn_begin(kv->env, NULL, is_reader ? MDB_RDONLY : 0, &txn);

	if (rc != 0)
		return rc;
	rc = check_names(kv, txn, tables, why);
	for (size_t i = 0; i < kv->table_count && rc == 0; i++) {
		rc = mdb_dbi_open(txn, tables[i], is_reader ? 0 : MDB_CREATE, &kv->dbi[i]);
		/* An earlier version had none of that name, and who only reads cannot make one. */
		if (rc == MDB_NOTFOUND && is_reader) {
			kv->is_missing[i] = true;
			rc = 0;
		}
	}
	if (rc != 0) {
		mdb_txn_abort(txn);
		return rc;
	}
	rc = mdb_txn_commit(txn);
	if (rc == 0)
		rc = mdb_txn_begin(kv->env, NULL, MDB_RDONLY, &txn);
	if (rc == 0) {
		rc = find_base(kv, txn);
		mdb_txn_abort(txn);
	}
	return rc;
}

/* What is known of LMDB's pages (kv.c, kv_check.c, find_base()) holds for 0.9; 1.0 has others, and reads none of these.
 */
static bool is_known_lmdb(struct fault *why)
{
	int major, minor, patch;
	const char *version = mdb_version(&major, &minor, &patch);

	if (major == MDB_VERSION_MAJOR && minor == MDB_VERSION_MINOR)
		return true;
	return fault_set(
		why, FAULT_OPERATOR,
		"the LMDB library here is \"%s\", whose files are not those of LMDB %d.%d: install that version",
		version, MDB_VERSION_MAJOR, MDB_VERSION_MINOR);
}

static int prepare_env(struct kv *kv, size_t map_size)
{
	int rc = mdb_env_create(&kv->env);

	if (rc == 0)
		rc = mdb_env_set_mapsize(kv->env, map_size);
	if (rc == 0)
		rc = mdb_env_set_maxdbs(kv->env, (MDB_dbi)kv->table_count + 1);
	if (rc == 0)
		rc = mdb_env_set_maxreaders(kv->env, KV_READERS_MAX);
	/* A compile-time choice of the library's. */
	if (rc == 0 && mdb_env_get_maxkeysize(kv->env) < KV_KEY_MAX)
		rc = MDB_BAD_VALSIZE;
	return rc;
}

/* An empty file of a start that failed would be taken for a file that has lost its content. */
static void remove_empty(const struct kv *kv)
{
	char *path = must_printf("%s/data.mdb", kv->dir);
	struct stat file;

	if (stat(path, &file) == 0 && S_ISREG(file.st_mode) && file.st_size == 0)
		(void)unlink(path);
	free(path);
}

/* LMDB has made them, if they were not there. */
static void give_files(const struct kv *kv)
{
	static const char *const names[] = { "data.mdb", "lock.mdb" };

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		char *path = must_printf("%s/%s", kv->dir, names[i]);

		file_give(path);
		free(path);
	}
}

static bool open_env(struct kv *kv, size_t map_size, const char *const *tables, bool is_reader, struct fault *why)
{
	unsigned flags = MDB_NOTLS | MDB_NORDAHEAD | (kv->is_durable ? 0 : MDB_NOSYNC) | (is_reader ? MDB_RDONLY : 0);
	struct fault first = { .kind = FAULT_NONE };
	MDB_envinfo info;
	int rc = prepare_env(kv, map_size), dead;

	(void)pthread_mutex_init(&kv->turnstile, NULL);
	(void)pthread_mutex_init(&kv->write_lock, NULL);
	if (rc == 0) {
		kv_guard(kv);
		KV_CALL(kv, rc, mdb_env_open(kv->env, kv->dir, flags, 0600));
		give_files(kv);
	}
	if (rc == 0) {
		(void)mdb_reader_check(kv->env, &dead);
		KV_CALL(kv, rc, open_tables(kv, tables, is_reader, &first));
	}
	if (rc == 0)
		rc = mdb_env_info(kv->env, &info);
	if (rc == 0) {
		kv->map_size = info.me_mapsize;
		for (size_t i = 0; i < kv->table_count; i++)
			kv->names[i] = must_strdup(tables[i]);
		atomic_store(&kv->has_holes, kv->is_copy && kv_find_holes(kv));
		kv_cache_open(kv);
		if (kv->is_copy)
			kv_report_set_aside(kv->dir);
		return true;
	}
	kv->is_unusable = rc < 0 && rc != MDB_READERS_FULL;
	if (first.kind == FAULT_NONE)
		(void)cannot_be_used(kv, rc, &first);
	if (why != NULL)
		*why = first;
	return false;
}

/* NULL with WHY. */
static struct kv *new_kv(const char *dir, size_t table_count, struct fault *why)
{
	struct kv *kv;

	if (!is_known_lmdb(why))
		return NULL;
	kv = must_calloc(1, sizeof(*kv));
	assert(table_count <= KV_TABLES_MAX);
	kv->table_count = table_count;
	kv->dir = must_strdup(dir);
	kv->fd = -1;
	return kv;
}

/* A full disk may have cut a new file short. It is emptied again, or the next start would take it for damaged. */
static bool open_or_create_env(struct kv *kv, size_t map_size, const char *const *tables, struct fault *why)
{
	struct stat file;
	const bool is_new = fstat(kv->fd, &file) == 0 && file.st_size == 0;
	const bool ok = open_env(kv, map_size, tables, false, why);

	if (!ok && is_new && flock(kv->fd, LOCK_EX | LOCK_NB) == 0 && ftruncate(kv->fd, 0) == 0)
		kv->is_unusable = false;
	return ok;
}

static bool open_exclusive(struct kv *kv, size_t map_size, const char *const *tables, struct fault *why)
{
	const bool ok = (kv->is_temporary || file_make_dirs(kv->dir, 0700, why)) && take_lock_room(kv, kv->dir, why) &&
	                take_file(kv, why) && open_or_create_env(kv, map_size, tables, why) &&
	                (!kv->is_durable || file_sync_dir(kv->dir, why));

	if (!ok)
		remove_empty(kv);
	return ok;
}

struct kv *kv_open(const char *dir, size_t map_size, const char *const *tables, size_t table_count, bool is_durable,
                   bool is_reader, struct fault *why)
{
	struct kv *kv = new_kv(dir, table_count, why);

	if (kv == NULL)
		return NULL;
	kv->is_durable = is_durable;
	kv->is_copy = !is_durable && !is_reader;
	if (!(is_reader ? open_env(kv, map_size, tables, true, why) : open_exclusive(kv, map_size, tables, why)))
		kv_close(&kv);
	else if (is_durable)
		kv_take_reserve(kv);
	return kv;
}

struct kv *kv_open_in_temporary_dir(const char *dir, size_t map_size, const char *const *tables, size_t table_count,
                                    struct fault *why)
{
	struct kv *kv = new_kv(dir, table_count, why);

	if (kv == NULL)
		return NULL;
	kv->is_copy = kv->is_temporary = true;
	if (!open_exclusive(kv, map_size, tables, why))
		kv_close(&kv);
	return kv;
}

struct kv *kv_open_checked(const char *dir, size_t map_size, const char *const *tables, size_t table_count,
                           struct fault *why)
{
	for (bool is_first = true;; is_first = false) {
		struct kv *kv = new_kv(dir, table_count, why);

		if (kv == NULL)
			return NULL;
		kv->is_copy = kv->wants_checksums = true;
		if (open_exclusive(kv, map_size, tables, why)) {
			if (!is_verified_at_start(kv) || kv_verify(kv, why))
				return kv;
			kv->is_unusable = true;
		}
		if (!kv->is_unusable || !is_first) {
			kv_close(&kv);
			return NULL;
		}
		kv_set_aside(&kv, why);
	}
}

/* The file is checked only while no other process writes it. */
static bool share_file(struct kv *kv, struct fault *why)
{
	char *path = must_printf("%s/data.mdb", kv->dir);
	bool ok;

	kv->fd = file_open(path, O_RDWR | O_CREAT, 0600, why);
	kv->is_unusable = kv->fd >= 0 && flock(kv->fd, LOCK_EX | LOCK_NB) == 0 &&
	                  !kv_check(kv, kv->fd, !is_verified_at_start(kv), why);
	ok = kv->fd >= 0 && !kv->is_unusable &&
	     (flock(kv->fd, LOCK_SH) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s", path));
	free(path);
	return ok;
}

struct kv *kv_open_shared(const char *dir, size_t map_size, const char *const *tables, size_t table_count,
                          const struct kv_sum *sum, struct fault *why)
{
	for (bool is_first = true;; is_first = false) {
		struct kv *kv = new_kv(dir, table_count, why);

		if (kv == NULL)
			return NULL;
		kv->is_durable = kv->is_copy = true;
		if (file_make_dirs(dir, 0700, why) && take_lock_room(kv, dir, why) && share_file(kv, why) &&
		    open_or_create_env(kv, map_size, tables, why) && file_sync_dir(dir, why)) {
			if (kv_keep_sum(kv, sum, why))
				return kv;
			kv->is_unusable = true;
		}
		if (!kv->is_unusable || !is_first) {
			remove_empty(kv);
			kv_close(&kv);
			return NULL;
		}
		kv_set_aside(&kv, why);
	}
}

void kv_close(struct kv **kvp)
{
	struct kv *kv = *kvp;

	if (kv == NULL)
		return;
	*kvp = NULL;
	kv_unguard(kv);
	kv_cache_close(kv);
	if (kv->lock_map != NULL)
		(void)munmap(kv->lock_map, KV_LOCK_FILE_SIZE);
	for (size_t i = 0; i < kv->table_count; i++)
		free(kv->names[i]);
	if (kv->env != NULL)
		mdb_env_close(kv->env);
	file_close(&kv->fd);
	free(kv->dir);
	free(kv->former_dir);
	free(kv);
}
