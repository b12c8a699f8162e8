/* extent.c - encodes, decodes and searches the description of an extent. */
#include "extent.h"

#include <stdlib.h>

#include "alloc.h"
#include "compression.h"
#include "cursor.h"
#include "order.h"

#define HASH_SIZE 8

/* Room for one more element. The capacity is the next power of two. */
static void *grow_array(void *array, size_t count, size_t size)
{
	return (count & (count - 1)) != 0 ? array : must_realloc(array, count == 0 ? 1 : 2 * count, size);
}

static uint64_t items_end(const struct extent *e)
{
	return e->item_count == 0 ? 0 : e->items[e->item_count - 1].start + e->items[e->item_count - 1].size;
}

void extent_add_item(struct extent *e, uint64_t key, uint32_t size)
{
	const struct extent_item item = { .key = key, .start = items_end(e), .size = size };

	e->items = grow_array(e->items, e->item_count, sizeof(item));
	e->items[e->item_count++] = item;
}

void extent_add_block(struct extent *e, uint32_t size, uint32_t stored, uint64_t hash)
{
	e->blocks = grow_array(e->blocks, e->block_count, sizeof(*e->blocks));
	e->blocks[e->block_count++] = (struct extent_block){ e->size, e->stored, size, stored, hash };
	e->size += size;
	e->stored += stored;
}

void extent_add_use(struct extent *e, uint64_t key, struct attachment_id attachment)
{
	e->uses = grow_array(e->uses, e->use_count, sizeof(*e->uses));
	e->uses[e->use_count++] = (struct extent_use){ key, attachment };
}

void extent_fini(struct extent *e)
{
	free(e->items);
	free(e->blocks);
	free(e->uses);
	*e = (struct extent){ 0 };
}

void extent_write(struct buffer *to, const struct extent *e)
{
	const uint64_t head[] = { e->stream, e->owner,  e->first,      e->last - e->first, e->tag,
		                  e->pack,   e->offset, e->item_count, e->block_count,     e->use_count };
	const size_t start = to->n;

	for (size_t i = 0; i < sizeof(head) / sizeof(head[0]); i++)
		buffer_add_varint(to, head[i]);
	for (size_t i = 0; i < e->item_count; i++) {
		buffer_add_varint(to, e->items[i].key - (i == 0 ? e->first : e->items[i - 1].key));
		buffer_add_varint(to, e->items[i].size);
	}
	for (size_t i = 0; i < e->block_count; i++) {
		buffer_add_varint(to, e->blocks[i].size);
		buffer_add_varint(to, e->blocks[i].stored);
		buffer_add_u64le(to, e->blocks[i].hash);
	}
	for (size_t i = 0; i < e->use_count; i++) {
		buffer_add_varint(to, e->uses[i].key - (i == 0 ? e->first : e->uses[i - 1].key));
		buffer_add_u64le(to, e->uses[i].attachment.owner);
		buffer_add_u64le(to, e->uses[i].attachment.key);
	}
	buffer_add_u64le(to, entry_hash(bytes_from(buffer_bytes(to), start)));
}

/* Advance *KEY by the distance that follows, but not beyond LAST. */
static bool read_next_key(struct cursor *c, uint64_t last, uint64_t *key)
{
	uint64_t distance;

	if (!cursor_varint(c, &distance) || distance > last - *key)
		return false;
	*key += distance;
	return true;
}

static bool read_extent_items(struct cursor *c, uint64_t count, struct extent *e)
{
	for (uint64_t key = e->first, size; count > 0; count--) {
		if (!read_next_key(c, e->last, &key) || !cursor_varint(c, &size) || size == 0 || size > UINT32_MAX ||
		    (e->item_count > 0 && key == e->items[e->item_count - 1].key))
			return false;
		extent_add_item(e, key, (uint32_t)size);
	}
	return e->item_count > 0;
}

static bool read_extent_blocks(struct cursor *c, uint64_t count, struct extent *e)
{
	for (uint64_t size, stored, hash; count > 0; count--) {
		if (!cursor_varint(c, &size) || !cursor_varint(c, &stored) || !cursor_u64le(c, &hash) ||
		    size > EXTENT_BLOCK_MAX || stored == 0 || stored > size)
			return false;
		extent_add_block(e, (uint32_t)size, (uint32_t)stored, hash);
	}
	return e->size == items_end(e) && e->offset <= INT64_MAX - e->stored;
}

static bool read_extent_uses(struct cursor *c, uint64_t count, struct extent *e)
{
	for (uint64_t key = e->first; count > 0; count--) {
		struct attachment_id id;

		if (!read_next_key(c, e->last, &key) || !cursor_u64le(c, &id.owner) || !cursor_u64le(c, &id.key))
			return false;
		extent_add_use(e, key, id);
	}
	return true;
}

static bool read_extent_fields(struct cursor *c, struct extent *e)
{
	uint64_t stream, items, blocks, uses;

	if (!cursor_varint(c, &stream) || stream < PACK_MESSAGES || stream > PACK_SUMMARIES ||
	    !cursor_varint(c, &e->owner) || !cursor_varint(c, &e->first))
		return false;
	e->stream = (enum pack_stream)stream;
	e->last = e->first;
	return read_next_key(c, UINT64_MAX, &e->last) && cursor_varint(c, &e->tag) && cursor_varint(c, &e->pack) &&
	       cursor_varint(c, &e->offset) && cursor_varint(c, &items) && cursor_varint(c, &blocks) &&
	       cursor_varint(c, &uses) && read_extent_items(c, items, e) && read_extent_blocks(c, blocks, e) &&
	       read_extent_uses(c, uses, e) && cursor_at_end(c);
}

bool extent_read(struct bytes b, struct extent *e_r)
{
	const struct bytes fields = bytes_sub(b, 0, b.n < HASH_SIZE ? 0 : b.n - HASH_SIZE);
	struct cursor c = cursor_of(fields), end = cursor_of(bytes_from(b, fields.n));
	uint64_t hash;

	*e_r = (struct extent){ 0 };
	if (cursor_u64le(&end, &hash) && hash == entry_hash(fields) && read_extent_fields(&c, e_r))
		return true;
	extent_fini(e_r);
	return false;
}

size_t extent_seek_item(const struct extent *e, uint64_t key)
{
	static_assert(offsetof(struct extent_item, key) == 0, "for order_rank_u64()");
	return order_rank_u64(e->items, e->item_count, sizeof(*e->items), key);
}

size_t extent_seek_use(const struct extent *e, uint64_t key)
{
	static_assert(offsetof(struct extent_use, key) == 0, "for order_rank_u64()");
	return order_rank_u64(e->uses, e->use_count, sizeof(*e->uses), key);
}

size_t extent_block_at(const struct extent *e, uint64_t position)
{
	size_t low = 0, high = e->block_count;

	while (high - low > 1) {
		const size_t middle = low + (high - low) / 2;

		if (e->blocks[middle].start <= position)
			low = middle;
		else
			high = middle;
	}
	return low;
}

bool extent_block_decode(const struct extent_block *block, struct bytes stored, struct buffer *to)
{
	if (stored.n != block->stored || entry_hash(stored) != block->hash)
		return false;
	if (block->stored != block->size)
		return decompress_frames(stored, block->size, to);
	buffer_add(to, stored);
	return true;
}
