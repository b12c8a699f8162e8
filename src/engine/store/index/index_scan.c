/* index_scan.c - ranges of records, for all tables. */
#include <string.h>

#include "index_tables.h"
#include "kv_verify.h"

static_assert(INDEX_SCAN_KEY > KV_KEY_MAX, "a start that is longer than any key must remain so");

void scan_begin(struct kv_txn *t, size_t table, struct bytes start, size_t prefix_length, struct index_scan *s_r)
{
	start = bytes_sub(start, 0, INDEX_SCAN_KEY);
	s_r->is_damaged = s_r->is_started = false;
	s_r->txn = t;
	s_r->cursor = NULL;
	s_r->table = table;
	s_r->row.next = s_r->row.count = 0;
	s_r->start_length = start.n;
	s_r->prefix_length = prefix_length < start.n ? prefix_length : start.n;
	if (start.n > 0)
		memcpy(s_r->start, start.p, start.n);
}

/* The first step of a scan, which seeks its start. False: there is no record, or the scan has ended. */
static bool scan_seek(struct index_scan *s)
{
	if (!s->is_started)
		s->cursor = kv_seek(s->txn, s->table, bytes_make(s->start, s->start_length), &s->key, &s->value);
	s->is_started = true;
	return s->cursor != NULL;
}

bool scan_next(struct index_scan *s)
{
	const bool has = s->cursor != NULL ? kv_next(s->cursor, &s->key, &s->value) : scan_seek(s);

	if (has && s->key.n >= s->prefix_length && memcmp(s->key.p, s->start, s->prefix_length) == 0 &&
	    kv_verify_deferred(s->cursor))
		return true;
	index_scan_close(s);
	return false;
}

void index_scan_close(struct index_scan *s)
{
	kv_cursor_end(&s->cursor);
	s->row.next = s->row.count = 0;
}

bool index_scan_end(struct index_scan *s)
{
	index_scan_close(s);
	return !s->is_damaged && (s->txn == NULL || !kv_has_failed(s->txn));
}

uint64_t scan_first_number(struct kv_txn *t, size_t table, uint64_t from)
{
	uint8_t start[KEY_MAX];
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, table, bytes_make(start, key_u64(start, from)), &key, &value);
	const uint64_t number = c == NULL ? 0 : key_read_u64(key, 0);

	kv_cursor_end(&c);
	return number;
}

enum kv_result index_del_prefix(struct kv_txn *t, size_t table, struct bytes prefix, bool is_counted)
{
	uint8_t copy[KV_KEY_MAX];
	struct bytes key, value;
	enum kv_result r = KV_OK;

	/* A write invalidates the cursor, so each step seeks again. */
	while (r == KV_OK) {
		struct kv_cursor *c = kv_seek(t, table, prefix, &key, &value);
		const bool is_found = c != NULL && bytes_starts(key, prefix);

		if (is_found)
			key.p = memcpy(copy, key.p, key.n);
		kv_cursor_end(&c);
		if (!is_found)
			break;
		r = is_counted ? index_del_counted(t, table, key) : kv_del(t, table, key);
	}
	return r;
}

bool index_next_row(struct index_scan *s, struct index_row *row_r)
{
	if (!scan_next(s))
		return false;
	*row_r = (struct index_row){ bytes_from(s->key, s->prefix_length), s->value };
	return true;
}

enum kv_result index_replace_rows(const struct index_scan *range, const struct index_row *rows, size_t count)
{
	const size_t n = range->prefix_length;
	uint8_t key[INDEX_SCAN_KEY];
	enum kv_result r = index_del_prefix(range->txn, range->table, bytes_make(range->start, n), true);

	memcpy(key, range->start, n);
	for (size_t i = 0; r == KV_OK && i < count; i++) {
		if (n + rows[i].key.n > KV_KEY_MAX)
			return KV_FAILED;
		memcpy(key + n, rows[i].key.p, rows[i].key.n);
		r = index_put_counted(range->txn, range->table, bytes_make(key, n + rows[i].key.n), rows[i].value);
	}
	return r == KV_OK && kv_has_failed(range->txn) ? KV_FAILED : r;
}
