/* filter_block.c - encoding and decoding blocks. Format: docs/internals/formats.md "Search index". */
#include "filter_block.h"

#include <endian.h>
#include <string.h>

/* u32 UID, u8 seed, and a u8 width for each part. */
#define LIST_ITEM (5 + FILTER_PARTS)

struct block_shape block_shape_of(const struct filter_entry *entries, size_t count)
{
	struct block_shape s = { .count = (uint32_t)count };

	for (size_t i = 0; i < count; i++) {
		s.width[FILTER_HEADER] += entries[i].width[FILTER_HEADER];
		s.width[FILTER_BODY] += entries[i].width[FILTER_BODY];
	}
	return s;
}

uint64_t block_list_size(const struct block_shape *s)
{
	return (uint64_t)s->count * LIST_ITEM;
}

uint64_t block_slice_offset(const struct block_shape *s, enum filter_part part, unsigned slice)
{
	const uint64_t headers = part == FILTER_BODY ? (uint64_t)s->width[FILTER_HEADER] * FILTER_SLICES : 0;

	return block_list_size(s) + headers + (uint64_t)s->width[part] * slice;
}

uint64_t block_size(const struct block_shape *s)
{
	return block_slice_offset(s, FILTER_BODY, FILTER_SLICES);
}

static void encode_part(const struct filter_entry *entries, const struct block_shape *s, enum filter_part part,
                        struct bytes bits, uint8_t *to)
{
	const size_t stride = s->width[part];

	for (const struct filter_entry *e = entries; e < entries + s->count; e++) {
		const size_t width = e->width[part], at = e->at[part], from_stride = e->stride[part];

		for (size_t i = 0; width > 0 && i < FILTER_SLICES; i++)
			memcpy(to + i * stride, bits.p + at + i * from_stride, width);
		to += width;
	}
}

void block_encode(const struct filter_entry *entries, size_t count, struct bytes bits, struct buffer *to)
{
	const struct block_shape s = block_shape_of(entries, count);
	const size_t start = to->n;

	if (count == 0)
		return;
	(void)buffer_reserve(to, block_size(&s));
	for (size_t i = 0; i < count; i++) {
		buffer_add_u32le(to, entries[i].uid);
		buffer_add_u8(to, entries[i].seed);
		buffer_add(to, bytes_make(entries[i].width, FILTER_PARTS));
	}
	for (enum filter_part part = 0; part < FILTER_PARTS; part++)
		encode_part(entries, &s, part, bits, to->p + start + block_slice_offset(&s, part, 0));
	to->n = start + block_size(&s);
}

bool block_decode(const struct block_shape *s, struct bytes block, size_t offset, struct filter_entry *entries)
{
	uint64_t header = offset + block_slice_offset(s, FILTER_HEADER, 0);
	uint64_t body = offset + block_slice_offset(s, FILTER_BODY, 0);
	uint32_t last = 0;

	if (block.n < block_list_size(s))
		return false;
	for (size_t i = 0; i < s->count; i++) {
		const uint8_t *item = block.p + i * LIST_ITEM;
		uint32_t uid;

		memcpy(&uid, item, sizeof(uid));
		if (le32toh(uid) <= last)
			return false;
		last = le32toh(uid);
		entries[i] = (struct filter_entry){ last,
			                            item[4],
			                            { item[5], item[6] },
			                            { (uint32_t)header, (uint32_t)body },
			                            { s->width[FILTER_HEADER], s->width[FILTER_BODY] } };
		header += item[5];
		body += item[6];
	}
	return header == offset + block_slice_offset(s, FILTER_HEADER, 1) &&
	       body == offset + block_slice_offset(s, FILTER_BODY, 1);
}
