/* index_keywords.c - the rows are attributes, so digests, checkpoints and moves include them. */
#include "index_keywords.h"

#include "index_attribute.h"
#include "names.h"

static bool get_keyword_row(void *arg, mailbox_id_t mailbox, const struct attribute *row, struct bytes *value_r)
{
	return index_attribute(arg, mailbox, row, value_r) == KV_OK;
}

struct keyword_table index_keywords(struct kv_txn *t, const struct mailbox *m)
{
	return (struct keyword_table){ m, m->id, get_keyword_row, t };
}

static enum kv_result put_keyword_row(struct kv_txn *t, const struct mailbox *m, struct attribute row,
                                      struct bytes value)
{
	row.value = value;
	return index_put_attribute(t, m->id, &row, value.n > 0);
}

static enum kv_result put_keyword_set(struct kv_txn *t, struct mailbox *m, uint64_t reference, struct bytes set)
{
	const size_t old = keyword_lookup(index_keywords(t, m), reference).n;
	uint8_t room[KEYWORD_ROW_NAME_MAX];

	m->keyword_set_bytes -= old > 0 ? (uint32_t)KEYWORD_SET_COST(old) : 0;
	m->keyword_set_bytes += set.n > 0 ? (uint32_t)KEYWORD_SET_COST(set.n) : 0;
	return put_keyword_row(t, m, keyword_row(reference, room), set);
}

static enum kv_result put_keyword_name(struct kv_txn *t, struct mailbox *m, unsigned slot, struct bytes name)
{
	const struct bytes old = bytes_sub(keyword_lookup(index_keywords(t, m), slot), 0, KEYWORD_NAME_MAX);
	const uint8_t number[] = { (uint8_t)slot, (uint8_t)(slot >> 8) };
	uint8_t room[KEYWORD_ROW_NAME_MAX];
	enum kv_result r = KV_OK;

	if (old.n > 0) {
		m->keyword_rows--;
		r = put_keyword_row(t, m, keyword_row_of_name(old, room), BYTES_NONE);
	}
	if (r == KV_OK && name.n > 0) {
		m->keyword_rows++;
		r = put_keyword_row(t, m, keyword_row_of_name(name, room), bytes_make(number, sizeof(number)));
	}
	return r == KV_OK ? put_keyword_row(t, m, keyword_row(slot, room), name) : r;
}

enum kv_result index_put_keyword(struct kv_txn *t, struct mailbox *m, uint64_t key, struct bytes value)
{
	if (keyword_may_be_reference(key))
		return put_keyword_set(t, m, key, value);
	/* Versions begin above the counts that keyword_stamp() returns without one. */
	m->keyword_version++;
	if (m->keyword_version <= KEYWORD_BITS)
		m->keyword_version = KEYWORD_BITS + 1;
	if (key >= KEYWORD_BITS)
		return put_keyword_name(t, m, (unsigned)key, value);
	keyword_put_in_record(m, (unsigned)key, value);
	return KV_OK;
}

void index_scan_keyword_sets(struct kv_txn *t, mailbox_id_t mailbox, uint64_t from, struct index_scan *s_r)
{
	uint8_t room[KEYWORD_ROW_NAME_MAX];
	const struct attribute first = keyword_row(keyword_reference(from), room);

	index_scan_user_attributes(t, mailbox, &first, s_r);
}

bool index_next_keyword_set(struct index_scan *s, uint64_t *reference_r, struct bytes *set_r)
{
	struct attribute row;

	if (!index_next_attribute(s, &row) || !keyword_row_reference(&row, reference_r))
		return false;
	*set_r = row.value;
	return true;
}

/* ---- verifying ---- */

static bool keyword_names_are_intact(struct keyword_table table, struct keyword_set *named_r)
{
	struct keyword_walk w;
	struct bytes name;

	*named_r = (struct keyword_set){ 0 };
	for (keyword_walk_all(table, &w); keyword_walk_next(&w, &name);) {
		if (keyword_slot(table, name) != w.slot)
			return false;
		keyword_set_add(named_r, w.slot);
	}
	return keyword_set_count(named_r) == keyword_count(table.mailbox);
}

static bool keyword_sets_are_intact(struct kv_txn *t, const struct mailbox *m)
{
	struct index_scan scan;
	struct keyword_set set;
	struct bytes stored;
	uint64_t reference, bytes = 0;
	bool ok = true;

	index_scan_keyword_sets(t, m->id, 0, &scan);
	while (ok && index_next_keyword_set(&scan, &reference, &stored)) {
		ok = keyword_set_read(stored, &set);
		bytes += KEYWORD_SET_COST(stored.n);
	}
	return index_scan_end(&scan) && ok && bytes == m->keyword_set_bytes;
}

static bool keywords_are_named(struct keyword_table table, const struct keyword_set *named, uint64_t value)
{
	struct keyword_walk w;

	for (keyword_walk_begin(table, value, &w); keyword_walk_next_slot(&w);) {
		if (!keyword_set_has(named, w.slot))
			return false;
	}
	return true;
}

bool index_keywords_are_intact(struct kv_txn *t, const struct mailbox *m)
{
	const struct keyword_table table = index_keywords(t, m);
	struct keyword_set named;
	struct index_scan scan;
	struct message msg;
	int64_t time;
	bool ok;

	/* The rows of a mailbox arrive after its messages. One whose move was given up counts as deleted in 1970. */
	if ((m->keyword_version == 0 && m->keyword_set_bytes == 0) || names_is_moving(m->name) ||
	    (names_is_deleted(m->name, NULL, &time) && time == 0))
		return true;
	ok = keyword_names_are_intact(table, &named) && keyword_sets_are_intact(t, m);
	index_scan_messages(t, m->id, 0, &scan);
	while (ok && index_next_message(&scan, &msg))
		ok = keywords_are_named(table, &named, msg.keywords);
	index_scan_close(&scan);
	index_scan_kept(t, m->id, 0, &scan);
	while (ok && index_next_kept(&scan, &msg, &time))
		ok = keywords_are_named(table, &named, msg.keywords);
	index_scan_close(&scan);
	return ok;
}
