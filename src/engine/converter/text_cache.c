/* text_cache.c - an entry is one file with two names: texts/KK/KEY for lookups, and owners/RANGE/LSN-CHECK-KEY for
 * sweeps, which therefore read only directories. The second name is made first and removed last, so a sweep finds every
 * file after a crash too. Files are not synced: one that is incomplete fails its checksum. */
#include "text_cache.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "alloc.h"
#include "compression.h"
#include "cursor.h"
#include "file.h"
#include "store_set.h"
#include "store_view.h"

#define ENTRY_VERSION 2
#define ENTRY_ZSTD_LEVEL 3
#define OWNER_RANGE_BITS 16
#define MIN_FREE_BYTES (128u << 20) /* are left for mail */

void text_cache_init(struct text_cache *c, struct store *store, const char *partition_dir, uint64_t signature)
{
	c->store = store;
	c->dir = must_printf("%s/search/attachments", partition_dir);
	c->signature = signature;
	(void)pthread_mutex_init(&c->lock, NULL);
}

void text_cache_fini(struct text_cache *c)
{
	(void)pthread_mutex_destroy(&c->lock);
	free(c->dir);
}

void text_entry_encode(const struct text_entry *e, struct buffer *to)
{
	buffer_clear(to);
	buffer_add_u64le(to, 0);
	buffer_add_u8(to, ENTRY_VERSION);
	buffer_add_varint(to, e->timeout_s);
	buffer_add_varint(to, e->memory);
	buffer_add_varint(to, e->interruptions);
	buffer_add_varint(to, e->text.n);
	if (e->text.n > 0 && !compress_frame(to, buffer_bytes(&e->text), ENTRY_ZSTD_LEVEL))
		return; /* without its hash, the entry counts as damaged */
	buffer_set_u64le(to, 0, XXH3_64bits(to->p + sizeof(uint64_t), to->n - sizeof(uint64_t)));
}

bool text_entry_decode(struct bytes file, size_t max, struct text_entry *e)
{
	struct cursor c = cursor_of(file);
	uint64_t hash, n;

	buffer_clear(&e->text);
	if (!cursor_u64le(&c, &hash) || hash != XXH3_64bits(c.p, cursor_left(&c)) || !cursor_take(&c, ENTRY_VERSION) ||
	    !cursor_varint(&c, &e->timeout_s) || !cursor_varint(&c, &e->memory) ||
	    !cursor_varint(&c, &e->interruptions) || !cursor_varint(&c, &n) || n > max)
		return false;
	return n == 0 || decompress_frames(cursor_rest(&c), n, &e->text);
}

static char *text_path(const struct text_cache *c, const char *key)
{
	return must_printf("%s/texts/%.2s/%s", c->dir, key, key);
}

bool text_cache_get(struct text_cache *c, const struct text_key *key, size_t max, struct text_entry *e)
{
	char *path = text_path(c, key->hex);
	struct buffer file = { 0 };
	const bool ok = file_read_all(path, 2 * max, &file, NULL, NULL) &&
	                text_entry_decode(buffer_bytes(&file), max, e);
	struct stat st;

	e->written_s = ok && e->interruptions > 0 && stat(path, &st) == 0 ? st.st_mtime : 0;
	buffer_fini(&file);
	free(path);
	return ok;
}

/* OK, GONE or FAILED. CHECK also tells the owner from a message that has its LSN in another history. */
static enum body_result find_owner(struct text_cache *c, lsn_t lsn, uint64_t check, struct fault *why)
{
	struct store_view *v = store_view_open(c->store, why);
	struct body_handle h;
	enum body_result result = v == NULL ? BODY_FAILED : body_find(v, lsn, &h, why);

	store_view_close(&v);
	if (result == BODY_OK && (h.hash ^ c->signature) != check)
		result = BODY_GONE;
	return result;
}

static bool make_parent(const char *path, struct fault *why)
{
	char *dir = must_printf("%.*s", (int)(strrchr(path, '/') - path), path);
	const bool ok = access(dir, F_OK) == 0 || file_make_dirs(dir, 0700, why);

	free(dir);
	return ok;
}

static bool remove_name(const char *path, struct fault *why)
{
	return unlink(path) == 0 || errno == ENOENT ||
	       fault_errno(why, FAULT_OPERATOR, errno, "cannot remove %s", path);
}

static bool has_room(const struct text_cache *c, struct fault *why)
{
	if (file_space(c->dir).available < MIN_FREE_BYTES)
		return fault_set(why, FAULT_OPERATOR, "%s: less than %u MiB are free", c->dir, MIN_FREE_BYTES >> 20);
	return true;
}

static bool write_entry(struct text_cache *c, const char *owner, const char *text, struct buffer *file,
                        struct fault *why)
{
	struct iovec v = { file->p, file->n };
	size_t written;
	bool ok = make_parent(owner, why) && make_parent(text, why) && has_room(c, why) && remove_name(text, why);
	int fd = ok ? file_open(owner, O_WRONLY | O_CREAT | O_TRUNC, 0600, why) : -1;

	ok = fd >= 0 && file_pwritev(fd, &v, 1, 0, owner, &written, why) &&
	     (link(owner, text) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "cannot create %s", text));
	if (!ok && fd >= 0)
		(void)unlink(owner);
	file_close(&fd);
	return ok;
}

bool text_cache_put(struct text_cache *c, const struct text_key *key, const struct body_handle *owner,
                    const struct text_entry *e, struct fault *why)
{
	const lsn_t lsn = untagged(owner->id);
	const uint64_t check = owner->hash ^ c->signature;
	char *path = must_printf("%s/owners/%" PRIx64 "/%" PRIx64 "-%" PRIx64 "-%s", c->dir, lsn >> OWNER_RANGE_BITS,
	                         lsn, check, key->hex);
	char *text = text_path(c, key->hex);
	struct buffer file = { 0 };
	bool ok;

	text_entry_encode(e, &file);
	(void)pthread_mutex_lock(&c->lock);
	ok = find_owner(c, lsn, check, why) != BODY_OK || write_entry(c, path, text, &file, why);
	(void)pthread_mutex_unlock(&c->lock);
	buffer_fini(&file);
	free(text);
	free(path);
	return ok;
}

/* Sweeps. */

struct text_sweep {
	struct text_cache *cache;
	bool all, has_removed;
	const atomic_bool *is_cancelled;
	struct fault *why;
};

typedef bool sweep_name_fn(struct text_sweep *s, const char *path, const char *name);

static bool sweep_folder(struct text_sweep *s, const char *dir, sweep_name_fn *fn)
{
	DIR *d = opendir(dir);
	const struct dirent *e;
	bool ok = true;

	if (d == NULL)
		return errno == ENOENT || errno == ENOTDIR ||
		       fault_errno(s->why, FAULT_OPERATOR, errno, "cannot read %s", dir);
	for (errno = 0; ok && (e = readdir(d)) != NULL; errno = 0) {
		char *path = must_printf("%s/%s", dir, e->d_name);

		if (atomic_load(s->is_cancelled))
			ok = fault_set(s->why, FAULT_TRANSIENT, "the member is stopping");
		else if (e->d_name[0] != '.')
			ok = fn(s, path, e->d_name);
		free(path);
	}
	if (ok && errno != 0)
		ok = fault_errno(s->why, FAULT_OPERATOR, errno, "cannot read %s", dir);
	(void)closedir(d);
	return ok;
}

static bool sweep_entry(struct text_sweep *s, const char *path, const char *name)
{
	char *rest, *text;
	const lsn_t lsn = strtoull(name, &rest, 16);
	const uint64_t check = *rest == '-' ? strtoull(rest + 1, &rest, 16) : 0;
	enum body_result owner;
	bool ok;

	if (*rest != '-' || strlen(rest + 1) != sizeof(struct text_key) - 1)
		return true;
	owner = s->all ? BODY_GONE : find_owner(s->cache, lsn, check, s->why);
	if (owner != BODY_GONE)
		return owner == BODY_OK;
	text = text_path(s->cache, rest + 1);
	(void)pthread_mutex_lock(&s->cache->lock);
	ok = remove_name(text, s->why) && remove_name(path, s->why);
	(void)pthread_mutex_unlock(&s->cache->lock);
	s->has_removed = true;
	free(text);
	return ok;
}

static bool sweep_range(struct text_sweep *s, const char *path, const char *name)
{
	const bool had_removed = s->has_removed;
	bool ok;

	(void)name;
	s->has_removed = false;
	ok = sweep_folder(s, path, sweep_entry) && (!s->has_removed || file_sync_dir(path, s->why));
	s->has_removed = s->has_removed || had_removed;
	(void)pthread_mutex_lock(&s->cache->lock);
	(void)rmdir(path); /* if it is empty */
	(void)pthread_mutex_unlock(&s->cache->lock);
	return ok;
}

static bool sync_texts(struct text_sweep *s, const char *path, const char *name)
{
	(void)name;
	return file_sync_dir(path, s->why);
}

bool text_cache_sweep(struct text_cache *c, bool all, const atomic_bool *is_cancelled, struct fault *why)
{
	struct text_sweep s = { .cache = c, .all = all, .is_cancelled = is_cancelled, .why = why };
	char *owners = must_printf("%s/owners", c->dir), *texts = must_printf("%s/texts", c->dir);
	bool ok;

	/* Wait for an entry that is being added. Later ones have an owner that was alive after this call began. */
	(void)pthread_mutex_lock(&c->lock);
	(void)pthread_mutex_unlock(&c->lock);
	ok = sweep_folder(&s, owners, sweep_range) && (!s.has_removed || sweep_folder(&s, texts, sync_texts));
	free(texts);
	free(owners);
	return ok;
}
