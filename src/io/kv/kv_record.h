/* kv_record.h - private to kv*.c: the checksums of a record (docs/internals/formats.md, "Checksums in LMDB files").
 *
 * They precede the value. The key has its own, so that a record can be passed without reading a long value. */
#ifndef ROOST_KV_RECORD_H
#define ROOST_KV_RECORD_H

#include <xxhash.h>

#include "buffer.h"
#include "kv.h"
#include "kv_page.h"

#define KV_CHECKSUMS_SIZE 6
/* An empty table of this name marks a file whose records have checksums. */
#define KV_CHECKSUMS_TABLE "checksums"

static inline uint64_t kv_key_hash(size_t table, struct bytes key, size_t value_size)
{
	return XXH3_64bits_withSeed(key.p, key.n, (uint64_t)value_size << 8 | table);
}

static inline uint64_t kv_record_hash(size_t table, struct bytes key, struct bytes value)
{
	return kv_key_hash(table, key, value.n) ^ XXH3_64bits(value.p, value.n);
}

/* Replace the content of TO with the stored form of VALUE. */
static inline struct bytes kv_record_write(struct buffer *to, size_t table, struct bytes key, struct bytes value)
{
	const uint64_t of_key = kv_key_hash(table, key, value.n);
	const uint64_t checksums = (of_key >> 48) | (of_key ^ XXH3_64bits(value.p, value.n)) << 16;

	buffer_clear(to);
	buffer_add(to, bytes_make(&checksums, KV_CHECKSUMS_SIZE));
	buffer_add(to, value);
	return buffer_bytes(to);
}

static inline bool kv_key_is_intact(size_t table, struct bytes key, struct bytes stored)
{
	return stored.n >= KV_CHECKSUMS_SIZE && key.n <= KV_KEY_MAX &&
	       u16_at(stored.p) == kv_key_hash(table, key, stored.n - KV_CHECKSUMS_SIZE) >> 48;
}

/* Its key is known to be intact. */
static inline bool kv_value_is_intact(size_t table, struct bytes key, struct bytes stored)
{
	return u32_at(stored.p + 2) == (uint32_t)kv_record_hash(table, key, bytes_from(stored, KV_CHECKSUMS_SIZE));
}

#endif
