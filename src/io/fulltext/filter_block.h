/* filter_block.h - the filters of consecutive messages of a mailbox, stored with equal slices together. Pure.
 *
 * A block is a list of its messages, the slices of their header filters, and the slices of their body filters. Blocks
 * are merged, and messages are removed from them, by decoding and encoding; no message has to be read again. */
#ifndef ROOST_FULLTEXT_FILTER_BLOCK_H
#define ROOST_FULLTEXT_FILTER_BLOCK_H

#include "trigram_filter.h"

enum filter_part { FILTER_HEADER, FILTER_BODY, FILTER_PARTS };

/* One message. Slice I of a part is the WIDTH bytes at offset AT + I * STRIDE of the bytes that hold the filters. */
struct filter_entry {
	uint32_t uid;
	uint8_t seed;
	uint8_t width[FILTER_PARTS];
	uint32_t at[FILTER_PARTS], stride[FILTER_PARTS];
};

/* It is stored apart from the block, and locates everything in it. */
struct block_shape {
	uint32_t count;
	uint32_t width[FILTER_PARTS]; /* the sums over the messages */
};

struct block_shape block_shape_of(const struct filter_entry *entries, size_t count);
uint64_t block_list_size(const struct block_shape *s);
uint64_t block_slice_offset(const struct block_shape *s, enum filter_part part, unsigned slice);
uint64_t block_size(const struct block_shape *s);

/* Append the block of ENTRIES, whose UIDs ascend and whose filters are in BITS, to TO. */
void block_encode(const struct filter_entry *entries, size_t count, struct bytes bits, struct buffer *to);
/* Decode the list at the start of BLOCK into s->count ENTRIES, for a block that is at OFFSET of the bytes that will
 * hold the filters. The block must end below 4 GiB. False: the list is incomplete, or does not fit the shape. */
bool block_decode(const struct block_shape *s, struct bytes block, size_t offset, struct filter_entry *entries);

#endif
