/* pack_reader.c - finds items through the catalog, and reads their blocks through the cache. */
#include "pack_reader.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "alloc.h"
#include "cursor.h"
#include "file.h"
#include "pack_cache.h"
#include "pack_check.h"
#include "pack_file.h"

/* Summaries and attachments are mostly needed together with their neighbours, so this much is read in one request. */
#define READ_TOGETHER (1u << 20)
#define NEWEST_SUMMARIES (96u << 10) /* stored bytes at the end of an extent */
#define READ_ALIGNMENT 4096          /* otherwise the last page would be a request of its own */

void pack_reader_fini(struct pack_reader *r)
{
	pack_cache_release(&r->extent);
	pack_cache_release(&r->block);
	buffer_fini(&r->joined);
}

static enum pack_result report_catalog(const struct pack_reader *r, struct fault *why)
{
	(void)packs_report_catalog(r->packs->dir, why);
	return PACK_DAMAGED;
}

/* A description ends with its hash, which identifies it in the cache. */
static enum pack_result decode_extent(struct pack_reader *r, struct bytes description, struct fault *why)
{
	struct cached_key key = { CACHED_EXTENT, r->packs->instance, r->at.owner, 0 };
	struct cursor hash = cursor_of(bytes_from(description, description.n - sizeof(uint64_t)));

	if (!cursor_u64le(&hash, &key.position))
		return report_catalog(r, why);
	if ((r->extent = pack_cache_get(key)) != NULL)
		return PACK_OK;
	r->extent = pack_cache_new(key);
	if (!extent_read(description, &r->extent->extent)) {
		pack_cache_release(&r->extent);
		return report_catalog(r, why);
	}
	pack_cache_add(r->extent);
	return PACK_OK;
}

static enum pack_result look_up_extent(struct pack_reader *r, struct fault *why)
{
	enum pack_result result = PACK_ABSENT;
	struct bytes description;
	struct pack_key end;
	struct kv_txn *t;
	bool is_failed;

	pack_cache_release(&r->extent);
	pack_cache_release(&r->block);
	r->item = 0;
	r->erasures = atomic_load(&r->packs->erasures);
	if ((t = packs_snapshot(r->packs, &is_failed, why)) == NULL)
		return is_failed ? PACK_DAMAGED : PACK_ABSENT;
	if (!catalog_load_extent(t, r->at, r->may_wait))
		result = PACK_WOULD_WAIT;
	else if (catalog_seek(t, r->at, &end, &description) && end.owner == r->at.owner)
		result = decode_extent(r, description, why);
	else if (kv_has_failed(t))
		result = report_catalog(r, why);
	kv_end(&t);
	return result;
}

static bool find_item(struct pack_reader *r)
{
	const struct extent *e = r->extent != NULL ? &r->extent->extent : NULL;

	if (e == NULL || e->stream != r->at.stream || e->owner != r->at.owner)
		return false;
	if (r->item + 1 < e->item_count && e->items[r->item + 1].key == r->at.key)
		r->item++;
	else
		r->item = extent_seek_item(e, r->at.key);
	return r->item < e->item_count && e->items[r->item].key == r->at.key;
}

enum pack_result pack_seek(struct pack_reader *r, struct pack_key at, struct fault *why)
{
	enum pack_result result;

	r->at = at;
	r->lacks_block = false;
	if (find_item(r))
		return PACK_OK;
	result = look_up_extent(r, why);
	return result == PACK_OK && !find_item(r) ? PACK_ABSENT : result;
}

void pack_report_summary(const struct pack_reader *r)
{
	/* Without a readable description, each message of the extent would be reported separately. */
	if (r->extent != NULL)
		packs_report_summary(r->packs, (struct pack_key){ r->at.stream, r->at.owner, r->extent->extent.first });
	else if (!packs_have_damaged_summary(r->packs))
		packs_report_summary(r->packs, r->at);
}

enum pack_result pack_find_home(struct pack_reader *r, lsn_t body, uint64_t *owner_r, struct fault *why)
{
	struct catalog_home home = { 0 };
	enum pack_result result = PACK_WOULD_WAIT;
	bool is_failed;
	struct kv_txn *t = packs_snapshot(r->packs, &is_failed, why);

	if (t == NULL)
		return is_failed ? PACK_DAMAGED : PACK_ABSENT;
	if (catalog_load_home(t, body, r->may_wait))
		result = catalog_home(t, body, &home) && home.is_packed ? PACK_OK : PACK_ABSENT;
	*owner_r = home.owner;
	if (kv_has_failed(t))
		result = report_catalog(r, why);
	kv_end(&t);
	return result;
}

uint64_t pack_last_in_block(const struct pack_reader *r, struct pack_key at)
{
	const bool knows_block = r->block != NULL || r->lacks_block;
	const struct extent *e = knows_block && r->extent != NULL ? &r->extent->extent : NULL;
	const struct extent_block *b = e != NULL ? &e->blocks[r->block_number] : NULL;
	size_t last = r->item;

	if (e == NULL || e->owner != at.owner || last >= e->item_count || e->items[last].key != at.key)
		return at.key;
	while (last + 1 < e->item_count && e->items[last + 1].start >= b->start &&
	       e->items[last + 1].start + e->items[last + 1].size <= b->start + b->size)
		last++;
	return e->items[last].key;
}

uint32_t pack_item_size(const struct pack_reader *r)
{
	return r->extent->extent.items[r->item].size;
}

uint64_t pack_item_tag(const struct pack_reader *r)
{
	return r->extent->extent.tag;
}

void pack_expect_attachments(const struct pack_reader *r)
{
	bool is_failed;
	struct kv_txn *t = r->may_wait ? packs_snapshot(r->packs, &is_failed, NULL) : NULL;

	if (t != NULL)
		catalog_load_uses(t, &r->extent->extent, extent_seek_use(&r->extent->extent, r->at.key));
	kv_end(&t);
}

enum pack_result pack_report_item(const struct pack_reader *r, struct fault *why)
{
	char *path = pack_path(r->packs->dir, r->extent->extent.pack);

	(void)fault_set(why, FAULT_OPERATOR, "%s: item %llu is damaged", path, (unsigned long long)r->at.key);
	free(path);
	return PACK_DAMAGED;
}

/* ---- blocks ---- */

static struct cached *open_pack(const struct pack_reader *r, uint64_t pack, const char *path, struct fault *why)
{
	struct packs *p = r->packs;
	const struct cached_key key = { CACHED_FILE, p->instance, pack, 0 };
	const uint64_t erasures = atomic_load(&p->erasures);
	struct cached *file = r->bypasses_cache ? NULL : pack_cache_get(key);

	if (file != NULL)
		return file;
	file = pack_cache_new(key);
	if ((file->fd = file_open(path, O_RDONLY, 0, why)) < 0) {
		pack_cache_release(&file);
		return NULL;
	}
	(void)posix_fadvise(file->fd, 0, 0, POSIX_FADV_RANDOM);
	if (!r->bypasses_cache)
		pack_cache_add(file);
	/* A pack that was deleted meanwhile must not stay open. */
	if (atomic_load(&p->erasures) != erasures)
		pack_cache_forget(key);
	return file;
}

static void request_window(struct cached *file, const struct extent *e, const struct extent_block *b)
{
	const struct read_window needed = { e->offset + b->offset, e->offset + b->offset + b->stored };
	struct read_window w = needed;

	/* Most lists show only the newest messages. */
	if (e->stream == PACK_SUMMARIES && e->stored > NEWEST_SUMMARIES && e->stored - b->offset <= NEWEST_SUMMARIES)
		w = (struct read_window){ e->offset + e->stored - NEWEST_SUMMARIES, e->offset + e->stored };
	else if (e->stream != PACK_MESSAGES && e->stored <= READ_TOGETHER)
		w = (struct read_window){ e->offset, e->offset + e->stored };
	else if (e->stream != PACK_MESSAGES)
		w.end = needed.start - needed.start % READ_ALIGNMENT + READ_TOGETHER;
	w = pack_cache_window(file, needed, w, e->offset + e->stored);
	file_request(file->fd, w.start, w.end);
}

/* A cache that grows gets new pages, and one call for all of a block's is cheaper than a fault for each. */
static void populate_block(const struct buffer *block)
{
	const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE), before = (uintptr_t)block->p % page;

	(void)madvise((void *)((uintptr_t)block->p - before), before + block->cap, MADV_POPULATE_WRITE);
}

static bool read_block(struct pack_reader *r, size_t number, struct buffer *to, struct fault *why)
{
	const struct extent *e = &r->extent->extent;
	const struct extent_block *b = &e->blocks[number];
	char *path = pack_path(r->packs->dir, e->pack);
	struct cached *file = open_pack(r, e->pack, path, why);
	uint8_t *stored = must_alloc(b->stored);
	bool ok = file != NULL;

	/* A buffer that grows would take up to twice the memory. */
	*to = (struct buffer){ .p = must_alloc(b->size), .cap = b->size };
	if (e->stream == PACK_SUMMARIES && !r->bypasses_cache)
		populate_block(to);
	if (ok)
		request_window(file, e, b);
	ok = ok && file_pread(file->fd, stored, b->stored, (off_t)(e->offset + b->offset), path, why) &&
	     (extent_block_decode(b, bytes_make(stored, b->stored), to) ||
	      pack_report_damage(r->packs->dir, e, number, why));
	/* The operator may put another file in its place. */
	if (!ok && file != NULL)
		pack_cache_forget(file->key);
	pack_cache_release(&file);
	free(stored);
	free(path);
	return ok;
}

static enum pack_result load_block(struct pack_reader *r, size_t number, struct fault *why)
{
	const struct extent *e = &r->extent->extent;
	const struct cached_key key = { e->stream == PACK_SUMMARIES ? CACHED_SUMMARY_BLOCK : CACHED_MESSAGE_BLOCK,
		                        r->packs->instance, e->pack, e->offset + e->blocks[number].offset };

	pack_cache_release(&r->block);
	r->block_number = number;
	if (!r->bypasses_cache && (r->block = pack_cache_get(key)) != NULL)
		return PACK_OK;
	r->lacks_block = !r->may_wait;
	if (r->lacks_block)
		return PACK_WOULD_WAIT;
	r->block = pack_cache_new(key);
	if (!read_block(r, number, &r->block->block, why)) {
		pack_cache_release(&r->block);
		return PACK_DAMAGED;
	}
	if (!r->bypasses_cache)
		pack_cache_add(r->block);
	return PACK_OK;
}

static bool is_last_to_begin_in_block(const struct pack_reader *r)
{
	const struct extent *e = &r->extent->extent;
	const struct extent_block *b = &e->blocks[r->block_number];

	return r->item + 1 == e->item_count || e->items[r->item + 1].start - b->start >= b->size;
}

/* The bytes of the item from OFFSET to the end of their block, which may go beyond the item. */
static enum pack_result piece_at(struct pack_reader *r, uint64_t offset, struct bytes *piece_r, struct fault *why)
{
	const struct extent *e = &r->extent->extent;
	const uint64_t position = e->items[r->item].start + offset;
	enum pack_result result = PACK_OK;

	if (r->block == NULL || position - e->blocks[r->block_number].start >= e->blocks[r->block_number].size)
		result = load_block(r, extent_block_at(e, position), why);
	if (result != PACK_OK)
		return result;
	if (r->is_scan && is_last_to_begin_in_block(r))
		pack_cache_forget(r->block->key);
	*piece_r = bytes_from(buffer_bytes(&r->block->block), position - e->blocks[r->block_number].start);
	return PACK_OK;
}

/* The extent may have been superseded and erased since it was looked up. */
static enum pack_result current_piece_at(struct pack_reader *r, uint64_t offset, struct bytes *piece_r,
                                         struct fault *why)
{
	const uint32_t size = pack_item_size(r);
	enum pack_result result;

	while ((result = piece_at(r, offset, piece_r, why)) == PACK_DAMAGED &&
	       r->erasures != atomic_load(&r->packs->erasures)) {
		pack_cache_release(&r->extent);
		if ((result = pack_seek(r, r->at, why)) != PACK_OK)
			return result;
		if (pack_item_size(r) != size)
			return PACK_ABSENT;
	}
	return result;
}

static bool is_within_item(const struct pack_reader *r, uint64_t offset, size_t size)
{
	return offset <= pack_item_size(r) && size <= pack_item_size(r) - offset;
}

enum pack_result pack_read(struct pack_reader *r, uint64_t offset, size_t size, struct buffer *to, struct fault *why)
{
	if (!is_within_item(r, offset, size))
		return pack_report_item(r, why);
	while (size > 0) {
		struct bytes piece;
		const enum pack_result result = current_piece_at(r, offset, &piece, why);

		if (result != PACK_OK)
			return result;
		piece = bytes_sub(piece, 0, size);
		buffer_add(to, piece);
		offset += piece.n;
		size -= piece.n;
	}
	return PACK_OK;
}

enum pack_result pack_borrow(struct pack_reader *r, uint64_t offset, size_t size, struct bytes *b_r, struct fault *why)
{
	enum pack_result result = PACK_OK;

	*b_r = BYTES_NONE;
	if (!is_within_item(r, offset, size))
		return pack_report_item(r, why);
	if (size > 0)
		result = current_piece_at(r, offset, b_r, why);
	if (result == PACK_OK && b_r->n < size) {
		buffer_clear(&r->joined);
		result = pack_read(r, offset, size, &r->joined, why);
		*b_r = buffer_bytes(&r->joined);
	}
	*b_r = bytes_sub(*b_r, 0, size);
	return result;
}
