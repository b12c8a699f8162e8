/* list_index.c - a key has a letter, the hash of a group, and a name or location. The value repeats the latter, since
 * a long one is cut in the key. */
#include "list_index.h"

#include <inttypes.h>
#include <xxhash.h>

#include "acl.h"
#include "arena.h"
#include "cursor.h"
#include "names.h"
#include "record_tables.h"
#include "server_index.h"
#include "user_name.h"

#define LIST_KEY_HEAD (SERVER_INDEX_KEY.n + 1 + sizeof(uint64_t))
#define LIST_NAME_MAX (KV_KEY_MAX - LIST_KEY_HEAD - sizeof(uint64_t))

enum list_entry { LIST_OF_GROUP = 'G', LIST_OF_LOCATIONS = 'L', LIST_OF_MISPLACED = 'M', LIST_OF_SHARED = 'S' };

static struct bytes list_entry_key(struct arena *a, enum list_entry list, struct bytes group, struct bytes name)
{
	struct buffer key = { 0 }, lower = { 0 };

	user_name_lower(bytes_sub(group, 0, bytes_find(group, '@')), &lower);
	buffer_add(&key, SERVER_INDEX_KEY);
	buffer_add_u8(&key, (uint8_t)list);
	buffer_add_u64le(&key, XXH64(lower.p, lower.n, 0));
	buffer_add(&key, bytes_sub(name, 0, LIST_NAME_MAX));
	if (name.n > LIST_NAME_MAX)
		buffer_add_u64le(&key, XXH64(name.p, name.n, 0));
	buffer_fini(&lower);
	return arena_adopt(a, &key);
}

static void set_list_entry(struct kv_txn *t, struct bytes key, struct bytes value, bool exists)
{
	if (!kv_has_failed(t))
		(void)(exists ? kv_put(t, TABLE_DELETED, key, value) : kv_del(t, TABLE_DELETED, key));
}

struct location_count {
	uint64_t users, mailboxes;
	struct bytes location;
};

static struct location_count decode_location_count(struct bytes value)
{
	struct location_count count = { 0 };
	struct cursor c = cursor_of(value);

	if (cursor_u64le(&c, &count.users) && cursor_u64le(&c, &count.mailboxes))
		count.location = cursor_rest(&c);
	return count;
}

static void count_location(struct kv_txn *t, struct arena *a, struct bytes name, struct bytes location, bool adds)
{
	const struct bytes key = list_entry_key(a, LIST_OF_LOCATIONS, BYTES_NONE, location);
	const uint64_t users = names_is_user_root(name);
	struct bytes stored = BYTES_NONE;
	struct location_count count;
	struct buffer value = { 0 };

	if (!kv_has_failed(t))
		(void)kv_get(t, TABLE_DELETED, key, &stored);
	count = decode_location_count(stored);
	buffer_add_u64le(&value, adds ? count.users + users : count.users - users);
	buffer_add_u64le(&value, adds ? count.mailboxes + 1 : count.mailboxes - 1);
	buffer_add(&value, location);
	set_list_entry(t, key, arena_adopt(a, &value), adds || count.mailboxes > 1);
}

static bool is_misplaced(struct bytes name)
{
	const size_t mark = bytes_find(name, '!');
	size_t offset;
	const struct bytes owner = names_owner_level(name, &offset);

	if (!names_is_user_root(name))
		return false;
	for (const char *c = "@\"\\%*/"; *c != '\0'; c++) {
		if (bytes_find(owner, (uint8_t)*c) < owner.n)
			return true;
	}
	return mark < name.n && !bytes_is_ascii(bytes_sub(name, 0, mark));
}

void list_index_change(struct kv_txn *t, struct bytes name, const struct record *record, bool adds)
{
	struct arena a = { 0 };
	struct bytes acl, who;
	acl_rights_t rights;
	size_t offset;

	if (record->state == RECORD_NONE)
		return;
	name = arena_copy(&a, name);
	acl = record->state == RECORD_ACTIVE ? arena_copy(&a, record->acl) : BYTES_NONE;
	count_location(t, &a, name, record->location, adds);
	if (record->state == RECORD_ACTIVE && names_owner_level(name, &offset).n == 0)
		set_list_entry(t, list_entry_key(&a, LIST_OF_SHARED, BYTES_NONE, name), name, adds);
	if (record->state == RECORD_ACTIVE && is_misplaced(name))
		set_list_entry(t, list_entry_key(&a, LIST_OF_MISPLACED, BYTES_NONE, name), name, adds);
	while (acl_next(&acl, &who, &rights)) {
		const struct bytes group = bytes_from(who, bytes_find(who, ':') + 1);

		if (acl_is_group(who))
			set_list_entry(t, list_entry_key(&a, LIST_OF_GROUP, group, name), name, adds);
	}
	arena_fini(&a);
}

static void each_list_value(struct kv_txn *t, enum list_entry list, struct bytes group, struct bytes from,
                            list_index_fn *fn, void *arg)
{
	struct arena a = { 0 };
	const struct bytes first = list_entry_key(&a, list, group, from), head = bytes_sub(first, 0, LIST_KEY_HEAD);
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, TABLE_DELETED, first, &key, &value);

	for (bool has = c != NULL; has && bytes_starts(key, head) && fn(arg, value);)
		has = kv_next(c, &key, &value);
	kv_cursor_end(&c);
	arena_fini(&a);
}

void list_index_each_shared(struct kv_txn *t, struct bytes from, list_index_fn *fn, void *arg)
{
	each_list_value(t, LIST_OF_SHARED, BYTES_NONE, from, fn, arg);
}

void list_index_each_misplaced(struct kv_txn *t, struct bytes from, list_index_fn *fn, void *arg)
{
	each_list_value(t, LIST_OF_MISPLACED, BYTES_NONE, from, fn, arg);
}

void list_index_each_naming(struct kv_txn *t, struct bytes group, struct bytes from, list_index_fn *fn, void *arg)
{
	each_list_value(t, LIST_OF_GROUP, group, from, fn, arg);
}

static bool write_location_count(void *to, struct bytes value)
{
	const struct location_count count = decode_location_count(value);

	buffer_addf(to, "%" PRIu64 " %" PRIu64 " %.*s\n", count.users, count.mailboxes, BYTES_FMT(count.location));
	return true;
}

void list_index_write_locations(struct kv_txn *t, struct buffer *to)
{
	each_list_value(t, LIST_OF_LOCATIONS, BYTES_NONE, BYTES_NONE, write_location_count, to);
}
