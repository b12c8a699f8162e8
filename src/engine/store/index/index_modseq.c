/* index_modseq.c - the table "modseq". A walk merges it with the unlisted messages in the mailbox's last block. */
#include "index_modseq.h"

#include <stdlib.h>

#include "alloc.h"
#include "cursor.h"
#include "index_forms.h"

/* From STORE_LEVEL_SHARED_ROWS on, a plain row has a bit for each of so many UIDs after its first. */
#define MORE_MAX 64

enum { CHANGE_MODSEQ, CHANGE_UID, CHANGE_IS_GONE, CHANGE_COLUMNS };

static bool read_change_row(struct bytes value, struct row_reader *row)
{
	struct cursor c = cursor_of(bytes_from(value, 1));

	row->plain.of[CHANGE_IS_GONE] = value.n > 0 && value.p[0] != 0;
	(void)cursor_u64le(&c, &row->more);
	return true;
}

static bool can_share_row(const struct block_record *first, const struct block_record *r)
{
	return r->of[CHANGE_MODSEQ] == first->of[CHANGE_MODSEQ] && r->of[CHANGE_IS_GONE] == first->of[CHANGE_IS_GONE] &&
	       r->of[CHANGE_UID] - first->of[CHANGE_UID] - 1 < MORE_MAX;
}

static size_t write_change_row(const struct block_record *records, size_t count, uint64_t level, struct buffer *value)
{
	uint64_t more = 0;
	size_t n = 1;

	for (; level >= STORE_LEVEL_SHARED_ROWS && n < count && can_share_row(records, &records[n]); n++)
		more |= (uint64_t)1 << (records[n].of[CHANGE_UID] - records->of[CHANGE_UID] - 1);
	buffer_add_u8(value, (uint8_t)records->of[CHANGE_IS_GONE]);
	if (more != 0)
		buffer_add_u64le(value, more);
	return n;
}

const struct row_form change_rows = { .table = T_MODSEQ,
	                              .group_size = 8,
	                              .columns = CHANGE_COLUMNS,
	                              .key_columns = 2,
	                              .key_sizes = { 8, 4 },
	                              .plain_span = MORE_MAX,
	                              .read_plain = read_change_row,
	                              .write_plain = write_change_row };

/* ---- lists ---- */

static int compare_changes(const void *x, const void *y)
{
	const struct view_change *a = x, *b = y;

	if (a->modseq != b->modseq)
		return a->modseq < b->modseq ? -1 : 1;
	return a->uid < b->uid ? -1 : a->uid > b->uid;
}

void modseq_list_grow(struct modseq_list *l)
{
	l->cap = l->cap == 0 ? 16 : 2 * l->cap;
	l->at = must_realloc(l->at, l->cap, sizeof(*l->at));
}

static void sort_changes(struct modseq_list *l)
{
	if (l->is_unsorted)
		qsort(l->at, l->count, sizeof(*l->at), compare_changes);
	l->is_unsorted = false;
}

/* ---- writing ---- */

enum kv_result modseq_apply_lists(struct kv_txn *t, mailbox_id_t mailbox, struct modseq_list *removed,
                                  struct modseq_list *added)
{
	struct row_editor e;
	enum kv_result r = KV_OK;

	sort_changes(removed);
	sort_changes(added);
	rows_edit_begin(t, &change_rows, &e);
	for (size_t i = 0; r == KV_OK && i < removed->count; i++)
		r = rows_edit_take(&e, &change_rows, mailbox,
		                   &(struct block_record){ { removed->at[i].modseq, removed->at[i].uid } });
	for (size_t i = 0; r == KV_OK && i < added->count; i++)
		r = rows_edit_put(&e, &change_rows, mailbox,
		                  &(struct block_record){ { added->at[i].modseq, added->at[i].uid } });
	removed->count = added->count = 0;
	if (r == KV_NOT_FOUND) /* the tables disagree */
		return KV_FAILED;
	return r == KV_OK ? rows_edit_flush(&e) : r;
}

enum kv_result index_put_gone(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, const uint32_t *uids,
                              size_t count)
{
	struct row_editor e;
	enum kv_result r = KV_OK;

	rows_edit_begin(t, &change_rows, &e);
	for (size_t i = 0; r == KV_OK && i < count; i++)
		r = rows_edit_put(&e, &change_rows, mailbox, &(struct block_record){ { modseq, uids[i], true } });
	return r == KV_OK ? rows_edit_flush(&e) : r;
}

enum kv_result index_drop_modseqs(struct kv_txn *t, mailbox_id_t mailbox)
{
	uint8_t prefix[KEY_MAX];

	return index_del_prefix(t, T_MODSEQ, bytes_make(prefix, key_u64(prefix, mailbox)), false);
}

/* ---- walks ---- */

static void gather_unlisted(struct kv_txn *t, struct modseq_walk *w)
{
	struct modseq_list list = { 0 };
	struct record_block b;
	uint8_t key[KEY_MAX];
	struct bytes value;

	if (kv_get(t, T_MESSAGE, row_key_of_last(&message_rows, w->mailbox, key), &value) != KV_OK)
		return;
	if (!record_block_open(value, MESSAGE_COLUMNS, &b)) {
		w->scan.is_damaged = true;
		return;
	}
	for (size_t i = 0; i < b.count; i++) {
		const modseq_t modseq = record_block_value(&b, i, MESSAGE_MODSEQ);
		uint32_t uid;

		if (modseq < w->modseq || (record_block_value(&b, i, MESSAGE_FLAGS) & MESSAGE_UNLISTED) == 0)
			continue;
		uid = (uint32_t)record_block_value(&b, i, MESSAGE_UID);
		if (modseq > w->modseq || uid >= w->uid)
			modseq_list_add(&list, modseq, uid);
	}
	sort_changes(&list);
	w->unlisted = list.at;
	w->unlisted_count = list.count;
}

static void read_listed(struct modseq_walk *w)
{
	struct block_record r;

	w->listed.uid = 0;
	if (rows_next(&w->scan, &change_rows, &r))
		w->listed = (struct view_change){ (uint32_t)r.of[CHANGE_UID], r.of[CHANGE_MODSEQ],
			                          r.of[CHANGE_IS_GONE] != 0 };
}

void modseq_walk_begin(struct kv_txn *t, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid, struct modseq_walk *w_r)
{
	w_r->mailbox = mailbox;
	w_r->modseq = modseq;
	w_r->uid = uid;
	w_r->unlisted = NULL;
	w_r->unlisted_count = w_r->unlisted_at = 0;
	rows_scan(t, &change_rows, mailbox, &(struct block_record){ { modseq, uid } }, &w_r->scan);
	read_listed(w_r);
	gather_unlisted(t, w_r);
}

bool modseq_walk_next(struct modseq_walk *w, struct view_change *c_r)
{
	if (w->unlisted_at < w->unlisted_count &&
	    (w->listed.uid == 0 || compare_changes(&w->unlisted[w->unlisted_at], &w->listed) < 0)) {
		*c_r = w->unlisted[w->unlisted_at++];
		return true;
	}
	if (w->listed.uid == 0)
		return false;
	*c_r = w->listed;
	read_listed(w);
	return true;
}

void modseq_walk_end(struct modseq_walk *w)
{
	index_scan_close(&w->scan);
	free(w->unlisted);
	w->unlisted = NULL;
	w->unlisted_count = w->listed.uid = 0;
}
