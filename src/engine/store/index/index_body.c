/* index_body.c - the records of bodies. */
#include "arena.h"
#include "compression.h"
#include "cursor.h"
#include "index_archive.h"
#include "index_tables.h"

/* In the size of a body's record: the stored size follows the count of references. */
#define BODY_IS_COMPRESSED (1u << 31)
/* In the stored size: the object and the place, or the copy, follow. */
#define BODY_HAS_LOCATION (1u << 31)

static bool decode_body_location(struct cursor *c, struct index_body *b)
{
	uint64_t length;

	b->stored &= ~BODY_HAS_LOCATION;
	if (!cursor_varint(c, &b->object))
		return false;
	return b->object == 0 ? cursor_varint(c, &b->copy)
	                      : cursor_varint(c, &length) && cursor_bytes(c, length, &b->place);
}

bool index_decode_body(struct bytes value, struct index_body *b_r)
{
	struct cursor c = cursor_of(value);

	if (!cursor_u32le(&c, &b_r->size) || !cursor_u64le(&c, &b_r->hash) || !cursor_u32le(&c, &b_r->refs))
		return false;
	b_r->stored = b_r->size;
	if ((b_r->size & BODY_IS_COMPRESSED) != 0 && !cursor_u32le(&c, &b_r->stored))
		return false;
	b_r->object = b_r->copy = 0;
	b_r->place = BYTES_NONE;
	if ((b_r->stored & BODY_HAS_LOCATION) != 0 && !decode_body_location(&c, b_r))
		return false;
	b_r->size &= ~BODY_IS_COMPRESSED;
	b_r->structure = cursor_rest(&c);
	return true;
}

bool index_body_is(const struct index_body *b, struct bytes stored)
{
	struct buffer message = { 0 };
	bool is;

	if (stored.n == b->size)
		return entry_hash(stored) == b->hash;
	is = decompress_frames(stored, b->size, &message) && entry_hash(buffer_bytes(&message)) == b->hash;
	buffer_fini(&message);
	return is;
}

bool index_body_fits(const struct index_body *b, size_t size)
{
	return size == b->stored || size == b->size || (size == 0 && (b->object != 0 || b->copy != 0));
}

enum kv_result index_body(struct kv_txn *t, lsn_t body, struct index_body *b_r)
{
	uint8_t key[KEY_MAX];
	struct bytes value;
	enum kv_result r = kv_get(t, T_BODY, bytes_make(key, key_u64(key, body)), &value);

	if (r != KV_OK)
		return r;
	return index_decode_body(value, b_r) ? KV_OK : KV_FAILED;
}

enum kv_result index_put_body(struct kv_txn *t, lsn_t body, const struct index_body *b)
{
	const bool has_location = b->object != 0 || b->copy != 0, has_stored = has_location || b->stored != b->size;
	uint8_t key[KEY_MAX];
	struct buffer v = { 0 };
	enum kv_result r;

	buffer_add_u32le(&v, has_stored ? b->size | BODY_IS_COMPRESSED : b->size);
	buffer_add_u64le(&v, b->hash);
	buffer_add_u32le(&v, b->refs);
	if (has_stored)
		buffer_add_u32le(&v, has_location ? b->stored | BODY_HAS_LOCATION : b->stored);
	if (has_location) {
		buffer_add_varint(&v, b->object);
		buffer_add_varint(&v, b->object != 0 ? b->place.n : b->copy);
		buffer_add(&v, b->place);
	}
	buffer_add(&v, b->structure);
	r = kv_put(t, T_BODY, bytes_make(key, key_u64(key, body)), buffer_bytes(&v));
	buffer_fini(&v);
	return r;
}

static enum kv_result remove_body(struct kv_txn *t, lsn_t body, const struct index_body *b, uint64_t *freed)
{
	uint8_t key[KEY_MAX];
	const enum kv_result r = kv_del(t, T_BODY, bytes_make(key, key_u64(key, body)));

	*freed += b->stored;
	return r == KV_OK ? index_detach_body(t, b, freed) : r;
}

enum kv_result index_ref_body(struct kv_txn *t, lsn_t body, int by, uint64_t *freed)
{
	struct index_body b;
	enum kv_result r = index_body(t, body, &b);

	if (r != KV_OK)
		return r == KV_NOT_FOUND ? KV_FAILED : r;
	b.refs = (uint32_t)((int64_t)b.refs + by);
	return b.refs == 0 ? remove_body(t, body, &b, freed) : index_put_body(t, body, &b);
}

enum kv_result index_drop_body(struct kv_txn *t, lsn_t body, uint64_t *freed)
{
	struct index_body b;
	enum kv_result r = index_body(t, body, &b);

	return r == KV_OK ? remove_body(t, body, &b, freed) : r;
}

/* LMDB merges pages when records are deleted, but not when they shrink. */
enum kv_result index_strip_bodies(struct kv_txn *t, const lsn_t *bodies, size_t count)
{
	struct arena a = { 0 };
	struct index_body *records = arena_array(&a, count + 1, sizeof(*records));
	enum kv_result r = KV_OK;
	uint8_t key[KEY_MAX];

	for (size_t i = 0; r == KV_OK && i < count; i++) {
		if ((r = index_body(t, bodies[i], &records[i])) != KV_OK)
			break;
		records[i].structure = BYTES_NONE;
		records[i].place = arena_copy(&a, records[i].place);
		r = kv_del(t, T_BODY, bytes_make(key, key_u64(key, bodies[i])));
	}
	for (size_t i = 0; r == KV_OK && i < count; i++)
		r = index_put_body(t, bodies[i], &records[i]);
	arena_fini(&a);
	return r;
}

uint64_t index_count_bodies(struct kv_txn *t)
{
	return kv_count(t, T_BODY);
}

lsn_t index_first_body(struct kv_txn *t, lsn_t from)
{
	return scan_first_number(t, T_BODY, from);
}

void index_scan_bodies(struct kv_txn *t, lsn_t from, struct index_scan *s_r)
{
	uint8_t start[KEY_MAX];

	scan_begin(t, T_BODY, bytes_make(start, key_u64(start, from)), 0, s_r);
}

bool index_next_body(struct index_scan *s, lsn_t *body_r)
{
	if (!scan_next(s))
		return false;
	*body_r = key_read_u64(s->key, 0);
	return true;
}

bool index_scanned_body(const struct index_scan *s, struct index_body *b_r)
{
	return index_decode_body(s->value, b_r);
}

#define AHEAD_MAX 2048
#define CACHE_LINE 64

/* Bodies are mostly asked for in their order: the record behind the one that is told is looked up already, and on its
 * way from memory while this one is worked on. */
static void look_ahead(struct index_body_finder *f)
{
	struct bytes key, value;

	f->ahead_body = 0;
	if (!kv_next(f->cursor, &key, &value))
		return;
	for (size_t i = 0; i < value.n && i < AHEAD_MAX; i += CACHE_LINE)
		__builtin_prefetch(value.p + i);
	f->ahead_body = key_read_u64(key, 0);
	f->ahead = value;
}

enum kv_result index_find_body(struct kv_txn *t, struct index_body_finder *f, lsn_t body, struct index_body *b_r)
{
	uint8_t start[KEY_MAX];
	struct bytes at = bytes_make(start, key_u64(start, body)), key, value;
	bool found;

	if (f->cursor != NULL && f->ahead_body == body) {
		value = f->ahead;
	} else {
		if (f->cursor == NULL) {
			f->cursor = kv_seek(t, T_BODY, at, &key, &value);
			found = f->cursor != NULL;
		} else {
			found = kv_reseek(f->cursor, at, &key, &value);
		}
		if (!found && kv_has_failed(t))
			return KV_FAILED;
		if (!found || !bytes_equal(key, at))
			return KV_NOT_FOUND;
	}
	look_ahead(f);
	return index_decode_body(value, b_r) ? KV_OK : KV_FAILED;
}

void index_body_finder_end(struct index_body_finder *f)
{
	kv_cursor_end(&f->cursor);
}
