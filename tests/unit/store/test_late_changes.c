/* test_late_changes.c - a move carries a change to seen state or metadata, even if it is the only one since the
 * mailbox was copied. */
#include "store_lib.h"

#include "entry.h"
#include "index.h"
#include "index_tables.h"
#include "parcel.h"

#define INBOX "user.fred"
#define INBOX_ID 1 /* in both stores */

static void must_run(struct store *s, struct intent in)
{
	struct arena a = { 0 };

	assert_int_equal(run(s, in, &a).result, STORE_OK);
	arena_fini(&a);
}

static struct store *open_new_store(void)
{
	static unsigned count;
	char name[16];
	struct store *s;

	(void)snprintf(name, sizeof(name), "%u", count++);
	s = must_open(name);
	must_run(s, (struct intent){ .op = INTENT_LEVEL, .level = { STORE_FORMAT_LEVEL } });
	return s;
}

static struct intent arrive(enum arrive_how how, struct bytes parcel)
{
	return (struct intent){ .op = INTENT_ARRIVE,
		                .arrive = { how, BYTES_LIT(INBOX), parcel, BYTES_LIT("default"), 50, 0 } };
}

static void copy_changes(struct store *from, struct store *to, bool is_frozen)
{
	const struct parcel_tree tree = { BYTES_LIT(INBOX), BYTES_LIT("fred"), BYTES_LIT("old"), STORE_FORMAT_LEVEL,
		                          0 };
	struct buffer position = { 0 }, parcel = { 0 };
	struct fault why;
	struct store_view *v = store_view_open(to, &why);
	struct parcel_source *source;
	enum parcel_next next;

	assert_int_equal(parcel_position(v, &tree, &position, &why), STORE_OK);
	store_view_close(&v);
	source = parcel_source_new(&tree, buffer_bytes(&position), is_frozen, &why);
	v = store_view_open(from, &why);
	while ((next = parcel_source_next(source, v, &parcel, &why)) == PARCEL_READ) {
		must_run(to, arrive(ARRIVE_PARCEL, buffer_bytes(&parcel)));
		buffer_clear(&parcel);
	}
	assert_int_not_equal(next, PARCEL_FAILED);
	store_view_close(&v);
	parcel_source_free(&source);
	buffer_fini(&position);
	buffer_fini(&parcel);
}

/* Of the inbox's rows in TABLE. */
static uint64_t checksum(struct store *s, size_t table)
{
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	uint8_t id[8];
	struct bytes prefix = bytes_make(id, key_u64(id, INBOX_ID)), key, value;
	struct kv_cursor *c = kv_seek(store_view_txn(v), table, prefix, &key, &value);
	uint64_t sum = 0;

	for (bool has = c != NULL; has && bytes_starts(key, prefix); has = kv_next(c, &key, &value))
		sum += entry_hash(key) ^ entry_hash(value);
	kv_cursor_end(&c);
	store_view_close(&v);
	return sum;
}

static void check_move(size_t table, struct intent early, struct intent late)
{
	struct store *from = open_new_store(), *to = open_new_store();
	struct intent shared = create(INBOX);
	uint64_t before;

	shared.create.acl = BYTES_LIT("fred\tlrs\tbob\tlrs\tann\tlrs\t");
	must_run(from, shared);
	assert_int_equal(place(from, INBOX, 2, "unseen", 0, 0).result, STORE_OK);
	must_run(from, early);
	copy_changes(from, to, false);
	before = checksum(from, table);
	must_run(from, late);
	assert_int_not_equal(checksum(from, table), before);
	copy_changes(from, to, true);
	must_run(to, arrive(ARRIVE_SETTLE, BYTES_NONE));
	assert_int_equal(checksum(to, table), checksum(from, table));
	store_close(&from);
	store_close(&to);
}

static struct intent mark_seen(const char *reader, const struct uid_range *uids, bool is_seen)
{
	return (struct intent){ .op = INTENT_STORE,
		                .store = { .mailbox = INBOX_ID,
		                           .uids = uids,
		                           .uid_count = 1,
		                           .how = is_seen ? INTENT_FLAGS_ADD : INTENT_FLAGS_TAKE,
		                           .flags = IMAP_FLAG_SEEN,
		                           .reader = bytes_of(reader) } };
}

static void seen_state_of_other_users_arrives(void **state)
{
	const struct uid_range first = { 1, 1 }, second = { 2, 2 };
	const struct intent early = mark_seen("bob", &first, true);

	(void)state;
	check_move(T_SEEN, early, mark_seen("bob", &second, true));
	check_move(T_SEEN, early, mark_seen("bob", &first, false));
	check_move(T_SEEN, early, mark_seen("ann", &first, true));
}

static struct intent set_metadata(const struct attribute_change *change)
{
	return (struct intent){ .op = INTENT_ATTRIBUTE,
		                .attribute = { .name = BYTES_LIT(INBOX), .changes = { .at = change, .count = 1 } } };
}

static void metadata_arrives(void **state)
{
	const struct bytes user = BYTES_LIT("fred"), name = BYTES_LIT("/comment");
	const struct attribute_change old = { .user = user, .name = name, .value = BYTES_LIT("old"), .is_set = true };
	const struct attribute_change new = { .user = user, .name = name, .value = BYTES_LIT("new"), .is_set = true };
	const struct attribute_change removed = { .user = user, .name = name };

	(void)state;
	check_move(T_ATTRIBUTE, set_metadata(&old), set_metadata(&new));
	check_move(T_ATTRIBUTE, set_metadata(&old), set_metadata(&removed));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(seen_state_of_other_users_arrives),
		cmocka_unit_test(metadata_arrives),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
