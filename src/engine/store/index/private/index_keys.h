/* index_keys.h - the numbers in keys, which are big-endian so that they sort. The functions that write a key return its
 * length. They are inline because scans and changes call them for each message. */
#ifndef ROOST_STORE_INDEX_INDEX_KEYS_H
#define ROOST_STORE_INDEX_INDEX_KEYS_H

#include <endian.h>
#include <string.h>

#include "store_types.h"

/* The lowest WIDTH bytes of V. */
static inline size_t put_be(uint8_t *to, uint64_t v, size_t width)
{
	v = htobe64(v << (8 * (sizeof(v) - width)));
	memcpy(to, &v, width);
	return width;
}

static inline size_t key_u64(uint8_t *to, uint64_t v)
{
	return put_be(to, v, 8);
}

static inline size_t key_message(uint8_t *to, mailbox_id_t mailbox, uint32_t uid)
{
	return put_be(to, mailbox, 8) + put_be(to + 8, uid, 4);
}

static inline size_t key_modseq(uint8_t *to, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid)
{
	return put_be(to, mailbox, 8) + put_be(to + 8, modseq, 8) + put_be(to + 16, uid, 4);
}

static inline uint64_t read_be(struct bytes key, size_t at, size_t width)
{
	uint64_t v = 0;

	if (at <= key.n && key.n - at >= width) {
		memcpy(&v, key.p + at, width);
		return be64toh(v) >> (8 * (sizeof(v) - width));
	}
	for (size_t i = at; i < at + width && i < key.n; i++)
		v = v << 8 | key.p[i];
	return v;
}

static inline uint64_t key_read_u64(struct bytes key, size_t at)
{
	return read_be(key, at, 8);
}

static inline uint32_t key_read_u32(struct bytes key, size_t at)
{
	return (uint32_t)read_be(key, at, 4);
}

#endif
