/* filter_block.c - encoding and decoding blocks. Format: docs/internals/formats.md "Search index". */
#include "filter_block.h"

#include <endian.h>
#include <string.h>

#include "cursor.h"

/* u32 UID, u8 seed, and a u8 width for each part. */
#define LIST_ITEM (5 + FILTER_PARTS)

uint64_t block_offset(const struct block_shape *s, enum block_section section)
{
	const uint64_t with_terms = s->has_terms ? s->count : 0;
	const uint64_t sizes[BLOCK_END] = {
		[BLOCK_LIST] = (uint64_t)s->count * LIST_ITEM,
		[BLOCK_HEADER_SLICES] = (uint64_t)s->width[FILTER_HEADER] * FILTER_SLICES,
		[BLOCK_BODY_SLICES] = (uint64_t)s->width[FILTER_BODY] * FILTER_SLICES,
		[BLOCK_LISTED] = with_terms,
		[BLOCK_DIRECTORY] = (uint64_t)s->groups.count * GROUP_ITEM_BYTES,
		[BLOCK_GROUP_SLICES] = (uint64_t)s->groups.width * FILTER_SLICES,
		[BLOCK_GROUPS] = s->groups.bytes,
		[BLOCK_BODIES] = with_terms * sizeof(uint64_t),
	};
	uint64_t offset = 0;

	for (size_t i = 0; i < section; i++)
		offset += sizes[i];
	return offset;
}

uint64_t block_size(const struct block_shape *s)
{
	return block_offset(s, BLOCK_END);
}

static void encode_part(const struct filter_entry *entries, const struct block_shape *s, enum filter_part part,
                        struct bytes bits, struct buffer *block)
{
	const size_t stride = s->width[part];
	uint8_t *to = buffer_reserve(block, stride * FILTER_SLICES);

	for (const struct filter_entry *e = entries; e < entries + s->count; e++) {
		const size_t width = e->width[part], at = e->at[part], from_stride = e->stride[part];

		for (size_t i = 0; width > 0 && i < FILTER_SLICES; i++)
			memcpy(to + i * stride, bits.p + at + i * from_stride, width);
		to += width;
	}
	block->n += stride * FILTER_SLICES;
}

struct block_shape block_encode(const struct entry_set *set, const struct filter_entry *entries, size_t count,
                                struct buffer *to)
{
	struct block_shape s = { .count = (uint32_t)count, .has_terms = true };

	for (size_t i = 0; i < count; i++) {
		buffer_add_u32le(to, entries[i].uid);
		buffer_add_u8(to, entries[i].seed);
		buffer_add(to, bytes_make(entries[i].width, FILTER_PARTS));
		s.width[FILTER_HEADER] += entries[i].width[FILTER_HEADER];
		s.width[FILTER_BODY] += entries[i].width[FILTER_BODY];
	}
	for (enum filter_part part = 0; part < FILTER_PARTS; part++)
		encode_part(entries, &s, part, buffer_bytes(&set->bits), to);
	for (size_t i = 0; i < count; i++)
		buffer_add_u8(to, entries[i].listed);
	s.groups = groups_encode(set, entries, count, to);
	for (size_t i = 0; i < count; i++)
		buffer_add_u64le(to, entries[i].body);
	return s;
}

bool block_decode_list(const struct block_shape *s, struct bytes list, struct filter_entry *entries)
{
	const uint64_t headers = block_offset(s, BLOCK_HEADER_SLICES), bodies = block_offset(s, BLOCK_BODY_SLICES);
	uint64_t header = headers, body = bodies;
	uint32_t last = 0;

	if (list.n < headers)
		return false;
	for (size_t i = 0; i < s->count; i++) {
		const uint8_t *item = list.p + i * LIST_ITEM;
		uint32_t uid;

		memcpy(&uid, item, sizeof(uid));
		if (le32toh(uid) <= last)
			return false;
		last = le32toh(uid);
		entries[i] = (struct filter_entry){ .uid = last,
			                            .seed = item[4],
			                            .width = { item[5], item[6] },
			                            .at = { (uint32_t)header, (uint32_t)body },
			                            .stride = { s->width[FILTER_HEADER], s->width[FILTER_BODY] } };
		header += item[5];
		body += item[6];
	}
	return header - headers == s->width[FILTER_HEADER] && body - bodies == s->width[FILTER_BODY];
}

void block_decode_bodies(struct bytes bodies, struct filter_entry *entries)
{
	struct cursor c = cursor_of(bodies);

	for (uint64_t body; cursor_u64le(&c, &body); entries++)
		entries->body = body;
}

/* The sections from FIRST to the one before END. */
static struct bytes block_sections(const struct block_shape *s, struct bytes block, enum block_section first,
                                   enum block_section end)
{
	return bytes_from(bytes_sub(block, 0, block_offset(s, end)), block_offset(s, first));
}

bool block_decode(const struct block_shape *s, struct bytes block, struct entry_set *set)
{
	struct filter_entry *entries = entry_set_extend(set, s->count);
	const struct bytes listed = block_sections(s, block, BLOCK_LISTED, BLOCK_DIRECTORY);

	if (block.n != block_size(s) || !block_decode_list(s, block, entries))
		return false;
	block_decode_bodies(block_sections(s, block, BLOCK_BODIES, BLOCK_END), entries);
	for (size_t i = 0; i < listed.n; i++)
		entries[i].listed = listed.p[i];
	for (size_t i = 0; i < s->count; i++) {
		entries[i].at[FILTER_HEADER] += (uint32_t)set->bits.n;
		entries[i].at[FILTER_BODY] += (uint32_t)set->bits.n;
	}
	buffer_add(&set->bits, block_sections(s, block, BLOCK_LIST, BLOCK_LISTED));
	return groups_decode(&s->groups, block_sections(s, block, BLOCK_DIRECTORY, BLOCK_BODIES), set, s->count);
}
