/* What readers have seen: on master and follower, from a checkpoint, after salvage, and at a format level at which
 * nobody could read it. */
#include "store_lib.h"

#include "names.h"
#include "salvage_file.h"
#include "store_salvage.h"

static const struct bytes bob = { (const uint8_t *)"bob", 3 }, ann = { (const uint8_t *)"ann", 3 };

static struct intent mark(mailbox_id_t mailbox, uint32_t first, uint32_t last, struct bytes reader, bool is_seen)
{
	static struct uid_range r;

	r = (struct uid_range){ first, last };
	return (struct intent){ .op = INTENT_STORE,
		                .store = { .mailbox = mailbox,
		                           .uids = &r,
		                           .uid_count = 1,
		                           .how = is_seen ? INTENT_FLAGS_ADD : INTENT_FLAGS_TAKE,
		                           .flags = IMAP_FLAG_SEEN,
		                           .reader = reader } };
}

static void do_in(struct store *s, epoch_t number, struct intent in)
{
	struct arena a = { 0 };

	assert_int_equal(run_in(s, number, in, &a).result, STORE_OK);
	arena_fini(&a);
}

/* How many messages of NAME are unseen to USER; each of them, too. */
static uint32_t unseen_to(struct store *s, const char *name, const char *user)
{
	struct fault why;
	struct names names = { .sep = '.', .user = bytes_of(user) };
	struct store_view *v = store_view_open(s, &why);
	struct view_messages it;
	struct message msg;
	struct mailbox m;
	uint32_t count = 0;

	store_view_as(v, &names);
	assert_int_equal(store_view_mailbox(v, bytes_of(name), &m, &why), STORE_OK);
	store_view_messages(v, m.id, 1, &it);
	while (view_messages_next(&it, &msg))
		count += (msg.flags & IMAP_FLAG_SEEN) == 0;
	view_messages_end(&it);
	store_view_close(&v);
	assert_int_equal(m.unseen, count);
	return count;
}

/* user.fred, which others may read, with COUNT unseen messages. */
static void fill(struct store *s, uint32_t count)
{
	struct arena a = { 0 };
	struct intent in = create("user.fred");

	in.create.acl = BYTES_LIT("fred\tlrs\tbob\tlrs\tann\tlrs\t");
	do_in(s, 1, in);
	while (count > 0) {
		uint32_t some = count > 100 ? 100 : count;

		(void)place(s, "user.fred", some,
		            "the body of a message, which is one byte shorter for each that comes after it"
		            ", so that it has to have at least a hundred bytes",
		            0, 0);
		count -= some;
	}
	arena_fini(&a);
}

static void level(struct store *s)
{
	do_in(s, 1, (struct intent){ .op = INTENT_LEVEL, .level = { 2 } });
}

static void seen_is_common_until_every_member_knows_readers(void **state)
{
	struct store *s = must_open("seen-level");

	(void)state;
	fill(s, 10);
	do_in(s, 1, mark(1, 1, 3, bob, true));
	assert_int_equal(unseen_to(s, "user.fred", "fred"), 7);
	assert_int_equal(unseen_to(s, "user.fred", "ann"), 7);
	level(s);
	/* From here on each goes his own way, from there. */
	do_in(s, 1, mark(1, 3, 4, BYTES_NONE, true));
	do_in(s, 1, mark(1, 1, 1, BYTES_NONE, false));
	do_in(s, 1, mark(1, 5, 9, bob, true));
	assert_int_equal(unseen_to(s, "user.fred", "fred"), 7);
	assert_int_equal(unseen_to(s, "user.fred", "ann"), 7);
	assert_int_equal(unseen_to(s, "user.fred", "bob"), 2);
	(void)place(s, "user.fred", 2, "more", 0, 0);
	assert_int_equal(unseen_to(s, "user.fred", "ann"), 9);
	store_close(&s);
	assert_int_equal(verify("seen-level"), 0);
}

/* Over many blocks, with runs that begin and end anywhere, and messages that go. */
static void followers_and_checkpoints_have_the_same(void **state)
{
	struct store *m = must_open("seen-m"), *f = must_open("seen-f");
	struct store_options o = options("seen-m");
	char *one, *two;

	(void)state;
	srand(7);
	fill(m, 1200);
	level(m);
	for (int i = 0; i < 200; i++) {
		uint32_t first = 1 + (uint32_t)rand() % 1200;
		const struct bytes who[] = { bob, ann, BYTES_NONE };
		const struct uid_range gone = { first, first + (uint32_t)rand() % 9 };

		do_in(m, 1,
		      mark(1, first, first + (uint32_t)(rand() % 3 == 0 ? rand() % 600 : 0), who[rand() % 3],
		           rand() % 4 > 0));
		if (i % 10 == 0)
			do_in(m, 1,
			      (struct intent){ .op = INTENT_EXPUNGE,
			                       .expunge = { .mailbox = 1, .uids = &gone, .uid_count = 1 } });
		if (i == 100)
			checkpoint(m);
	}
	copy_entries(m, f);
	one = dump(m);
	two = dump(f);
	assert_non_null(strstr(one, "reader user=bob seen="));
	assert_string_equal(one, two);
	free(two);
	(void)unseen_to(m, "user.fred", "bob");
	(void)unseen_to(m, "user.fred", "ann");
	store_close(&m);
	store_close(&f);
	assert_int_equal(verify("seen-m"), 0);
	o.rebuilds = true;
	m = store_open(&o, &(struct fault){ 0 });
	assert_non_null(m);
	copy_entries(m, m); /* the last entry: no other said that it is committed */
	two = dump(m);
	assert_string_equal(one, two);
	free(one);
	free(two);
	do_in(m, 1, (struct intent){ .op = INTENT_DELETE, .delete.name = BYTES_LIT("user.fred") });
	one = dump(m);
	assert_null(strstr(one, "reader"));
	free(one);
	store_close(&m);
	assert_int_equal(verify("seen-m"), 0);
}

static void reader_is_renamed_and_forgotten(void **state)
{
	struct store *s = must_open("seen-user");

	(void)state;
	fill(s, 5);
	level(s);
	do_in(s, 1, mark(1, 1, 2, bob, true));
	do_in(s, 1, mark(1, 1, 3, ann, true));
	do_in(s, 1, (struct intent){ .op = INTENT_USER, .user = { .from = bob, .to = BYTES_LIT("bo") } });
	assert_int_equal(unseen_to(s, "user.fred", "bo"), 3);
	assert_int_equal(unseen_to(s, "user.fred", "bob"), 5);
	do_in(s, 1, (struct intent){ .op = INTENT_USER, .user = { .from = ann } });
	assert_int_equal(unseen_to(s, "user.fred", "ann"), 5);
	assert_int_equal(unseen_to(s, "user.fred", "bo"), 3);
	store_close(&s);
	assert_int_equal(verify("seen-user"), 0);
}

static void merge(struct store *from, struct store *to)
{
	struct fault why;
	size_t count;
	struct salvage_name *names = salvage_names(store_salvage_dir(from), ".items", &count, &why);
	struct salvage_file *f = salvage_file_open(store_salvage_dir(from), names[0], &why);

	assert_non_null(f);
	for (size_t i = 0; i < salvage_file_count(f); i++) {
		struct arena a = { 0 };
		struct salvage_item item;

		assert_true(salvage_file_item(f, i, &a, &item, &why));
		assert_int_equal(run_in(to, 2,
		                        (struct intent){ .op = INTENT_SALVAGE, .salvage = { &item, false, false } }, &a)
		                         .salvage,
		                 SALVAGE_MERGED);
		arena_fini(&a);
	}
	salvage_file_close(&f);
	free(names);
}

/* What only a lost master knew comes to what the next one has. */
static void what_a_lost_master_alone_knew_comes_back(void **state)
{
	struct store *m = must_open("seen-old"), *f = must_open("seen-new");
	struct fault why;
	lsn_t common;

	(void)state;
	fill(m, 6);
	level(m);
	do_in(m, 1, mark(1, 1, 2, bob, true));
	copy_entries(m, f);
	common = store_last_lsn(m);
	do_in(m, 1, mark(1, 2, 2, bob, false));
	do_in(m, 1, mark(1, 5, 6, bob, true));
	do_in(m, 1, mark(1, 4, 4, ann, true));
	do_in(f, 2, (struct intent){ .op = INTENT_EPOCH, .epoch = { 2, BYTES_LIT("f"), BYTES_LIT("f"), 0 } });
	do_in(f, 2, mark(1, 3, 3, bob, true));
	assert_int_equal(store_save_after(m, common, &why), STORE_OK);
	merge(m, f);
	assert_int_equal(unseen_to(f, "user.fred", "bob"), 2); /* 2 and 4 */
	assert_int_equal(unseen_to(f, "user.fred", "ann"), 5);
	assert_int_equal(unseen_to(f, "user.fred", "fred"), 6);
	store_close(&m);
	store_close(&f);
	assert_int_equal(verify("seen-new"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(seen_is_common_until_every_member_knows_readers),
		cmocka_unit_test(followers_and_checkpoints_have_the_same),
		cmocka_unit_test(reader_is_renamed_and_forgotten),
		cmocka_unit_test(what_a_lost_master_alone_knew_comes_back),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
