/* entry_header.c - reads and checks an entry's header. */
#include "entry_header.h"

#include "cursor.h"

unsigned entry_parts(enum entry_type type)
{
#define PARTS_OF_TYPE(type, number, row, parts) [number] = (parts),
	static const uint8_t all[ENTRY_TYPES_END] = { ENTRY_TYPES(PARTS_OF_TYPE) };

	return all[type];
}

/* The checksum's own eight bytes, at 40, do not count. */
uint64_t entry_checksum(struct bytes head)
{
	return entry_hash(bytes_sub(head, 0, 40)) ^ entry_hash(bytes_from(head, ENTRY_HEADER));
}

bool entry_header_read(struct bytes raw, struct entry_header *h_r)
{
	struct cursor c = cursor_of(raw);
	uint32_t magic;
	uint16_t more_flags;
	uint8_t type, flags;

	if (!cursor_u32le(&c, &magic) || magic != ENTRY_MAGIC || !cursor_u32le(&c, &h_r->head_size) ||
	    !cursor_u32le(&c, &h_r->body_size) || !cursor_u8(&c, &type) || !cursor_u8(&c, &flags) ||
	    !cursor_u16le(&c, &more_flags) || !cursor_u64le(&c, &h_r->lsn) || !cursor_u64le(&c, &h_r->epoch) ||
	    !cursor_u64le(&c, &h_r->committed) || !cursor_u64le(&c, &h_r->checksum))
		return false;
	h_r->type = (enum entry_type)type;
	h_r->has_sums = (flags & ENTRY_PART_SUMS) != 0;
	h_r->has_time = (flags & ENTRY_PART_TIME) != 0;
	h_r->has_given = (flags & ENTRY_PART_GIVEN) != 0;
	h_r->has_skips = (flags & ENTRY_PART_SKIPS) != 0;
	h_r->has_operation = (flags & ENTRY_PART_OPERATION) != 0;
	h_r->has_decisions = (flags & ENTRY_PART_DECISIONS) != 0;
	h_r->is_compressed = (flags & ENTRY_PART_COMPRESSED) != 0;
	h_r->has_event = more_flags == ENTRY_HAS_EVENT;
	h_r->is_stub = more_flags == ENTRY_IS_STUB && type == ENTRY_APPEND && flags == 0 && h_r->body_size == 0;
	/* What a later version may mean by other flags is not known here. */
	if (type == 0 || type >= ENTRY_TYPES_END || (flags & ~(entry_parts(h_r->type) & ENTRY_PART_FLAGS)) != 0 ||
	    (more_flags > ENTRY_HAS_EVENT && !h_r->is_stub) ||
	    (h_r->has_sums && !h_r->is_compressed && h_r->body_size <= ENTRY_BLOCK))
		return false;
	return h_r->head_size >= ENTRY_HEADER && h_r->head_size <= ENTRY_HEAD_MAX && h_r->body_size <= ENTRY_BODY_MAX &&
	       h_r->lsn > 0;
}

bool entry_head_is_whole(struct bytes head)
{
	struct entry_header h;

	return entry_header_read(head, &h) && h.head_size == head.n && entry_checksum(head) == h.checksum;
}
