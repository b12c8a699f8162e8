/* A partition's index of grants: a walk in a user's scope meets only the names that concern him. */
#include "store_lib.h"

#include "checkpoint_file.h"
#include "grants.h"
#include "index.h"
#include "index_tables.h"
#include "names.h"
#include "store_index.h"
#include "store_set.h"

static bool is_in_group(void *arg, struct bytes group, struct bytes user)
{
	(void)arg;
	return bytes_equal_str(group, "staff") && bytes_equal_str(user, "fred");
}

/* The names that a walk in USER's scope meets, each with a blank behind it. */
static void expect_in_view(struct store_view *v, const char *user, const char *want)
{
	static const struct acl_groups groups = { .has = is_in_group };
	static const struct names_source source = { .groups = &groups };
	const struct names names = { .user = bytes_of(user), .virt = true, .source = &source };
	struct buffer met = { 0 };
	struct arena a = { 0 };
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	store_view_names(v, BYTES_NONE, &it);
	it.scope = store_view_scope(v, &names, &a);
	while (view_names_next(&it, &name, &id))
		buffer_addf(&met, "%.*s ", BYTES_FMT(name));
	view_names_end(&it);
	store_view_close(&v);
	buffer_add_u8(&met, '\0');
	assert_string_equal((const char *)met.p, want);
	buffer_fini(&met);
	arena_fini(&a);
}

static void expect(struct store *s, const char *user, const char *want)
{
	struct fault why;

	expect_in_view(store_view_open(s, &why), user, want);
}

static void must_run(struct store *s, struct intent in)
{
	struct arena a = { 0 };

	assert_int_equal(run(s, in, &a).result, STORE_OK);
	arena_fini(&a);
}

static void make(struct store *s, const char *name, const char *acl)
{
	struct intent in = create(name);

	in.create.acl = bytes_of(acl);
	must_run(s, in);
}

static struct store *open_filled(const char *name)
{
	struct store *s = must_open(name);

	make(s, "news", "anyone\tlr\t");
	make(s, "secret", "fred\tr\t-fred\tl\tgroup:board\tl\t");
	make(s, "team", "group:staff\tl\t");
	make(s, "user.bob", "bob\tlr\t");
	make(s, "user.bob.shared", "bob\tlr\tFred\tl\t");
	make(s, "user.fred", "");
	make(s, "user.fred.Sent", "fred\tlr\t");
	make(s, "user.freddy", "freddy\tlr\t");
	return s;
}

#define FREDS "news team user.bob.shared user.fred user.fred.Sent "

static void a_walk_follows_creation_renaming_and_deletion(void **state)
{
	struct store *s = open_filled("life"), *replica = must_open("replica");
	const struct rename_pair pairs[] = { { BYTES_LIT("user.bob.shared"), BYTES_LIT("user.bob.x") },
		                             { BYTES_LIT("user.fred.Sent"), BYTES_LIT("user.bob.y") } };

	(void)state;
	expect(s, "fred", FREDS);
	expect(s, "eve", "news ");
	must_run(s, (struct intent){ .op = INTENT_RENAME, .rename = { .pairs = pairs, .count = 2 } });
	must_run(s, (struct intent){ .op = INTENT_DELETE, .delete.name = BYTES_LIT("news") });
	make(s, "news", "");
	make(s, "user.bob.shared", "");
	copy_entries(s, replica);
	expect(s, "fred", "team user.bob.x user.bob.y user.fred ");
	expect(replica, "fred", "team user.bob.x user.bob.y user.fred ");
	store_close(&s);
	store_close(&replica);
}

static void the_partitions_of_a_set_are_merged(void **state)
{
	struct store_set set = { .count = 2, .stores = { must_open("first"), open_filled("second") } };
	struct fault why;

	(void)state;
	make(set.stores[0], "other", "");
	make(set.stores[0], "plans", "group:staff\tl\t");
	expect_in_view(store_set_view(&set, &why), "fred", "news plans team user.bob.shared user.fred user.fred.Sent ");
	store_close(&set.stores[0]);
	store_close(&set.stores[1]);
}

static bool is_no_grant(void *arg, size_t table, struct bytes key, struct bytes value, struct fault *why)
{
	(void)arg;
	(void)value;
	return table != T_META || key.p[0] != '+' || fault_set(why, FAULT_OPERATOR, "has a grant");
}

static void a_checkpoint_has_no_grants_and_they_are_rebuilt(void **state)
{
	struct store *s = open_filled("checkpoint");
	const struct store_options o = options("checkpoint");
	struct checkpoint_reader reader = { .record = is_no_grant };
	char *dir = must_printf("%s/journal", o.dir);
	struct fault why;

	(void)state;
	checkpoint(s);
	assert_true(checkpoint_file_read(dir, store_last_lsn(s), &reader, &why));
	checkpoint_reader_fini(&reader);
	make(s, "z", "fred\tl\t");
	store_close(&s);
	assert_true(store_distrust_index(o.dir, &why));
	s = must_open("checkpoint");
	assert_int_equal(store_apply_committed(s, store_last_lsn(s), NULL, &why), STORE_OK);
	expect(s, "fred", FREDS "z ");
	store_close(&s);
	free(dir);
}

static void what_an_earlier_version_has_left_is_rebuilt(void **state)
{
	struct store *s = open_filled("earlier");
	char *dir = must_printf("%s/index", options("earlier").dir);
	struct fault why;
	struct kv_txn *t;
	struct kv *kv;

	(void)state;
	store_close(&s);
	kv = kv_open(dir, 64u << 20, store_tables, T_COUNT, false, false, &why);
	t = kv_write(kv, &why);
	assert_int_equal(index_put_meta(t, "+\x01", 2), KV_OK);
	assert_int_equal(kv_del(t, T_META, BYTES_LIT("+group:staff\tteam")), KV_OK);
	assert_int_equal(kv_put(t, T_META, BYTES_LIT("+fred\tsecret"), BYTES_LIT("")), KV_OK);
	assert_true(kv_commit(&t, &why));
	kv_close(&kv);
	s = must_open("earlier");
	expect(s, "fred", FREDS);
	store_close(&s);
	free(dir);
}

static void an_acl_whose_keys_would_be_huge_is_proposed_to_anyone(void **state)
{
	struct store *s = must_open("huge");
	char *name = must_printf("%0400d", 1), *want = must_printf("%s ", name);
	struct buffer acl = { 0 };

	(void)state;
	for (int i = 0; i < 200; i++)
		buffer_addf(&acl, "u%d\tl\t", i);
	buffer_add_u8(&acl, '\0');
	make(s, name, (const char *)acl.p);
	expect(s, "u199", want);
	expect(s, "eve", want);
	must_run(s, (struct intent){ .op = INTENT_DELETE, .delete.name = bytes_of(name) });
	make(s, name, "");
	expect(s, "u0", "");
	store_close(&s);
	buffer_fini(&acl);
	free(name);
	free(want);
}

static void add_random_group(struct buffer *to, unsigned *seed)
{
	for (int i = rand_r(seed) % 4; i >= 0; i--)
		buffer_add_u8(to, (uint8_t) "aAbB_1"[rand_r(seed) % 6]);
}

static bool is_own_group(void *own, struct bytes group, struct bytes user)
{
	return bytes_equal_nocase(group, buffer_bytes(own));
}

static bool list_own_group(void *own, struct bytes user, struct buffer *to)
{
	buffer_addf(to, "%.*s\t", BYTES_FMT(buffer_bytes(own)));
	return true;
}

static bool describe_range(void *to, bool are_grants, struct bytes low, struct bytes high)
{
	buffer_add(to, low);
	return true;
}

static const char *describe_scope(struct kv_txn *t, const struct acl_groups *groups, struct arena *a)
{
	const struct names names = { .user = BYTES_LIT("fred"), .source = &(struct names_source){ .groups = groups } };
	struct grants_scope *scope = grants_scope_new(&names, a);
	struct buffer text = { 0 };

	grants_scope_add_groups(scope, t, T_META);
	(void)grants_scope_each_range(scope, describe_range, &text);
	return arena_adopt_str(a, &text);
}

static void listed_groups_are_found_in_every_spelling(void **state)
{
	struct fault why;
	struct kv *kv = kv_open_temporary("test", 16u << 20, store_tables, T_COUNT, &why);
	struct kv_txn *t = kv_write(kv, &why);
	unsigned seed = 1;

	for (int i = 0; i < 1000; i++) {
		struct buffer acl = { 0 }, own = { 0 };
		const struct acl_groups asked = { .has = is_own_group, .arg = &own };
		const struct acl_groups listed = { .has = is_own_group, .list = list_own_group, .arg = &own };
		struct arena a = { 0 };

		buffer_add_str(&acl, "group:");
		add_random_group(&acl, &seed);
		buffer_add_str(&acl, "\tl\t");
		assert_int_equal(grants_add(t, T_META, BYTES_LIT("news"), arena_adopt(&a, &acl)), KV_OK);
		add_random_group(&own, &seed);
		assert_string_equal(describe_scope(t, &listed, &a), describe_scope(t, &asked, &a));
		buffer_fini(&own);
		arena_fini(&a);
	}
	kv_end(&t);
	kv_close(&kv);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_walk_follows_creation_renaming_and_deletion),
		cmocka_unit_test(the_partitions_of_a_set_are_merged),
		cmocka_unit_test(a_checkpoint_has_no_grants_and_they_are_rebuilt),
		cmocka_unit_test(what_an_earlier_version_has_left_is_rebuilt),
		cmocka_unit_test(an_acl_whose_keys_would_be_huge_is_proposed_to_anyone),
		cmocka_unit_test(listed_groups_are_found_in_every_spelling),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
