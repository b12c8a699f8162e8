/* archive_types.c - the encodings that entries, batches of a move and the index share. */
#include "archive_types.h"

#include <string.h>

#define STORED_BLOCK_MAX (ARCHIVE_BLOCK + 64)

void archive_object_write(struct buffer *to, const struct archive_object *o)
{
	buffer_add(to, bytes_make(o->id, ARCHIVE_ID_SIZE));
	buffer_add_u64le(to, o->key);
	buffer_add_u64le(to, o->size);
	buffer_add_u64le(to, o->hash);
	buffer_add_u64le(to, o->mail_bytes);
}

bool archive_object_read(struct cursor *c, struct archive_object *o_r)
{
	struct bytes id;

	if (!cursor_bytes(c, ARCHIVE_ID_SIZE, &id))
		return false;
	memcpy(o_r->id, id.p, id.n);
	return cursor_u64le(c, &o_r->key) && cursor_u64le(c, &o_r->size) && cursor_u64le(c, &o_r->hash) &&
	       cursor_u64le(c, &o_r->mail_bytes);
}

void archive_claim_write(struct buffer *to, struct archive_claim claim)
{
	buffer_add_u64le(to, claim.holder);
	buffer_add_u64le(to, claim.serial);
}

bool archive_claim_read(struct cursor *c, struct archive_claim *claim_r)
{
	return cursor_u64le(c, &claim_r->holder) && cursor_u64le(c, &claim_r->serial);
}

void archive_record_write(struct buffer *to, const struct archive_record *r)
{
	archive_object_write(to, &r->object);
	archive_claim_write(to, r->claim);
	archive_claim_write(to, r->lender);
	buffer_add_u8(to, (uint8_t)r->state);
	buffer_add_u64le(to, (uint64_t)r->since);
}

bool archive_record_read(struct cursor *c, struct archive_record *r_r)
{
	uint64_t since;
	uint8_t state;

	if (!archive_object_read(c, &r_r->object) || !archive_claim_read(c, &r_r->claim) ||
	    !archive_claim_read(c, &r_r->lender) || !cursor_u8(c, &state) || !cursor_u64le(c, &since))
		return false;
	r_r->state = state;
	r_r->since = (int64_t)since;
	return state >= ARCHIVE_PLANNED && state <= ARCHIVE_DELETED && r_r->since >= 0;
}

bool archive_place_read(struct bytes encoded, uint32_t size, struct archive_place *p_r)
{
	struct cursor c = cursor_of(encoded);
	uint64_t skip, stored;

	if (size == 0 || encoded.n > ARCHIVE_PLACE_MAX || !cursor_varint(&c, &p_r->offset) ||
	    p_r->offset > UINT32_MAX || !cursor_varint(&c, &skip) || skip >= ARCHIVE_BLOCK ||
	    (skip > 0 && size > ARCHIVE_BLOCK - skip))
		return false;
	p_r->skip = (uint32_t)skip;
	p_r->blocks = cursor_rest(&c);
	for (uint64_t at = 0; at < size; at += ARCHIVE_BLOCK) {
		if (!cursor_varint(&c, &stored) || stored == 0 || stored > STORED_BLOCK_MAX)
			return false;
	}
	return cursor_at_end(&c);
}

uint64_t archive_holder(const char *server, const char *partition)
{
	struct buffer location = { 0 };
	uint64_t hash;

	buffer_addf(&location, "%s!%s", server, partition);
	hash = entry_hash(buffer_bytes(&location));
	buffer_fini(&location);
	return hash | 1;
}
