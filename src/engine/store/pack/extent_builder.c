/* extent_builder.c - collects items into blocks, and blocks into extents. */
#include "extent_builder.h"

#include <string.h>

#include "compression.h"

/* Larger blocks compress better, and take longer to decompress for one item. */
static size_t block_size_of(enum pack_stream stream)
{
	return stream == PACK_SUMMARIES ? 64u << 10 : 128u << 10;
}

uint64_t extent_full_size(enum pack_stream stream)
{
	return stream == PACK_SUMMARIES ? 2u << 20 : 8u << 20;
}

bool extent_next_unit(const struct extent *e, struct extent_unit *u)
{
	*u = (struct extent_unit){ u->item_end, u->item_end, u->block_end, u->block_end };
	if (u->first_item == e->item_count)
		return false;
	/* Items and blocks have the same total size, so they end together. */
	for (uint64_t items = 0, blocks = 0; u->item_end == u->first_item || items != blocks;) {
		if (items <= blocks)
			items += e->items[u->item_end++].size;
		else
			blocks += e->blocks[u->block_end++].size;
	}
	return true;
}

static bool decompresses_to(struct bytes frame, struct bytes content)
{
	struct buffer again = { 0 };
	const bool is_same = decompress_frames(frame, content.n, &again) && bytes_equal(buffer_bytes(&again), content);

	buffer_fini(&again);
	return is_same;
}

/* Merges copy large blocks of summaries and every listing reads them, so they are worth the next level. */
static int level_of_block(const struct extent_builder *b, size_t size)
{
	return b->job->o.level + (b->extent.stream == PACK_SUMMARIES && size >= block_size_of(PACK_SUMMARIES) / 2);
}

/* The other copy is deleted afterwards, so each frame is tried before it is trusted. */
static void add_block(struct extent_builder *b, struct bytes content)
{
	const size_t start = b->stored.n;
	struct bytes stored = BYTES_NONE;

	if (b->job->o.level > 0 && compress_frame(&b->stored, content, level_of_block(b, content.n)))
		stored = bytes_from(buffer_bytes(&b->stored), start);
	if (stored.n == 0 || stored.n >= content.n - content.n / 64 || !decompresses_to(stored, content)) {
		b->stored.n = start;
		buffer_add(&b->stored, content);
		stored = content;
	}
	extent_add_block(&b->extent, (uint32_t)content.n, (uint32_t)stored.n, entry_hash(stored));
}

static void close_block(struct extent_builder *b)
{
	if (b->open.n > 0)
		add_block(b, buffer_bytes(&b->open));
	buffer_clear(&b->open);
}

static void write_extent(struct extent_builder *b, uint64_t last)
{
	const struct extent next = { .stream = b->extent.stream, .owner = b->extent.owner, .first = last + 1 };

	close_block(b);
	b->extent.last = last;
	pack_job_add(b->job, &b->extent, buffer_bytes(&b->stored));
	extent_fini(&b->extent);
	buffer_clear(&b->stored);
	b->extent = next;
}

/* KEY comes next. The ranges of the extents leave no gap, so that together they supersede their sources. */
static void begin_item(struct extent_builder *b, uint64_t key, uint64_t tag)
{
	if (b->extent.size >= extent_full_size(b->extent.stream))
		write_extent(b, key - 1);
	if (b->extent.item_count == 0 || tag < b->extent.tag)
		b->extent.tag = tag;
}

/* An item that would make the open block longer than LIMIT begins another, and a large one gets blocks of its own. */
static void add_content(struct extent_builder *b, uint64_t key, uint64_t tag, struct bytes content, size_t limit)
{
	const size_t block = block_size_of(b->extent.stream);

	if (b->open.n + content.n > limit)
		close_block(b);
	begin_item(b, key, tag);
	extent_add_item(&b->extent, key, (uint32_t)content.n);
	if (content.n <= limit)
		buffer_add(&b->open, content);
	for (struct bytes rest = content; content.n > limit && rest.n > 0; rest = bytes_from(rest, block))
		add_block(b, bytes_sub(rest, 0, block));
}

void builder_add(struct extent_builder *b, uint64_t key, struct bytes content, struct bytes attachments)
{
	struct attachment_id id;

	add_content(b, key, b->job->o.tag, content, block_size_of(b->extent.stream));
	for (size_t at = 0; at < attachments.n; at += sizeof(id)) {
		memcpy(&id, attachments.p + at, sizeof(id));
		extent_add_use(&b->extent, key, id);
	}
}

static void copy_uses(struct extent_builder *b, const struct extent *from, uint64_t key)
{
	for (size_t i = extent_seek_use(from, key); i < from->use_count && from->uses[i].key == key; i++)
		extent_add_use(&b->extent, key, from->uses[i].attachment);
}

/* A small block may absorb a complete one. Otherwise the remainder would shift all blocks that follow. */
void builder_add_old(struct extent_builder *b, const struct extent *from, size_t item, struct bytes bytes)
{
	add_content(b, from->items[item].key, from->tag, bytes, 2 * block_size_of(b->extent.stream));
	copy_uses(b, from, from->items[item].key);
}

bool builder_copy(struct extent_builder *b, const struct extent *from, const struct extent_unit *u, struct bytes stored)
{
	const size_t half = block_size_of(from->stream) / 2;
	const bool is_large = u->block_end - u->first_block > 1;

	if (b->open.n >= half || is_large)
		close_block(b);
	if (b->open.n > 0 || from->blocks[u->first_block].size < half)
		return false;
	begin_item(b, from->items[u->first_item].key, from->tag);
	for (const struct extent_item *i = from->items + u->first_item; i < from->items + u->item_end; i++) {
		extent_add_item(&b->extent, i->key, i->size);
		copy_uses(b, from, i->key);
	}
	for (const struct extent_block *k = from->blocks + u->first_block; k < from->blocks + u->block_end; k++) {
		extent_add_block(&b->extent, k->size, k->stored, k->hash);
		buffer_add(&b->stored, bytes_sub(stored, k->offset, k->stored));
	}
	return true;
}

void builder_write_attachment(struct pack_job *j, struct attachment_id id, struct bytes content)
{
	struct extent_builder b = { .job = j,
		                    .extent = { .stream = PACK_ATTACHMENTS, .owner = id.owner, .first = id.key },
		                    .stored = j->blocks };

	builder_add(&b, id.key, content, BYTES_NONE);
	write_extent(&b, id.key);
	j->blocks = b.stored;
	buffer_fini(&b.open);
}

void builder_finish(struct extent_builder *b, uint64_t last)
{
	const struct extent *e = &b->extent;

	if (e->item_count > 0)
		write_extent(b, e->items[e->item_count - 1].key > last ? e->items[e->item_count - 1].key : last);
	buffer_fini(&b->stored);
	buffer_fini(&b->open);
}
