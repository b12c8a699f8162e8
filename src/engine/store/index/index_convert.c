/* index_convert.c - "blocks" in "meta" is the progress: u8 how many tables are done, then the key in the next one from
 * which rows may be plain. It exists only during a conversion. */
#include "index_convert.h"

#include <string.h>

#include "index_forms.h"
#include "index_probe.h"

#define CONVERTED_TABLES 4
/* A block counts as so many records, because it takes as much of a page as they do in plain rows. */
#define COST_OF_BLOCK 16

static const struct row_form *const converted_forms[CONVERTED_TABLES] = { &message_rows, &change_rows, &kept_rows,
	                                                                  &kept_order_rows };

struct conversion {
	uint8_t table; /* in converted_forms */
	uint8_t key[KEY_MAX];
	size_t key_size;
};

/* False: there is none. */
static bool read_conversion(struct kv_txn *t, struct conversion *c_r)
{
	struct bytes value;

	if (kv_get(t, T_META, BYTES_LIT("blocks"), &value) != KV_OK || value.n < 2 || value.n > 1 + KEY_MAX)
		return false;
	c_r->table = value.p[0];
	c_r->key_size = value.n - 1;
	memcpy(c_r->key, value.p + 1, c_r->key_size);
	return c_r->table < CONVERTED_TABLES;
}

static enum kv_result write_conversion(struct kv_txn *t, const struct conversion *c)
{
	uint8_t value[1 + KEY_MAX] = { c->table };

	if (c->table == CONVERTED_TABLES)
		return kv_del(t, T_META, BYTES_LIT("blocks"));
	memcpy(value + 1, c->key, c->key_size);
	return kv_put(t, T_META, BYTES_LIT("blocks"), bytes_make(value, 1 + c->key_size));
}

/* Below that level, "modseq" lists every message. */
enum kv_result index_begin_conversion(struct kv_txn *t)
{
	const bool has_rows = kv_count(t, T_MODSEQ) > 0 || kv_count(t, T_EXPUNGED) > 0;

	return has_rows ? write_conversion(t, &(struct conversion){ .key_size = 1 }) : KV_OK;
}

bool index_has_rows_to_convert(struct kv_txn *t)
{
	struct conversion c;

	return read_conversion(t, &c);
}

bool index_probe_conversion(const struct index_probe *p, size_t pages)
{
	struct conversion c;
	struct kv_range range = { .max_pages = pages };

	if (!read_conversion(p->txn, &c))
		return true;
	range.table = converted_forms[c.table]->table;
	range.from = bytes_make(c.key, c.key_size);
	return kv_probe(p->txn, &range, p->misses);
}

static enum kv_result convert_from(struct kv_txn *t, const struct row_form *f, struct bytes key)
{
	const uint64_t group = f->group_size > 0 ? key_read_u64(key, 0) : 0;
	struct block_record first = { 0 };
	struct row_editor e;
	enum kv_result r;

	row_key_read(f, key, &first);
	if (f == &message_rows)
		return messages_rewrite(t, group, &first);
	rows_edit_begin(t, f, &e);
	r = rows_edit_load(&e, group, &first);
	return r == KV_OK ? rows_edit_flush(&e) : r;
}

/* Convert or skip the next row, and add the work to *COST. A damaged row is left to "roost verify". */
static enum kv_result convert_next_row(struct kv_txn *t, struct conversion *c, size_t *cost)
{
	const struct row_form *f = converted_forms[c->table];
	const size_t rows_before = kv_count(t, f->table);
	struct bytes key, value;
	struct row_reader row;
	enum kv_result r = kv_get_from(t, f->table, bytes_make(c->key, c->key_size), &key, &value);

	*cost += COST_OF_BLOCK;
	if (r == KV_NOT_FOUND) {
		*c = (struct conversion){ .table = (uint8_t)(c->table + 1), .key_size = 1 };
		return KV_OK;
	}
	if (r != KV_OK || key.n >= KEY_MAX)
		return KV_FAILED;
	memcpy(c->key, key.p, key.n);
	c->key[key.n] = 0;
	c->key_size = key.n + 1;
	if (!row_is_plain(f, key) || !row_open(f, key, value, &row))
		return KV_OK;
	r = convert_from(t, f, bytes_make(c->key, key.n));
	if (kv_count(t, f->table) < rows_before)
		*cost += rows_before - kv_count(t, f->table);
	return r;
}

enum kv_result index_convert_rows(struct kv_txn *t, size_t records)
{
	struct conversion c;
	enum kv_result r = KV_OK;

	if (!read_conversion(t, &c))
		return KV_OK;
	for (size_t cost = 0; r == KV_OK && cost < records && c.table < CONVERTED_TABLES;)
		r = convert_next_row(t, &c, &cost);
	return r == KV_OK ? write_conversion(t, &c) : r;
}
