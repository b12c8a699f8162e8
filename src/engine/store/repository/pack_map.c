/* pack_map.c - the rows of a map, and the encryption of single blocks. */
#include "pack_map.h"

#include <openssl/sha.h>
#include <string.h>

#include "compression.h"
#include "cursor.h"
#include "keyring.h"
#include "repository_private.h"

/* The first item of E that ends behind POSITION. */
static const struct extent_item *find_item_at(const struct extent *e, uint64_t position)
{
	size_t low = 0, high = e->item_count;

	while (high - low > 1) {
		const size_t middle = low + (high - low) / 2;

		if (e->items[middle].start <= position)
			low = middle;
		else
			high = middle;
	}
	return &e->items[low];
}

/* A sender can make the checksums of two blocks collide, so the id also covers the address of each item. */
void mapped_block_identify(const struct extent *e, size_t block, uint8_t id_r[BLOCK_ID_SIZE])
{
	const struct extent_block *b = &e->blocks[block];
	const struct extent_item *item = find_item_at(e, b->start), *end = e->items + e->item_count;
	const uint64_t head[] = { e->stream, e->owner, b->start - item->start, b->size, b->stored, b->hash };
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct buffer text = { 0 };

	for (size_t i = 0; i < sizeof(head) / sizeof(head[0]); i++)
		buffer_add_u64le(&text, head[i]);
	for (; item < end && item->start < b->start + b->size; item++)
		buffer_add_u64le(&text, item->key);
	(void)SHA256(text.p, text.n, digest);
	memcpy(id_r, digest, BLOCK_ID_SIZE);
	buffer_fini(&text);
}

void mapped_block_write(struct buffer *to, const struct mapped_block *b)
{
	buffer_add(to, bytes_make(b->id, sizeof(b->id)));
	buffer_add(to, bytes_make(b->secret, sizeof(b->secret)));
	buffer_add_u64le(to, b->hash);
	buffer_add_u64le(to, b->position);
	buffer_add_u32le(to, b->length);
	buffer_add_u32le(to, b->chunk);
	buffer_add_u32le(to, b->offset);
	buffer_add_u32le(to, b->size);
}

bool mapped_block_read(struct bytes *rows, struct mapped_block *b_r)
{
	struct cursor c = cursor_of(bytes_from(*rows, BLOCK_ID_SIZE + BLOCK_SECRET_SIZE));

	if (rows->n < MAP_ROW_SIZE)
		return false;
	memcpy(b_r->id, rows->p, BLOCK_ID_SIZE);
	memcpy(b_r->secret, rows->p + BLOCK_ID_SIZE, BLOCK_SECRET_SIZE);
	(void)cursor_u64le(&c, &b_r->hash);
	(void)cursor_u64le(&c, &b_r->position);
	(void)cursor_u32le(&c, &b_r->length);
	(void)cursor_u32le(&c, &b_r->chunk);
	(void)cursor_u32le(&c, &b_r->offset);
	(void)cursor_u32le(&c, &b_r->size);
	*rows = cursor_rest(&c);
	return b_r->length <= EXTENT_BLOCK_MAX && b_r->position <= INT64_MAX - EXTENT_BLOCK_MAX;
}

static struct seal_key key_of_mapped_block(const struct mapped_block *b)
{
	struct seal_key key;

	static_assert(sizeof(key.secret) == SHA256_DIGEST_LENGTH, "the key is a digest");
	(void)SHA256(b->secret, sizeof(b->secret), key.secret);
	return key;
}

void mapped_block_seal(const struct mapped_block *b, struct bytes stored, bool compresses, struct buffer *to)
{
	const struct seal_key key = key_of_mapped_block(b);
	struct buffer frame = { 0 };

	if (compresses && compress_frame(&frame, stored, REPOSITORY_ZSTD_LEVEL) && frame.n < stored.n)
		stored = buffer_bytes(&frame);
	seal_block(&key, stored.n, stored, to);
	buffer_fini(&frame);
}

bool mapped_block_unseal(const struct mapped_block *b, struct bytes chunk, struct buffer *to)
{
	const struct bytes sealed = bytes_sub(chunk, b->offset, b->size);
	const struct seal_key key = key_of_mapped_block(b);
	struct buffer frame = { 0 };
	size_t size;
	bool ok;

	if (sealed.n <= SEAL_TAG_SIZE)
		return false;
	size = sealed.n - SEAL_TAG_SIZE;
	if (size == b->length)
		return unseal_block(&key, size, sealed, to);
	ok = unseal_block(&key, size, sealed, &frame) && decompress_frames(buffer_bytes(&frame), b->length, to);
	buffer_fini(&frame);
	return ok;
}
