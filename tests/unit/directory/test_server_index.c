/* The index of servers agrees with the records after any changes, also while it is being built. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "location.h"
#include "record_codec.h"
#include "record_tables.h"
#include "server_index.h"

#define MAP_SIZE (256u << 20)
#define USERS 400
#define FOLDERS 12

static const char *const servers[] = { "a", "b", "c" };
static char dir[64];

static struct kv *open_store(void)
{
	struct fault why;
	struct kv *kv = record_store_open(dir, MAP_SIZE, false, &why);

	assert_non_null(kv);
	return kv;
}

static int remove_store(void **state)
{
	char path[96];

	(void)state;
	(void)snprintf(path, sizeof(path), "%s/data.mdb", dir);
	(void)unlink(path);
	(void)snprintf(path, sizeof(path), "%s/lock.mdb", dir);
	(void)unlink(path);
	return rmdir(dir);
}

static void commit(struct kv_txn **t)
{
	struct fault why;

	assert_true(kv_commit(t, &why));
}

/* Most folders are on the server of their user. Some users' names are too long for the keys of the index. */
static void change_some(struct kv *kv, size_t count, unsigned removals_in_ten)
{
	static const char *const locations[] = { "a!one", "b!one", "c!", "A!two" };
	struct kv_txn *t = kv_write(kv, NULL);

	for (size_t i = 0; i < count; i++) {
		const long user = random() % USERS;
		struct record record = { .state = random() % 8 == 0 ? RECORD_RESERVED : RECORD_ACTIVE };
		char name[RECORD_NAME_MAX + 1];

		(void)snprintf(name, sizeof(name), "user.%03ld%*s.%ld", user, user % 50 == 0 ? 495 : 0, "",
		               random() % FOLDERS);
		record.location = bytes_of(locations[(random() % 10 == 0 ? random() : user) % 4]);
		if (record.state == RECORD_ACTIVE)
			record.acl = bytes_of(servers[random() % 3]);
		if (random() % 10 < removals_in_ten)
			record = (struct record){ .state = RECORD_NONE };
		assert_int_equal(record_put(t, bytes_of(name), &record), KV_OK);
	}
	commit(&t);
}

/* Returns whether the index is complete. */
static bool build_some(struct kv *kv, size_t max)
{
	struct kv_txn *t = kv_write(kv, NULL);
	bool is_complete;

	assert_int_equal(server_index_build(t, max), KV_OK);
	is_complete = server_index_is_complete(t);
	commit(&t);
	return is_complete;
}

struct walk {
	struct list_digest digest;
	size_t count, runs, visited;
};

static struct walk walk(struct kv_txn *t, const char *server, struct bytes from, struct bytes end, bool uses_index)
{
	struct walk w = { 0 };
	struct record_cursor c;
	struct record r;
	struct bytes name;
	bool was_there = false;

	record_cursor_open(t, from, false, &c);
	while (record_cursor_get(&c, &name, &r) && (end.n == 0 || bytes_compare(name, end) < 0)) {
		const struct location at = location_of(r.location);
		const bool is_there = location_same_server(at.server, bytes_of(server));

		if (is_there)
			list_digest_add(&w.digest, list_digest_of(name, r.state == RECORD_ACTIVE, at.partition, r.acl));
		w.count += is_there;
		w.runs += is_there && !was_there;
		w.visited += name.n < 490;
		was_there = is_there;
		server_index_next(&c, uses_index ? bytes_of(server) : BYTES_NONE);
	}
	assert_true(record_cursor_close(&c));
	return w;
}

/* Returns their number. */
static size_t check_ranges(struct kv_txn *t, const char *server)
{
	struct buffer from = { 0 };
	size_t count = 0;

	do {
		struct buffer page = { 0 };
		struct digest_range range;
		struct cursor c;

		assert_true(server_index_write_ranges(t, bytes_of(server), buffer_bytes(&from), 2, &page));
		for (c = cursor_of(buffer_bytes(&page)); !cursor_at_end(&c); count++) {
			struct walk w;

			assert_true(digest_range_read(&c, &range));
			w = walk(t, server, buffer_bytes(&from), range.end, false);
			assert_memory_equal(&w.digest, &range.digest, sizeof(w.digest));
			assert_in_range(w.count, 0, 512 + FOLDERS);
			buffer_clear(&from);
			buffer_add(&from, range.end);
		}
		buffer_fini(&page);
	} while (from.n > 0);
	buffer_fini(&from);
	return count;
}

/* Returns the number of ranges. */
static size_t check_index(struct kv *kv)
{
	struct kv_txn *t = kv_read(kv, NULL);
	size_t ranges = 0;

	for (size_t i = 0; i < 3; i++) {
		const struct walk all = walk(t, servers[i], BYTES_NONE, BYTES_NONE, false);
		const struct walk indexed = walk(t, servers[i], BYTES_NONE, BYTES_NONE, true);
		struct list_digest digest;

		assert_memory_equal(&indexed.digest, &all.digest, sizeof(digest));
		if (!server_index_is_complete(t))
			continue;
		assert_in_range(indexed.visited, 0, all.count + all.runs + 1 + USERS / 50);
		assert_true(server_index_digest(t, bytes_of(servers[i]), &digest));
		assert_memory_equal(&digest, &all.digest, sizeof(digest));
		ranges += check_ranges(t, servers[i]);
	}
	kv_end(&t);
	return ranges;
}

static size_t count_entries(struct kv *kv)
{
	struct kv_txn *t = kv_read(kv, NULL);
	const size_t count = kv_count(t, TABLE_DELETED);

	kv_end(&t);
	return count;
}

static void it_follows_all_changes(void **state)
{
	struct kv *kv = open_store();
	size_t empty;

	(void)state;
	assert_true(build_some(kv, 1));
	empty = count_entries(kv);
	for (int i = 0; i < 20; i++) {
		change_some(kv, 700, 1);
		(void)check_index(kv);
	}
	assert_true(check_index(kv) > 8);
	for (int i = 0; i < 20; i++) {
		change_some(kv, 4000, 10);
		(void)check_index(kv);
	}
	assert_int_equal(count_entries(kv), empty);
	kv_close(&kv);
}

static void it_is_built_between_changes_and_restarts(void **state)
{
	struct kv *kv = open_store();
	size_t steps = 0;

	(void)state;
	change_some(kv, 6000, 0);
	for (; !build_some(kv, 97); steps++) {
		change_some(kv, 200, 2);
		(void)check_index(kv);
		kv_close(&kv);
		kv = open_store();
	}
	assert_in_range(steps, 20, 60);
	assert_true(check_index(kv) > 8);
	kv_close(&kv);
}

static void write_as_released(void)
{
	static const char *const tables[] = { "mailbox", "deleted", "deleted-order", "server", "seen" };
	struct kv *kv = kv_open(dir, MAP_SIZE, tables, 5, false, false, NULL);
	struct kv_txn *t = kv_write(kv, NULL);
	struct buffer value = { 0 };

	record_encode(&value, &(struct record){ RECORD_ACTIVE, BYTES_LIT("b!one"), BYTES_NONE });
	assert_int_equal(kv_put(t, 0, BYTES_LIT("user.004.x"), buffer_bytes(&value)), KV_OK);
	commit(&t);
	buffer_fini(&value);
	kv_close(&kv);
}

static void a_write_of_a_released_version_is_noticed(void **state)
{
	struct kv *kv = open_store();

	(void)state;
	assert_true(build_some(kv, 1));
	change_some(kv, 6000, 0);
	kv_close(&kv);
	kv = open_store();
	assert_true(check_index(kv) > 0);
	kv_close(&kv);
	write_as_released();
	kv = open_store();
	assert_int_equal(check_index(kv), 0);
	change_some(kv, 1, 0);
	assert_int_equal(check_index(kv), 0);
	while (!build_some(kv, 300)) {
		change_some(kv, 100, 2);
		(void)check_index(kv);
	}
	assert_true(check_index(kv) > 8);
	kv_close(&kv);
}

static void a_tree_excludes_names_that_only_begin_alike(void **state)
{
	static const char *const names[] = { "a", "a b", "a-b.c", "a.b", "a.c.d", "a/", "ab", "b-b" };
	static const char *const trees[][2] = { { "a", "a,a.b,a.c.d," }, { "a.c", "a.c.d," }, { "b", "" } };
	struct kv *kv = open_store();
	struct kv_txn *t = kv_write(kv, NULL);
	struct record record = { RECORD_ACTIVE, BYTES_LIT("a!one"), BYTES_NONE };

	(void)state;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		assert_int_equal(record_put(t, bytes_of(names[i]), &record), KV_OK);
	for (size_t i = 0; i < 3; i++) {
		struct buffer found = { 0 };
		struct record_cursor c;
		struct bytes name;

		record_cursor_open(t, bytes_of(trees[i][0]), false, &c);
		for (; record_cursor_get_in_tree(&c, bytes_of(trees[i][0]), &name, &record); record_cursor_next(&c))
			buffer_addf(&found, "%.*s,", BYTES_FMT(name));
		assert_true(record_cursor_close(&c));
		assert_true(bytes_equal_str(buffer_bytes(&found), trees[i][1]));
		buffer_fini(&found);
	}
	kv_end(&t);
	kv_close(&kv);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(it_follows_all_changes, remove_store),
		cmocka_unit_test_teardown(it_is_built_between_changes_and_restarts, remove_store),
		cmocka_unit_test_teardown(a_write_of_a_released_version_is_noticed, remove_store),
		cmocka_unit_test_teardown(a_tree_excludes_names_that_only_begin_alike, remove_store),
	};

	(void)snprintf(dir, sizeof(dir), "/tmp/roost-unit-server-index-%d", (int)getpid());
	return cmocka_run_group_tests(tests, NULL, NULL);
}
