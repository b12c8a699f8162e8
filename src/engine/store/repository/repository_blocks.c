/* repository_blocks.c - the blocks of a chunk, which limit the loss if the chunk is damaged.
 *
 * Each block is a zstd frame of its own. A skippable frame precedes it, with its number, its size and a tag that
 * authenticates it. Ordinary reads rely on the tag of the complete object, and zstd skips these frames. A damaged
 * object is decrypted without that check, and only the blocks with a valid tag are used. */
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "compression.h"
#include "cursor.h"
#include "keyring.h"
#include "repository_private.h"

#define CHUNK_BLOCK (64u << 10)
/* zstd's magic number for a skippable frame, and the size of the rest of it. */
#define BLOCK_MARK BYTES_LIT("\x5b\x2a\x4d\x18\x18\0\0\0")

/* The name depends on the content, so the key needs no salt. The tags are stored only in encrypted form. */
static bool derive_block_key(struct repository *r, uint64_t id, const char *name, struct seal_key *key_r,
                             struct fault *why)
{
	static const uint8_t salt[SEAL_SALT_SIZE];
	char *purpose = must_printf("blocks:%s", name);
	const bool ok = keyring_derive(r->keys, id, purpose, salt, key_r, why);

	free(purpose);
	return ok;
}

/* The result is lent from SCRATCH. */
static struct bytes tag_of_block(const struct seal_key *key, uint32_t number, struct bytes frame,
                                 struct buffer *scratch)
{
	buffer_clear(scratch);
	seal_block(key, number, frame, scratch);
	return bytes_from(buffer_bytes(scratch), frame.n);
}

bool blocks_compress(struct repository *r, const char *name, struct bytes content, struct buffer *to, struct fault *why)
{
	struct buffer frame = { 0 }, scratch = { 0 };
	struct seal_key key;
	bool ok = derive_block_key(r, keyring_newest(r->keys), name, &key, why);

	for (uint32_t number = 0; ok && content.n > 0; number++, content = bytes_from(content, CHUNK_BLOCK)) {
		buffer_clear(&frame);
		ok = compress_frame(&frame, bytes_sub(content, 0, CHUNK_BLOCK), REPOSITORY_ZSTD_LEVEL) ||
		     fault_set(why, FAULT_OPERATOR, "%s cannot be compressed", name);
		buffer_add(to, BLOCK_MARK);
		buffer_add_u32le(to, number);
		buffer_add_u32le(to, (uint32_t)frame.n);
		buffer_add(to, tag_of_block(&key, number, buffer_bytes(&frame), &scratch));
		buffer_add(to, buffer_bytes(&frame));
	}
	OPENSSL_cleanse(&key, sizeof(key));
	buffer_fini(&frame);
	buffer_fini(&scratch);
	return ok;
}

/* Copy the block at the start of STORED to its place in CONTENT. False: it is damaged. */
static bool recover_block(const struct seal_key *key, struct bytes stored, struct buffer *content, uint32_t *number_r)
{
	struct cursor c = cursor_of(stored);
	struct buffer scratch = { 0 };
	struct bytes tag, frame, place;
	uint32_t size;
	bool ok;

	if (!cursor_u32le(&c, number_r) || !cursor_u32le(&c, &size) || size > 2 * CHUNK_BLOCK ||
	    !cursor_bytes(&c, SEAL_TAG_SIZE, &tag) || !cursor_bytes(&c, size, &frame) ||
	    *number_r >= REPOSITORY_CHUNK / CHUNK_BLOCK)
		return false;
	place = bytes_sub(buffer_bytes(content), (size_t)*number_r * CHUNK_BLOCK, CHUNK_BLOCK);
	ok = place.n > 0 && CRYPTO_memcmp(tag.p, tag_of_block(key, *number_r, frame, &scratch).p, tag.n) == 0;
	buffer_clear(&scratch);
	if ((ok = ok && decompress_frames(frame, place.n, &scratch)))
		memcpy(content->p + (size_t)*number_r * CHUNK_BLOCK, scratch.p, scratch.n);
	buffer_fini(&scratch);
	return ok;
}

static size_t recover_blocks(const struct seal_key *key, struct bytes rest, struct buffer *content)
{
	bool is_recovered[REPOSITORY_CHUNK / CHUNK_BLOCK] = { false };
	size_t lost = 0;
	uint32_t number;

	while ((rest = bytes_from(rest, bytes_search(rest, BLOCK_MARK) + BLOCK_MARK.n)).n > 0) {
		if (recover_block(key, rest, content, &number))
			is_recovered[number] = true;
	}
	for (size_t at = 0; at < content->n; at += CHUNK_BLOCK)
		lost += is_recovered[at / CHUNK_BLOCK] ? 0 : bytes_sub(buffer_bytes(content), at, CHUNK_BLOCK).n;
	return lost;
}

bool blocks_recover(struct repository *r, const char *name, size_t length, struct buffer *content_r, size_t *lost_r,
                    struct fault *why)
{
	struct buffer sealed = { 0 }, plain = { 0 };
	struct object_request get = { .method = OBJECT_GET, .name = name, .to = &sealed };
	struct seal_key key;

	buffer_clear(content_r);
	memset(buffer_reserve(content_r, length + 1), 0, length);
	*lost_r = content_r->n = length;
	if (object_store_send(r->objects, &get) == OBJECT_OK &&
	    derive_block_key(r, sealed_key_id(buffer_bytes(&sealed)), name, &key, NULL) &&
	    keyring_decrypt_unverified(r->keys, name, buffer_bytes(&sealed), &plain))
		*lost_r = recover_blocks(&key, buffer_bytes(&plain), content_r);
	OPENSSL_cleanse(&key, sizeof(key));
	buffer_fini(&sealed);
	buffer_fini(&plain);
	return get.result != OBJECT_FAILED || fault_set(why, FAULT_TRANSIENT, "%s", get.why.what);
}
