/* grant_index.c - a key too many is harmless, so the keys that a released version has left behind are not removed. */
#include "grant_index.h"

#include "record_codec.h"
#include "record_tables.h"

typedef enum kv_result grants_fn(struct kv_txn *t, size_t table, struct bytes name, struct bytes acl);

/* NAME and ACL are copied, since a change may move what T has lent. */
static void write_grants(struct kv_txn *t, grants_fn *fn, struct bytes name, struct bytes acl)
{
	struct buffer copy = { 0 };

	if (acl.n == 0 || kv_has_failed(t))
		return;
	buffer_add(&copy, name);
	buffer_add(&copy, acl);
	(void)fn(t, TABLE_DELETED, bytes_sub(buffer_bytes(&copy), 0, name.n), bytes_from(buffer_bytes(&copy), name.n));
	buffer_fini(&copy);
}

static struct bytes active_acl(const struct record *record)
{
	return record->state == RECORD_ACTIVE ? record->acl : BYTES_NONE;
}

static struct bytes stored_acl(struct bytes value)
{
	struct record record;

	return record_decode(value, &record) ? active_acl(&record) : BYTES_NONE;
}

void grant_index_update(struct kv_txn *t, struct bytes name, const struct record *record)
{
	struct bytes value, before = BYTES_NONE;

	if (!kv_has_failed(t) && kv_get(t, TABLE_MAILBOX, name, &value) == KV_OK)
		before = stored_acl(value);
	if (bytes_equal(before, active_acl(record)))
		return;
	write_grants(t, grants_remove, name, before);
	write_grants(t, grants_add, name, active_acl(record));
}

void grant_index_add(const struct record_cursor *c)
{
	write_grants(c->txn, grants_add, c->key, stored_acl(c->value));
}

struct kv_cursor *grant_index_seek(struct kv_txn *t, struct bytes from, struct bytes *key_r, struct bytes *value_r)
{
	return kv_seek(t, TABLE_DELETED, from, key_r, value_r);
}

void grant_index_each_group(struct kv_txn *t, struct bytes from, grants_group_fn *fn, void *arg)
{
	grants_each_group(t, TABLE_DELETED, from, fn, arg);
}
