/* extent.h - the description of an extent: items of one owner in the order of their keys, stored as one run of blocks
 * in a pack (docs/internals/formats.md, "Packs"). Pure.
 *
 * The items are concatenated, and the result is cut into blocks that are compressed separately. */
#ifndef ROOST_STORE_PACK_EXTENT_H
#define ROOST_STORE_PACK_EXTENT_H

#include "buffer.h"
#include "store_types.h"

#define EXTENT_BLOCK_MAX (1u << 20) /* bytes of a block after decompression */

/* The numbers are stored. */
enum pack_stream {
	PACK_MESSAGES = 1,    /* the owner is a mailbox, and the key an LSN */
	PACK_ATTACHMENTS = 2, /* owner and key are a struct attachment_id */
	PACK_SUMMARIES = 3,   /* the owner is a mailbox, and the key a UID */
};

/* A mailbox's sort keys are among the summaries, under its id with this bit. */
#define SORT_KEYS_OWNER (1ull << 61)

/* The address of an item. */
struct pack_key {
	enum pack_stream stream;
	uint64_t owner, key;
};

/* The first 16 bytes of an attachment's SHA-256. */
struct attachment_id {
	uint64_t owner, key;
};

struct extent_item {
	uint64_t key;
	uint64_t start; /* in the concatenated items */
	uint32_t size;
};

struct extent_block {
	uint64_t start;  /* in the concatenated items */
	uint64_t offset; /* from the beginning of the extent in its pack */
	uint32_t size;
	uint32_t stored; /* equal to SIZE: it is not compressed */
	uint64_t hash;   /* of the stored bytes */
};

/* The item KEY refers to an attachment. */
struct extent_use {
	uint64_t key;
	struct attachment_id attachment;
};

struct extent {
	enum pack_stream stream;
	uint64_t owner;
	uint64_t first, last; /* its range of keys. It supersedes older extents of the owner that overlap this range */
	uint64_t tag;         /* the lowest that any of its items was written with */
	uint64_t pack, offset;
	uint64_t size, stored; /* of all blocks */

	struct extent_item *items; /* owned, as the next two; at least one */
	struct extent_block *blocks;
	struct extent_use *uses; /* in the order of their items */
	size_t item_count, block_count, use_count;
};

/* Add to an extent that was zero-initialized. Keys ascend. */
void extent_add_item(struct extent *e, uint64_t key, uint32_t size);
void extent_add_block(struct extent *e, uint32_t size, uint32_t stored, uint64_t hash);
void extent_add_use(struct extent *e, uint64_t key, struct attachment_id attachment);
void extent_fini(struct extent *e);

void extent_write(struct buffer *to, const struct extent *e);
/* False: it is damaged, and there is nothing to free. */
bool extent_read(struct bytes b, struct extent *e_r);

/* The first item whose key is at least KEY, or the number of items. */
size_t extent_seek_item(const struct extent *e, uint64_t key);
/* The same among its uses of attachments. */
size_t extent_seek_use(const struct extent *e, uint64_t key);
/* The block with the byte at POSITION, which is less than the extent's size. */
size_t extent_block_at(const struct extent *e, uint64_t position);

/* Append the content of BLOCK, whose stored bytes are STORED. False: they are damaged; TO is unchanged. */
bool extent_block_decode(const struct extent_block *block, struct bytes stored, struct buffer *to);

#endif
