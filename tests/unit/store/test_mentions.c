/* After random changes, each search of view_find.h has the result of a scan of all records. */
#include "store_lib.h"

#include "import_records.h"
#include "index_attribute.h"
#include "index_grants.h"
#include "index_mentions.h"
#include "index_tables.h"
#include "names.h"
#include "store_view_private.h"
#include "view_find.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define PICK(array) bytes_of((array)[below(COUNT(array))])
#define MAILBOXES 12

static const char *const users[] = {
	"al", "Al", "al.x", "alice", "al@d.org", "anyone", REMAINS_USER ":a:1", REMAINS_USER ":b:2"
};
static const char *const roots[] = { "user.al",    "user.Al",       "user.al^x",      "user.al-b",
	                             "user.alice", "d.org!user.al", "user.al.b!news", "news" };
static const char *const folders[] = { "", ".a", ".c.d", ".#h" }, *const mailboxids[] = { "", "", "M3-1-other",
	                                                                                  "from-cyrus" };

static unsigned seed;
static struct arena arena;

static uint32_t below(size_t limit)
{
	return (uint32_t)((size_t)rand_r(&seed) % limit);
}

static struct bytes random_name(void)
{
	const struct bytes root = PICK(roots), folder = PICK(folders);

	if (below(4) == 0)
		return bytes_of(arena_printf(&arena, "DELETED.%s%s.%08X", root.p, folder.p, below(4) * STALE_BEFORE));
	return bytes_of(arena_printf(&arena, "%s%s", root.p, folder.p));
}

static struct bytes random_acl(void)
{
	struct buffer acl = { 0 };

	for (uint32_t i = below(60) == 0 ? MENTION_MAX_ACL_ENTRIES : 0; i > 0; i--)
		buffer_add_str(&acl, "crowd\tr\t");
	for (uint32_t i = below(4); i > 0; i--) {
		buffer_add_str(&acl, below(3) == 0 ? "-" : "");
		buffer_addf(&acl, "%s\tr\t", PICK(users).p);
	}
	return arena_adopt(&arena, &acl);
}

static enum kv_result change_mailbox(struct kv_txn *t, mailbox_id_t id)
{
	struct mailbox old, m = { .id = id, .name = random_name() };
	mailbox_id_t holder;

	m.acl = random_acl();
	m.object_id = PICK(mailboxids);
	if (index_name(t, m.name, &holder) == KV_OK)
		return KV_OK;
	if (index_mailbox(t, id, &old) == KV_OK) {
		m.name = below(2) == 0 ? m.name : arena_copy(&arena, old.name);
		m.acl = below(2) == 0 ? m.acl : arena_copy(&arena, old.acl);
		assert_int_equal(index_del_name(t, arena_copy(&arena, old.name)), KV_OK);
		if (below(4) == 0)
			return index_del_mailbox(t, id);
	}
	assert_int_equal(index_put_name(t, m.name, id), KV_OK);
	return index_put_mailbox(t, &m);
}

static enum kv_result change_something(struct kv_txn *t)
{
	const mailbox_id_t id = 1 + below(MAILBOXES);
	const struct bytes user = PICK(users), other = PICK(users), name = random_name();
	const uint32_t uid = below(3);
	const bool is_set = below(3) > 0;

	switch (below(9)) {
	case 0:
		return index_subscribe(t, user, name, is_set);
	case 1:
		return index_put_attribute(t, id - 1, &(struct attribute){ id > 1 ? uid : 0, user, other, name },
		                           is_set);
	case 2:
		return index_put_attribute(t, 0, &(struct attribute){ 0, BYTES_LIT(IMPORT_NAME_OF "x"), user, name },
		                           is_set);
	case 3:
		return index_put_attribute(t, 0, &(struct attribute){ 0, BYTES_LIT(IMPORT_READERS_OF "x"), user, name },
		                           is_set);
	case 4:
		return index_set_seen(t, id, user, &(struct uid_range){ 1, 1 + uid * SEEN_BLOCK }, 1, is_set, 5);
	case 5:
		assert_int_equal(index_rename_reader(t, user, is_set ? other : BYTES_NONE), KV_OK);
		return bytes_equal(user, other) || !index_is_reader(t, user) ? KV_OK : KV_FAILED;
	case 6:
		return is_set ? index_drop_seen(t, id) : index_drop_attributes(t, id);
	default:
		return change_mailbox(t, id);
	}
}

static bool has_mailbox(struct found_mailboxes found, mailbox_id_t id)
{
	while (found.count > 0 && found.ids[found.count - 1] != id)
		found.count--;
	return found.count > 0;
}

static void compare_mailboxes(struct store_view *v, struct bytes user, struct bytes root)
{
	const struct found_mailboxes with_rights = store_view_find_rights(v, NULL, user, &arena);
	struct view_names all, tree;
	struct bytes name, who;
	mailbox_id_t id, in_tree;
	acl_rights_t rights;
	struct mailbox m;

	store_view_tree(v, root, &tree);
	for (store_view_names(v, BYTES_NONE, &all); view_names_next(&all, &name, &id);) {
		struct buffer mailboxid = { 0 };

		if (names_is_in_tree(name, root))
			assert_true(view_names_next(&tree, &name, &in_tree) && in_tree == id);
		assert_int_equal(index_mailbox(v->txn, id, &m), KV_OK);
		while (acl_next(&m.acl, &who, &rights)) {
			if (bytes_equal_nocase(bytes_from(who, who.p[0] == '-'), user))
				assert_true(has_mailbox(with_rights, id));
		}
		assert_int_equal(has_mailbox(store_view_find_homes(v, BYTES_LIT("#h"), &arena), id),
		                 bytes_ends(name, BYTES_LIT(".#h")) && names_is_user_root(names_above(name)));
		mailbox_object_id(&m, BYTES_LIT("here"), &mailboxid);
		assert_true(has_mailbox(store_view_find_mailboxid(v, arena_adopt(&arena, &mailboxid), &arena), id));
	}
	assert_false(view_names_next(&tree, &name, &in_tree));
	view_names_end(&all);
	view_names_end(&tree);
}

static void compare_deleted(struct store_view *v, int64_t before)
{
	mailbox_id_t ids[MAILBOXES], id;
	int64_t time, found_oldest, oldest = INT64_MAX;
	const struct found_mailboxes found = { ids, store_view_find_deleted(v, before, ids, MAILBOXES, &found_oldest) };
	struct view_names all;
	struct bytes name;

	for (store_view_names(v, BYTES_NONE, &all); view_names_next(&all, &name, &id);) {
		if (!names_is_deleted(name, NULL, &time))
			time = INT64_MAX;
		assert_int_equal(has_mailbox(found, id), time < before);
		oldest = time < oldest ? time : oldest;
	}
	view_names_end(&all);
	assert_int_equal(found_oldest, oldest);
	assert_int_equal(store_view_stale_copies(v, &id, 1), oldest == 0);
}

static void compare_subscriptions(struct store_view *v, struct bytes user, struct bytes root)
{
	struct view_everyone all = { .view = v };
	struct bytes who, name, found;
	struct view_found it;

	store_view_find_subscriptions(v, user, root, &arena, &it);
	while (view_everyone_subscription(&all, &who, &name)) {
		if (bytes_equal(who, user) || names_is_in_tree(name, root))
			assert_true(view_found_subscription(&it, &who, &found) && found.p == name.p);
	}
	assert_false(view_found_subscription(&it, &who, &found));
}

static bool reaches_attribute(struct view_found *candidates, const struct attribute *wanted)
{
	struct attribute of;
	mailbox_id_t id;

	while (view_found_attribute(candidates, &id, &of)) {
		if (of.name.p == wanted->name.p)
			return true;
	}
	return false;
}

/* Returns whether USER has any. */
static bool compare_attributes(struct store_view *v, struct bytes user, struct bytes root)
{
	struct view_everyone all = { .view = v };
	struct view_found own, notes;
	struct attribute of, found;
	mailbox_id_t id;
	bool has = false;

	store_view_find_attributes(v, user, &arena, &own);
	store_view_find_import_notes(v, user, root, &arena, &notes);
	while (view_everyone_attribute(&all, &id, &of)) {
		(void)names_is_deleted(of.value, &of.value, NULL);
		has = has || bytes_equal(of.user, user);
		if (bytes_equal(of.user, user))
			assert_true(view_found_attribute(&own, &id, &found) && found.name.p == of.name.p);
		if ((bytes_equal_str(of.user, IMPORT_READERS_OF "x") && bytes_equal(of.name, user)) ||
		    (bytes_equal_str(of.user, IMPORT_NAME_OF "x") && names_is_in_tree(of.value, root)))
			assert_true(reaches_attribute(&notes, &of));
	}
	assert_false(view_found_attribute(&own, &id, &found));
	view_found_end(&notes);
	return has;
}

static bool compare_readers(struct store_view *v, struct bytes user)
{
	struct index_scan scan;
	struct seen_record r;
	bool is_reader = false;

	for (scan_begin(v->txn, T_SEEN, BYTES_NONE, 0, &scan); index_next_seen(&scan, &r);)
		is_reader = is_reader || bytes_equal(r.user, user);
	assert_int_equal(store_view_is_reader(v, user), is_reader);
	return is_reader;
}

static void compare_searches(struct kv_txn *t)
{
	struct store_view v = { .txn = t };
	const struct bytes user = PICK(users), root = PICK(roots);
	const bool is_reader = compare_readers(&v, user), has_attributes = compare_attributes(&v, user, root);
	size_t count;

	compare_mailboxes(&v, user, root);
	compare_deleted(&v, (int64_t)below(5) * STALE_BEFORE);
	compare_subscriptions(&v, user, root);
	assert_true(index_mentions_are_right(t));
	if (user.p[0] == '-') {
		(void)store_view_find_remains(&v, bytes_sub(user, sizeof(REMAINS_USER), 1), &arena, &count);
		assert_int_equal(count, is_reader || has_attributes);
	}
}

/* In the second round the keys are incomplete, as after an earlier version. The third has rebuilt them. */
static void searches_find_what_a_scan_finds(void **state)
{
	for (unsigned first_seed = 1; first_seed <= 4; first_seed++) {
		struct fault why;
		struct kv *kv = kv_open_temporary("test", 16u << 20, store_tables, T_COUNT, &why);

		seed = first_seed;
		for (int round = 0; round < 3; round++) {
			struct kv_txn *t = kv_write(kv, &why);

			if (round == 1) {
				assert_int_equal(index_del_prefix(t, T_META, BYTES_LIT("+"), false), KV_OK);
				assert_false(index_mentions_are_right(t));
				assert_int_equal(index_put_meta(t, "applied", 9), KV_OK);
			}
			assert_int_equal(index_grants_are_complete(t), round != 1);
			for (int step = 0; step < (round == 1 ? 50 : 300); step++) {
				assert_int_equal(change_something(t), KV_OK);
				compare_searches(t);
				arena_fini(&arena);
			}
			assert_true(kv_commit(&t, &why) && index_grants_complete(kv, &why));
		}
		kv_close(&kv);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(searches_find_what_a_scan_finds) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
