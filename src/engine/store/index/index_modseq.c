/* index_modseq.c - rows of the table "modseq". The key has a row's first UID; the value is u8 1 if that is gone, and
 * for a row of several u64 with a bit for each of the next UIDs. */
#include "index_modseq.h"

#include <endian.h>
#include <string.h>

#include "index_tables.h"

#define MORE_MAX 64

static struct modseq_row decode_modseq_row(struct bytes key, struct bytes value)
{
	struct modseq_row row = { .modseq = key_read_u64(key, 8),
		                  .uid = key_read_u32(key, 16),
		                  .is_gone = value.n > 0 && value.p[0] != 0 };

	if (value.n > sizeof(row.more))
		memcpy(&row.more, value.p + 1, sizeof(row.more));
	row.more = le64toh(row.more);
	return row;
}

static enum kv_result put_modseq_row(struct kv_txn *t, mailbox_id_t mailbox, const struct modseq_row *row)
{
	uint8_t key[KEY_MAX], value[1 + sizeof(row->more)] = { row->is_gone };
	const uint64_t more = htole64(row->more);

	memcpy(value + 1, &more, sizeof(more));
	return kv_put(t, T_MODSEQ, bytes_make(key, key_modseq(key, mailbox, row->modseq, row->uid)),
	              bytes_make(value, more != 0 ? sizeof(value) : 1));
}

/* The bit of UID in a row's MORE; 0: it can have none. */
static uint64_t bit_in_row(const struct modseq_row *row, modseq_t modseq, uint32_t uid)
{
	const bool is_near = row->uid != 0 && row->modseq == modseq && uid > row->uid && uid - row->uid <= MORE_MAX;

	return is_near ? (uint64_t)1 << (uid - row->uid - 1) : 0;
}

static bool row_has_uid(const struct modseq_row *row, modseq_t modseq, uint32_t uid)
{
	return (row->uid == uid && row->modseq == modseq) || (row->more & bit_in_row(row, modseq, uid)) != 0;
}

/* Its next UID becomes the first; 0 if there is none. */
static void drop_first_uid(struct modseq_row *row)
{
	const int gap = row->more == 0 ? 0 : __builtin_ctzll(row->more);

	row->uid = row->more == 0 ? 0 : row->uid + 1 + (uint32_t)gap;
	row->more = row->more >> gap >> 1;
}

/* The row of MODSEQ that begins last below UID. NOT_FOUND: there is none. */
static enum kv_result modseq_row_before(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid,
                                        struct modseq_row *row_r)
{
	uint8_t at[KEY_MAX];
	struct bytes key, value;
	enum kv_result r = kv_before(t, T_MODSEQ, bytes_make(at, key_modseq(at, mailbox, modseq, uid)), &key, &value);

	if (r != KV_OK)
		return r;
	if (key_read_u64(key, 0) != mailbox || key_read_u64(key, 8) != modseq)
		return KV_NOT_FOUND;
	*row_r = decode_modseq_row(key, value);
	return KV_OK;
}

/* Imports and moves bring modseqs that the mailbox may have had: a row that spans UID is cut in two there. */
static enum kv_result cut_modseq_row(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid)
{
	struct modseq_row low, high;
	enum kv_result r = modseq_row_before(t, mailbox, modseq, uid < UINT32_MAX ? uid + 1 : uid, &low);

	if (r != KV_OK || low.more == 0 || (low.uid != uid && bit_in_row(&low, modseq, uid) == 0))
		return r == KV_NOT_FOUND ? KV_OK : r;
	for (high = low; high.uid != 0 && high.uid <= uid;)
		drop_first_uid(&high);
	low.more &= bit_in_row(&low, modseq, uid) - 1;
	if (low.uid != uid)
		r = put_modseq_row(t, mailbox, &low);
	return r == KV_OK && high.uid != 0 ? put_modseq_row(t, mailbox, &high) : r;
}

enum kv_result index_put_modseq(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid, bool is_gone)
{
	const struct modseq_row row = { .modseq = modseq, .uid = uid, .is_gone = is_gone };
	enum kv_result r = cut_modseq_row(t, mailbox, modseq, uid);

	return r == KV_OK ? put_modseq_row(t, mailbox, &row) : r;
}

enum kv_result index_put_new_modseq(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid)
{
	return put_modseq_row(t, mailbox, &(struct modseq_row){ .modseq = modseq, .uid = uid });
}

static bool may_share_rows(struct kv_txn *t, const uint32_t *uids, size_t count)
{
	uint64_t level;

	for (size_t i = 1; i < count; i++) {
		if (uids[i] <= uids[i - 1])
			return false;
	}
	return count == 1 || (index_meta(t, "level", &level) == KV_OK && level >= STORE_LEVEL_SHARED_ROWS);
}

enum kv_result index_put_modseqs(struct kv_txn *t, const struct mailbox *m, modseq_t modseq, const uint32_t *uids,
                                 size_t count, bool are_gone)
{
	const bool shares = modseq > m->highestmodseq && may_share_rows(t, uids, count);
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < count;) {
		struct modseq_row row = { .modseq = modseq, .uid = uids[i++], .is_gone = are_gone };

		for (; shares && i < count && bit_in_row(&row, modseq, uids[i]) != 0; i++)
			row.more |= bit_in_row(&row, modseq, uids[i]);
		r = shares ? put_modseq_row(t, m->id, &row) : index_put_modseq(t, m->id, modseq, row.uid, are_gone);
	}
	return r;
}

enum kv_result modseq_batch_end(struct modseq_batch *b)
{
	uint8_t key[KEY_MAX];
	enum kv_result r = KV_OK;

	if (b->stored_uid != 0 && b->stored_uid != b->row.uid)
		r = kv_del(b->t, T_MODSEQ, bytes_make(key, key_modseq(key, b->mailbox, b->row.modseq, b->stored_uid)));
	if (r == KV_OK && b->row.uid != 0)
		r = put_modseq_row(b->t, b->mailbox, &b->row);
	b->row = (struct modseq_row){ 0 };
	b->stored_uid = 0;
	return r;
}

static enum kv_result hold_modseq_row(struct modseq_batch *b, modseq_t modseq, uint32_t uid)
{
	uint8_t at[KEY_MAX];
	struct bytes key = bytes_make(at, key_modseq(at, b->mailbox, modseq, uid)), value;
	struct modseq_row row;
	enum kv_result r = kv_get_next(b->t, T_MODSEQ, key, &value);

	if (r == KV_OK)
		row = decode_modseq_row(key, value);
	else if (r == KV_NOT_FOUND)
		r = modseq_row_before(b->t, b->mailbox, modseq, uid, &row);
	if (r != KV_OK || !row_has_uid(&row, modseq, uid))
		return r == KV_OK ? KV_NOT_FOUND : r;
	b->row = row;
	b->stored_uid = row.uid;
	return KV_OK;
}

enum kv_result modseq_batch_remove(struct modseq_batch *b, modseq_t modseq, uint32_t uid)
{
	if (!row_has_uid(&b->row, modseq, uid)) {
		enum kv_result r = modseq_batch_end(b);

		if (r == KV_OK)
			r = hold_modseq_row(b, modseq, uid);
		if (r != KV_OK)
			return r;
	}
	if (uid == b->row.uid)
		drop_first_uid(&b->row);
	else
		b->row.more &= ~bit_in_row(&b->row, modseq, uid);
	return KV_OK;
}

enum kv_result index_del_modseq(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid)
{
	struct modseq_batch b = { .t = t, .mailbox = mailbox };
	enum kv_result r = modseq_batch_remove(&b, modseq, uid);

	return r == KV_OK ? modseq_batch_end(&b) : r;
}

enum kv_result index_drop_modseqs(struct kv_txn *t, mailbox_id_t mailbox)
{
	uint8_t prefix[KEY_MAX];

	return index_del_prefix(t, T_MODSEQ, bytes_make(prefix, key_u64(prefix, mailbox)), false);
}

static void walk_to_row(struct modseq_walk *w, bool has, struct bytes key, struct bytes value)
{
	if (has && key_read_u64(key, 0) == w->mailbox)
		w->row = decode_modseq_row(key, value);
	else
		kv_cursor_end(&w->cursor);
}

void modseq_walk_begin(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid, struct modseq_walk *w_r)
{
	uint8_t at[KEY_MAX];
	/* The row that has UID may begin so far below it. */
	const struct bytes start = bytes_make(at, key_modseq(at, mailbox, modseq, uid > MORE_MAX ? uid - MORE_MAX : 0));
	struct bytes key = BYTES_NONE, value = BYTES_NONE;

	*w_r = (struct modseq_walk){ .mailbox = mailbox, .modseq = modseq, .uid = uid };
	w_r->cursor = kv_seek(t, T_MODSEQ, start, &key, &value);
	walk_to_row(w_r, w_r->cursor != NULL, key, value);
}

bool modseq_walk_next(struct modseq_walk *w, struct view_change *c_r)
{
	while (w->cursor != NULL) {
		const struct modseq_row row = w->row;
		struct bytes key = BYTES_NONE, value = BYTES_NONE;

		if (row.uid == 0) {
			const bool has = kv_next(w->cursor, &key, &value);

			walk_to_row(w, has, key, value);
			continue;
		}
		drop_first_uid(&w->row);
		if (row.modseq > w->modseq || row.uid >= w->uid) {
			*c_r = (struct view_change){ row.uid, row.modseq, row.is_gone };
			return true;
		}
	}
	return false;
}

void modseq_walk_end(struct modseq_walk *w)
{
	kv_cursor_end(&w->cursor);
}
