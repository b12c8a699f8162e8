/* entry_placeholder.c - makes and recognizes placeholders. */
#include "entry_placeholder.h"

#include <string.h>

#define PLACEHOLDER_MARK 0xDA /* no zstd frame begins with this byte */

bool entry_make_placeholder(struct entry *e, uint32_t size, struct bytes found, struct arena *a)
{
	const size_t blocks = ((size_t)size + ENTRY_BLOCK - 1) / ENTRY_BLOCK;
	struct buffer ends = { 0 };
	uint8_t *body;
	size_t stored;

	if (size < 2)
		return false;
	/* The format requires a body that is smaller than the message, and has a byte for each block. */
	found = bytes_sub(found, 0, size - 2);
	stored = found.n + 1 > blocks ? found.n + 1 : blocks;
	body = arena_zalloc(a, stored);
	body[0] = PLACEHOLDER_MARK;
	if (found.n > 0)
		memcpy(body + 1, found.p, found.n);
	for (size_t i = 1; i <= blocks; i++)
		buffer_add_u32le(&ends, (uint32_t)(i < blocks ? i : stored));
	e->body = bytes_make(body, stored);
	e->append.stub = (struct entry_stub){ 0 };
	e->append.sums = blocks > 1 ? bytes_make(arena_zalloc(a, 8 * blocks), 8 * blocks) : BYTES_NONE;
	e->append.compressed = (struct entry_compressed){ size, entry_hash(e->body), arena_adopt(a, &ends) };
	return true;
}

bool entry_is_placeholder(const struct entry *e)
{
	return e->type == ENTRY_APPEND && e->append.compressed.size > 0 && e->body.n > 0 &&
	       e->body.p[0] == PLACEHOLDER_MARK;
}

struct bytes entry_placeholder_bytes(const struct entry *e)
{
	return bytes_from(e->body, 1);
}
