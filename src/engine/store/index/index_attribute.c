/* index_attribute.c - the records of attributes. Key: u64 mailbox (0: the server), u32 UID (0: the mailbox itself),
 * user, NUL, name; so what belongs to one message, or to one user of it, stands together. */
#include "index_attribute.h"

#include <string.h>

#include "buffer.h"
#include "cursor.h"
#include "index_tables.h"
#include "index_usage.h"
#include "sieve_records.h"

static_assert(8 + 4 + 1 + ATTRIBUTE_USER_AND_NAME_MAX <= KV_KEY_MAX, "an attribute's key must fit");

size_t key_attributes(uint8_t to[KV_KEY_MAX], mailbox_id_t mailbox, uint32_t uid, struct bytes user)
{
	size_t n = key_message(to, mailbox, uid);

	if (user.n > KV_KEY_MAX - n - 1)
		return 0;
	if (user.n > 0)
		memcpy(to + n, user.p, user.n);
	n += user.n;
	to[n++] = '\0';
	return n;
}

size_t key_attribute(uint8_t to[KV_KEY_MAX], mailbox_id_t mailbox, const struct attribute *of)
{
	size_t n = key_attributes(to, mailbox, of->uid, of->user);

	if (n == 0 || of->name.n > KV_KEY_MAX - n)
		return 0;
	memcpy(to + n, of->name.p, of->name.n);
	return n + of->name.n;
}

bool index_decode_attribute(struct bytes key, struct bytes value, struct attribute *of_r)
{
	struct bytes rest = bytes_from(key, 12);
	size_t end = bytes_find(rest, '\0');

	if (end == rest.n || end + 1 == rest.n)
		return false;
	*of_r = (struct attribute){ key_read_u32(key, 8), bytes_sub(rest, 0, end), bytes_from(rest, end + 1), value };
	return true;
}

enum kv_result index_attribute(struct kv_txn *t, mailbox_id_t mailbox, const struct attribute *of,
                               struct bytes *value_r)
{
	uint8_t key[KV_KEY_MAX];
	size_t n = key_attribute(key, mailbox, of);

	return n == 0 ? KV_NOT_FOUND : kv_get(t, T_ATTRIBUTE, bytes_make(key, n), value_r);
}

enum kv_result index_put_attribute(struct kv_txn *t, mailbox_id_t mailbox, const struct attribute *of, bool is_set)
{
	uint8_t key[KV_KEY_MAX];
	size_t n = key_attribute(key, mailbox, of);
	enum kv_result r;

	if (n == 0)
		return KV_FAILED;
	r = is_set ? index_put_counted(t, T_ATTRIBUTE, bytes_make(key, n), of->value)
	           : index_del_counted(t, T_ATTRIBUTE, bytes_make(key, n));
	return r == KV_NOT_FOUND ? KV_OK : r;
}

enum kv_result index_drop_attributes(struct kv_txn *t, mailbox_id_t mailbox)
{
	uint8_t prefix[KEY_MAX];

	return index_del_prefix(t, T_ATTRIBUTE, bytes_make(prefix, key_u64(prefix, mailbox)), true);
}

void index_scan_all_attributes(struct kv_txn *t, struct index_scan *s_r)
{
	scan_begin(t, T_ATTRIBUTE, BYTES_NONE, 0, s_r);
}

void index_scan_mailbox_attributes(struct kv_txn *t, mailbox_id_t mailbox, uint32_t from, struct index_scan *s_r)
{
	uint8_t start[KEY_MAX];

	scan_begin(t, T_ATTRIBUTE, bytes_make(start, key_message(start, mailbox, from)), 8, s_r);
}

void index_scan_attributes(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct index_scan *s_r)
{
	uint8_t prefix[KEY_MAX];
	const size_t n = key_message(prefix, mailbox, uid);

	scan_begin(t, T_ATTRIBUTE, bytes_make(prefix, n), n, s_r);
}

void index_skip_user_attributes(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct bytes user,
                                struct index_scan *s)
{
	uint8_t start[KV_KEY_MAX];
	const size_t prefix = key_message(start, mailbox, uid), n = key_attributes(start, mailbox, uid, user);

	start[n - 1]++;
	index_scan_close(s);
	scan_begin(t, T_ATTRIBUTE, bytes_make(start, n), prefix, s);
}

void index_scan_user_attributes(struct kv_txn *t, mailbox_id_t mailbox, const struct attribute *from,
                                struct index_scan *s_r)
{
	uint8_t start[INDEX_SCAN_KEY];
	const size_t n = key_attributes(start, mailbox, from->uid, from->user);
	const struct bytes name = bytes_sub(from->name, 0, sizeof(start) - n);

	if (name.n > 0)
		memcpy(start + n, name.p, name.n);
	scan_begin(t, T_ATTRIBUTE, bytes_make(start, n + name.n), n, s_r);
	s_r->is_started = n == 0; /* a user whose name fits no key has no attributes */
}

bool index_next_attribute(struct index_scan *s, struct attribute *of_r)
{
	for (; scan_next(s); s->is_damaged = true) {
		if (index_decode_attribute(s->key, s->value, of_r))
			return true;
	}
	return false;
}

mailbox_id_t index_scanned_mailbox(const struct index_scan *s)
{
	return key_read_u64(s->key, 0);
}

mailbox_id_t index_first_with_attributes(struct kv_txn *t, mailbox_id_t from)
{
	return scan_first_number(t, T_ATTRIBUTE, from);
}

enum kv_result index_count_attributes(struct kv_txn *t, mailbox_id_t mailbox, uint32_t uid, struct bytes user,
                                      size_t most, size_t *count_r)
{
	uint8_t start[KV_KEY_MAX];
	struct bytes prefix = bytes_make(start, key_attributes(start, mailbox, uid, user)), key, value;
	struct kv_cursor *c = kv_seek(t, T_ATTRIBUTE, prefix, &key, &value);
	bool has = c != NULL;

	for (*count_r = 0; has && *count_r < most && bytes_starts(key, prefix); has = kv_next(c, &key, &value))
		++*count_r;
	kv_cursor_end(&c);
	return kv_has_failed(t) ? KV_FAILED : KV_OK;
}

uint64_t index_annotation_bytes(struct kv_txn *t, mailbox_id_t mailbox, uint64_t charged)
{
	struct index_scan scan;
	struct attribute of;
	uint64_t seen = 0, values = 0;

	index_scan_mailbox_attributes(t, mailbox, 0, &scan);
	while (seen < charged && index_next_attribute(&scan, &of)) {
		if (of.user.n > 0 && index_usage_user(of.user) == 0)
			continue; /* a record of the server's own */
		seen += index_usage_size(of.user, of.name, of.value);
		values += of.value.n;
	}
	index_scan_close(&scan);
	return values;
}

struct script_usage index_script_usage(struct kv_txn *t, mailbox_id_t inbox)
{
	uint8_t start[KV_KEY_MAX];
	struct bytes prefix = bytes_make(start, key_attributes(start, inbox, 0, BYTES_LIT(SCRIPTS_USER))), key, value;
	struct script_usage usage = { 0 };
	struct kv_cursor *c;

	start[prefix.n++] = SCRIPT_MARK;
	c = kv_seek(t, T_ATTRIBUTE, prefix, &key, &value);
	for (bool has = c != NULL; has && bytes_starts(key, prefix); has = kv_next(c, &key, &value)) {
		usage.count++;
		usage.bytes += bytes_from(value, SCRIPT_DIGEST_SIZE).n;
	}
	kv_cursor_end(&c);
	return usage;
}

/* Whether a script of INBOX has the stored id ID. */
static bool is_script_id_stored(struct kv_txn *t, mailbox_id_t inbox, uint64_t id)
{
	const uint8_t mark = SCRIPT_ID_MARK;
	const struct attribute from = { .user = BYTES_LIT(SCRIPTS_USER), .name = { &mark, 1 } };
	struct index_scan scan;
	struct attribute of;
	bool is_stored = false;

	index_scan_user_attributes(t, inbox, &from, &scan);
	while (!is_stored && index_next_attribute(&scan, &of) && of.name.p[0] == mark) {
		struct cursor value = cursor_of(of.value);
		uint64_t stored;

		is_stored = cursor_u64le(&value, &stored) && stored == id;
	}
	index_scan_close(&scan);
	return is_stored;
}

uint64_t index_free_script_id(struct kv_txn *t, mailbox_id_t inbox, struct bytes name)
{
	uint64_t id = entry_hash(name);

	while (is_script_id_stored(t, inbox, id))
		id++;
	return id;
}

uint64_t index_script_id(struct kv_txn *t, mailbox_id_t inbox, struct bytes name)
{
	struct buffer key = { 0 };
	struct attribute of = { .user = BYTES_LIT(SCRIPTS_USER) };
	struct bytes stored;
	struct cursor value;
	uint64_t id;

	buffer_add_u8(&key, SCRIPT_ID_MARK);
	buffer_add(&key, name);
	of.name = buffer_bytes(&key);
	value = cursor_of(index_attribute(t, inbox, &of, &stored) == KV_OK ? stored : BYTES_NONE);
	buffer_fini(&key);
	return cursor_u64le(&value, &id) ? id : index_free_script_id(t, inbox, name);
}
