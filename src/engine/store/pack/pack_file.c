/* pack_file.c - writes a pack, and reads its table of contents. */
#include "pack_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "cursor.h"
#include "file.h"

#define PACK_MAGIC "ROOSTPK1"
#define PACK_TRAILER 24 /* u64 size and u64 hash of the table of contents, and the magic */
#define PACK_CONTENTS_MAX (1u << 30)
#define PACK_WRITE_SIZE (1u << 20)

char *pack_path(const char *dir, uint64_t pack)
{
	return must_printf("%s/%016llx%s", dir, (unsigned long long)pack,
	                   pack_is_summary(pack) ? PACK_SUMMARY_SUFFIX : PACK_SUFFIX);
}

bool pack_writer_open(struct pack_writer *w, const char *dir, uint64_t pack, const char *room, struct fault *why)
{
	*w = (struct pack_writer){ .dir = must_strdup(dir), .path = must_printf("%s/new", dir), .pack = pack };
	if (room != NULL)
		(void)rename(room, w->path);
	w->fd = file_open(w->path, O_WRONLY | O_CREAT, 0600, why);
	if (w->fd < 0)
		pack_writer_close(w);
	return w->path != NULL;
}

static bool write_at(int fd, const char *path, struct bytes b, uint64_t offset, struct fault *why)
{
	struct iovec v = { (void *)(uintptr_t)b.p, b.n };
	size_t written;

	return b.n == 0 || file_pwritev(fd, &v, 1, (off_t)offset, path, &written, why);
}

/* Write what is pending, which ends at END. */
static bool write_pending(struct pack_writer *w, uint64_t end, struct fault *why)
{
	const uint64_t offset = end - w->pending.n;
	const bool ok = write_at(w->fd, w->path, buffer_bytes(&w->pending), offset, why);

	buffer_clear(&w->pending);
	return ok;
}

void pack_add_to_contents(struct buffer *contents, const struct extent *e)
{
	const size_t start = contents->n;

	buffer_add_u32le(contents, 0);
	extent_write(contents, e);
	buffer_set_u32le(contents, start, (uint32_t)(contents->n - start - sizeof(uint32_t)));
}

void pack_add_tail(struct buffer *to, struct bytes contents)
{
	buffer_add(to, contents);
	buffer_add_u64le(to, contents.n);
	buffer_add_u64le(to, entry_hash(contents));
	buffer_add_str(to, PACK_MAGIC);
}

bool pack_writer_add(struct pack_writer *w, struct extent *e, struct bytes stored, struct fault *why)
{
	e->pack = w->pack;
	e->offset = w->size;
	pack_add_to_contents(&w->contents, e);
	if (w->pending.n + stored.n > PACK_WRITE_SIZE && !write_pending(w, w->size, why))
		return false;
	w->size += stored.n;
	if (stored.n > PACK_WRITE_SIZE)
		return write_at(w->fd, w->path, stored, e->offset, why);
	buffer_add(&w->pending, stored);
	return true;
}

/* Jobs run one at a time, so the name cannot appear between the two calls. */
static bool name_pack(const struct pack_writer *w, struct fault *why)
{
	char *path = pack_path(w->dir, w->pack);
	const int error = access(path, F_OK) == 0 ? EEXIST : rename(w->path, path) == 0 ? 0 : errno;
	const bool ok = error == 0 || fault_errno(why, FAULT_OPERATOR, error, "%s: cannot create", path);

	free(path);
	return ok && file_sync_dir(w->dir, why);
}

bool pack_writer_finish(struct pack_writer *w, struct fault *why)
{
	const struct bytes contents = buffer_bytes(&w->contents);
	const uint64_t end = w->size + contents.n + PACK_TRAILER;

	pack_add_tail(&w->pending, contents);
	if (!write_pending(w, end, why))
		return false;
	if (ftruncate(w->fd, (off_t)end) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot truncate", w->path);
	return file_datasync(w->fd, w->path, why) && name_pack(w, why);
}

void pack_writer_close(struct pack_writer *w)
{
	if (w->path == NULL)
		return;
	(void)unlink(w->path);
	file_close(&w->fd);
	buffer_fini(&w->pending);
	buffer_fini(&w->contents);
	free(w->dir);
	free(w->path);
	*w = (struct pack_writer){ 0 };
}

static bool report_bad_contents(const char *path, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "%s: the table of contents is damaged", path);
}

bool pack_read_contents(int fd, const char *path, struct buffer *to, struct fault *why)
{
	uint8_t trailer[PACK_TRAILER] = { 0 };
	struct cursor c = cursor_of(bytes_make(trailer, sizeof(trailer)));
	uint64_t size, hash;
	struct stat st;

	if (fstat(fd, &st) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s", path);
	if (st.st_size < PACK_TRAILER)
		return report_bad_contents(path, why);
	if (!file_pread(fd, trailer, sizeof(trailer), st.st_size - PACK_TRAILER, path, why))
		return false;
	if (!cursor_u64le(&c, &size) || !cursor_u64le(&c, &hash) || !bytes_equal_str(cursor_rest(&c), PACK_MAGIC) ||
	    size == 0 || size > PACK_CONTENTS_MAX || size > (uint64_t)st.st_size - PACK_TRAILER)
		return report_bad_contents(path, why);
	if (!file_pread(fd, buffer_reserve(to, size), size, st.st_size - PACK_TRAILER - (off_t)size, path, why))
		return false;
	if (entry_hash(bytes_make(to->p + to->n, size)) != hash)
		return report_bad_contents(path, why);
	to->n += size;
	return true;
}

bool pack_next_extent(struct bytes *contents, struct extent *e_r)
{
	struct cursor c = cursor_of(*contents);
	struct bytes description;

	if (!cursor_bytes32(&c, PACK_CONTENTS_MAX, &description) || !extent_read(description, e_r))
		return false;
	*contents = cursor_rest(&c);
	return true;
}

bool pack_read_extent(const char *dir, const struct extent *e, struct buffer *to, struct fault *why)
{
	char *path = pack_path(dir, e->pack);
	int fd = file_open(path, O_RDONLY, 0, why);
	const bool ok = fd >= 0 &&
	                file_pread(fd, buffer_reserve(to, e->stored), e->stored, (off_t)e->offset, path, why);

	to->n += ok ? e->stored : 0;
	file_close(&fd);
	free(path);
	return ok;
}

bool pack_report_damage(const char *dir, const struct extent *e, size_t block, struct fault *why)
{
	char *path = pack_path(dir, e->pack);

	(void)fault_set(why, FAULT_OPERATOR, "%s: the block at %llu has a wrong checksum", path,
	                (unsigned long long)(e->offset + e->blocks[block].offset));
	free(path);
	return false;
}

bool pack_erase_range(int fd, const char *path, uint64_t offset, uint64_t size, struct fault *why)
{
	uint8_t *zeros;
	bool ok = true;

	if (size == 0 || fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)size) == 0)
		return true;
	if (errno != EOPNOTSUPP && errno != ENOSYS)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot erase", path);
	zeros = must_calloc(1, PACK_WRITE_SIZE);
	for (uint64_t done = 0; ok && done < size; done += PACK_WRITE_SIZE)
		ok = write_at(fd, path, bytes_sub(bytes_make(zeros, PACK_WRITE_SIZE), 0, size - done), offset + done,
		              why);
	free(zeros);
	return ok;
}
