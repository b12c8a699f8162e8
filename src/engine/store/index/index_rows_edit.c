/* index_rows_edit.c - changing records in tables whose rows hold several.
 *
 * An editor merges the records of one row with the changes, and writes the result as one or more rows. Large rows are
 * cut, and small or plain ones are joined with those that follow. */
#include <string.h>

#include "index_rows.h"

/* Blocks are cut at a size of which four fit a page of 4 KiB, because LMDB then leaves three on a page that it splits.
 * Changes may enlarge a block until only three fit. */
#define BLOCK_CUT_BYTES 960
#define BLOCK_GROWN_BYTES 1320
/* A block with fewer records is joined with the next row. */
#define BLOCK_FEW_RECORDS 24

void rows_edit_begin(struct kv_txn *t, const struct row_form *f, struct row_editor *e_r)
{
	e_r->t = t;
	e_r->form = f;
	e_r->seal = NULL;
	e_r->is_open = false;
	e_r->level = UINT64_MAX;
}

static struct bytes stored_key(const struct row_editor *e)
{
	return bytes_make(e->stored_key, e->stored_size);
}

/* ---- writing rows ---- */

static enum kv_result put_row(struct row_editor *e, struct bytes key, struct bytes value)
{
	if (bytes_equal(key, stored_key(e)))
		e->stored_size = 0;
	return kv_put(e->t, e->form->table, key, value);
}

/* Delete the row that was read, unless it has been overwritten. */
static enum kv_result delete_stored_row(struct row_editor *e)
{
	const struct bytes key = stored_key(e);

	e->stored_size = 0;
	return key.n == 0 ? KV_OK : kv_del(e->t, e->form->table, key);
}

static void seal_records(struct row_editor *e, size_t count)
{
	if (e->seal != NULL)
		e->seal(e->seal_arg, e->records, count);
}

static void drop_written(struct row_editor *e, size_t count)
{
	e->count -= count;
	memmove(e->records, e->records + count, e->count * sizeof(*e->records));
}

static enum kv_result write_plain_rows(struct row_editor *e)
{
	struct buffer value = { 0 };
	enum kv_result r = KV_OK;

	seal_records(e, e->count);
	for (size_t i = 0, n; r == KV_OK && i < e->count; i += n) {
		uint8_t key[KEY_MAX];

		buffer_clear(&value);
		n = e->form->write_plain(&e->records[i], e->count - i, e->level, &value);
		r = put_row(e, row_key(e->form, e->group, &e->records[i], key), buffer_bytes(&value));
	}
	buffer_fini(&value);
	e->count = 0;
	return r;
}

/* Write the first records as planned in B. */
static enum kv_result write_block(struct row_editor *e, struct bytes key, const struct record_block *b)
{
	uint8_t value[ROW_BYTES_MAX];

	if (record_block_size(b) > sizeof(value))
		return KV_FAILED;
	record_block_write(b, e->records, value);
	drop_written(e, b->count);
	return put_row(e, key, bytes_make(value, record_block_size(b)));
}

/* Write as many of the first records as make a full block. ALL is a plan of more than that, or of the most records. */
static enum kv_result cut_block(struct row_editor *e, const struct record_block *all)
{
	const size_t fitting = (BLOCK_CUT_BYTES - all->header_size) / all->record_size;
	const size_t count = fitting < all->count ? fitting : all->count;
	struct record_block b;
	uint8_t key[KEY_MAX];

	seal_records(e, count);
	record_block_plan(e->records, count, e->form->columns, &b);
	return write_block(e, row_key_of_block(e->form, e->group, &e->records[count - 1], key), &b);
}

static enum kv_result write_blocks(struct row_editor *e)
{
	const size_t limit = e->is_last ? BLOCK_CUT_BYTES : BLOCK_GROWN_BYTES;
	enum kv_result r = KV_OK;

	if (!e->is_last)
		seal_records(e, e->count);
	while (r == KV_OK && e->count > 0) {
		struct record_block b;
		uint8_t key[KEY_MAX];

		record_block_plan(e->records, e->count, e->form->columns, &b);
		if (record_block_size(&b) > limit)
			r = cut_block(e, &b);
		else if (e->is_last)
			r = write_block(e, row_key_of_last(e->form, e->group, key), &b);
		else
			r = write_block(e, row_key_of_block(e->form, e->group, &e->bound, key), &b);
	}
	return r;
}

enum kv_result rows_edit_spill(struct row_editor *e)
{
	struct record_block all;

	if (e->level < STORE_LEVEL_MESSAGE_BLOCKS)
		return write_plain_rows(e);
	record_block_plan(e->records, RECORD_BLOCK_MAX, e->form->columns, &all);
	return cut_block(e, &all);
}

/* ---- reading rows ---- */

/* Continue with the row that has been opened as e->rest. Writes invalidate KEY and VALUE, so they are copied. */
static void hold_row(struct row_editor *e, struct bytes key, struct bytes value)
{
	uint8_t last[KEY_MAX];

	memcpy(e->stored_key, key.p, key.n);
	e->stored_size = key.n;
	e->is_last = bytes_equal(key, row_key_of_last(e->form, e->group, last));
	row_bound(e->form, key, &e->rest, &e->bound);
	if (e->rest.is_block) {
		memcpy(e->copy, value.p, value.n);
		e->rest.block.records = e->copy + e->rest.block.header_size;
	}
}

static enum kv_result keep_rest(struct row_editor *e)
{
	enum kv_result r = KV_OK;

	while (r == KV_OK && e->rest.next < e->rest.count) {
		row_peek(&e->rest, e->form->columns, rows_edit_next(e));
		row_advance(e->form, &e->rest);
		r = rows_edit_add(e);
	}
	return r;
}

/* Join the following rows to the pending records: any while these are few, and a block's worth of plain ones. A damaged
 * row is left alone. */
static enum kv_result join_rows(struct row_editor *e)
{
	enum kv_result r = KV_OK;

	for (size_t joined = e->count; r == KV_OK && !e->is_last; joined += e->rest.count) {
		const bool is_small = e->count < BLOCK_FEW_RECORDS && joined < 2 * RECORD_BLOCK_MAX;
		uint8_t room[KEY_MAX], old[KEY_MAX];
		const size_t old_size = e->stored_size;
		struct bytes key, value;

		if (!is_small && (e->rest.is_block || joined >= RECORD_BLOCK_MAX))
			break;
		r = rows_after(e->t, e->form, e->group, row_key_of_block(e->form, e->group, &e->bound, room), &key,
		               &value);
		e->is_last = r == KV_NOT_FOUND;
		if (r != KV_OK || (!is_small && !row_is_plain(e->form, key)) ||
		    !row_open(e->form, key, value, &e->rest))
			break;
		memcpy(old, e->stored_key, old_size);
		hold_row(e, key, value);
		if (old_size > 0)
			r = kv_del(e->t, e->form->table, bytes_make(old, old_size));
		if (r == KV_OK)
			r = keep_rest(e);
	}
	return r == KV_NOT_FOUND ? KV_OK : r;
}

enum kv_result rows_edit_flush(struct row_editor *e)
{
	const bool has_blocks = e->level >= STORE_LEVEL_MESSAGE_BLOCKS;
	enum kv_result r;

	if (!e->is_open)
		return KV_OK;
	e->is_open = false;
	r = keep_rest(e);
	if (r == KV_OK && has_blocks && e->count > 0)
		r = join_rows(e);
	if (r == KV_OK)
		r = has_blocks ? write_blocks(e) : write_plain_rows(e);
	return r == KV_OK ? delete_stored_row(e) : r;
}

enum kv_result rows_edit_load(struct row_editor *e, uint64_t group, const struct block_record *key)
{
	struct bytes found, value;
	enum kv_result r = rows_edit_flush(e);

	if (e->level == UINT64_MAX)
		e->level = index_level(e->t);
	if (r == KV_OK)
		r = rows_locate(e->t, e->form, group, key, &found, &value, &e->rest);
	if (r != KV_OK && r != KV_NOT_FOUND)
		return r;
	e->is_open = true;
	e->group = group;
	e->count = 0;
	if (r == KV_OK) {
		hold_row(e, found, value);
		return KV_OK;
	}
	e->is_last = true;
	e->stored_size = e->rest.next = e->rest.count = 0;
	return KV_OK;
}

/* ---- changes ---- */

enum kv_result rows_append(struct kv_txn *t, const struct row_form *f, uint64_t group, const struct block_record *r)
{
	uint8_t room[KEY_MAX], longer[BLOCK_CUT_BYTES];
	const struct bytes key = row_key_of_last(f, group, room);
	struct bytes value;
	struct row_reader row;
	struct block_record last;
	size_t size;
	const enum kv_result result = kv_get(t, f->table, key, &value);

	if (result != KV_OK)
		return result;
	if (!row_open(f, key, value, &row))
		return KV_FAILED;
	row.next = row.count - 1;
	row_peek(&row, f->key_columns, &last);
	size = row_compare(f, r, &last) > 0 ? record_block_append(&row.block, r, longer, sizeof(longer)) : 0;
	return size > 0 ? kv_put(t, f->table, key, bytes_make(longer, size)) : KV_NOT_FOUND;
}

enum kv_result rows_put(struct kv_txn *t, const struct row_form *f, uint64_t group, const struct block_record *r)
{
	struct row_editor e;
	enum kv_result result;

	rows_edit_begin(t, f, &e);
	result = rows_edit_put(&e, f, group, r);
	return result == KV_OK ? rows_edit_flush(&e) : result;
}
