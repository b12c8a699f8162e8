/* index_mentions.c - one function derives the keys of a record. Changes, the rebuild, the check and the search without
 * keys all use it. */
#include "index_mentions.h"

#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "cursor.h"
#include "grants.h"
#include "import_records.h"
#include "index_attribute.h"
#include "index_grants.h"
#include "index_probe.h"
#include "index_tables.h"
#include "user_name.h"

#define MENTION_PREFIX GRANTS_MARK "\x07"
#define MENTION_KIND_END 3 /* offsets in a key */
#define MENTION_NAME_END 11
#define MENTION_PROBED_PAGES 16

static const size_t mentioning_tables[] = { T_MAILBOX, T_ATTRIBUTE, T_SEEN, T_SUBSCRIPTION };

static struct bytes mention_key(uint8_t to[KV_KEY_MAX], enum mention_kind kind, struct bytes name, struct bytes place)
{
	place = bytes_sub(place, 0, MENTION_MAX_PLACE);
	memcpy(to, MENTION_PREFIX, MENTION_KIND_END - 1);
	to[MENTION_KIND_END - 1] = (uint8_t)kind;
	(void)key_u64(to + MENTION_KIND_END, entry_hash(name));
	if (place.n > 0)
		memcpy(to + MENTION_NAME_END, place.p, place.n);
	return bytes_make(to, MENTION_NAME_END + place.n);
}

/* ---- the keys of a record; each is appended to KEYS with its length ---- */

static void add_mention(struct buffer *keys, enum mention_kind kind, struct bytes name, struct bytes place)
{
	uint8_t key[KV_KEY_MAX];

	buffer_add_bytes32(keys, mention_key(key, kind, name, place));
}

static struct bytes plain_identifier(struct bytes identifier, struct buffer *scratch)
{
	while (bytes_starts(identifier, BYTES_LIT("-")))
		identifier = bytes_from(identifier, 1);
	buffer_clear(scratch);
	user_name_lower(identifier, scratch);
	return buffer_bytes(scratch);
}

/* The keys depend on no configuration. */
static const struct names mention_naming = { .virt = true };

static void derive_from_name(struct bytes key, struct bytes name, struct buffer *keys)
{
	const struct bytes level = bytes_from(name, bytes_rfind(name, '.') + 1);
	const size_t domain_end = bytes_find(name, '!');
	uint8_t place[KEY_MAX];
	int64_t time;

	if (names_is_deleted(name, NULL, &time)) {
		const size_t n = key_u64(place, (uint64_t)time);

		add_mention(keys, MENTION_DELETED, BYTES_NONE,
		            bytes_make(place, n + key_u64(place + n, key_read_u64(key, 0))));
	}
	if (domain_end < name.n)
		add_mention(keys, MENTION_DOMAIN, BYTES_NONE, bytes_sub(name, 0, domain_end + 1));
	if (bytes_starts(level, BYTES_LIT("#")) && names_is_user_root(names_above(name)))
		add_mention(keys, MENTION_HOME, level, key);
}

static void derive_from_mailbox(struct bytes key, struct bytes record, struct buffer *keys)
{
	const struct bytes object_id = index_decode_object_id(record);
	struct buffer scratch = { 0 };
	struct bytes name, acl, who;
	acl_rights_t rights;

	if (!index_decode_rights(record, &name, &acl))
		return;
	derive_from_name(key, name, keys);
	if (object_id.n > 0)
		add_mention(keys, MENTION_MAILBOXID, object_id, key);
	for (size_t i = 0; i <= MENTION_MAX_ACL_ENTRIES && acl_next(&acl, &who, &rights); i++) {
		who = plain_identifier(who, &scratch);
		if (i == MENTION_MAX_ACL_ENTRIES)
			add_mention(keys, MENTION_RIGHTS, BYTES_NONE, key);
		else if (!names_is_owner(&mention_naming, name, who))
			add_mention(keys, MENTION_RIGHTS, who, key);
	}
	buffer_fini(&scratch);
}

/* Returns whether USER is that of remains. */
static bool derive_from_remains(struct bytes user, struct buffer *keys)
{
	const struct bytes prefix = BYTES_LIT(REMAINS_USER ":"), rest = bytes_from(user, prefix.n);

	if (!bytes_starts(user, prefix))
		return false;
	add_mention(keys, MENTION_REMAINS, bytes_sub(rest, 0, bytes_find(rest, ':')), user);
	return true;
}

static void derive_from_attribute(struct bytes key, struct bytes value, struct buffer *keys)
{
	struct attribute of;
	bool is_private;

	if (!index_decode_attribute(key, value, &of) || of.user.n == 0)
		return;
	is_private = derive_from_remains(of.user, keys) || record_kind_of(of.user) == RECORD_OF_CLIENT;
	if (key_read_u64(key, 0) != 0) {
		if (is_private)
			add_mention(keys, MENTION_PRIVATE, of.user,
			            bytes_sub(key, 0, sizeof(mailbox_id_t) + sizeof(of.uid)));
	} else if (bytes_starts(of.user, BYTES_LIT(IMPORT_READERS_OF))) {
		add_mention(keys, MENTION_IMPORT, of.name, key);
	} else if (bytes_starts(of.user, BYTES_LIT(IMPORT_NAME_OF))) {
		(void)names_is_deleted(value, &value, NULL);
		add_mention(keys, MENTION_IMPORT, names_top(value), key);
	}
}

static void derive_from_seen(struct bytes key, struct buffer *keys)
{
	const struct bytes rest = bytes_from(key, sizeof(mailbox_id_t)),
			   user = bytes_sub(rest, 0, bytes_find(rest, '\0'));

	add_mention(keys, MENTION_READER, user, bytes_sub(key, 0, sizeof(mailbox_id_t)));
	(void)derive_from_remains(user, keys);
}

static void derive_from_subscription(struct bytes key, struct buffer *keys)
{
	const struct bytes user = bytes_sub(key, 0, bytes_find(key, '\0')),
			   top = names_top(bytes_from(key, user.n + 1));
	struct buffer owner = { 0 };

	if (!names_owner(&mention_naming, top, &owner) || !bytes_equal(buffer_bytes(&owner), user))
		add_mention(keys, MENTION_FOLLOWER, top, bytes_sub(key, 0, user.n + 1));
	buffer_fini(&owner);
}

static void derive_mentions(size_t table, struct bytes key, struct bytes value, struct buffer *keys)
{
	if (table == T_MAILBOX)
		derive_from_mailbox(key, value, keys);
	else if (table == T_ATTRIBUTE)
		derive_from_attribute(key, value, keys);
	else if (table == T_SEEN)
		derive_from_seen(key, keys);
	else if (table == T_SUBSCRIPTION)
		derive_from_subscription(key, keys);
}

/* ---- changes ---- */

/* A quick test for the changes that deliveries and flags make. */
static bool keeps_mentions(size_t table, struct bytes key, struct bytes before, struct bytes after)
{
	if (table == T_MAILBOX)
		return index_have_same_rights(before, after) &&
		       bytes_equal(index_decode_object_id(before), index_decode_object_id(after));
	return table != T_ATTRIBUTE || key_read_u64(key, 0) != 0;
}

static enum kv_result count_mentions(struct kv_txn *t, struct bytes keys, bool is_added)
{
	struct cursor c = cursor_of(keys);
	enum kv_result r = KV_OK;
	struct bytes key;

	while (r == KV_OK && cursor_bytes32(&c, KV_KEY_MAX, &key))
		r = index_change_counter(t, key, 1, is_added);
	return r;
}

enum kv_result index_mentions_change(struct kv_txn *t, size_t table, struct bytes key, const struct bytes *before,
                                     const struct bytes *after)
{
	struct buffer removed = { 0 }, added = { 0 };
	enum kv_result r = KV_OK;

	if (before != NULL && after != NULL && keeps_mentions(table, key, *before, *after))
		return KV_OK;
	if (before != NULL)
		derive_mentions(table, key, *before, &removed);
	if (after != NULL)
		derive_mentions(table, key, *after, &added);
	if (!bytes_equal(buffer_bytes(&removed), buffer_bytes(&added))) {
		r = count_mentions(t, buffer_bytes(&removed), false);
		if (r == KV_OK)
			r = count_mentions(t, buffer_bytes(&added), true);
	}
	buffer_fini(&removed);
	buffer_fini(&added);
	return r;
}

/* ---- searches ---- */

typedef void mention_fn(void *arg, struct bytes key, uint64_t count);

static void each_stored_mention(struct kv_txn *t, struct bytes prefix, mention_fn *fn, void *arg)
{
	struct index_scan s;

	for (scan_begin(t, T_META, prefix, prefix.n, &s); scan_next(&s);)
		fn(arg, s.key, key_read_u64(s.value, 0));
}

static void each_derived_mention(struct kv_txn *t, struct bytes prefix, mention_fn *fn, void *arg)
{
	const bool is_of_mailboxes = prefix.n >= MENTION_KIND_END && prefix.p[MENTION_KIND_END - 1] < MENTION_PRIVATE;
	const size_t tables = is_of_mailboxes ? 1 : sizeof(mentioning_tables) / sizeof(mentioning_tables[0]);
	struct buffer keys = { 0 };
	struct index_scan s;
	struct bytes key;

	for (size_t i = 0; i < tables; i++) {
		for (scan_begin(t, mentioning_tables[i], BYTES_NONE, 0, &s); scan_next(&s); buffer_clear(&keys)) {
			derive_mentions(s.table, s.key, s.value, &keys);
			for (struct cursor c = cursor_of(buffer_bytes(&keys)); cursor_bytes32(&c, KV_KEY_MAX, &key);) {
				if (bytes_starts(key, prefix))
					fn(arg, key, 1);
			}
		}
	}
	buffer_fini(&keys);
}

static void add_mention_place(struct mention_places *p, struct bytes place)
{
	p->at = arena_grow(p->arena, p->at, p->count, &p->cap, sizeof(*p->at));
	p->at[p->count++] = arena_copy(p->arena, bytes_sub(place, 0, MENTION_MAX_PLACE));
}

static void collect_mention(void *places, struct bytes key, uint64_t count)
{
	(void)count;
	add_mention_place(places, bytes_from(key, MENTION_NAME_END));
}

static int compare_mention_places(const void *a, const void *b)
{
	return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static void find_mention_places(struct kv_txn *t, struct bytes prefix, struct mention_places *p)
{
	size_t count = 1;

	if (index_grants_are_complete(t))
		each_stored_mention(t, prefix, collect_mention, p);
	else
		each_derived_mention(t, prefix, collect_mention, p);
	if (p->count == 0)
		return;
	qsort(p->at, p->count, sizeof(*p->at), compare_mention_places);
	for (size_t i = 1; i < p->count; i++) {
		if (!bytes_equal(p->at[i], p->at[count - 1]))
			p->at[count++] = p->at[i];
	}
	p->count = count;
}

void index_find_mentions(struct kv_txn *t, enum mention_kind kind, struct bytes name, struct mention_places *places)
{
	uint8_t key[KV_KEY_MAX];

	find_mention_places(t, mention_key(key, kind, name, BYTES_NONE), places);
}

void index_find_all_mentions(struct kv_txn *t, enum mention_kind kind, struct mention_places *places)
{
	uint8_t key[KV_KEY_MAX];

	find_mention_places(t, bytes_sub(mention_key(key, kind, BYTES_NONE, BYTES_NONE), 0, MENTION_KIND_END), places);
}

void index_find_rights(struct kv_txn *t, struct bytes user, struct mention_places *places)
{
	struct buffer scratch = { 0 }, inbox = { 0 };
	const struct bytes who = plain_identifier(user, &scratch);
	struct index_names own;
	uint8_t place[KEY_MAX];

	names_inbox(&mention_naming, who, &inbox);
	for (index_names_begin_tree(t, buffer_bytes(&inbox), &own); own.has_name; index_names_advance(&own))
		add_mention_place(places, bytes_make(place, key_u64(place, own.id)));
	index_find_mentions(t, MENTION_RIGHTS, who, places);
	index_find_mentions(t, MENTION_RIGHTS, BYTES_NONE, places);
	buffer_fini(&scratch);
	buffer_fini(&inbox);
}

static void add_subscriber_place(struct mention_places *p, struct bytes user)
{
	add_mention_place(p, bytes_make(arena_str(p->arena, user), user.n + 1));
}

void index_find_subscribers(struct kv_txn *t, struct bytes user, struct bytes root, struct mention_places *places)
{
	struct buffer owner = { 0 };

	add_subscriber_place(places, user);
	if (names_owner(&mention_naming, root, &owner))
		add_subscriber_place(places, buffer_bytes(&owner));
	index_find_mentions(t, MENTION_FOLLOWER, names_top(root), places);
	buffer_fini(&owner);
}

void index_find_deleted(struct kv_txn *t, int64_t before, size_t max, struct mention_places *places)
{
	uint8_t key[KV_KEY_MAX];
	const struct bytes prefix = mention_key(key, MENTION_DELETED, BYTES_NONE, BYTES_NONE);
	struct index_scan s;

	if (!index_grants_are_complete(t)) {
		find_mention_places(t, prefix, places);
		return;
	}
	for (scan_begin(t, T_META, prefix, prefix.n, &s); scan_next(&s);) {
		collect_mention(places, s.key, 1);
		if (places->count > max || (int64_t)key_read_u64(s.key, prefix.n) >= before)
			break;
	}
	index_scan_close(&s);
}

bool index_previous_deleted(struct kv_txn *t, int64_t *time, mailbox_id_t *id)
{
	uint8_t key[KV_KEY_MAX], place[KEY_MAX];
	const size_t n = key_u64(place, (uint64_t)*time);
	const struct bytes from = mention_key(key, MENTION_DELETED, BYTES_NONE,
	                                      bytes_make(place, n + key_u64(place + n, *id)));
	struct bytes found, value;

	*time = 0;
	if (!index_grants_are_complete(t))
		return false;
	if (kv_before(t, T_META, from, &found, &value) == KV_OK &&
	    bytes_starts(found, bytes_sub(from, 0, MENTION_NAME_END))) {
		*time = (int64_t)key_read_u64(found, MENTION_NAME_END);
		*id = key_read_u64(found, MENTION_NAME_END + n);
	}
	return true;
}

mailbox_id_t index_place_mailbox(struct bytes place)
{
	return key_read_u64(place, 0);
}

void index_scan_attributes_at(struct kv_txn *t, struct bytes place, struct bytes user, struct index_scan *s_r)
{
	if (user.n == 0)
		scan_begin(t, T_ATTRIBUTE, place, place.n, s_r);
	else
		index_scan_user_attributes(t, index_place_mailbox(place),
		                           &(struct attribute){ .uid = key_read_u32(place, sizeof(mailbox_id_t)),
		                                                .user = user },
		                           s_r);
}

void index_scan_subscriptions_at(struct kv_txn *t, struct bytes place, struct index_scan *s_r)
{
	scan_begin(t, T_SUBSCRIPTION, place, place.n, s_r);
}

static void sum_mention(void *sum, struct bytes key, uint64_t count)
{
	*(uint64_t *)sum += entry_hash(key) * count;
}

bool index_mentions_are_right(struct kv_txn *t)
{
	uint64_t stored = 0, derived = 0;

	if (!index_grants_are_complete(t))
		return true;
	each_stored_mention(t, BYTES_LIT(MENTION_PREFIX), sum_mention, &stored);
	each_derived_mention(t, BYTES_LIT(MENTION_PREFIX), sum_mention, &derived);
	return stored == derived;
}

/* ---- probes ---- */

bool index_probe_mentions(const struct index_probe *p, enum mention_kind kind, struct bytes name)
{
	uint8_t key[KV_KEY_MAX];

	return index_probe_prefix(p, T_META, mention_key(key, kind, name, BYTES_NONE), MENTION_PROBED_PAGES);
}

static void probe_mention_keys(const struct index_probe *p, struct bytes keys)
{
	struct bytes key;

	for (struct cursor c = cursor_of(keys); cursor_bytes32(&c, KV_KEY_MAX, &key);)
		(void)index_probe_prefix(p, T_META, key, 0);
}

void index_probe_name_mentions(const struct index_probe *p, struct bytes name)
{
	const struct bytes last = BYTES_LIT("\xff"); /* new mailboxes and new deletions have the last places */
	struct buffer keys = { 0 }, owner = { 0 };

	derive_from_name(last, name, &keys);
	add_mention(&keys, MENTION_DELETED, BYTES_NONE, last);
	(void)names_is_deleted(name, &name, NULL);
	if (names_owner(&mention_naming, name, &owner)) {
		(void)index_probe_mentions(p, MENTION_PRIVATE, buffer_bytes(&owner));
		(void)index_probe_mentions(p, MENTION_RIGHTS, buffer_bytes(&owner)); /* for deleted mailboxes */
	}
	probe_mention_keys(p, buffer_bytes(&keys));
	buffer_fini(&keys);
	buffer_fini(&owner);
}

void index_probe_mailbox_mentions(const struct index_probe *p, mailbox_id_t id)
{
	uint8_t number[KEY_MAX];
	const struct bytes key = bytes_make(number, key_u64(number, id));
	struct buffer keys = { 0 };
	struct bytes record;

	if (kv_get(p->txn, T_MAILBOX, key, &record) == KV_OK)
		derive_from_mailbox(key, record, &keys);
	probe_mention_keys(p, buffer_bytes(&keys));
	buffer_fini(&keys);
}
