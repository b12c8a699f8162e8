/* index_archive.c - the rows about the archive. The first byte of a key is its kind (docs/internals/formats.md,
 * "Index"). */
#include "index_archive.h"

#include "index_probe.h"
#include "index_tables.h"

#define KIND_RECORD 'O'
#define KIND_BODY 'B' /* such a row stays when its body leaves, so that an expunge touches fewer pages */
#define KIND_CHANGE 'C'
#define KIND_ID 'I'
#define KIND_BORROWED 'L'
#define BODY_ROW_PAGES 64

static struct bytes archive_key(uint8_t to[KEY_MAX], uint8_t kind, uint64_t number)
{
	to[0] = kind;
	return bytes_make(to, 1 + key_u64(to + 1, number));
}

static struct bytes archive_id_key(uint8_t to[KEY_MAX], const uint8_t id[ARCHIVE_ID_SIZE])
{
	to[0] = KIND_ID;
	memcpy(to + 1, id, ARCHIVE_ID_SIZE);
	return bytes_make(to, 1 + ARCHIVE_ID_SIZE);
}

/* ---- reading ---- */

enum kv_result index_archived(struct kv_txn *t, lsn_t number, struct archive_record *r_r)
{
	uint8_t key[KEY_MAX];
	struct bytes value = BYTES_NONE;
	const enum kv_result r = kv_get(t, T_ARCHIVE, archive_key(key, KIND_RECORD, number), &value);
	struct cursor c = cursor_of(value);

	*r_r = (struct archive_record){ .number = number };
	if (r != KV_OK)
		return r;
	return archive_record_read(&c, r_r) && cursor_u64le(&c, &r_r->changed) && cursor_u64le(&c, &r_r->live_bytes)
	               ? KV_OK
	               : KV_FAILED;
}

enum kv_result index_archived_by_id(struct kv_txn *t, const uint8_t id[ARCHIVE_ID_SIZE], struct archive_record *r_r)
{
	uint8_t key[KEY_MAX];
	struct bytes value;
	const enum kv_result r = kv_get(t, T_ARCHIVE, archive_id_key(key, id), &value);

	return r == KV_OK ? index_archived(t, key_read_u64(value, 0), r_r) : r;
}

enum kv_result index_next_archived(struct kv_txn *t, enum archive_order order, lsn_t after, struct archive_record *r_r)
{
	static const uint8_t kinds[] = {
		[ARCHIVE_BY_NUMBER] = KIND_RECORD, [ARCHIVE_BY_CHANGE] = KIND_CHANGE, [ARCHIVE_BORROWED] = KIND_BORROWED
	};
	uint8_t key[KEY_MAX];
	struct index_scan scan;
	lsn_t number = 0;

	scan_begin(t, T_ARCHIVE, archive_key(key, kinds[order], after + 1), 1, &scan);
	if (scan_next(&scan))
		number = order == ARCHIVE_BY_NUMBER ? key_read_u64(scan.key, 1) : key_read_u64(scan.value, 0);
	if (!index_scan_end(&scan))
		return KV_FAILED;
	if (number == 0)
		return KV_NOT_FOUND;
	return index_archived(t, number, r_r) == KV_OK ? KV_OK : KV_FAILED;
}

enum kv_result index_archive_totals(struct kv_txn *t, struct archive_totals *totals_r)
{
	struct bytes value = BYTES_NONE;
	const enum kv_result r = kv_get(t, T_META, BYTES_LIT("archive"), &value);

	*totals_r =
		(struct archive_totals){ key_read_u64(value, 0),  key_read_u64(value, 8),  key_read_u64(value, 16),
		                         key_read_u64(value, 24), key_read_u64(value, 32), key_read_u64(value, 40) };
	return r == KV_NOT_FOUND ? KV_OK : r;
}

void index_scan_archived_bodies(struct kv_txn *t, lsn_t number, struct index_scan *s_r)
{
	uint8_t key[KEY_MAX];
	const struct bytes prefix = archive_key(key, KIND_BODY, number);

	scan_begin(t, T_ARCHIVE, prefix, prefix.n, s_r);
}

bool index_next_archived_body(struct kv_txn *t, struct index_scan *s, struct archived_body *b_r)
{
	while (scan_next(s)) {
		const lsn_t body = key_read_u64(s->key, 9);
		struct index_body b;
		const enum kv_result r = index_body(t, body, &b);

		s->is_damaged = s->is_damaged || r == KV_FAILED;
		if (r == KV_OK && b.object == key_read_u64(s->key, 1)) {
			*b_r = (struct archived_body){ body, b.hash, b.size, b.place };
			return true;
		}
	}
	return false;
}

/* ---- writing ---- */

void index_add_to_archive_totals(struct archive_totals *sum, const struct archive_record *r, int sign)
{
	const uint64_t times = r->state >= ARCHIVE_PLANNED && r->state < ARCHIVE_DELETED ? (uint64_t)sign : 0;

	sum->objects += times;
	sum->bytes += times * r->object.size;
	sum->unused_bytes += r->live_bytes == 0 ? times * r->object.size : 0;
	sum->mail_bytes += times * r->live_bytes;
	sum->borrowed += r->lender.holder != 0 && r->live_bytes > 0 ? times : 0;
	sum->changed = r->changed > sum->changed ? r->changed : sum->changed;
}

static enum kv_result update_totals(struct kv_txn *t, const struct archive_record *old, const struct archive_record *r)
{
	struct archive_totals sum;
	uint8_t value[sizeof(sum)], *end = value;

	if (index_archive_totals(t, &sum) != KV_OK)
		return KV_FAILED;
	index_add_to_archive_totals(&sum, old, -1);
	index_add_to_archive_totals(&sum, r, 1);
	end += key_u64(end, sum.objects);
	end += key_u64(end, sum.bytes);
	end += key_u64(end, sum.unused_bytes);
	end += key_u64(end, sum.mail_bytes);
	end += key_u64(end, sum.borrowed);
	end += key_u64(end, sum.changed);
	return kv_put(t, T_META, BYTES_LIT("archive"), bytes_make(value, (size_t)(end - value)));
}

static enum kv_result set_archive_row(struct kv_txn *t, struct bytes key, struct bytes value, bool exists)
{
	const enum kv_result r = exists ? kv_put(t, T_ARCHIVE, key, value) : kv_del(t, T_ARCHIVE, key);

	return r == KV_NOT_FOUND ? KV_OK : r;
}

static enum kv_result replace_archived(struct kv_txn *t, const struct archive_record *old,
                                       const struct archive_record *r)
{
	struct buffer value = { 0 };
	uint8_t key[KEY_MAX];
	enum kv_result result;

	archive_record_write(&value, r);
	buffer_add_u64le(&value, r->changed);
	buffer_add_u64le(&value, r->live_bytes);
	result = set_archive_row(t, archive_key(key, KIND_RECORD, r->number), buffer_bytes(&value),
	                         r->state != ARCHIVE_DELETED);
	buffer_fini(&value);
	return result == KV_OK ? update_totals(t, old, r) : result;
}

/* The rows that lead to R. */
static enum kv_result link_archived(struct kv_txn *t, const struct archive_record *old, const struct archive_record *r)
{
	const bool exists = r->state != ARCHIVE_DELETED;
	uint8_t key[KEY_MAX], room[KEY_MAX];
	const struct bytes number = bytes_make(room, key_u64(room, r->number));
	enum kv_result result = set_archive_row(t, archive_key(key, KIND_CHANGE, old->changed), number, false);
	struct archive_record newest;

	if (result == KV_OK)
		result = set_archive_row(t, archive_key(key, KIND_CHANGE, r->changed), number, exists);
	if (result == KV_OK)
		result = set_archive_row(t, archive_key(key, KIND_BORROWED, r->number), number,
		                         exists && r->lender.holder != 0);
	if (result == KV_OK && (index_archived_by_id(t, r->object.id, &newest) != KV_OK || newest.number <= r->number))
		result = set_archive_row(t, archive_id_key(key, r->object.id), number, exists);
	if (result == KV_OK && r->state >= ARCHIVE_RELEASED)
		result = index_del_prefix(t, T_ARCHIVE, archive_key(key, KIND_BODY, r->number), false);
	return result;
}

enum kv_result index_put_archived(struct kv_txn *t, const struct archive_record *r)
{
	struct archive_record old, now = *r;
	enum kv_result result = index_archived(t, r->number, &old);

	if (result == KV_FAILED || (old.live_bytes > 0 && r->state != ARCHIVE_STORED))
		return KV_FAILED;
	now.live_bytes = old.live_bytes;
	/* The confirmation of a claim gives the members nothing to do. */
	if (old.lender.holder != 0 && r->lender.holder == 0 && r->state == ARCHIVE_STORED)
		now.changed = old.changed;
	result = link_archived(t, &old, &now);
	return result == KV_OK ? replace_archived(t, &old, &now) : result;
}

static enum kv_result count_archived_body(struct kv_txn *t, const struct index_body *b, int sign, uint64_t *freed)
{
	struct archive_record old, now;

	if (b->object == 0)
		return b->copy == 0 ? KV_OK : index_ref_body(t, b->copy, sign, freed);
	if (index_archived(t, b->object, &old) != KV_OK || old.state != ARCHIVE_STORED)
		return KV_FAILED;
	now = old;
	now.live_bytes += (uint64_t)sign * b->size;
	return replace_archived(t, &old, &now);
}

enum kv_result index_attach_body(struct kv_txn *t, lsn_t body, const struct index_body *b)
{
	uint8_t key[KEY_MAX];
	const size_t length = archive_key(key, KIND_BODY, b->object).n;
	enum kv_result r = index_put_body(t, body, b);
	uint64_t freed = 0;

	if (r == KV_OK && b->object != 0)
		r = kv_put(t, T_ARCHIVE, bytes_make(key, length + key_u64(key + length, body)), BYTES_NONE);
	return r == KV_OK ? count_archived_body(t, b, 1, &freed) : r;
}

enum kv_result index_detach_body(struct kv_txn *t, const struct index_body *b, uint64_t *freed)
{
	return count_archived_body(t, b, -1, freed);
}

/* ---- probes ---- */

bool index_probe_archived(const struct index_probe *p, lsn_t number)
{
	uint8_t key[KEY_MAX];

	return index_probe_prefix(p, T_ARCHIVE, archive_key(key, KIND_RECORD, number), 1);
}

void index_probe_archive_change(const struct index_probe *p, const struct archive_record *r)
{
	const lsn_t number = r->number != 0 ? r->number : UINT64_MAX;
	struct archive_record old;
	uint8_t key[KEY_MAX];

	if (index_probe_archived(p, number) && index_archived(p->txn, number, &old) == KV_OK)
		(void)index_probe_prefix(p, T_ARCHIVE, archive_key(key, KIND_CHANGE, old.changed), 1);
	(void)index_probe_prefix(p, T_ARCHIVE, archive_key(key, KIND_CHANGE, UINT64_MAX), 1);
	(void)index_probe_prefix(p, T_ARCHIVE, archive_key(key, KIND_BORROWED, number), 1);
	(void)index_probe_prefix(p, T_ARCHIVE, archive_key(key, KIND_BODY, number), BODY_ROW_PAGES);
	(void)index_probe_prefix(p, T_ARCHIVE, archive_id_key(key, r->object.id), 1);
}
