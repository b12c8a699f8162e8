/* archive_format.c - builds objects, and decodes their blocks. A block's nonce is its offset, so it cannot be moved. */
#include "archive_format.h"

#include <errno.h>
#include <sys/random.h>

#include "arena_grow.h"
#include "compression.h"

#define OBJECT_MAGIC "ROOSTAR1"

bool archive_object_key(struct keyring *keys, const struct archive_object *o, struct seal_key *key_r, struct fault *why)
{
	return keyring_derive(keys, o->key, "mail", o->id, key_r, why);
}

static void write_object_header(const struct seal_key *key, const struct archive_object *o, struct buffer *to)
{
	buffer_add_str(to, OBJECT_MAGIC);
	buffer_add_u64le(to, o->key);
	buffer_add(to, bytes_make(o->id, ARCHIVE_ID_SIZE));
	seal_block(key, 0, BYTES_LIT(""), to);
}

bool archive_header_matches(const struct seal_key *key, const struct archive_object *o, struct bytes header)
{
	struct buffer expected = { 0 };
	bool matches;

	write_object_header(key, o, &expected);
	matches = bytes_equal(header, buffer_bytes(&expected));
	buffer_fini(&expected);
	return matches;
}

/* ---- reading ---- */

bool archive_block_decode(const struct seal_key *key, uint64_t offset, struct bytes stored, struct buffer *to)
{
	struct buffer plain = { 0 };
	bool ok = unseal_block(key, offset, stored, &plain);
	struct cursor c = cursor_of(buffer_bytes(&plain));
	uint32_t size = 0;

	ok = ok && cursor_u32le(&c, &size) && size <= ARCHIVE_BLOCK;
	if (ok && size == cursor_left(&c))
		buffer_add(to, cursor_rest(&c));
	else if (ok)
		ok = decompress_frames(cursor_rest(&c), size, to);
	buffer_fini(&plain);
	return ok;
}

static bool load_decoder_block(struct archive_decoder *d, uint64_t offset, uint64_t stored)
{
	if (d->block.n > 0 && d->offset == offset)
		return true;
	d->offset = offset;
	buffer_clear(&d->block);
	return offset >= d->start &&
	       archive_block_decode(&d->key, offset, bytes_sub(d->stored, offset - d->start, stored), &d->block);
}

bool archive_decode(struct archive_decoder *d, const struct archived_body *b, struct buffer *to)
{
	struct archive_place place;
	struct cursor blocks;

	buffer_clear(to);
	if (!archive_place_read(b->place, b->size, &place))
		return false;
	blocks = cursor_of(place.blocks);
	for (uint64_t stored; cursor_varint(&blocks, &stored); place.offset += stored) {
		if (!load_decoder_block(d, place.offset, stored))
			return false;
		buffer_add(to, bytes_sub(buffer_bytes(&d->block), place.skip, b->size - to->n));
	}
	return to->n == b->size && entry_hash(buffer_bytes(to)) == b->hash;
}

void archive_decoder_fini(struct archive_decoder *d)
{
	buffer_fini(&d->block);
}

/* ---- building ---- */

bool archive_builder_begin(struct archive_builder *b, struct keyring *keys, int level, struct fault *why)
{
	*b = (struct archive_builder){ .object.key = keyring_newest(keys), .level = level };
	if (getrandom(b->object.id, ARCHIVE_ID_SIZE, 0) != ARCHIVE_ID_SIZE)
		return fault_errno(why, FAULT_OPERATOR, errno, "no random bytes");
	if (!archive_object_key(keys, &b->object, &b->key, why))
		return false;
	write_object_header(&b->key, &b->object, &b->stored);
	return true;
}

/* Returns its stored size. */
static size_t add_sealed_block(struct archive_builder *b, struct bytes mail)
{
	const size_t offset = b->stored.n;
	struct buffer plain = { 0 };

	buffer_add_u32le(&plain, (uint32_t)mail.n);
	if (b->level == 0 || !compress_frame(&plain, mail, b->level) || plain.n - sizeof(uint32_t) >= mail.n) {
		plain.n = sizeof(uint32_t);
		buffer_add(&plain, mail);
	}
	seal_block(&b->key, offset, buffer_bytes(&plain), &b->stored);
	buffer_fini(&plain);
	return b->stored.n - offset;
}

/* Store MAIL, which consists of the messages that have no place yet. */
static void place_messages(struct archive_builder *b, struct bytes mail)
{
	const size_t offset = b->stored.n;
	struct buffer blocks = { 0 }, place = { 0 };

	for (; mail.n > 0; mail = bytes_from(mail, ARCHIVE_BLOCK))
		buffer_add_varint(&blocks, add_sealed_block(b, bytes_sub(mail, 0, ARCHIVE_BLOCK)));
	for (uint64_t skip = 0; b->placed < b->count; skip += b->bodies[b->placed++].size) {
		buffer_clear(&place);
		buffer_add_varint(&place, offset);
		buffer_add_varint(&place, skip);
		buffer_add(&place, buffer_bytes(&blocks));
		b->bodies[b->placed].place = arena_copy(&b->arena, buffer_bytes(&place));
	}
	buffer_clear(&b->open);
	buffer_fini(&blocks);
	buffer_fini(&place);
}

void archive_builder_add(struct archive_builder *b, lsn_t body, struct bytes message)
{
	if (b->open.n + message.n > ARCHIVE_BLOCK)
		place_messages(b, buffer_bytes(&b->open));
	b->bodies = arena_grow(&b->arena, b->bodies, b->count, &b->capacity, sizeof(*b->bodies));
	b->bodies[b->count++] = (struct archived_body){ body, entry_hash(message), (uint32_t)message.n, BYTES_NONE };
	b->object.mail_bytes += message.n;
	if (message.n > ARCHIVE_BLOCK)
		place_messages(b, message);
	else
		buffer_add(&b->open, message);
}

void archive_builder_finish(struct archive_builder *b)
{
	place_messages(b, buffer_bytes(&b->open));
	b->object.size = b->stored.n;
	b->object.hash = entry_hash(buffer_bytes(&b->stored));
}

void archive_builder_fini(struct archive_builder *b)
{
	buffer_fini(&b->stored);
	buffer_fini(&b->open);
	arena_fini(&b->arena);
	*b = (struct archive_builder){ 0 };
}
