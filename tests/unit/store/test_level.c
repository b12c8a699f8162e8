/* The format level: journaled once, and from then on in the index, in checkpoints and copies, and with who follows. */
#include "store_lib.h"

#include "entry.h"
#include "index.h"
#include "store.h"
#include "store_core.h"
#include "store_transfer.h"

static enum store_result raise_to(struct store *s, uint64_t level)
{
	struct arena a = { 0 };
	enum store_result result = run(s, (struct intent){ .op = INTENT_LEVEL, .level = { level } }, &a).result;

	arena_fini(&a);
	return result;
}

static void level_is_journaled_and_stays(void **state)
{
	struct store *m = must_open("level-m"), *f = must_open("level-f");
	struct store_options o = options("level-m");

	(void)state;
	assert_int_equal(store_format_level(m), 0);
	some_life(m, 1);
	assert_int_equal(raise_to(m, STORE_FORMAT_LEVEL + 1), STORE_BAD);
	assert_int_equal(store_format_level(m), 0);
	assert_int_equal(raise_to(m, 1), STORE_OK);
	assert_int_equal(store_format_level(m), 1);
	assert_int_equal(raise_to(m, 1), STORE_BAD);
	assert_int_equal(store_format_level(f), 0);
	copy_entries(m, f);
	assert_int_equal(store_format_level(f), 1);
	store_close(&f);
	f = must_open("level-f");
	assert_int_equal(store_format_level(f), 1);
	checkpoint(m);
	store_close(&m);
	/* The index is made from the checkpoint, which says it, too. */
	o.rebuilds = true;
	m = store_open(&o, &(struct fault){ 0 });
	assert_non_null(m);
	assert_int_equal(store_format_level(m), 1);
	store_close(&m);
	store_close(&f);
	assert_int_equal(verify("level-m"), 0);
}

static void uncommitted_level_counts_for_nothing(void **state)
{
	struct store *s = must_open("level-u");
	struct intent in = { .op = INTENT_LEVEL, .level = { 1 } };
	struct arena a = { 0 };
	struct intent_answer out;
	struct fault why;

	(void)state;
	assert_int_equal(run(s, create("user.fred"), &a).result, STORE_OK);
	assert_int_equal(store_reserve_space(s, 4096, INTENT_GROWS, &why), STORE_OK);
	assert_int_equal(store_turn_begin(s, epoch, &why), STORE_OK);
	store_turn_add(s, &in, &a, &out);
	assert_int_equal(out.result, STORE_OK);
	assert_int_equal(store_format_level(s), 0);
	store_turn_abort(s);
	assert_int_equal(run(s, create("user.fred.a"), &a).result, STORE_OK);
	assert_int_equal(store_format_level(s), 0);
	/* Rolled back it is gone, too. */
	assert_int_equal(raise_to(s, 1), STORE_OK);
	assert_int_equal(store_roll_back(s, store_last_lsn(s) - 1, &why), STORE_OK);
	assert_int_equal(store_format_level(s), 0);
	arena_fini(&a);
	store_close(&s);
}

static struct mailbox mailbox_of(struct store *s, const char *name)
{
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	struct mailbox m;

	assert_int_equal(store_view_mailbox(v, bytes_of(name), &m, &why), STORE_OK);
	store_view_close(&v);
	return m;
}

static void term_after(struct store *s, uint32_t skipped)
{
	struct arena a = { 0 };
	const struct intent_epoch in = { epoch, BYTES_LIT("m"), BYTES_LIT("m f"), skipped };

	assert_int_equal(run(s, (struct intent){ .op = INTENT_EPOCH, .epoch = in }, &a).result, STORE_OK);
	arena_fini(&a);
}

static void numbers_are_left_out_of_every_mailbox_that_is_there(void **state)
{
	struct store *m = must_open("skip-m"), *f = must_open("skip-f");
	struct arena a = { 0 };
	struct mailbox before, after;
	struct intent_answer old, new;
	char *one, *two;
	uint32_t uid;

	(void)state;
	old = run(m, create("user.fred"), &a);
	(void)run(m, create("user.mary"), &a);
	assert_int_equal(append(m, "user.fred", "one", "", &uid), STORE_OK);
	term_after(m, 1000); /* at level 0 nobody could read it */
	assert_int_equal(mailbox_of(m, "user.fred").uidnext, 2);
	assert_int_equal(raise_to(m, 1), STORE_OK);
	before = mailbox_of(m, "user.fred");
	term_after(m, 1000);
	after = mailbox_of(m, "user.fred");
	assert_int_equal(after.uidnext, before.uidnext + 1000);
	assert_int_equal(after.highestmodseq, before.highestmodseq + 1000);
	assert_int_equal(after.resync_modseq, after.highestmodseq - 1);
	assert_int_equal(append(m, "user.fred", "two", "", &uid), STORE_OK);
	assert_int_equal(uid, 1002);
	/* Once for each time, whether or not the mailbox changed in between; and it is remembered up to where a client
	 * may be astray. */
	term_after(m, 1000);
	assert_int_equal(mailbox_of(m, "user.fred").uidnext, 2003);
	assert_int_equal(mailbox_of(m, "user.mary").uidnext, 2001);
	assert_int_equal(append(m, "user.fred", "three", "", &uid), STORE_OK);
	after = mailbox_of(m, "user.fred");
	assert_int_equal(after.resync_modseq, after.highestmodseq - 2);
	/* What is made now has no past. */
	new = run(m, create("user.new"), &a);
	assert_int_equal(append(m, "user.new", "one", "", &uid), STORE_OK);
	assert_int_equal(uid, 1);
	assert_int_equal(mailbox_of(m, "user.new").resync_modseq, 0);
	assert_true(new.mailbox > old.mailbox + 2000 && new.uidvalidity > old.uidvalidity + 2000);
	copy_entries(m, f);
	one = dump(m);
	two = dump(f);
	assert_string_equal(one, two);
	free(one);
	free(two);
	arena_fini(&a);
	store_close(&m);
	store_close(&f);
	assert_int_equal(verify("skip-m"), 0);
	assert_int_equal(verify("skip-f"), 0);
}

/* After a loss of power all of its journal may have to be applied, the entry that raises the level, too. */
static void numbers_are_left_out_by_a_member_that_has_applied_nothing(void **state)
{
	struct store *m = must_open("late-m"), *f = must_open("late-f");
	struct arena a = { 0 };
	uint32_t uid;

	(void)state;
	(void)run(m, create("user.fred"), &a);
	assert_int_equal(raise_to(m, 1), STORE_OK);
	assert_int_equal(append(m, "user.fred", "one", "", &uid), STORE_OK);
	follow_entries(m, f);
	assert_int_equal(store_applied_lsn(f), 0);
	term_after(f, 500);
	assert_int_equal(append(f, "user.fred", "two", "", &uid), STORE_OK);
	assert_int_equal(uid, 502);
	arena_fini(&a);
	store_close(&m);
	store_close(&f);
}

/* A clock that was once far ahead may have used them up. */
static void a_term_begins_though_no_uidvalidities_are_left(void **state)
{
	struct store *s = must_open("skip-all");
	struct arena a = { 0 };

	(void)state;
	(void)run(s, create("user.fred"), &a);
	assert_int_equal(raise_to(s, 1), STORE_OK);
	term_after(s, 1u << 31);
	term_after(s, 1u << 31);
	assert_int_equal(run(s, create("user.mary"), &a).result, STORE_LIMIT);
	arena_fini(&a);
	store_close(&s);
	assert_int_equal(verify("skip-all"), 0);
}

/* As a later version would write it. */
static void what_is_newer_is_refused_by_its_name(void **state)
{
	struct entry e = { .type = ENTRY_LEVEL, .lsn = 1, .epoch = 1, .level = STORE_FORMAT_LEVEL + 1 };
	struct store *s = must_open("level-n");
	struct store_options o = options("level-n");
	struct buffer b = { 0 };
	struct fault why;
	struct kv_txn *t;
	char said[80];

	(void)state;
	(void)snprintf(said, sizeof(said), "needs format level %d, this program reads up to %d", STORE_FORMAT_LEVEL + 1,
	               STORE_FORMAT_LEVEL);
	entry_write(&b, &e);
	assert_int_equal(store_follow_append(s, buffer_bytes(&b), &why), STORE_FOLLOW_CORRUPT);
	assert_non_null(strstr(why.what, said));
	buffer_fini(&b);
	t = kv_write(s->kv, &why);
	assert_int_equal(index_put_meta(t, "level", STORE_FORMAT_LEVEL + 1), KV_OK);
	assert_true(kv_commit(&t, &why));
	store_close(&s);
	assert_null(store_open(&o, &why));
	assert_non_null(strstr(why.what, said));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(level_is_journaled_and_stays),
		cmocka_unit_test(uncommitted_level_counts_for_nothing),
		cmocka_unit_test(what_is_newer_is_refused_by_its_name),
		cmocka_unit_test(numbers_are_left_out_of_every_mailbox_that_is_there),
		cmocka_unit_test(numbers_are_left_out_by_a_member_that_has_applied_nothing),
		cmocka_unit_test(a_term_begins_though_no_uidvalidities_are_left),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
