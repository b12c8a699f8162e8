/* index_message.c - the records of messages, and of those that were expunged and are kept. */
#include <endian.h>
#include <string.h>

#include "cursor.h"
#include "index_tables.h"

#define MESSAGE_RECORD 45 /* at most */

static uint64_t get_le(const uint8_t *from, size_t width)
{
	uint64_t v = 0;

	memcpy(&v, from, width);
	return le64toh(v);
}

/* A message: u64 modseq, u64 body, i64 internaldate, u32 size, u8 flags, u64 keywords, i64 savedate unless that is 0.
 */
static inline bool decode_message(struct bytes key, struct bytes value, struct message *m)
{
	m->uid = key_read_u32(key, 8);
	if (value.n < MESSAGE_RECORD && value.n != MESSAGE_RECORD - 8)
		return false;
	m->modseq = get_le(value.p, 8);
	m->body = get_le(value.p + 8, 8);
	m->internaldate = (int64_t)get_le(value.p + 16, 8);
	m->size = (uint32_t)get_le(value.p + 24, 4);
	m->flags = value.p[28];
	m->keywords = get_le(value.p + 29, 8);
	m->savedate = value.n < MESSAGE_RECORD ? 0 : (int64_t)get_le(value.p + 37, 8);
	return true;
}

bool index_decode_message(struct bytes key, struct bytes value, struct message *m_r)
{
	return decode_message(key, value, m_r);
}

typedef enum kv_result get_fn(struct kv_txn *t, size_t table, struct bytes key, struct bytes *value_r);

static enum kv_result message_by(get_fn *get, struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct message *m_r)
{
	uint8_t key[KEY_MAX];
	struct bytes k = bytes_make(key, key_message(key, mailbox, uid)), value;
	enum kv_result r = get(t, T_MESSAGE, k, &value);

	if (r == KV_OK && !index_decode_message(k, value, m_r))
		return KV_FAILED;
	return r;
}

enum kv_result index_message(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct message *m_r)
{
	return message_by(kv_get, t, mailbox, uid, m_r);
}

enum kv_result index_message_next(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct message *m_r)
{
	return message_by(kv_get_next, t, mailbox, uid, m_r);
}

static uint8_t *put_le(uint8_t *to, uint64_t v, size_t width)
{
	v = htole64(v);
	memcpy(to, &v, width);
	return to + width;
}

/* Into TO, of MESSAGE_RECORD bytes; the record. Often done: for each change, and the digests of before and after. */
static struct bytes encode_message(uint8_t *to, const struct message *m)
{
	uint8_t *at = to;

	at = put_le(at, m->modseq, 8);
	at = put_le(at, m->body, 8);
	at = put_le(at, (uint64_t)m->internaldate, 8);
	at = put_le(at, m->size, 4);
	at = put_le(at, (uint8_t)m->flags, 1);
	at = put_le(at, m->keywords, 8);
	if (m->savedate != 0)
		at = put_le(at, (uint64_t)m->savedate, 8);
	return bytes_make(to, (size_t)(at - to));
}

uint64_t index_message_digest(mailbox_id_t mailbox, const struct message *m)
{
	uint8_t key[KEY_MAX], value[MESSAGE_RECORD];

	return digest_of(bytes_make(key, key_message(key, mailbox, m->uid)), encode_message(value, m));
}

/* The key's share of digest_of() is the same in both. */
uint64_t index_message_digest_change(const struct message *before, const struct message *after)
{
	uint8_t was[MESSAGE_RECORD], is[MESSAGE_RECORD];
	const struct bytes old = encode_message(was, before), new = encode_message(is, after);

	return entry_hash(new) - entry_hash(old);
}

enum kv_result index_put_message(struct kv_txn *t, mailbox_id_t mailbox, const struct message *m)
{
	uint8_t key[KEY_MAX], value[MESSAGE_RECORD];

	return kv_put(t, T_MESSAGE, bytes_make(key, key_message(key, mailbox, m->uid)), encode_message(value, m));
}

enum kv_result index_put_message_here(struct kv_txn *t, mailbox_id_t mailbox, const struct message *m)
{
	uint8_t key[KEY_MAX], value[MESSAGE_RECORD];

	return kv_put_here(t, T_MESSAGE, bytes_make(key, key_message(key, mailbox, m->uid)), encode_message(value, m));
}

static size_t key_kept_order(uint8_t *to, int64_t time, mailbox_id_t mailbox, uint32_t uid)
{
	return key_u64(to, (uint64_t)time) + key_message(to + 8, mailbox, uid);
}

enum kv_result index_keep(struct kv_txn *t, mailbox_id_t mailbox, const struct message *m, int64_t time)
{
	uint8_t key[KEY_MAX], value[8 + MESSAGE_RECORD];
	struct bytes record = encode_message(put_le(value, (uint64_t)time, 8), m);
	enum kv_result r = kv_put(t, T_EXPUNGED, bytes_make(key, key_message(key, mailbox, m->uid)),
	                          bytes_make(value, 8 + record.n));

	if (r != KV_OK)
		return r;
	return kv_put(t, T_EXPUNGED_ORDER, bytes_make(key, key_kept_order(key, time, mailbox, m->uid)), BYTES_NONE);
}

bool index_decode_kept(struct bytes key, struct bytes value, struct message *m_r, int64_t *time_r)
{
	struct cursor c = cursor_of(value);
	uint64_t time;

	if (!cursor_u64le(&c, &time) || !index_decode_message(key, cursor_rest(&c), m_r))
		return false;
	*time_r = (int64_t)time;
	return true;
}

enum kv_result index_drop(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, uint64_t *freed)
{
	uint8_t key[KEY_MAX], order[KEY_MAX];
	struct bytes k = bytes_make(key, key_message(key, mailbox, uid)), value;
	struct message m;
	int64_t time;
	enum kv_result r = kv_get(t, T_EXPUNGED, k, &value);

	if (r == KV_OK && !index_decode_kept(k, value, &m, &time))
		r = KV_FAILED;
	if (r == KV_OK)
		r = kv_del(t, T_EXPUNGED, k);
	if (r == KV_OK)
		r = kv_del(t, T_EXPUNGED_ORDER, bytes_make(order, key_kept_order(order, time, mailbox, uid)));
	return r == KV_OK ? index_ref_body(t, m.body, -1, freed) : r;
}

static bool each_range(struct kv_txn *t, mailbox_id_t mailbox, struct uid_range r, index_each_fn *fn, void *arg)
{
	uint8_t start[KEY_MAX];
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, T_MESSAGE, bytes_make(start, key_message(start, mailbox, r.first)), &key,
	                              &value);
	bool go_on = true;

	if (c == NULL)
		return true;
	do {
		struct message m;

		if (key_read_u64(key, 0) != mailbox || key_read_u32(key, 8) > r.last)
			break;
		go_on = index_decode_message(key, value, &m) && fn(arg, &m);
	} while (go_on && kv_next(c, &key, &value));
	kv_cursor_end(&c);
	return go_on;
}

void index_each(struct kv_txn *t, mailbox_id_t mailbox, const struct uid_range *ranges, size_t count, bool is_all,
                index_each_fn *fn, void *arg)
{
	if (is_all) {
		(void)each_range(t, mailbox, (struct uid_range){ 1, UINT32_MAX }, fn, arg);
		return;
	}
	for (size_t i = 0; i < count; i++) {
		if (!each_range(t, mailbox, ranges[i], fn, arg))
			return;
	}
}

enum kv_result index_del_message(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid)
{
	uint8_t room[KEY_MAX];
	const struct bytes key = bytes_make(room, key_message(room, mailbox, uid));
	const enum kv_result r = kv_del(t, T_MESSAGE, key);

	return r == KV_OK ? index_del_prefix(t, T_ATTRIBUTE, key, true) : r;
}

void index_scan_messages(struct kv_txn *t, mailbox_id_t mailbox, uint32_t from, struct index_scan *s_r)
{
	uint8_t start[KEY_MAX];

	scan_begin(t, T_MESSAGE, bytes_make(start, key_message(start, mailbox, from)), 8, s_r);
}

bool index_next_message(struct index_scan *s, struct message *m_r)
{
	for (; scan_step(s, sizeof(mailbox_id_t)); s->is_damaged = true) {
		if (decode_message(s->key, s->value, m_r))
			return true;
	}
	return false;
}

void index_write_message(struct buffer *to, const struct message *m, const int64_t *expunged)
{
	uint8_t value[MESSAGE_RECORD];

	if (expunged != NULL)
		buffer_add_u64le(to, (uint64_t)*expunged);
	buffer_add(to, encode_message(value, m));
}

bool index_read_message(struct bytes b, uint32_t uid, struct message *m_r, int64_t *expunged_r)
{
	uint8_t room[KEY_MAX];
	const struct bytes key = bytes_make(room, key_message(room, 0, uid));

	return expunged_r != NULL ? index_decode_kept(key, b, m_r, expunged_r) : index_decode_message(key, b, m_r);
}

enum kv_result index_kept(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct message *m_r, int64_t *time_r)
{
	uint8_t room[KEY_MAX];
	struct bytes key = bytes_make(room, key_message(room, mailbox, uid)), value;
	const enum kv_result r = kv_get(t, T_EXPUNGED, key, &value);

	return r == KV_OK && !index_decode_kept(key, value, m_r, time_r) ? KV_FAILED : r;
}

void index_scan_kept(struct kv_txn *t, mailbox_id_t mailbox, uint32_t from, struct index_scan *s_r)
{
	uint8_t start[KEY_MAX];

	scan_begin(t, T_EXPUNGED, bytes_make(start, key_message(start, mailbox, from)), 8, s_r);
}

bool index_next_kept(struct index_scan *s, struct message *m_r, int64_t *time_r)
{
	for (; scan_next(s); s->is_damaged = true) {
		if (index_decode_kept(s->key, s->value, m_r, time_r))
			return true;
	}
	return false;
}

enum kv_result index_drop_all(struct kv_txn *t, mailbox_id_t mailbox, uint64_t *freed)
{
	uint8_t prefix[8];
	struct bytes start = bytes_make(prefix, key_u64(prefix, mailbox)), key, value;
	enum kv_result r = KV_OK;

	while (r == KV_OK) {
		struct kv_cursor *c = kv_seek(t, T_EXPUNGED, start, &key, &value);
		bool is_one = c != NULL && bytes_starts(key, start);
		uint32_t uid = is_one ? key_read_u32(key, 8) : 0;

		kv_cursor_end(&c);
		if (!is_one)
			break;
		r = index_drop(t, mailbox, uid, freed);
	}
	return r;
}

void index_scan_kept_by_time(struct kv_txn *t, int64_t time, mailbox_id_t mailbox, struct index_scan *s_r)
{
	uint8_t start[KEY_MAX];

	scan_begin(t, T_EXPUNGED_ORDER, bytes_make(start, key_kept_order(start, time, mailbox, 0)), 0, s_r);
}

bool index_next_kept_by_time(struct index_scan *s, struct kept_message *k_r)
{
	if (!scan_next(s))
		return false;
	*k_r = (struct kept_message){ (int64_t)key_read_u64(s->key, 0), key_read_u64(s->key, 8),
		                      key_read_u32(s->key, 16) };
	return true;
}
