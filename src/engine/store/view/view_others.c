/* view_others.c - walks over the rows whose keys begin with a mailbox's number. */
#include "view_others.h"

#include "index_attribute.h"
#include "store_view_private.h"

void store_view_each_attribute(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, view_attribute_fn *fn,
                               void *arg)
{
	struct kv_txn *t = view_part(v, &mailbox)->txn;
	uint8_t prefix[KEY_MAX];
	struct bytes start = bytes_make(prefix, key_message(prefix, mailbox, uid)), key, value;
	struct kv_cursor *c = kv_seek(t, T_ATTRIBUTE, start, &key, &value);
	struct attribute of;

	for (bool has = c != NULL; has && bytes_starts(key, start); has = kv_next(c, &key, &value)) {
		if (index_decode_attribute(key, value, &of))
			fn(arg, &of);
	}
	kv_cursor_end(&c);
}

void store_view_each_reader(struct store_view *v, mailbox_id_t mailbox, view_reader_fn *fn, void *arg)
{
	struct kv_txn *t = view_part(v, &mailbox)->txn;
	uint8_t prefix[KEY_MAX];
	struct bytes start = bytes_make(prefix, key_u64(prefix, mailbox)), key, value, user;
	struct kv_cursor *c = kv_seek(t, T_SEEN, start, &key, &value);
	struct seen_block block;
	modseq_t modseq;
	uint32_t seen;
	bool is_block;

	for (bool has = c != NULL; has && bytes_starts(key, start); has = kv_next(c, &key, &value)) {
		if (index_decode_seen(key, value, &user, &is_block, &block, &seen, &modseq) && !is_block && user.n > 0)
			fn(arg, user, modseq);
	}
	kv_cursor_end(&c);
}

bool store_view_shares_seen(struct store_view *v, mailbox_id_t mailbox)
{
	v = view_part(v, &mailbox);
	return index_is_seen_common(v->txn, mailbox);
}

uint64_t store_view_count_kept(struct store_view *v, mailbox_id_t mailbox)
{
	struct kv_txn *t = view_part(v, &mailbox)->txn;
	uint8_t prefix[KEY_MAX];
	struct bytes start = bytes_make(prefix, key_u64(prefix, mailbox)), key, value;
	struct kv_cursor *c = kv_seek(t, T_EXPUNGED, start, &key, &value);
	uint64_t count = 0;

	for (bool has = c != NULL; has && bytes_starts(key, start); has = kv_next(c, &key, &value))
		count++;
	kv_cursor_end(&c);
	return count;
}

mailbox_id_t store_view_next_mailbox(struct store_view *v, mailbox_id_t after)
{
	uint8_t start[KEY_MAX];
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(v->txn, T_MAILBOX, bytes_make(start, key_u64(start, after + 1)), &key, &value);
	const mailbox_id_t id = c == NULL ? 0 : key_read_u64(key, 0);

	kv_cursor_end(&c);
	return id;
}

bool store_view_has_failed(const struct store_view *v)
{
	while (v != NULL && !kv_has_failed(v->txn))
		v = v->next;
	return v != NULL;
}
