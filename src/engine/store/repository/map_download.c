/* map_download.c - writes the packs of a download from their maps and the block chunks (pack_map.h).
 *
 * A pack may exist from an earlier download. Its blocks are recognized by their checksums. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "file.h"
#include "order.h"
#include "pack_check.h"
#include "pack_file.h"
#include "pack_map.h"
#include "repository_private.h"

#define MAP_SIZE_MAX (2ull << 30)

/* The pack that was used last. */
struct open_download {
	const char *path;
	int fd;
};

static bool open_downloaded_pack(struct open_download *o, const char *path, struct fault *why)
{
	if (o->path != path) {
		file_close(&o->fd);
		o->path = path;
		o->fd = file_open(path, O_RDWR | O_NOFOLLOW, 0, why);
	}
	return o->fd >= 0;
}

static bool write_to_download(const struct open_download *o, struct bytes b, uint64_t position, struct fault *why)
{
	struct iovec v = { (void *)(uintptr_t)b.p, b.n };
	size_t written;

	return b.n == 0 || file_pwritev(o->fd, &v, 1, (off_t)position, o->path, &written, why);
}

/* The block keeps its checksum in the table of contents, so it stays damaged. */
static bool write_lost_block(const struct open_download *o, const struct mapped_block *b, struct fault *why)
{
	struct buffer filler = { 0 };
	bool ok;

	memset(buffer_reserve(&filler, b->length + 1), PACK_LOST_BYTE, b->length);
	ok = write_to_download(o, bytes_make(filler.p, b->length), b->position, why);
	buffer_fini(&filler);
	return ok;
}

const char *map_pack_path(const char *path, struct arena *a)
{
	return arena_printf(a, "%.*s" PACK_SUFFIX, (int)(strlen(path) - strlen(MAP_SUFFIX)), path);
}

/* Root may run a restore in a directory of the daemons, so links are not followed. */
static bool read_downloaded_map(const char *path, struct buffer *to, struct fault *why)
{
	int fd = file_open(path, O_RDONLY | O_NOFOLLOW, 0, why);
	struct stat st;
	bool ok;

	if (fd < 0)
		return false;
	if (fstat(fd, &st) != 0)
		ok = fault_errno(why, FAULT_OPERATOR, errno, "%s", path);
	else if ((uint64_t)st.st_size > MAP_SIZE_MAX)
		ok = fault_set(why, FAULT_OPERATOR, "%s is too large", path);
	else
		ok = file_pread(fd, buffer_reserve(to, (size_t)st.st_size + 1), (size_t)st.st_size, 0, path, why);
	to->n = ok ? (size_t)st.st_size : 0;
	file_close(&fd);
	return ok;
}

static bool report_unwritable_pack(struct fault *why)
{
	why->kind = FAULT_TRANSIENT; /* the backup is not known to be damaged */
	return false;
}

/* In a forced download, the damaged rows of MAP are zeros, which describe no bytes. */
static bool apply_pack_map(const struct open_download *o, const json_t *file, struct bytes map, struct buffer *blocks,
                           struct fault *why)
{
	const uint64_t tail = point_number(file, "tail");
	struct placed_block placed = { .pack = o->path };

	if (tail > INT64_MAX - MAP_SIZE_MAX)
		return fault_set(why, FAULT_OPERATOR, "%s: the size in its record is invalid", o->path);
	for (uint64_t left = point_number(file, "blocks"); left > 0; left--) {
		if (!mapped_block_read(&map, &placed.block) || placed.block.position + placed.block.length > tail)
			return fault_set(why, FAULT_OPERATOR, "%s: its map is malformed", o->path);
		if (placed.block.chunk != 0)
			buffer_add(blocks, bytes_make(&placed, sizeof(placed)));
		else if (!write_lost_block(o, &placed.block, why))
			return report_unwritable_pack(why);
	}
	if (!write_to_download(o, map, tail, why))
		return report_unwritable_pack(why);
	if (ftruncate(o->fd, (off_t)(tail + map.n)) != 0)
		return fault_errno(why, FAULT_TRANSIENT, errno, "%s", o->path);
	return true;
}

bool map_begin_pack(const json_t *file, const char *path, struct buffer *blocks, struct arena *a, struct fault *why)
{
	struct open_download o = { .path = map_pack_path(path, a) };
	struct buffer map = { 0 };
	bool ok;

	o.fd = file_open(o.path, O_WRONLY | O_CREAT | O_NOFOLLOW, 0600, why);
	if (o.fd >= 0 && read_downloaded_map(path, &map, why))
		ok = apply_pack_map(&o, file, buffer_bytes(&map), blocks, why);
	else
		ok = report_unwritable_pack(why);
	buffer_fini(&map);
	file_close(&o.fd);
	return ok;
}

static int by_place_in_chunks(const void *a, const void *b)
{
	const struct placed_block *x = a, *y = b;

	if (x->block.chunk != y->block.chunk)
		return order_u32(&x->block.chunk, &y->block.chunk);
	return order_u32(&x->block.offset, &y->block.offset);
}

void map_sort_blocks(struct buffer *blocks)
{
	order_sort(blocks->p, blocks->n / sizeof(struct placed_block), sizeof(struct placed_block), by_place_in_chunks);
}

static bool has_placed_block(struct open_download *o, const struct placed_block *placed, struct buffer *scratch)
{
	const struct mapped_block *b = &placed->block;
	uint8_t *stored = buffer_reserve(scratch, b->length + 1);

	if (!open_downloaded_pack(o, placed->pack, NULL))
		return false;
	if (!file_pread(o->fd, stored, b->length, (off_t)b->position, o->path, NULL))
		return false;
	return entry_hash(bytes_make(stored, b->length)) == b->hash;
}

bool map_has_blocks(struct block_span span)
{
	struct open_download o = { .fd = -1 };
	struct buffer scratch = { 0 };
	size_t found = 0;

	while (found < span.count && has_placed_block(&o, &span.at[found], &scratch))
		found++;
	buffer_fini(&scratch);
	file_close(&o.fd);
	return found == span.count;
}

static bool place_block(struct open_download *o, const struct placed_block *placed, struct bytes chunk,
                        struct buffer *stored, size_t *lost, struct fault *why)
{
	if (!open_downloaded_pack(o, placed->pack, why))
		return false;
	buffer_clear(stored);
	if (mapped_block_unseal(&placed->block, chunk, stored))
		return write_to_download(o, buffer_bytes(stored), placed->block.position, why);
	*lost += placed->block.length;
	return write_lost_block(o, &placed->block, why);
}

bool map_place_blocks(struct block_span span, struct bytes chunk, size_t *lost_r, struct fault *why)
{
	struct open_download o = { .fd = -1 };
	struct buffer stored = { 0 };
	bool ok = true;

	*lost_r = 0;
	for (size_t i = 0; ok && i < span.count; i++)
		ok = place_block(&o, &span.at[i], chunk, &stored, lost_r, why);
	buffer_fini(&stored);
	file_close(&o.fd);
	return ok;
}
