/* index_usage.c - each account has one counter of each kind. Attributes are also added up for each mailbox and user, so
 * that a mailbox changes its owner without a walk over its messages. */
#include "index_usage.h"

#include <string.h>

#include "grants.h"
#include "index_probe.h"
#include "index_tables.h"
#include "names.h"
#include "sieve_records.h"

#define USAGE_PREFIX GRANTS_MARK "\x01" /* no grantee has a control character */
#define USAGE_IN_MAILBOX 3              /* follows enum usage_kind; then the mailbox, and the user or 0 for shared */
#define ATTRIBUTE_KEY_OVERHEAD 13       /* mailbox, UID and NUL */

static struct bytes usage_key(uint8_t to[KEY_MAX], uint8_t kind, uint64_t number)
{
	size_t n = sizeof(USAGE_PREFIX) - 1;

	memcpy(to, USAGE_PREFIX, n);
	to[n++] = kind;
	return bytes_make(to, n + key_u64(to + n, number));
}

static struct bytes usage_key_in_mailbox(uint8_t to[KEY_MAX], mailbox_id_t id, account_t user)
{
	const size_t n = usage_key(to, USAGE_IN_MAILBOX, id).n;

	return bytes_make(to, n + key_u64(to + n, user));
}

static enum kv_result read_counter(struct kv_txn *t, struct bytes key, uint64_t *count_r)
{
	struct bytes value;
	const enum kv_result r = kv_get(t, T_META, key, &value);

	*count_r = r == KV_OK ? key_read_u64(value, 0) : 0;
	return r == KV_NOT_FOUND ? KV_OK : r;
}

enum kv_result index_change_counter(struct kv_txn *t, struct bytes key, uint64_t amount, bool is_added)
{
	uint8_t value[sizeof(uint64_t)];
	uint64_t count;
	enum kv_result r = read_counter(t, key, &count);

	if (r != KV_OK)
		return r;
	if (is_added || count > amount)
		return kv_put(t, T_META, key,
		              bytes_make(value, key_u64(value, is_added ? count + amount : count - amount)));
	r = kv_del(t, T_META, key);
	return r == KV_NOT_FOUND ? KV_OK : r;
}

static enum kv_result charge_account(struct kv_txn *t, enum usage_kind kind, account_t account, uint64_t amount,
                                     bool is_added)
{
	uint8_t key[KEY_MAX];

	return account == 0 ? KV_OK : index_change_counter(t, usage_key(key, (uint8_t)kind, account), amount, is_added);
}

account_t index_usage_user(struct bytes user)
{
	/* The names under which the server keeps its own attributes begin with a hyphen. */
	return user.n == 0 || user.p[0] == '-' ? 0 : entry_hash(user);
}

account_t index_usage_owner(struct bytes mailbox)
{
	struct buffer user = { 0 };
	account_t account;

	if (mailbox.n == 0 || names_is_deleted(mailbox, NULL, NULL) || names_is_moving(mailbox) ||
	    bytes_equal_str(mailbox, OUTBOX_NAME))
		return 0;
	while (names_above(mailbox).n > 0)
		mailbox = names_above(mailbox);
	account = names_owner(&(struct names){ 0 }, mailbox, &user) ? index_usage_user(buffer_bytes(&user))
	                                                            : ~entry_hash(mailbox);
	buffer_fini(&user);
	return account;
}

uint64_t index_usage_size(struct bytes user, struct bytes name, struct bytes value)
{
	return ATTRIBUTE_KEY_OVERHEAD + user.n + name.n + value.n;
}

enum kv_result index_usage(struct kv_txn *t, enum usage_kind kind, account_t account, uint64_t *used_r)
{
	uint8_t key[KEY_MAX];

	return read_counter(t, usage_key(key, (uint8_t)kind, account), used_r);
}

enum kv_result index_usage_shared(struct kv_txn *t, mailbox_id_t id, uint64_t *bytes_r)
{
	uint8_t key[KEY_MAX];

	return read_counter(t, usage_key_in_mailbox(key, id, 0), bytes_r);
}

uint64_t index_usage_of_mailbox(struct kv_txn *t, mailbox_id_t id)
{
	uint8_t start[KEY_MAX];
	const struct bytes prefix = usage_key(start, USAGE_IN_MAILBOX, id);
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, T_META, prefix, &key, &value);
	uint64_t sum = 0;

	for (bool has = c != NULL; has && bytes_starts(key, prefix); has = kv_next(c, &key, &value))
		sum += key_read_u64(value, 0);
	kv_cursor_end(&c);
	return sum;
}

static enum kv_result count_attribute(struct kv_txn *t, struct bytes key, uint64_t size, bool is_added)
{
	const mailbox_id_t id = key_read_u64(key, 0);
	const struct bytes rest = bytes_from(key, 12), name = bytes_sub(rest, 0, bytes_find(rest, '\0'));
	const account_t user = index_usage_user(name);
	uint8_t counter[KEY_MAX];
	struct bytes record, mailbox, acl;
	account_t owner = 0;
	enum kv_result r;

	if (id == 0 || (name.n > 0 && user == 0))
		return charge_account(t, USAGE_METADATA, user, size, is_added);
	if (kv_get(t, T_MAILBOX, bytes_sub(key, 0, 8), &record) == KV_OK && index_decode_rights(record, &mailbox, &acl))
		owner = index_usage_owner(mailbox);
	r = index_change_counter(t, usage_key_in_mailbox(counter, id, user), size, is_added);
	return r == KV_OK && owner != 0 ? charge_account(t, USAGE_METADATA, user != 0 ? user : owner, size, is_added)
	                                : r;
}

enum kv_result index_usage_count_record(struct kv_txn *t, size_t table, struct bytes key, size_t size, bool is_added)
{
	if (table == T_SUBSCRIPTION)
		return charge_account(t, USAGE_SUBSCRIPTIONS,
		                      index_usage_user(bytes_sub(key, 0, bytes_find(key, '\0'))), 1, is_added);
	return table == T_ATTRIBUTE ? count_attribute(t, key, key.n + size, is_added) : KV_OK;
}

enum kv_result index_usage_count_mailbox(struct kv_txn *t, mailbox_id_t id, struct bytes name, bool is_added)
{
	const account_t owner = index_usage_owner(name);
	uint8_t start[KEY_MAX];
	const struct bytes prefix = usage_key(start, USAGE_IN_MAILBOX, id);
	struct bytes from = prefix, key, value;
	enum kv_result r = charge_account(t, USAGE_FOLDERS, owner, 1, is_added);

	/* A write invalidates the cursor, so each step seeks again. */
	while (r == KV_OK && owner != 0) {
		struct kv_cursor *c = kv_seek(t, T_META, from, &key, &value);
		const bool is_found = c != NULL && bytes_starts(key, prefix);
		const account_t user = is_found ? key_read_u64(key, prefix.n) : 0;
		const uint64_t size = is_found ? key_read_u64(value, 0) : 0;

		kv_cursor_end(&c);
		if (!is_found)
			break;
		r = charge_account(t, USAGE_METADATA, user != 0 ? user : owner, size, is_added);
		from = usage_key_in_mailbox(start, id, user);
		start[from.n++] = '\0';
	}
	return r;
}

void index_usage_probe(const struct index_probe *p, account_t account, mailbox_id_t id)
{
	uint8_t key[KEY_MAX];

	for (uint8_t kind = 0; account != 0 && kind < USAGE_IN_MAILBOX; kind++)
		(void)index_probe_prefix(p, T_META, usage_key(key, kind, account), 0);
	if (id != 0)
		(void)index_probe_prefix(p, T_META, usage_key(key, USAGE_IN_MAILBOX, id), 0);
}
