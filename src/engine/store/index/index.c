/* index.c - the records of the index's tables. */
#include "index.h"

#include <endian.h>
#include <string.h>

#include "cursor.h"
#include "index_mentions.h"
#include "index_tables.h"

/* A record whose value is one u64. */
static enum kv_result get_number(struct kv_txn *t, size_t table, struct bytes key, uint64_t *v_r)
{
	struct bytes value;
	const enum kv_result r = kv_get(t, table, key, &value);
	struct cursor c;

	if (r != KV_OK)
		return r;
	c = cursor_of(value);
	return cursor_u64le(&c, v_r) ? KV_OK : KV_FAILED;
}

static enum kv_result put_number(struct kv_txn *t, size_t table, struct bytes key, uint64_t v)
{
	v = htole64(v);
	return kv_put(t, table, key, bytes_make((const uint8_t *)&v, sizeof(v)));
}

enum kv_result index_meta(struct kv_txn *t, const char *key, uint64_t *v_r)
{
	enum kv_result r;

	*v_r = 0;
	r = get_number(t, T_META, bytes_of(key), v_r);
	return r == KV_NOT_FOUND ? KV_OK : r;
}

enum kv_result index_put_meta(struct kv_txn *t, const char *key, uint64_t v)
{
	return put_number(t, T_META, bytes_of(key), v);
}

enum kv_result index_salvaged(struct kv_txn *t, struct bytes key, uint64_t *value_r)
{
	return get_number(t, T_SALVAGED, key, value_r);
}

enum kv_result index_put_salvaged(struct kv_txn *t, struct bytes key, uint64_t value)
{
	return put_number(t, T_SALVAGED, key, value);
}

enum kv_result index_name(struct kv_txn *t, struct bytes name, mailbox_id_t *id_r)
{
	return get_number(t, T_NAME, name, id_r);
}

enum kv_result index_put_name(struct kv_txn *t, struct bytes name, mailbox_id_t id)
{
	return put_number(t, T_NAME, name, id);
}

enum kv_result index_del_name(struct kv_txn *t, struct bytes name)
{
	return kv_del(t, T_NAME, name);
}

/* "skipped" in meta counts the numbers that were left out when asynchronous masters were replaced. A record that was
 * written before the last time has yet to leave them out; behind it stands what it has, if that is any: u64 of
 * "skipped", u64 resync_modseq; and behind these the MAILBOXID, if it came from elsewhere. */
static enum kv_result take_skipped(struct kv_txn *t, struct cursor *c, struct mailbox *m)
{
	uint64_t had = 0, skipped, more;
	enum kv_result r = index_meta(t, "skipped", &skipped);

	m->resync_modseq = 0;
	m->object_id = BYTES_NONE;
	if (r == KV_OK && !cursor_at_end(c) &&
	    (!cursor_u64le(c, &had) || !cursor_u64le(c, &m->resync_modseq) || had > skipped ||
	     (!cursor_at_end(c) && !cursor_bytes32(c, OBJECT_ID_MAX, &m->object_id))))
		r = KV_FAILED;
	if (r != KV_OK || skipped == had)
		return r;
	more = skipped - had;
	m->uidnext = more < UINT32_MAX - m->uidnext ? m->uidnext + (uint32_t)more : UINT32_MAX;
	m->highestmodseq += more;
	m->resync_modseq = m->highestmodseq - 1;
	return KV_OK;
}

#define HAS_KEYWORD_NUMBERS 0x80 /* added to the count of keywords */

static bool read_keywords_of_record(struct cursor *c, struct mailbox *m)
{
	uint8_t count;

	m->keyword_version = m->keyword_rows = m->keyword_set_bytes = 0;
	if (!cursor_u8(c, &count))
		return false;
	if ((count & HAS_KEYWORD_NUMBERS) != 0 &&
	    (!cursor_u32le(c, &m->keyword_version) || !cursor_u32le(c, &m->keyword_rows) ||
	     !cursor_u32le(c, &m->keyword_set_bytes)))
		return false;
	m->keyword_count = count & (HAS_KEYWORD_NUMBERS - 1);
	for (unsigned i = 0; i < m->keyword_count; i++) {
		if (i == KEYWORD_BITS || !cursor_bytes32(c, KEYWORD_NAME_MAX, &m->keywords[i]))
			return false;
	}
	return true;
}

static void write_keywords_of_record(struct buffer *to, const struct mailbox *m)
{
	const bool has_numbers = m->keyword_version != 0 || m->keyword_set_bytes != 0;

	buffer_add_u8(to, (uint8_t)(m->keyword_count | (has_numbers ? HAS_KEYWORD_NUMBERS : 0)));
	if (has_numbers) {
		buffer_add_u32le(to, m->keyword_version);
		buffer_add_u32le(to, m->keyword_rows);
		buffer_add_u32le(to, m->keyword_set_bytes);
	}
	for (unsigned i = 0; i < m->keyword_count; i++)
		buffer_add_bytes32(to, m->keywords[i]);
}

static bool read_record(struct cursor *c, struct mailbox *m)
{
	if (!cursor_u32le(c, &m->uidvalidity) || !cursor_u32le(c, &m->uidnext) || !cursor_u64le(c, &m->highestmodseq) ||
	    !cursor_u32le(c, &m->exists) || !cursor_u32le(c, &m->unseen) || !cursor_u32le(c, &m->deleted) ||
	    !cursor_u64le(c, &m->bytes) || !cursor_u64le(c, &m->digest) ||
	    !cursor_bytes32(c, MAILBOX_NAME_MAX, &m->name) || !cursor_bytes32(c, MAILBOX_ACL_MAX, &m->acl) ||
	    !cursor_bytes32(c, 255, &m->partition))
		return false;
	return read_keywords_of_record(c, m);
}

#define MAILBOX_NUMBERS 44 /* bytes of a record before the name */

bool index_decode_rights(struct bytes record, struct bytes *name_r, struct bytes *acl_r)
{
	struct cursor c = cursor_of(bytes_from(record, MAILBOX_NUMBERS));

	return cursor_bytes32(&c, MAILBOX_NAME_MAX, name_r) && cursor_bytes32(&c, MAILBOX_ACL_MAX, acl_r);
}

struct bytes index_decode_object_id(struct bytes record)
{
	struct cursor c = cursor_of(record);
	struct mailbox m;
	uint64_t skipped;

	if (!read_record(&c, &m) || !cursor_u64le(&c, &skipped) || !cursor_u64le(&c, &m.resync_modseq) ||
	    !cursor_bytes32(&c, OBJECT_ID_MAX, &m.object_id))
		return BYTES_NONE;
	return m.object_id;
}

static void write_record(struct buffer *to, const struct mailbox *m)
{
	buffer_add_u32le(to, m->uidvalidity);
	buffer_add_u32le(to, m->uidnext);
	buffer_add_u64le(to, m->highestmodseq);
	buffer_add_u32le(to, m->exists);
	buffer_add_u32le(to, m->unseen);
	buffer_add_u32le(to, m->deleted);
	buffer_add_u64le(to, m->bytes);
	buffer_add_u64le(to, m->digest);
	buffer_add_bytes32(to, m->name);
	buffer_add_bytes32(to, m->acl);
	buffer_add_bytes32(to, m->partition);
	write_keywords_of_record(to, m);
}

void index_write_mailbox(struct buffer *to, const struct mailbox *m)
{
	write_record(to, m);
	buffer_add_u64le(to, m->resync_modseq);
	buffer_add_bytes32(to, m->object_id);
}

bool index_read_mailbox(struct bytes b, struct mailbox *m_r)
{
	struct cursor c = cursor_of(b);

	*m_r = (struct mailbox){ 0 };
	return read_record(&c, m_r) && cursor_u64le(&c, &m_r->resync_modseq) &&
	       cursor_bytes32(&c, OBJECT_ID_MAX, &m_r->object_id);
}

enum kv_result index_mailbox(struct kv_txn *t, mailbox_id_t id, struct mailbox *m)
{
	uint8_t key[KEY_MAX];
	struct bytes value;
	enum kv_result r = kv_get(t, T_MAILBOX, bytes_make(key, key_u64(key, id)), &value);
	struct cursor c;

	if (r != KV_OK)
		return r;
	c = cursor_of(value);
	m->id = id;
	return read_record(&c, m) ? take_skipped(t, &c, m) : KV_FAILED;
}

/* "digest" in meta is the sum over all records of mailboxes, subscriptions and quota roots. The record KEY is about to
 * get the value AFTER, or to be removed if that is NULL. */
static enum kv_result count_out(struct kv_txn *t, size_t table, struct bytes key, const struct bytes *after,
                                uint64_t *sum_r)
{
	struct bytes old;
	enum kv_result r = index_meta(t, "digest", sum_r);

	if (r == KV_OK)
		r = kv_get(t, table, key, &old);
	if (r == KV_NOT_FOUND && after != NULL)
		return index_mentions_change(t, table, key, NULL, after);
	if (r != KV_OK)
		return r;
	*sum_r -= digest_of(key, old);
	r = index_mentions_change(t, table, key, &old, after);
	return r == KV_OK ? index_usage_count_record(t, table, key, old.n, false) : r;
}

enum kv_result index_put_counted(struct kv_txn *t, size_t table, struct bytes key, struct bytes value)
{
	uint64_t sum;
	enum kv_result r = count_out(t, table, key, &value, &sum);

	if (r == KV_OK)
		r = kv_put(t, table, key, value);
	if (r == KV_OK)
		r = index_usage_count_record(t, table, key, value.n, true);
	return r == KV_OK ? index_put_meta(t, "digest", sum + digest_of(key, value)) : r;
}

enum kv_result index_del_counted(struct kv_txn *t, size_t table, struct bytes key)
{
	uint64_t sum;
	enum kv_result r = count_out(t, table, key, NULL, &sum);

	if (r == KV_OK)
		r = kv_del(t, table, key);
	return r == KV_OK ? index_put_meta(t, "digest", sum) : r;
}

enum kv_result index_put_mailbox(struct kv_txn *t, const struct mailbox *m)
{
	uint8_t key[KEY_MAX];
	struct buffer b = { 0 };
	enum kv_result r;
	uint64_t skipped;

	write_record(&b, m);
	r = index_meta(t, "skipped", &skipped);
	if (skipped != 0 || m->object_id.n > 0) {
		buffer_add_u64le(&b, skipped);
		buffer_add_u64le(&b, m->resync_modseq);
	}
	if (m->object_id.n > 0)
		buffer_add_bytes32(&b, m->object_id);
	if (r == KV_OK)
		r = index_recount(t, m->id, m);
	if (r == KV_OK)
		r = index_grants_change(t, bytes_make(key, key_u64(key, m->id)), buffer_bytes(&b));
	if (r == KV_OK)
		r = index_put_counted(t, T_MAILBOX, bytes_make(key, key_u64(key, m->id)), buffer_bytes(&b));
	buffer_fini(&b);
	return r;
}

enum kv_result index_del_mailbox(struct kv_txn *t, mailbox_id_t id)
{
	uint8_t key[KEY_MAX];
	enum kv_result r = index_recount(t, id, NULL);

	if (r == KV_OK)
		r = index_grants_change(t, bytes_make(key, key_u64(key, id)), BYTES_NONE);
	return r == KV_OK ? index_del_counted(t, T_MAILBOX, bytes_make(key, key_u64(key, id))) : r;
}

uint64_t index_count_mailboxes(struct kv_txn *t)
{
	return kv_count(t, T_MAILBOX);
}

mailbox_id_t index_next_mailbox(struct kv_txn *t, mailbox_id_t after)
{
	return scan_first_number(t, T_MAILBOX, after + 1);
}

/* User, NUL, name; truncated to a length that no key has if they do not fit. */
static struct bytes key_subscription(uint8_t to[INDEX_SCAN_KEY], struct bytes user, struct bytes name)
{
	user = bytes_sub(user, 0, INDEX_SCAN_KEY - 1);
	name = bytes_sub(name, 0, INDEX_SCAN_KEY - 1 - user.n);
	if (user.n > 0)
		memcpy(to, user.p, user.n);
	to[user.n] = '\0';
	if (name.n > 0)
		memcpy(to + user.n + 1, name.p, name.n);
	return bytes_make(to, user.n + 1 + name.n);
}

bool index_subscription_fits(struct bytes user, struct bytes name)
{
	return user.n + 1 + name.n <= KV_KEY_MAX;
}

enum kv_result index_subscription(struct kv_txn *t, struct bytes user, struct bytes name)
{
	uint8_t key[INDEX_SCAN_KEY];
	struct bytes value;

	return kv_get(t, T_SUBSCRIPTION, key_subscription(key, user, name), &value);
}

enum kv_result index_subscribe(struct kv_txn *t, struct bytes user, struct bytes name, bool is_on)
{
	uint8_t room[INDEX_SCAN_KEY];
	const struct bytes key = key_subscription(room, user, name);
	enum kv_result r;

	if (!index_subscription_fits(user, name))
		return KV_FAILED;
	r = is_on ? index_put_counted(t, T_SUBSCRIPTION, key, BYTES_NONE) : index_del_counted(t, T_SUBSCRIPTION, key);
	return r == KV_NOT_FOUND ? KV_OK : r;
}

void index_scan_subscriptions(struct kv_txn *t, struct bytes user, struct bytes from, struct index_scan *s_r)
{
	uint8_t start[INDEX_SCAN_KEY];

	scan_begin(t, T_SUBSCRIPTION, key_subscription(start, user, from), user.n + 1, s_r);
}

void index_scan_all_subscriptions(struct kv_txn *t, struct index_scan *s_r)
{
	scan_begin(t, T_SUBSCRIPTION, BYTES_NONE, 0, s_r);
}

bool index_next_subscription(struct index_scan *s, struct bytes *user_r, struct bytes *name_r)
{
	if (!scan_next(s))
		return false;
	*user_r = bytes_sub(s->key, 0, bytes_find(s->key, '\0'));
	*name_r = bytes_from(s->key, user_r->n + 1);
	return true;
}
