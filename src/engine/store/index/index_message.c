/* index_message.c - the records of messages.
 *
 * The messages in a mailbox's last block need not be listed in the table "modseq", because a walk over the changes
 * looks at that block, too. So deliveries and changes of recent messages do not write that table. A message is listed
 * when it moves to another row. */
#include <endian.h>
#include <stdlib.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "alloc.h"
#include "cursor.h"
#include "index_forms.h"

#define MESSAGE_RECORD 45 /* bytes of the plain form, at most */

/* An edit applies its changes to the table "modseq" after so many messages. Unsorted ones may touch each of its
 * rows every time, so more of them are collected. */
#define EDIT_SORTED_MAX 2048
#define EDIT_UNSORTED_MAX 65536

/* ---- the plain form, which digests and batches use, too ---- */

static uint64_t get_le(const uint8_t *from, size_t width)
{
	uint64_t v = 0;

	memcpy(&v, from, width);
	return le64toh(v);
}

/* A message: u64 modseq, u64 body, i64 internaldate, u32 size, u8 flags, u64 keywords, i64 savedate unless that is 0.
 */
static bool decode_message(struct bytes value, uint32_t uid, struct message *m)
{
	m->uid = uid;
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

/* The same as entry_hash(), but compiled for the two lengths of a record. */
__attribute__((flatten)) static uint64_t hash_record(struct bytes r)
{
	return r.n == MESSAGE_RECORD ? XXH3_64bits(r.p, MESSAGE_RECORD) : XXH3_64bits(r.p, MESSAGE_RECORD - 8);
}

/* The key's share of digest_of() is the same in both. */
uint64_t index_message_digest_change(const struct message *before, const struct message *after)
{
	uint8_t was[MESSAGE_RECORD], is[MESSAGE_RECORD];
	const struct bytes old = encode_message(was, before), new = encode_message(is, after);

	return hash_record(new) - hash_record(old);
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
	if (expunged_r == NULL)
		return decode_message(b, uid, m_r);
	if (b.n < 8)
		return false;
	*expunged_r = (int64_t)get_le(b.p, 8);
	return decode_message(bytes_from(b, 8), uid, m_r);
}

static bool read_message_row(struct bytes value, struct row_reader *row)
{
	struct message m;

	if (!decode_message(value, (uint32_t)row->plain.of[MESSAGE_UID], &m))
		return false;
	record_of_message(&m, &row->plain);
	return true;
}

static size_t write_message_row(const struct block_record *records, size_t count, uint64_t level, struct buffer *value)
{
	struct message m;

	message_of_record(records, &m);
	index_write_message(value, &m, NULL);
	return 1;
}

const struct row_form message_rows = { .table = T_MESSAGE,
	                               .group_size = 8,
	                               .columns = MESSAGE_COLUMNS,
	                               .key_columns = 1,
	                               .key_sizes = { 4 },
	                               .read_plain = read_message_row,
	                               .write_plain = write_message_row };

/* ---- reading ---- */

enum kv_result index_message(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct message *m_r)
{
	struct block_record record = { { uid } };
	const enum kv_result r = rows_get(t, &message_rows, mailbox, &record);

	if (r == KV_OK)
		message_of_record(&record, m_r);
	return r;
}

void index_scan_messages(struct kv_txn *t, mailbox_id_t mailbox, uint32_t from, struct index_scan *s_r)
{
	rows_scan(t, &message_rows, mailbox, &(struct block_record){ { from } }, s_r);
}

bool index_next_message(struct index_scan *s, struct message *m_r)
{
	struct block_record record;

	if (!rows_next(s, &message_rows, &record))
		return false;
	message_of_record(&record, m_r);
	return true;
}

bool index_each(struct kv_txn *t, mailbox_id_t mailbox, const struct uid_range *ranges, size_t count, bool is_all,
                index_each_fn *fn, void *arg)
{
	bool wants_more = true;

	for (size_t i = 0; wants_more && i < (is_all ? 1 : count); i++) {
		const struct uid_range r = is_all ? (struct uid_range){ 1, UINT32_MAX } : ranges[i];
		struct index_scan scan;
		struct message m = { .uid = 0 };

		index_scan_messages(t, mailbox, r.first, &scan);
		while (wants_more && m.uid < r.last && index_next_message(&scan, &m) && m.uid <= r.last)
			wants_more = !scan.is_damaged && fn(arg, &m);
		if (!index_scan_end(&scan))
			return false;
	}
	return true;
}

/* ---- writing ---- */

struct message_edit {
	mailbox_id_t mailbox;
	struct modseq_list removed, added; /* not applied to the table "modseq" yet */
	uint32_t highest_added;
	struct row_editor rows;
};

/* row_seal_fn */
static void list_messages(void *arg, struct block_record *records, size_t count)
{
	struct message_edit *e = arg;

	for (struct block_record *r = records; r < records + count; r++) {
		const uint32_t uid = (uint32_t)r->of[MESSAGE_UID];

		if ((r->of[MESSAGE_FLAGS] & MESSAGE_UNLISTED) == 0)
			continue;
		r->of[MESSAGE_FLAGS] &= ~MESSAGE_UNLISTED;
		modseq_list_add(&e->added, r->of[MESSAGE_MODSEQ], uid);
		e->highest_added = uid > e->highest_added ? uid : e->highest_added;
	}
}

static enum kv_result apply_listing(struct message_edit *e)
{
	e->highest_added = 0;
	return modseq_apply_lists(e->rows.t, e->mailbox, &e->removed, &e->added);
}

struct message_edit *message_edit_begin(struct kv_txn *t, mailbox_id_t mailbox)
{
	struct message_edit *e = must_realloc(NULL, 1, sizeof(*e));

	e->mailbox = mailbox;
	e->removed = e->added = (struct modseq_list){ 0 };
	e->highest_added = 0;
	rows_edit_begin(t, &message_rows, &e->rows);
	e->rows.seal = list_messages;
	e->rows.seal_arg = e;
	return e;
}

enum kv_result message_edit_take(struct message_edit *e, uint32_t uid, struct message *old_r)
{
	enum kv_result r = rows_edit_take(&e->rows, &message_rows, e->mailbox, &(struct block_record){ { uid } });
	const struct block_record *old;

	if (r != KV_OK)
		return r;
	old = rows_edit_next(&e->rows);
	message_of_record(old, old_r);
	if ((old->of[MESSAGE_FLAGS] & MESSAGE_UNLISTED) != 0)
		return KV_OK;
	/* Removals are applied first, so this one must not wait beside the addition that it undoes. */
	if (uid <= e->highest_added ||
	    e->removed.count >= (e->removed.is_unsorted ? EDIT_UNSORTED_MAX : EDIT_SORTED_MAX))
		r = apply_listing(e);
	modseq_list_add(&e->removed, old_r->modseq, uid);
	return r;
}

enum kv_result message_edit_put(struct message_edit *e, const struct message *m)
{
	struct block_record *record = rows_edit_next(&e->rows);

	record_of_message(m, record);
	record->of[MESSAGE_FLAGS] |= MESSAGE_UNLISTED;
	return rows_edit_add(&e->rows);
}

enum kv_result message_edit_delete(struct message_edit *e, uint32_t uid, struct message *old_r)
{
	uint8_t key[KEY_MAX];
	const enum kv_result r = message_edit_take(e, uid, old_r);

	if (r != KV_OK)
		return r;
	return index_del_prefix(e->rows.t, T_ATTRIBUTE, bytes_make(key, key_message(key, e->mailbox, uid)), true);
}

enum kv_result message_edit_end(struct message_edit **e, enum kv_result result)
{
	if (result == KV_OK)
		result = rows_edit_flush(&(*e)->rows);
	if (result == KV_OK)
		result = apply_listing(*e);
	free((*e)->removed.at);
	free((*e)->added.at);
	free(*e);
	*e = NULL;
	return result;
}

enum kv_result index_put_message(struct kv_txn *t, mailbox_id_t mailbox, const struct message *m)
{
	struct block_record record;
	struct message_edit *e;
	struct message old;
	enum kv_result r;

	record_of_message(m, &record);
	record.of[MESSAGE_FLAGS] |= MESSAGE_UNLISTED;
	r = rows_append(t, &message_rows, mailbox, &record);
	if (r != KV_NOT_FOUND)
		return r;
	e = message_edit_begin(t, mailbox);
	r = message_edit_take(e, m->uid, &old);
	if (r == KV_OK || r == KV_NOT_FOUND)
		r = message_edit_put(e, m);
	return message_edit_end(&e, r);
}

enum kv_result index_del_message(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid)
{
	struct message_edit *e = message_edit_begin(t, mailbox);
	struct message old;

	return message_edit_end(&e, message_edit_delete(e, uid, &old));
}

enum kv_result messages_rewrite(struct kv_txn *t, mailbox_id_t mailbox, const struct block_record *key)
{
	struct message_edit *e = message_edit_begin(t, mailbox);

	return message_edit_end(&e, rows_edit_load(&e->rows, mailbox, key));
}
