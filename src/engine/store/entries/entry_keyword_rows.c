/* entry_keyword_rows.c - KEYWORD_ROWS: names and sets of keywords that a mailbox gains or loses (keywords.h). */
#include "apply_private.h"
#include "entry_row.h"
#include "index_keywords.h"
#include "suffix.h"

static void write_keyword_rows(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u64le(to, e->keyword_rows[i].key);
		buffer_add_bytes32(to, e->keyword_rows[i].value);
	}
}

static bool read_keyword_rows(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!cursor_u64le(c, &e->mailbox) || !entry_read_count(c, ENTRY_KEYWORD_ROW_BYTES, e))
		return false;
	e->keyword_rows = arena_array(a, e->count, sizeof(*e->keyword_rows));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u64le(c, &e->keyword_rows[i].key) ||
		    !cursor_bytes32(c, KEYWORD_SLOTS, &e->keyword_rows[i].value))
			return false;
	}
	return true;
}

static bool is_valid_keyword_row(const struct entry_keyword_row *row)
{
	struct keyword_set set;

	if (keyword_may_be_reference(row->key))
		return row->value.n == 0 || keyword_set_read(row->value, &set);
	return row->key < KEYWORD_SLOTS && (row->value.n == 0 || keyword_is_valid(row->value));
}

static bool check_keyword_rows(const struct entry *e)
{
	for (size_t i = 0; i < e->count; i++) {
		if (!is_valid_keyword_row(&e->keyword_rows[i]))
			return false;
	}
	return entry_has_mailbox(e);
}

static enum kv_result apply_keyword_rows(struct kv_txn *t, const struct entry *e, struct arena *a,
                                         struct store_changes *changes)
{
	struct mailbox m;
	enum kv_result r = apply_read_mailbox(t, e->mailbox, a, &m);

	for (size_t i = 0; r == KV_OK && i < e->count; i++)
		r = index_put_keyword(t, &m, e->keyword_rows[i].key, e->keyword_rows[i].value);
	changes_note(changes, e->mailbox, STORE_CHANGE_MESSAGES);
	return r == KV_OK ? index_put_mailbox(t, &m) : r;
}

static bool salvage_keyword_rows(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *b = salvage_find_box_of(s, e, why);

	for (size_t i = 0; b != NULL && i < e->count; i++)
		salvage_put_keyword(s, b, e->keyword_rows[i].key, e->keyword_rows[i].value);
	return b != NULL;
}

static uint64_t value_bytes_of_keyword_rows(const struct entry *e)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < e->count; i++)
		bytes += e->keyword_rows[i].value.n;
	return bytes;
}

const struct entry_row entry_keyword_rows = {
	.write = write_keyword_rows,
	.read = read_keyword_rows,
	.check = check_keyword_rows,
	.apply = apply_keyword_rows,
	.index_bytes = ENTRY_RECORD_BYTES,
	.value_bytes = value_bytes_of_keyword_rows,
	.salvage = salvage_keyword_rows,
};
