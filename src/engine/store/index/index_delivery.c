/* index_delivery.c - two tables. "op": mailbox, operation id -> u64 LSN, u32 UID. "op-order": LSN, then the same
 * key -> i64 time, which the rows of earlier versions lack. */
#include "index_delivery.h"

#include <string.h>

#include "cursor.h"
#include "index_operation.h"
#include "index_tables.h"

/* Deliveries are remembered by their operation ids for so many LSNs, and for so long: twice as long as frontends send
 * them again. */
#define OP_KEEP_LSNS 100000
#define OP_KEEP_S 60

#define DELIVERY_RECORD 12

/* The key in "op-order". Without its first 8 bytes it is the key in "op". */
static struct bytes key_delivery(uint8_t to[16 + OP_ID_MAX], lsn_t lsn, mailbox_id_t mailbox, struct bytes op_id)
{
	const size_t n = key_u64(to, lsn) + key_u64(to + 8, mailbox);

	if (op_id.n > 0)
		memcpy(to + n, op_id.p, op_id.n);
	return bytes_make(to, n + op_id.n);
}

static bool decode_delivery(struct bytes value, struct index_delivery *d_r)
{
	struct cursor c = cursor_of(value);

	return value.n == DELIVERY_RECORD && cursor_u64le(&c, &d_r->lsn) && cursor_u32le(&c, &d_r->uid);
}

enum kv_result index_delivered(struct kv_txn *t, mailbox_id_t mailbox, struct bytes op_id, uint32_t *uid_r)
{
	uint8_t key[16 + OP_ID_MAX];
	struct index_delivery d;
	struct bytes value;
	enum kv_result r;

	if (op_id.n > OP_ID_MAX)
		return KV_NOT_FOUND;
	r = kv_get(t, T_OP, bytes_from(key_delivery(key, 0, mailbox, op_id), 8), &value);
	if (r != KV_OK)
		return r;
	if (!decode_delivery(value, &d))
		return KV_FAILED;
	*uid_r = d.uid;
	return KV_OK;
}

enum kv_result index_put_delivery(struct kv_txn *t, mailbox_id_t mailbox, const struct index_delivery *d)
{
	uint8_t room[16 + OP_ID_MAX];
	struct buffer value = { 0 };
	struct bytes key;
	enum kv_result r;

	if (d->op_id.n > OP_ID_MAX)
		return KV_FAILED;
	key = key_delivery(room, d->lsn, mailbox, d->op_id);
	buffer_add_u64le(&value, d->lsn);
	buffer_add_u32le(&value, d->uid);
	r = kv_put(t, T_OP, bytes_from(key, 8), buffer_bytes(&value));
	buffer_clear(&value);
	buffer_add_u64le(&value, (uint64_t)d->time);
	if (r == KV_OK)
		r = kv_put(t, T_OP_ORDER, key, buffer_bytes(&value));
	buffer_fini(&value);
	return r;
}

/* KEY and VALUE are of a row in "op-order". */
static bool has_expired(struct bytes key, struct bytes value, lsn_t lsn, int64_t now)
{
	struct cursor c = cursor_of(value);
	uint64_t time;

	return key_read_u64(key, 0) < lsn - OP_KEEP_LSNS &&
	       (!cursor_u64le(&c, &time) || operation_is_old((int64_t)time, now, OP_KEEP_S));
}

enum kv_result index_expire_deliveries(struct kv_txn *t, lsn_t lsn, int64_t time, size_t max)
{
	struct bytes key, value;
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < max && lsn > OP_KEEP_LSNS; i++) {
		uint8_t order[KV_KEY_MAX];
		struct kv_cursor *c = kv_seek(t, T_OP_ORDER, BYTES_NONE, &key, &value);
		bool is_old;

		if (c == NULL)
			break;
		is_old = has_expired(key, value, lsn, time);
		memcpy(order, key.p, key.n);
		key.p = order;
		kv_cursor_end(&c);
		if (!is_old)
			break;
		r = kv_del(t, T_OP_ORDER, key);
		if (r == KV_OK)
			r = kv_del(t, T_OP, bytes_from(key, 8));
	}
	return r == KV_NOT_FOUND ? KV_OK : r;
}

void index_scan_deliveries(struct kv_txn *t, mailbox_id_t mailbox, struct index_scan *s_r)
{
	uint8_t prefix[KEY_MAX];

	scan_begin(t, T_OP, bytes_make(prefix, key_u64(prefix, mailbox)), 8, s_r);
}

static int64_t time_of_delivery(struct kv_txn *t, mailbox_id_t mailbox, const struct index_delivery *d)
{
	uint8_t key[16 + OP_ID_MAX];
	struct bytes value;
	struct cursor c;
	uint64_t time;

	if (kv_get(t, T_OP_ORDER, key_delivery(key, d->lsn, mailbox, d->op_id), &value) != KV_OK)
		return 0;
	c = cursor_of(value);
	return cursor_u64le(&c, &time) ? (int64_t)time : 0;
}

bool index_next_delivery(struct index_scan *s, lsn_t after, struct index_delivery *d_r)
{
	while (scan_next(s)) {
		d_r->op_id = bytes_from(s->key, 8);
		if (d_r->op_id.n > OP_ID_MAX || !decode_delivery(s->value, d_r)) {
			s->is_damaged = true;
		} else if (d_r->lsn > after) {
			d_r->time = time_of_delivery(s->txn, key_read_u64(s->key, 0), d_r);
			return true;
		}
	}
	return false;
}
