/* index_arriving.c - the table "arriving". Key: root, NUL, u64 mailbox at the source; 0: the tree. */
#include "index_arriving.h"

#include <string.h>

#include "buffer.h"
#include "cursor.h"
#include "index_tables.h"

static struct bytes make_key(uint8_t to[KV_KEY_MAX], struct bytes root, mailbox_id_t source)
{
	memcpy(to, root.p, root.n);
	to[root.n] = '\0';
	return bytes_make(to, root.n + 1 + key_u64(to + root.n + 1, source));
}

enum kv_result index_arriving_tree(struct kv_txn *t, struct bytes root, struct arriving_tree *r_r)
{
	uint8_t key[KV_KEY_MAX];
	struct bytes value;
	enum kv_result r = kv_get(t, T_ARRIVING, make_key(key, root, 0), &value);
	struct cursor c;

	if (r != KV_OK)
		return r;
	c = cursor_of(value);
	if (!cursor_u64le(&c, &r_r->serial) || !cursor_u64le(&c, &r_r->last) || !cursor_u64le(&c, &r_r->tree))
		return KV_FAILED;
	r_r->limits = cursor_rest(&c);
	return KV_OK;
}

enum kv_result index_put_arriving_tree(struct kv_txn *t, struct bytes root, const struct arriving_tree *r)
{
	uint8_t key[KV_KEY_MAX];
	struct buffer b = { 0 };
	enum kv_result result;

	buffer_add_u64le(&b, r->serial);
	buffer_add_u64le(&b, r->last);
	buffer_add_u64le(&b, r->tree);
	buffer_add(&b, r->limits);
	result = kv_put(t, T_ARRIVING, make_key(key, root, 0), buffer_bytes(&b));
	buffer_fini(&b);
	return result;
}

static enum kv_result read_arriving(struct bytes value, mailbox_id_t source, struct arriving *r_r)
{
	struct cursor c = cursor_of(value);

	r_r->source = source;
	if (!cursor_u64le(&c, &r_r->mailbox) || !cursor_bytes32(&c, MAILBOX_NAME_MAX, &r_r->name))
		return KV_FAILED;
	r_r->place = cursor_rest(&c);
	return KV_OK;
}

enum kv_result index_arriving(struct kv_txn *t, struct bytes root, mailbox_id_t source, struct arriving *r_r)
{
	uint8_t key[KV_KEY_MAX];
	struct bytes value;
	enum kv_result r = kv_get(t, T_ARRIVING, make_key(key, root, source), &value);

	return r == KV_OK ? read_arriving(value, source, r_r) : r;
}

enum kv_result index_put_arriving(struct kv_txn *t, struct bytes root, const struct arriving *r)
{
	uint8_t key[KV_KEY_MAX];
	struct buffer b = { 0 };
	enum kv_result result;

	buffer_add_u64le(&b, r->mailbox);
	buffer_add_bytes32(&b, r->name);
	buffer_add(&b, r->place);
	result = kv_put(t, T_ARRIVING, make_key(key, root, r->source), buffer_bytes(&b));
	buffer_fini(&b);
	return result;
}

enum kv_result index_del_arriving(struct kv_txn *t, struct bytes root, mailbox_id_t source)
{
	uint8_t key[KV_KEY_MAX];

	return kv_del(t, T_ARRIVING, make_key(key, root, source));
}

enum kv_result index_next_arriving(struct kv_txn *t, struct bytes root, mailbox_id_t after, struct arriving *r_r)
{
	uint8_t start[KV_KEY_MAX];
	struct bytes from = make_key(start, root, after + 1), key, value;
	struct kv_cursor *c = kv_seek(t, T_ARRIVING, from, &key, &value);
	enum kv_result r = KV_NOT_FOUND;

	if (c != NULL && key.n == from.n && bytes_starts(key, bytes_sub(from, 0, root.n + 1)))
		r = read_arriving(value, key_read_u64(key, root.n + 1), r_r);
	kv_cursor_end(&c);
	return r == KV_NOT_FOUND && kv_has_failed(t) ? KV_FAILED : r;
}

enum kv_result index_drop_arriving(struct kv_txn *t, struct bytes root)
{
	struct arriving one;
	enum kv_result r;

	while ((r = index_next_arriving(t, root, 0, &one)) == KV_OK) {
		r = index_del_arriving(t, root, one.source);
		if (r != KV_OK)
			return r;
	}
	r = r == KV_NOT_FOUND ? index_del_arriving(t, root, 0) : r;
	return r == KV_NOT_FOUND ? KV_OK : r;
}

bool index_next_arriving_root(struct kv_txn *t, struct bytes after, struct buffer *root_r)
{
	uint8_t start[KV_KEY_MAX];
	struct bytes from = BYTES_NONE, key, value;
	struct kv_cursor *c;
	size_t end;

	/* Behind all that begins with the root and NUL. */
	if (after.n > 0 && after.n < KV_KEY_MAX) {
		memcpy(start, after.p, after.n);
		start[after.n] = '\1';
		from = bytes_make(start, after.n + 1);
	}
	c = kv_seek(t, T_ARRIVING, from, &key, &value);
	end = c == NULL ? 0 : bytes_find(key, '\0');
	buffer_add(root_r, bytes_sub(c == NULL ? BYTES_NONE : key, 0, end));
	kv_cursor_end(&c);
	return end > 0;
}
