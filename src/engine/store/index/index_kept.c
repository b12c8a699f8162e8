/* index_kept.c - the records of messages that were expunged and can be restored, by mailbox and by time. */
#include <stdlib.h>

#include "alloc.h"
#include "index_forms.h"

/* A record in "expunged" is that of the message, and the time. */
enum { KEPT_TIME = MESSAGE_COLUMNS, KEPT_COLUMNS };
enum { KEPT_ORDER_TIME, KEPT_ORDER_MAILBOX, KEPT_ORDER_UID, KEPT_ORDER_COLUMNS };

static bool read_kept_row(struct bytes value, struct row_reader *row)
{
	struct message m;
	int64_t time;

	if (!index_read_message(value, (uint32_t)row->plain.of[MESSAGE_UID], &m, &time))
		return false;
	record_of_message(&m, &row->plain);
	row->plain.of[KEPT_TIME] = (uint64_t)time;
	return true;
}

static size_t write_kept_row(const struct block_record *records, size_t count, uint64_t level, struct buffer *value)
{
	const int64_t time = (int64_t)records->of[KEPT_TIME];
	struct message m;

	message_of_record(records, &m);
	index_write_message(value, &m, &time);
	return 1;
}

const struct row_form kept_rows = { .table = T_EXPUNGED,
	                            .group_size = 8,
	                            .columns = KEPT_COLUMNS,
	                            .key_columns = 1,
	                            .key_sizes = { 4 },
	                            .read_plain = read_kept_row,
	                            .write_plain = write_kept_row };

/* A plain row of "expunged-order" has only a key. */
static bool read_order_row(struct bytes value, struct row_reader *row)
{
	return true;
}

static size_t write_order_row(const struct block_record *records, size_t count, uint64_t level, struct buffer *value)
{
	return 1;
}

const struct row_form kept_order_rows = { .table = T_EXPUNGED_ORDER,
	                                  .columns = KEPT_ORDER_COLUMNS,
	                                  .key_columns = KEPT_ORDER_COLUMNS,
	                                  .key_sizes = { 8, 8, 4 },
	                                  .read_plain = read_order_row,
	                                  .write_plain = write_order_row };

/* ---- reading ---- */

static void kept_of_record(const struct block_record *r, struct message *m_r, int64_t *time_r)
{
	message_of_record(r, m_r);
	*time_r = (int64_t)r->of[KEPT_TIME];
}

enum kv_result index_kept(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct message *m_r, int64_t *time_r)
{
	struct block_record record = { { uid } };
	const enum kv_result r = rows_get(t, &kept_rows, mailbox, &record);

	if (r == KV_OK)
		kept_of_record(&record, m_r, time_r);
	return r;
}

void index_scan_kept(struct kv_txn *t, mailbox_id_t mailbox, uint32_t from, struct index_scan *s_r)
{
	rows_scan(t, &kept_rows, mailbox, &(struct block_record){ { from } }, s_r);
}

bool index_next_kept(struct index_scan *s, struct message *m_r, int64_t *time_r)
{
	struct block_record record;

	if (!rows_next(s, &kept_rows, &record))
		return false;
	kept_of_record(&record, m_r, time_r);
	return true;
}

void index_scan_kept_by_time(struct kv_txn *t, int64_t time, mailbox_id_t mailbox, struct index_scan *s_r)
{
	rows_scan(t, &kept_order_rows, 0, &(struct block_record){ { (uint64_t)time, mailbox } }, s_r);
}

bool index_next_kept_by_time(struct index_scan *s, struct kept_message *k_r)
{
	struct block_record r;

	if (!rows_next(s, &kept_order_rows, &r))
		return false;
	*k_r = (struct kept_message){ (int64_t)r.of[KEPT_ORDER_TIME], r.of[KEPT_ORDER_MAILBOX],
		                      (uint32_t)r.of[KEPT_ORDER_UID] };
	return true;
}

/* ---- writing ---- */

struct kept_edit {
	struct row_editor messages, order;
};

struct kept_edit *kept_edit_begin(struct kv_txn *t)
{
	struct kept_edit *e = must_realloc(NULL, 1, sizeof(*e));

	rows_edit_begin(t, &kept_rows, &e->messages);
	rows_edit_begin(t, &kept_order_rows, &e->order);
	return e;
}

enum kv_result kept_edit_keep(struct kept_edit *e, mailbox_id_t mailbox, const struct message *m, int64_t time)
{
	const struct block_record order = { { (uint64_t)time, mailbox, m->uid } };
	struct block_record record;
	enum kv_result r;

	record_of_message(m, &record);
	record.of[KEPT_TIME] = (uint64_t)time;
	r = rows_edit_put(&e->messages, &kept_rows, mailbox, &record);
	return r == KV_OK ? rows_edit_put(&e->order, &kept_order_rows, 0, &order) : r;
}

enum kv_result kept_edit_drop(struct kept_edit *e, mailbox_id_t mailbox, uint32_t uid, uint64_t *freed)
{
	const struct block_record *kept;
	enum kv_result r = rows_edit_take(&e->messages, &kept_rows, mailbox, &(struct block_record){ { uid } });

	if (r != KV_OK)
		return r;
	kept = rows_edit_next(&e->messages);
	r = rows_edit_take(&e->order, &kept_order_rows, 0,
	                   &(struct block_record){ { kept->of[KEPT_TIME], mailbox, uid } });
	return r == KV_OK ? index_ref_body(e->messages.t, kept->of[MESSAGE_BODY], -1, freed) : r;
}

enum kv_result kept_edit_end(struct kept_edit **e, enum kv_result result)
{
	if (result == KV_OK)
		result = rows_edit_flush(&(*e)->messages);
	if (result == KV_OK)
		result = rows_edit_flush(&(*e)->order);
	free(*e);
	*e = NULL;
	return result;
}

enum kv_result index_keep(struct kv_txn *t, mailbox_id_t mailbox, const struct message *m, int64_t time)
{
	struct kept_edit *e = kept_edit_begin(t);

	return kept_edit_end(&e, kept_edit_keep(e, mailbox, m, time));
}

enum kv_result index_drop(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, uint64_t *freed)
{
	struct kept_edit *e = kept_edit_begin(t);

	return kept_edit_end(&e, kept_edit_drop(e, mailbox, uid, freed));
}

enum kv_result index_drop_all(struct kv_txn *t, mailbox_id_t mailbox, uint64_t *freed)
{
	enum kv_result r = KV_OK;

	for (size_t count = RECORD_BLOCK_MAX; r == KV_OK && count == RECORD_BLOCK_MAX;) {
		uint32_t uids[RECORD_BLOCK_MAX];
		struct index_scan scan;
		struct block_record record;
		struct kept_edit *e = kept_edit_begin(t);

		index_scan_kept(t, mailbox, 0, &scan);
		for (count = 0; count < RECORD_BLOCK_MAX && rows_next(&scan, &kept_rows, &record); count++)
			uids[count] = (uint32_t)record.of[MESSAGE_UID];
		r = index_scan_end(&scan) ? KV_OK : KV_FAILED;
		for (size_t i = 0; r == KV_OK && i < count; i++)
			r = kept_edit_drop(e, mailbox, uids[i], freed);
		r = kept_edit_end(&e, r);
	}
	return r;
}
