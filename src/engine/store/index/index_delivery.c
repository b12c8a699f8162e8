/* index_delivery.c - deliveries are stored in one of two ways (docs/internals/formats.md, "Index").
 *
 * From STORE_LEVEL_MESSAGE_BLOCKS on, those with a short id are stored in blocks, which form the group 0 of the table
 * "op". A sweep that goes round them removes the expired ones. The others have a row in "op", and one in "op-order" by
 * which they expire. Neither is converted, so all members of one release remember the same deliveries in the same
 * order. */
#include "index_delivery.h"

#include <string.h>

#include "cursor.h"
#include "index_forms.h"
#include "index_operation.h"
#include "index_probe.h"
#include "index_rows.h"
#include "index_tables.h"

/* Deliveries are remembered by their operation ids for at least this many LSNs, and for DELIVERY_KEEP_S. An APPEND
 * command is repeated only by a frontend, so its id expires earlier. */
#define OP_KEEP_LSNS 100000
#define APPEND_KEEP_S 900
#define APPEND_ID_SIZE (SESSION_ID_SIZE + 4)

#define DELIVERY_RECORD 12

/* The ids of frontends and of APPEND commands are short. */
#define SHORT_ID_MAX 20
/* After so many deliveries, the sweep looks at so many records for each of them. */
#define SWEEP_AFTER 32
#define SWEEP_FACTOR 4

/* The three columns of the id hold its bytes, padded with zeros, and then its length. */
enum { OP_MAILBOX, OP_ID_1, OP_ID_2, OP_ID_3, OP_UID, OP_LSN, OP_TIME, OP_COLUMNS };

static const struct row_form delivery_rows = {
	.table = T_OP, .group_size = 8, .columns = OP_COLUMNS, .key_columns = 4, .key_sizes = { 8, 8, 8, 5 }
};

static struct block_record record_of_delivery(mailbox_id_t mailbox, const struct index_delivery *d)
{
	uint8_t room[SHORT_ID_MAX + 1] = { [SHORT_ID_MAX] = (uint8_t)d->op_id.n };
	const struct bytes id = bytes_make(room, sizeof(room));

	if (d->op_id.n > 0)
		memcpy(room, d->op_id.p, d->op_id.n);
	return (struct block_record){ { mailbox, read_be(id, 0, 8), read_be(id, 8, 8), read_be(id, 16, 5), d->uid,
		                        d->lsn, (uint64_t)d->time } };
}

/* ID is the room for its id. False: R is damaged. */
static bool delivery_of_record(const struct block_record *r, uint8_t *id, struct index_delivery *d_r)
{
	(void)put_be(id, r->of[OP_ID_1], 8);
	(void)put_be(id + 8, r->of[OP_ID_2], 8);
	(void)put_be(id + 16, r->of[OP_ID_3], 5);
	*d_r = (struct index_delivery){ bytes_make(id, id[SHORT_ID_MAX]), (uint32_t)r->of[OP_UID], r->of[OP_LSN],
		                        (int64_t)r->of[OP_TIME] };
	return d_r->op_id.n <= SHORT_ID_MAX;
}

static enum kv_result find_short_id(struct kv_txn *t, mailbox_id_t mailbox, struct bytes op_id, uint32_t *uid_r)
{
	struct block_record record = record_of_delivery(mailbox, &(struct index_delivery){ .op_id = op_id });
	const enum kv_result r = rows_get(t, &delivery_rows, 0, &record);

	if (r == KV_OK)
		*uid_r = (uint32_t)record.of[OP_UID];
	return r;
}

static enum kv_result put_short_id(struct kv_txn *t, mailbox_id_t mailbox, const struct index_delivery *d)
{
	const struct block_record record = record_of_delivery(mailbox, d);
	uint64_t added;
	enum kv_result r = rows_put(t, &delivery_rows, 0, &record);

	if (r == KV_OK)
		r = index_meta(t, "op-added", &added);
	return r == KV_OK ? index_put_meta(t, "op-added", added + 1) : r;
}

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
	r = op_id.n <= SHORT_ID_MAX ? find_short_id(t, mailbox, op_id, uid_r) : KV_NOT_FOUND;
	if (r != KV_NOT_FOUND || kv_count(t, T_OP_ORDER) == 0)
		return r;
	r = kv_get(t, T_OP, bytes_from(key_delivery(key, 0, mailbox, op_id), 8), &value);
	if (r != KV_OK)
		return r;
	if (!decode_delivery(value, &d))
		return KV_FAILED;
	*uid_r = d.uid;
	return KV_OK;
}

int64_t index_delivery_time(struct kv_txn *t, mailbox_id_t mailbox, struct bytes op_id)
{
	struct block_record record;

	if (op_id.n > SHORT_ID_MAX)
		return 0;
	record = record_of_delivery(mailbox, &(struct index_delivery){ .op_id = op_id });
	return rows_get(t, &delivery_rows, 0, &record) == KV_OK ? (int64_t)record.of[OP_TIME] : 0;
}

enum kv_result index_put_delivery(struct kv_txn *t, mailbox_id_t mailbox, const struct index_delivery *d)
{
	uint8_t room[16 + OP_ID_MAX];
	struct buffer value = { 0 };
	struct bytes key;
	enum kv_result r;

	if (d->op_id.n > OP_ID_MAX)
		return KV_FAILED;
	if (d->op_id.n <= SHORT_ID_MAX && index_level(t) >= STORE_LEVEL_MESSAGE_BLOCKS)
		return put_short_id(t, mailbox, d);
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
	       (!cursor_u64le(&c, &time) || operation_is_old((int64_t)time, now, DELIVERY_KEEP_S));
}

/* Look at up to COUNT records from *AT on, and collect the expired ones. *AT becomes the next record, or zero at the
 * end. Returns their number. */
static size_t find_expired(struct kv_txn *t, lsn_t lsn, int64_t now, size_t count, struct block_record *at,
                           struct block_record *expired)
{
	struct index_scan scan;
	size_t n = 0;
	bool has;

	rows_scan(t, &delivery_rows, 0, at, &scan);
	for (size_t i = 0; (has = rows_next(&scan, &delivery_rows, at)) && i < count; i++) {
		const int64_t keep_s = (uint8_t)at->of[OP_ID_3] == APPEND_ID_SIZE ? APPEND_KEEP_S : DELIVERY_KEEP_S;

		if (at->of[OP_LSN] + OP_KEEP_LSNS < lsn && operation_is_old((int64_t)at->of[OP_TIME], now, keep_s))
			expired[n++] = *at;
	}
	index_scan_close(&scan);
	if (!has)
		*at = (struct block_record){ 0 };
	return n;
}

/* "op-sweep" in "meta" is the key of the record at which the sweep continues. */
static enum kv_result sweep_short_ids(struct kv_txn *t, lsn_t lsn, int64_t now)
{
	struct block_record at = { 0 }, expired[SWEEP_AFTER * SWEEP_FACTOR];
	struct row_editor editor;
	uint8_t key[KEY_MAX];
	struct bytes stored;
	size_t count;
	enum kv_result r = KV_OK;

	if (kv_get(t, T_META, BYTES_LIT("op-sweep"), &stored) == KV_OK)
		row_key_read(&delivery_rows, stored, &at);
	count = find_expired(t, lsn, now, SWEEP_AFTER * SWEEP_FACTOR, &at, expired);
	rows_edit_begin(t, &delivery_rows, &editor);
	for (size_t i = 0; r == KV_OK && i < count; i++)
		r = rows_edit_take(&editor, &delivery_rows, 0, &expired[i]);
	if (r == KV_OK)
		r = rows_edit_flush(&editor);
	return r == KV_OK ? kv_put(t, T_META, BYTES_LIT("op-sweep"), row_key(&delivery_rows, 0, &at, key)) : r;
}

/* "op-added" in "meta" counts the deliveries for which the sweep has not advanced yet. */
static enum kv_result expire_short_ids(struct kv_txn *t, lsn_t lsn, int64_t now)
{
	uint64_t added;
	enum kv_result r = index_meta(t, "op-added", &added);

	if (r != KV_OK || added < SWEEP_AFTER)
		return r;
	for (; r == KV_OK && added >= SWEEP_AFTER; added -= SWEEP_AFTER)
		r = lsn > OP_KEEP_LSNS ? sweep_short_ids(t, lsn, now) : KV_OK;
	return r == KV_OK ? index_put_meta(t, "op-added", added) : r;
}

enum kv_result index_expire_deliveries(struct kv_txn *t, lsn_t lsn, int64_t time, size_t max)
{
	struct bytes key, value;
	enum kv_result r = expire_short_ids(t, lsn, time);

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

void index_scan_deliveries(struct kv_txn *t, mailbox_id_t mailbox, struct delivery_scan *s_r)
{
	uint8_t prefix[KEY_MAX];

	s_r->mailbox = mailbox;
	scan_begin(t, T_OP, bytes_make(prefix, key_u64(prefix, mailbox)), 8, &s_r->rows);
	rows_scan(t, &delivery_rows, 0, &(struct block_record){ { mailbox } }, &s_r->blocks);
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

static bool next_delivery_row(struct index_scan *s, lsn_t after, struct index_delivery *d_r)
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

bool index_next_delivery(struct delivery_scan *s, lsn_t after, struct index_delivery *d_r)
{
	struct block_record r;

	if (next_delivery_row(&s->rows, after, d_r))
		return true;
	while (rows_next(&s->blocks, &delivery_rows, &r) && r.of[OP_MAILBOX] == s->mailbox) {
		if (delivery_of_record(&r, s->id, d_r) && d_r->lsn > after)
			return true;
	}
	return false;
}

void delivery_scan_close(struct delivery_scan *s)
{
	index_scan_close(&s->rows);
	index_scan_close(&s->blocks);
}

/* ---- index_probe.h ---- */

#define EXPIRING_ROWS 4 /* of "op-order" */
#define SWEEP_PAGES 4

void index_probe_deliveries(const struct index_probe *p, mailbox_id_t mailbox)
{
	uint8_t room[KEY_MAX];
	const struct bytes blocks = bytes_make(room, key_u64(room, 0) + key_u64(room + 8, mailbox));

	(void)index_probe_prefix(p, T_OP, bytes_from(blocks, 8), 0);
	(void)index_probe_rows(p, T_OP, blocks, blocks, 0);
}

void index_probe_delivery(const struct index_probe *p, mailbox_id_t mailbox, struct bytes op_id)
{
	uint8_t room[16 + OP_ID_MAX + KEY_MAX];

	if (op_id.n == 0 || op_id.n > OP_ID_MAX)
		return;
	if (op_id.n <= SHORT_ID_MAX) {
		const struct block_record r = record_of_delivery(mailbox, &(struct index_delivery){ .op_id = op_id });
		const struct bytes key = row_key(&delivery_rows, 0, &r, room);

		(void)index_probe_rows(p, T_OP, key, key, 0);
	}
	if (op_id.n > SHORT_ID_MAX || kv_count(p->txn, T_OP_ORDER) > 0)
		(void)index_probe_prefix(p, T_OP, bytes_from(key_delivery(room, 0, mailbox, op_id), 8), 0);
}

void index_probe_expiring_deliveries(const struct index_probe *p)
{
	struct bytes key = BYTES_NONE, value;
	struct kv_cursor *c;
	uint64_t applied;

	if (index_meta(p->txn, "applied", &applied) != KV_OK || applied < OP_KEEP_LSNS)
		return;
	(void)kv_get(p->txn, T_META, BYTES_LIT("op-sweep"), &key);
	(void)index_probe_rows(p, T_OP, key, BYTES_NONE, SWEEP_PAGES);
	if (kv_count(p->txn, T_OP_ORDER) == 0 || !index_probe_prefix(p, T_OP_ORDER, BYTES_NONE, 2))
		return;
	c = kv_seek(p->txn, T_OP_ORDER, BYTES_NONE, &key, &value);
	for (size_t i = 0; c != NULL && i < EXPIRING_ROWS && (i == 0 || kv_next(c, &key, &value)); i++)
		(void)index_probe_prefix(p, T_OP, bytes_from(key, 8), 0);
	kv_cursor_end(&c);
}
