/* repository_download.c - downloads a point in the form of a backup directory.
 *
 * The directory may contain what an earlier download has left, even of another point. Files that the point does not
 * list are removed. A chunk that is already in its place is recognized by its name, which depends on its content, so
 * there is no record of progress that could be wrong. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_packs.h"
#include "file.h"
#include "pack_map.h"
#include "packs.h"
#include "partition_files.h"
#include "repository_private.h"
#include "utc.h"

struct partition_download {
	struct repository *r;
	const struct backup_point *point;
	enum repository_download what;
	uint64_t key;         /* with which the chunks were named */
	uint64_t last_reused; /* chunks with a higher serial are fetched even if their content is there */
	struct transfer_queue queue;
};

enum chunk_outcome { CHUNK_SKIPPED, CHUNK_WRITTEN, CHUNK_DAMAGED, CHUNK_UNAVAILABLE, CHUNK_UNWRITABLE };

struct chunk_download {
	struct partition_download *d;
	const char *name, *path;
	uint64_t offset, length; /* LENGTH is 0 for a file's last chunk in a backup by 0.3.0 */
	bool is_last, is_checkpoint;
	struct block_span blocks; /* of a block chunk, whose PATH is the directory of the packs */
	enum chunk_outcome outcome;
	size_t lost; /* bytes of a damaged chunk */
	struct fault why;
};

static bool has_downloaded_chunk(const struct chunk_download *c, int fd)
{
	struct stat st;
	uint8_t *content;
	size_t length;
	bool has;

	if (chunk_serial(c->name) > c->d->last_reused || fstat(fd, &st) != 0 || (uint64_t)st.st_size <= c->offset)
		return false;
	length = c->is_last ? (uint64_t)st.st_size - c->offset : REPOSITORY_CHUNK;
	if (length > REPOSITORY_CHUNK || (c->length != 0 && length != c->length))
		return false;
	content = must_alloc(length);
	/* Concurrent writes leave holes, which are not worth hashing. */
	has = lseek(fd, (off_t)c->offset, SEEK_DATA) < (off_t)(c->offset + length) &&
	      file_pread(fd, content, length, (off_t)c->offset, c->path, NULL) &&
	      chunk_has_name(c->d->r, c->d->key, bytes_make(content, length), c->name);
	free(content);
	return has;
}

static bool write_downloaded_chunk(const struct chunk_download *c, int fd, const struct buffer *content,
                                   struct fault *why)
{
	size_t written;

	return (content->n == 0 || file_pwritev(fd, &(struct iovec){ content->p, content->n }, 1, (off_t)c->offset,
	                                        c->path, &written, why)) &&
	       (!c->is_last || ftruncate(fd, (off_t)(c->offset + content->n)) == 0 ||
	        fault_errno(why, FAULT_OPERATOR, errno, "%s", c->path));
}

/* On a disk that is no longer mounted, every chunk seems to be missing. */
static enum chunk_outcome fetch_chunk(struct chunk_download *c, struct buffer *to)
{
	struct repository *r = c->d->r;

	if (!repository_read(r, c->name, to, &c->why))
		return c->why.kind == FAULT_TRANSIENT || (r->id != NULL && !repository_check_present(r, &c->why))
		               ? CHUNK_UNAVAILABLE
		               : CHUNK_DAMAGED;
	if (c->length == 0 || to->n == c->length)
		return CHUNK_WRITTEN;
	(void)fault_set(&c->why, FAULT_OPERATOR, "%s/%s has the wrong size", r->url, c->name);
	return CHUNK_DAMAGED;
}

static bool may_leave_hole(const struct chunk_download *c)
{
	return c->d->what == DOWNLOAD_INTACT && !c->is_checkpoint;
}

/* Returns whether there is CONTENT to write. It has zeros where a damaged chunk could not be recovered. */
static bool fetch_or_recover_chunk(struct chunk_download *c, struct buffer *content)
{
	c->outcome = fetch_chunk(c, content);
	if (c->outcome != CHUNK_DAMAGED || !may_leave_hole(c))
		return c->outcome == CHUNK_WRITTEN;
	if (blocks_recover(c->d->r, c->name, c->length, content, &c->lost, &c->why))
		return true;
	c->outcome = CHUNK_UNAVAILABLE;
	return false;
}

static void download_chunk(void *arg)
{
	struct chunk_download *c = arg;
	int fd = file_open(c->path, O_RDWR | O_NOFOLLOW, 0, &c->why);
	struct buffer content = { 0 };

	if (fd < 0)
		c->outcome = CHUNK_UNWRITABLE;
	else if (has_downloaded_chunk(c, fd))
		c->outcome = CHUNK_SKIPPED;
	else if (fetch_or_recover_chunk(c, &content) && !write_downloaded_chunk(c, fd, &content, &c->why))
		c->outcome = CHUNK_UNWRITABLE;
	buffer_fini(&content);
	file_close(&fd);
}

static void download_block_chunk(void *arg)
{
	struct chunk_download *c = arg;
	struct buffer content = { 0 };

	if (chunk_serial(c->name) <= c->d->last_reused && map_has_blocks(c->blocks))
		c->outcome = CHUNK_SKIPPED;
	else if (fetch_or_recover_chunk(c, &content) &&
	         !map_place_blocks(c->blocks, buffer_bytes(&content), &c->lost, &c->why))
		c->outcome = CHUNK_UNWRITABLE;
	if (c->outcome == CHUNK_WRITTEN && c->lost > 0) {
		c->outcome = CHUNK_DAMAGED;
		(void)fault_set(&c->why, FAULT_OPERATOR, "%s/%s does not match the maps", c->d->r->url, c->name);
	}
	buffer_fini(&content);
}

/* The last of ALL below SERIAL that --until can choose. A complete one is preferred. */
static const struct backup_point *find_earlier_point(const struct backup_points *all, uint64_t serial)
{
	const struct backup_point *found = NULL;

	for (size_t i = 0; i + 1 < all->count && all->at[i].serial < serial; i++) {
		const struct backup_point *p = &all->at[i];

		if (p->time < p[1].time && (found == NULL || found->is_incomplete || !p->is_incomplete))
			found = p;
	}
	return found;
}

/* All points since the one that has stored the checkpoint share it, so the one just before is often no better. */
static bool report_damaged_checkpoint(const struct chunk_download *c, struct fault *why)
{
	const char *advice = "--until chooses an earlier one";
	const struct backup_point *earlier = NULL;
	struct repository *r = c->d->r;
	struct backup_points all;
	char time[UTC_TEXT];

	if (repository_points(r, c->d->point->server, &all, &(struct fault){ 0 }) &&
	    (earlier = find_earlier_point(&all, chunk_serial(c->name))) == NULL)
		advice = "its index is affected, and no earlier backup has another";
	if (earlier != NULL) {
		utc_text((int64_t)earlier->time, UTC_READABLE, time);
		advice = arena_printf(&r->arena, "its index is affected; `--until %s` chooses a backup with another",
		                      time);
	}
	return fault_set(why, FAULT_OPERATOR, "the backup is damaged (%s): %s", advice, c->why.what);
}

static bool judge_downloaded_chunk(const struct chunk_download *c, struct fault *why)
{
	struct repository *r = c->d->r;

	r->is_interrupted = r->is_interrupted || c->outcome == CHUNK_UNAVAILABLE;
	if (c->outcome == CHUNK_UNAVAILABLE || c->outcome == CHUNK_UNWRITABLE)
		return fault_set(why, FAULT_TRANSIENT, "%s", c->why.what); /* the backup is not known to be damaged */
	if (c->outcome != CHUNK_DAMAGED)
		return true;
	if (c->is_checkpoint)
		return report_damaged_checkpoint(c, why);
	if (!may_leave_hole(c))
		return fault_set(why, FAULT_OPERATOR,
		                 "the backup is damaged (`roost restore --force` restores the rest): %s", c->why.what);
	if (c->length == 0)
		(void)fprintf(stderr, "warning: %s; the end of %s is lost\n", c->why.what, strrchr(c->path, '/') + 1);
	else if (c->lost == 0)
		(void)fprintf(stderr, "warning: %s; all of its content was recovered\n", c->why.what);
	else
		(void)fprintf(stderr, "warning: %s; %zu bytes of %s are lost\n", c->why.what, c->lost,
		              strrchr(c->path, '/') + 1);
	r->lost_chunks += c->length == 0 || c->lost > 0;
	return true;
}

static bool finish_chunk_download(void *arg, struct fault *why)
{
	const bool ok = judge_downloaded_chunk(arg, why);

	free(arg);
	return ok;
}

static bool start_file_download(struct partition_download *d, const json_t *chunks, const char *path, struct fault *why)
{
	const size_t count = json_array_size(chunks);
	int fd = file_open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | (count == 0 ? O_TRUNC : 0), 0600, why);
	bool ok = fd >= 0;

	file_close(&fd);
	if (!ok)
		why->kind = FAULT_TRANSIENT;
	for (size_t i = 0; ok && i < count; i++) {
		const json_t *chunk = json_array_get(chunks, i);
		const uint64_t length = point_number(chunk, "length");
		struct chunk_download *c = must_alloc(sizeof(*c));

		*c = (struct chunk_download){ .d = d,
			                      .name = json_get_text(chunk, "name"),
			                      .path = path,
			                      .offset = (uint64_t)i * REPOSITORY_CHUNK,
			                      .length = i + 1 < count || length > REPOSITORY_CHUNK ? REPOSITORY_CHUNK
			                                                                           : length,
			                      .is_last = i + 1 == count,
			                      .is_checkpoint = bytes_ends(bytes_of(path), BYTES_LIT(".ckp")) };
		ok = transfer_queue_add(&d->queue,
		                        (struct transfer){ download_chunk, finish_chunk_download, c,
		                                           c->length != 0 ? c->length : REPOSITORY_CHUNK },
		                        why);
	}
	return ok;
}

/* The full backup of another point has many of the same packs, so it becomes BASE. */
static bool adopt_earlier_base(struct arena *a, const char *dir, const char *base, struct fault *why)
{
	lsn_t *bases = NULL;
	size_t count = 0;
	bool ok = store_list_lsns(dir, "", &bases, &count, why);

	for (size_t i = 0; ok && i < count; i++) {
		const char *path = arena_printf(a, "%s/%016llx", dir, (unsigned long long)bases[i]);

		ok = rename(path, base) == 0 || store_remove_tree(path, JOURNAL_TREE_DEPTH, why);
	}
	free(bases);
	return ok;
}

/* Root may run a restore in a directory of the daemons, so links are not followed. */
static bool make_download_dir(const char *dir, struct fault *why)
{
	struct stat st;

	if (lstat(dir, &st) == 0 && !S_ISDIR(st.st_mode))
		return fault_set(why, FAULT_OPERATOR, "%s is not a directory; delete it", dir);
	return file_make_dirs(dir, 0700, why);
}

/* WANTED has the paths of the files to keep. */
static bool remove_unlisted_files(const char *dir, const struct map *wanted, struct fault *why)
{
	int fd = file_open(dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0, why);
	DIR *entries = fd >= 0 ? fdopendir(fd) : NULL;
	bool ok = entries != NULL || (fd >= 0 && fault_errno(why, FAULT_OPERATOR, errno, "%s", dir));

	for (const struct dirent *e; ok && (e = readdir(entries)) != NULL;) {
		char *path = must_printf("%s/%s", dir, e->d_name);
		struct stat st;

		if (fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISDIR(st.st_mode) &&
		    (map_get(wanted, bytes_of(path)) == NULL || !S_ISREG(st.st_mode) || st.st_nlink > 1))
			ok = unlinkat(fd, e->d_name, 0) == 0 ||
			     fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be deleted", path);
		free(path);
	}
	if (entries != NULL)
		(void)closedir(entries);
	else
		file_close(&fd);
	return ok;
}

static bool report_invalid_file(const struct partition_download *d, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "%s: the record of a file is invalid", d->r->url);
}

static bool is_map_file(const json_t *file)
{
	return bytes_ends(bytes_of(json_get_text(file, "name")), BYTES_LIT(MAP_SUFFIX));
}

/* WANTED gets the chunks of each file to download, by its path. It also gets the packs that have maps. */
static bool choose_point_files(const struct partition_download *d, const json_t *files, const char *base,
                               struct map *wanted, struct fault *why)
{
	for (size_t i = 0; i < json_array_size(files); i++) {
		const json_t *file = json_array_get(files, i);
		const char *name = json_get_text(file, "name"), *path;
		json_t *chunks = json_object_get(file, "chunks");

		if (point_number(file, "format") > FILES_FORMAT_MAPS)
			return fault_set(why, FAULT_OPERATOR, "%s was written by a newer version of Roost", d->r->url);
		if (name[0] == '\0' && point_number(file, "format") == FILES_FORMAT_MAPS)
			continue;
		if (name[0] == '\0' && point_number(file, "number") != 0)
			continue;
		if (strstr(name, "..") != NULL || chunks == NULL)
			return report_invalid_file(d, why);
		if (d->what == DOWNLOAD_INDEX && bytes_starts(bytes_of(name), BYTES_LIT(PACKS_DIR "/")))
			continue;
		path = arena_printf(&d->r->arena, "%s/%s", base, name);
		(void)map_put(wanted, bytes_of(path), chunks);
		if (is_map_file(file))
			(void)map_put(wanted, bytes_of(map_pack_path(path, &d->r->arena)), chunks);
	}
	return true;
}

static bool download_point_files(struct partition_download *d, const json_t *files, const char *base,
                                 struct map *wanted, struct fault *why)
{
	bool ok = true;

	for (size_t i = 0; ok && i < json_array_size(files); i++) {
		const char *path = arena_printf(&d->r->arena, "%s/%s", base,
		                                json_get_text(json_array_get(files, i), "name"));
		const json_t *chunks = map_take(wanted, bytes_of(path));

		ok = chunks == NULL || start_file_download(d, chunks, path, why);
	}
	return transfer_queue_wait(&d->queue, ok ? why : NULL) && ok;
}

/* FILE is the record of the block chunk, or NULL. */
static bool start_block_download(struct partition_download *d, const json_t *file, struct block_span blocks,
                                 const char *packs, struct fault *why)
{
	const json_t *chunk = json_array_get(json_object_get(file, "chunks"), 0);
	const uint64_t length = point_number(chunk, "length");
	struct chunk_download *c;

	if (length == 0 || length > REPOSITORY_CHUNK)
		return report_invalid_file(d, why);
	c = must_alloc(sizeof(*c));
	*c = (struct chunk_download){
		.d = d, .name = json_get_text(chunk, "name"), .path = packs, .length = length, .blocks = blocks
	};
	return transfer_queue_add(&d->queue,
	                          (struct transfer){ download_block_chunk, finish_chunk_download, c, length }, why);
}

/* Each block chunk is fetched once, although its BLOCKS may belong to many packs. */
static bool download_mapped_blocks(struct partition_download *d, const json_t *files, struct buffer *blocks,
                                   const char *packs, struct fault *why)
{
	const struct placed_block *all = (const void *)blocks->p;
	const size_t count = blocks->n / sizeof(*all);
	struct map chunks = { 0 };
	bool ok = true;
	json_t *file;
	size_t i;

	json_array_foreach (files, i, file) {
		(void)map_put_u64(&chunks, point_number(file, "number"), file);
	}
	map_sort_blocks(blocks);
	for (size_t first = 0, end = 1; ok && end <= count; end++) {
		if (end < count && all[end].block.chunk == all[first].block.chunk)
			continue;
		ok = start_block_download(d, map_get_u64(&chunks, all[first].block.chunk),
		                          (struct block_span){ all + first, end - first }, packs, why);
		first = end;
	}
	map_fini(&chunks);
	return transfer_queue_wait(&d->queue, ok ? why : NULL) && ok;
}

/* The maps have been downloaded to PACKS, the directory in BASE. */
static bool download_mapped_packs(struct partition_download *d, const json_t *files, const char *base,
                                  const char *packs, struct fault *why)
{
	struct arena *a = &d->r->arena;
	struct buffer blocks = { 0 };
	bool ok = true;

	if (d->what == DOWNLOAD_INDEX)
		return true;
	for (size_t i = 0; ok && i < json_array_size(files); i++) {
		const json_t *file = json_array_get(files, i);

		if (is_map_file(file))
			ok = map_begin_pack(file, arena_printf(a, "%s/%s", base, json_get_text(file, "name")), &blocks,
			                    a, why);
	}
	ok = ok && download_mapped_blocks(d, files, &blocks, packs, why);
	buffer_fini(&blocks);
	return ok;
}

bool repository_download_partition(struct repository *r, const struct backup_point *p, size_t number,
                                   enum repository_download what, uint64_t last_reused, const char *dir,
                                   struct fault *why)
{
	const json_t *part = json_array_get(json_object_get(p->record, "partitions"), number),
		     *files = json_object_get(part, "files");
	const char *base = arena_printf(&r->arena, "%s/%016llx", dir, (unsigned long long)point_number(part, "base"));
	const char *packs = arena_printf(&r->arena, "%s/" PACKS_DIR, base);
	struct partition_download d = { .r = r,
		                        .point = p,
		                        .what = what,
		                        .key = strtoull(json_get_text(p->record, "key"), NULL, 16),
		                        .last_reused = last_reused };
	struct backup_manifest m = { .run = { .state = BACKUP_IN_SYNC, .time = p->time } };
	struct map wanted = { 0 };
	const bool ok = choose_point_files(&d, files, base, &wanted, why) && make_download_dir(dir, why) &&
	                adopt_earlier_base(&r->arena, dir, base, why) && make_download_dir(base, why) &&
	                make_download_dir(packs, why) && remove_unlisted_files(base, &wanted, why) &&
	                remove_unlisted_files(packs, &wanted, why) &&
	                download_point_files(&d, files, base, &wanted, why);

	map_fini(&wanted);
	if (!ok || !download_mapped_packs(&d, files, base, packs, why))
		return false;
	(void)rmdir(packs); /* if it is empty */
	return backup_packs_write_list(base, why) && backup_manifest_write(dir, &m, why);
}

bool repository_download_point(struct repository *r, const struct backup_point *p, enum repository_download what,
                               uint64_t last_reused, const char *dir, struct fault *why)
{
	struct backup_cut cut;
	bool ok;

	repository_cut(p, &cut);
	ok = backup_cut_write(dir, &cut, why) && backup_cut_read(dir, &cut, why); /* which checks the names */
	for (size_t i = 0; ok && i < cut.count; i++) {
		char *path = backup_set_path(dir, i, cut.at[i].name);

		ok = repository_download_partition(r, p, i, what, last_reused, path, why);
		free(path);
	}
	return ok;
}
