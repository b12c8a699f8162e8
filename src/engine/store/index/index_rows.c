/* index_rows.c - finding and reading records in tables whose rows hold several. */
#include "index_rows.h"

#include <string.h>

uint64_t index_level(struct kv_txn *t)
{
	uint64_t level;

	return index_meta(t, "level", &level) == KV_OK ? level : 0;
}

static size_t plain_key_size(const struct row_form *f)
{
	size_t size = f->group_size;

	for (size_t i = 0; i < f->key_columns; i++)
		size += f->key_sizes[i];
	return size;
}

/* As put_be(), with a copy of constant size. It overwrites 8 bytes. */
static size_t put_key_column(uint8_t *to, uint64_t v, size_t size)
{
	(void)key_u64(to, v << (8 * (sizeof(v) - size)));
	return size;
}

struct bytes row_key(const struct row_form *f, uint64_t group, const struct block_record *r, uint8_t *to)
{
	size_t n = f->group_size > 0 ? key_u64(to, group) : 0;

	for (size_t i = 0; i < f->key_columns; i++)
		n += put_key_column(to + n, r->of[i], f->key_sizes[i]);
	return bytes_make(to, n);
}

struct bytes row_key_of_block(const struct row_form *f, uint64_t group, const struct block_record *r, uint8_t *to)
{
	const size_t n = row_key(f, group, r, to).n;

	to[n] = 0;
	return bytes_make(to, n + 1);
}

struct bytes row_key_of_last(const struct row_form *f, uint64_t group, uint8_t *to)
{
	static const struct block_record highest = { { UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX } };

	return row_key_of_block(f, group, &highest, to);
}

void row_key_read(const struct row_form *f, struct bytes key, struct block_record *r_r)
{
	for (size_t i = 0, at = f->group_size; i < f->key_columns; at += f->key_sizes[i++])
		r_r->of[i] = read_be(key, at, f->key_sizes[i]);
}

bool row_is_plain(const struct row_form *f, struct bytes key)
{
	return key.n == plain_key_size(f);
}

bool row_open(const struct row_form *f, struct bytes key, struct bytes value, struct row_reader *row_r)
{
	const size_t plain_size = plain_key_size(f);

	row_r->next = row_r->count = 0;
	row_r->more = 0;
	row_r->is_block = key.n != plain_size;
	if (value.n > ROW_BYTES_MAX)
		return false;
	if (row_r->is_block) {
		if (key.n != plain_size + 1 || !record_block_open(value, f->columns, &row_r->block))
			return false;
		row_r->count = row_r->block.count;
		return true;
	}
	row_key_read(f, key, &row_r->plain);
	if (f->read_plain == NULL || !f->read_plain(value, row_r))
		return false;
	row_r->count = 1 + (row_r->more == 0 ? 0 : (size_t)__builtin_popcountll(row_r->more));
	return true;
}

void row_bound(const struct row_form *f, struct bytes key, const struct row_reader *row, struct block_record *bound_r)
{
	row_key_read(f, key, bound_r);
	if (row->more != 0)
		bound_r->of[f->key_columns - 1] += 64 - (uint64_t)__builtin_clzll(row->more);
}

static bool is_record_below(const struct row_form *f, const struct record_block *b, size_t index,
                            const struct block_record *key)
{
	for (size_t i = 0; i < f->key_columns; i++) {
		const uint64_t v = record_block_value(b, index, i);

		if (v != key->of[i])
			return v < key->of[i];
	}
	return false;
}

/* The index of the first record that is not below KEY. UIDs often have no gaps, so it is guessed first. */
static size_t search_block(const struct row_form *f, const struct record_block *b, const struct block_record *key)
{
	const uint64_t guess = key->of[0] - record_block_value(b, 0, 0);
	size_t low = 0, high = b->count;

	if (f->key_columns == 1 && guess < b->count && record_block_value(b, guess, 0) == key->of[0])
		return guess;
	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (is_record_below(f, b, middle, key))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* Skip the records of the newly opened ROW that are below KEY. */
static void skip_below(const struct row_form *f, struct row_reader *row, const struct block_record *key)
{
	if (row->is_block)
		row->next = search_block(f, &row->block, key);
	while (!row->is_block && row->next < row->count && row_compare(f, &row->plain, key) < 0)
		row_advance(f, row);
}

/* The lowest key that the row of KEY can have. */
static struct bytes earliest_key(const struct row_form *f, uint64_t group, const struct block_record *key, uint8_t *to)
{
	struct block_record start;
	uint64_t *last = &start.of[f->key_columns - 1];

	if (f->plain_span == 0)
		return row_key(f, group, key, to);
	start = *key;
	*last = *last > f->plain_span ? *last - f->plain_span : 0;
	return row_key(f, group, &start, to);
}

static enum kv_result row_from(struct kv_txn *t, const struct row_form *f, uint64_t group, struct bytes from,
                               struct bytes *key_r, struct bytes *value_r)
{
	const enum kv_result r = kv_get_from(t, f->table, from, key_r, value_r);

	return r == KV_OK && f->group_size > 0 && key_read_u64(*key_r, 0) != group ? KV_NOT_FOUND : r;
}

enum kv_result rows_after(struct kv_txn *t, const struct row_form *f, uint64_t group, struct bytes after,
                          struct bytes *key_r, struct bytes *value_r)
{
	uint8_t from[KEY_MAX];

	memcpy(from, after.p, after.n);
	from[after.n] = 0;
	return row_from(t, f, group, bytes_make(from, after.n + 1), key_r, value_r);
}

enum kv_result rows_locate(struct kv_txn *t, const struct row_form *f, uint64_t group, const struct block_record *key,
                           struct bytes *key_r, struct bytes *value_r, struct row_reader *row_r)
{
	uint8_t start[KEY_MAX];
	enum kv_result r = row_from(t, f, group, earliest_key(f, group, key, start), key_r, value_r);

	for (; r == KV_OK; r = rows_after(t, f, group, *key_r, key_r, value_r)) {
		struct block_record bound;

		if (!row_open(f, *key_r, *value_r, row_r))
			return KV_FAILED;
		if (f->plain_span == 0)
			break;
		row_bound(f, *key_r, row_r, &bound);
		if (row_compare(f, &bound, key) >= 0)
			break;
	}
	return r;
}

enum kv_result rows_get(struct kv_txn *t, const struct row_form *f, uint64_t group, struct block_record *record)
{
	struct bytes key, value;
	struct row_reader row;
	struct block_record found;
	const enum kv_result r = rows_locate(t, f, group, record, &key, &value, &row);

	if (r != KV_OK)
		return r;
	skip_below(f, &row, record);
	if (row.next == row.count)
		return KV_NOT_FOUND;
	row_peek(&row, f->columns, &found);
	if (row_compare(f, &found, record) != 0)
		return KV_NOT_FOUND;
	*record = found;
	return KV_OK;
}

void rows_scan(struct kv_txn *t, const struct row_form *f, uint64_t group, const struct block_record *from,
               struct index_scan *s_r)
{
	uint8_t start[KEY_MAX];

	scan_begin(t, f->table, earliest_key(f, group, from, start), f->group_size, s_r);
	s_r->from = *from;
	s_r->is_before_from = true;
}

bool rows_next_row(struct index_scan *s, const struct row_form *f)
{
	while (scan_next(s)) {
		if (!row_open(f, s->key, s->value, &s->row))
			s->is_damaged = true;
		else if (s->is_before_from)
			skip_below(f, &s->row, &s->from);
		if (s->row.next < s->row.count) {
			s->is_before_from = false;
			return true;
		}
	}
	return false;
}
