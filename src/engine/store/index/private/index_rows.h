/* index_rows.h - tables whose rows hold several records each.
 *
 * A record consists of numbers, and the first ones are its key. The records of a table are divided into groups, usually
 * by mailbox. Within a group they are sorted, and consecutive ones share a row. A row is one of these:
 *
 * - a plain row, the form before STORE_LEVEL_MESSAGE_BLOCKS. Its key is the group and the key of its first record;
 * - a block (record_block.h). Its key is the group, a key that is not below that of its last record, and a zero byte;
 * - the group's last block, whose key has the highest value in each column. New records are appended to it.
 *
 * So the row of a record is the first one at or after its key. Both forms can be mixed, and members may divide the same
 * records differently. Nothing outside these functions may depend on that. */
#ifndef ROOST_STORE_INDEX_INDEX_ROWS_H
#define ROOST_STORE_INDEX_INDEX_ROWS_H

#include "index_tables.h"
#include "record_block.h"

#define ROWS_INLINE static inline __attribute__((always_inline))

#define ROW_KEY_COLUMNS_MAX 4
/* No row is larger. */
#define ROW_BYTES_MAX 2048

struct row_form {
	size_t table;
	size_t group_size; /* bytes in the key: 8, or 0 if the table is one group */
	size_t columns, key_columns;
	size_t key_sizes[ROW_KEY_COLUMNS_MAX];
	/* By how much the last key column may rise within a plain row. */
	uint64_t plain_span;
	/* Complete row->plain, which has its key, and set row->more if there are more. False: VALUE is damaged. */
	bool (*read_plain)(struct bytes value, struct row_reader *row);
	/* Append the value of a plain row that begins with the first of COUNT records. Returns how many it holds. */
	size_t (*write_plain)(const struct block_record *records, size_t count, uint64_t level, struct buffer *value);
};

/* The format level that T has reached. */
uint64_t index_level(struct kv_txn *t);

static inline int row_compare(const struct row_form *f, const struct block_record *a, const struct block_record *b)
{
	for (size_t i = 0; i < f->key_columns; i++) {
		if (a->of[i] != b->of[i])
			return a->of[i] < b->of[i] ? -1 : 1;
	}
	return 0;
}

/* ---- single rows ---- */

/* The key of a plain row that begins with R; of a block that ends with R; and of a last block. They are written to TO,
 * which has KEY_MAX bytes. */
struct bytes row_key(const struct row_form *f, uint64_t group, const struct block_record *r, uint8_t *to);
struct bytes row_key_of_block(const struct row_form *f, uint64_t group, const struct block_record *r, uint8_t *to);
struct bytes row_key_of_last(const struct row_form *f, uint64_t group, uint8_t *to);
void row_key_read(const struct row_form *f, struct bytes key, struct block_record *r_r);
bool row_is_plain(const struct row_form *f, struct bytes key);

/* ROW_R borrows VALUE. False: the row is damaged. */
bool row_open(const struct row_form *f, struct bytes key, struct bytes value, struct row_reader *row_r);
/* The highest key that belongs into the row with KEY, of which nothing has been read. */
void row_bound(const struct row_form *f, struct bytes key, const struct row_reader *row, struct block_record *bound_r);

/* The next record of ROW, which must have one. */
static inline void row_peek(const struct row_reader *row, size_t columns, struct block_record *r_r)
{
	if (!row->is_block) {
		*r_r = row->plain;
		return;
	}
#pragma GCC unroll 9
	for (size_t i = 0; i < columns; i++)
		r_r->of[i] = record_block_value(&row->block, row->next, i);
}

static inline void row_advance(const struct row_form *f, struct row_reader *row)
{
	row->next++;
	if (!row->is_block && row->more != 0) {
		const int gap = __builtin_ctzll(row->more);

		row->plain.of[f->key_columns - 1] += (uint64_t)gap + 1;
		row->more = row->more >> gap >> 1;
	}
}

/* The row of GROUP into which KEY belongs, opened as ROW_R. NOT_FOUND: KEY is behind all rows. */
enum kv_result rows_locate(struct kv_txn *t, const struct row_form *f, uint64_t group, const struct block_record *key,
                           struct bytes *key_r, struct bytes *value_r, struct row_reader *row_r);
/* The row of GROUP that follows the key AFTER. */
enum kv_result rows_after(struct kv_txn *t, const struct row_form *f, uint64_t group, struct bytes after,
                          struct bytes *key_r, struct bytes *value_r);

/* ---- reading ---- */

/* Complete RECORD, which has its key. */
enum kv_result rows_get(struct kv_txn *t, const struct row_form *f, uint64_t group, struct block_record *record);

/* The records of GROUP from the key FROM on. */
void rows_scan(struct kv_txn *t, const struct row_form *f, uint64_t group, const struct block_record *from,
               struct index_scan *s_r);
bool rows_next_row(struct index_scan *s, const struct row_form *f);
static inline bool rows_next(struct index_scan *s, const struct row_form *f, struct block_record *r_r)
{
	if (s->row.next == s->row.count && !rows_next_row(s, f))
		return false;
	row_peek(&s->row, f->columns, r_r);
	row_advance(f, &s->row);
	return true;
}

/* ---- writing ---- */

/* Add or replace one record. */
enum kv_result rows_put(struct kv_txn *t, const struct row_form *f, uint64_t group, const struct block_record *r);
/* Add R to the end of the last block. NOT_FOUND: that is not possible without encoding the block again. */
enum kv_result rows_append(struct kv_txn *t, const struct row_form *f, uint64_t group, const struct block_record *r);

/* Called with RECORDS before they are written to a row other than a last block. It may clear bits in them. */
typedef void row_seal_fn(void *arg, struct block_record *records, size_t count);

/* Rewrites one row at a time, so changes in the order of keys are fastest. Nothing else may use the table between the
 * first change and rows_edit_flush(). An editor owns no resources. */
struct row_editor {
	struct kv_txn *t;
	const struct row_form *form;
	row_seal_fn *seal; /* the caller may set these two */
	void *seal_arg;

	bool is_open;
	uint64_t level, group;
	struct block_record position; /* the key that was taken last */
	struct block_record bound;    /* the highest key that belongs into the row */
	bool is_last;                 /* no row follows, and BOUND does not count */
	size_t stored_size;           /* of STORED_KEY; 0: the table does not have the row, or no longer */
	uint8_t stored_key[KEY_MAX];
	struct row_reader rest; /* the row's records after POSITION, in COPY */
	uint8_t copy[ROW_BYTES_MAX];
	size_t count; /* of the records up to POSITION that have not been written */
	struct block_record records[RECORD_BLOCK_MAX + 1];
};
void rows_edit_begin(struct kv_txn *t, const struct row_form *f, struct row_editor *e_r);
/* Have the row into which KEY belongs rewritten. That converts it and some following rows if they are plain. */
enum kv_result rows_edit_load(struct row_editor *e, uint64_t group, const struct block_record *key);
/* Write the pending changes. The editor remains usable. */
enum kv_result rows_edit_flush(struct row_editor *e);
/* For rows_edit_add(): write the first pending records to make room. */
enum kv_result rows_edit_spill(struct row_editor *e);

/* The rest runs for each message of a large change. It is inline, and F repeats the editor's form, so that the loops
 * over columns are unrolled. Records are copied by columns, because wider loads would wait for the preceding stores. */

/* To add a record with the key that was taken last, fill in rows_edit_next() and call rows_edit_add(). */
static inline struct block_record *rows_edit_next(struct row_editor *e)
{
	return &e->records[e->count];
}

static inline enum kv_result rows_edit_add(struct row_editor *e)
{
	return ++e->count <= RECORD_BLOCK_MAX ? KV_OK : rows_edit_spill(e);
}

/* Remove the record with KEY. It is then in rows_edit_next(). */
ROWS_INLINE enum kv_result rows_edit_take(struct row_editor *e, const struct row_form *f, uint64_t group,
                                          const struct block_record *key)
{
	const bool is_ahead = e->is_open && group == e->group && row_compare(f, key, &e->position) > 0 &&
	                      (e->is_last || row_compare(f, key, &e->bound) <= 0);
	enum kv_result r = is_ahead ? KV_OK : rows_edit_load(e, group, key);

	for (size_t i = 0; i < f->key_columns; i++)
		e->position.of[i] = key->of[i];
	while (r == KV_OK && e->rest.next < e->rest.count) {
		int order;

		row_peek(&e->rest, f->columns, rows_edit_next(e));
		order = row_compare(f, rows_edit_next(e), key);
		if (order > 0)
			break;
		row_advance(f, &e->rest);
		if (order == 0)
			return KV_OK;
		r = rows_edit_add(e);
	}
	return r == KV_OK ? KV_NOT_FOUND : r;
}

/* Add or replace R. */
ROWS_INLINE enum kv_result rows_edit_put(struct row_editor *e, const struct row_form *f, uint64_t group,
                                         const struct block_record *r)
{
	const enum kv_result result = rows_edit_take(e, f, group, r);

	if (result != KV_OK && result != KV_NOT_FOUND)
		return result;
	for (size_t i = 0; i < f->columns; i++)
		rows_edit_next(e)->of[i] = r->of[i];
	return rows_edit_add(e);
}

#endif
