/* Backups that are broken off: what was there stays good, and the next run brings it up. */
#include "store_lib.h"

#include <limits.h>

#include "backup_base.h"
#include "backup_lib.h"
#include "crash_lib.h"
#include "log.h"
#include "partition_files.h"
#include "restore_marker.h"
#include "store.h"
#include "store_core.h"

static char *backup_dir(void)
{
	static char dir[128];

	(void)snprintf(dir, sizeof(dir), "%s/backup", base);
	return dir;
}

static void back_up(void *arg)
{
	struct store_options o = options(arg);
	struct fault why;

	if (!backup_partition(&o, backup_dir(), stdout, &why) && strstr(why.what, "space") == NULL) {
		(void)fprintf(stderr, "%s\n", why.what);
		_exit(1);
	}
}

static uint64_t problems(void)
{
	uint64_t n = 99;
	struct fault why;

	return store_backup_verify(backup_dir(), stdout, &n, &why) ? n : 99;
}

static void must_be_as(const char *name, lsn_t lsn, const char *want)
{
	struct store_options o = options(name);
	struct fault why;
	struct store *s;
	char *is;

	if (!restore_partition(&o, backup_dir(), lsn, true, stdout, &why))
		fail_msg("%s", why.what);
	assert_int_equal(verify(name), 0);
	s = must_open(name);
	is = dump(s);
	assert_string_equal(is, want);
	free(is);
	store_close(&s);
}

static void backup_that_is_killed_or_finds_no_room_harms_nothing(void **state)
{
	struct store *s = must_open("of");
	lsn_t first, second;
	bool is_named = false;
	char *a, *b;
	int n;

	(void)state;
	log_set_level(LOG_ERROR);
	some_life(s, 31);
	first = store_last_lsn(s);
	a = dump(s);
	store_close(&s);
	for (n = 1; crashes_at(n, back_up, (void *)"of"); n += 5) {
		uint64_t found = problems();

		/* A base has its name only when it is whole, and then keeps it. */
		assert_true(found == 0 || (found == 99 && !is_named));
		is_named = found == 0;
	}
	assert_true(n > 40);
	assert_int_equal(problems(), 0);
	s = must_open("of");
	some_life(s, 32);
	second = store_last_lsn(s);
	b = dump(s);
	store_close(&s);
	for (n = 1; n < 60; n += 9) {
		crash_left = n;
		fault_errno_set = ENOSPC;
		back_up((void *)"of");
		crash_left = -1;
		fault_errno_set = 0;
		assert_int_equal(problems(), 0);
	}
	for (n = 1; crashes_at(n, back_up, (void *)"of"); n += 9)
		assert_int_equal(problems(), 0);
	back_up((void *)"of");
	assert_int_equal(problems(), 0);
	must_be_as("first", first, a);
	must_be_as("second", second, b);
	must_be_as("newest", 0, b);
	free(a);
	free(b);
}

/* Two partitions, which both get the one backup. */
static bool restore_both(struct fault *why)
{
	char dirs[2][128];
	struct store_options o[2];
	struct restore_part parts[2];
	const struct restore_request r = { .server = "north", .out = stdout };

	for (size_t i = 0; i < 2; i++) {
		o[i] = options("half");
		(void)snprintf(dirs[i], sizeof(dirs[i]), "%s/half%zu", base, i);
		o[i].dir = dirs[i];
		parts[i] = (struct restore_part){ &o[i], i == 0 ? "default" : "second", i == 0, backup_dir(), 0 };
	}
	return store_restore(parts, 2, true, &r, why);
}

static void restore_both_or_exit(void *arg)
{
	struct fault why;

	(void)arg;
	if (!restore_both(&why))
		_exit(1);
}

/* Whether partition NAME is refused. If it is not, it must be empty or equal to WANT. */
static bool is_refused(const char *name, const char *want)
{
	struct store_options o = options(name);
	struct fault why;
	struct store *s;
	char *is;

	if (!restore_marker_check(o.dir, &why)) {
		assert_null(store_open(&o, &why));
		assert_non_null(strstr(why.what, "has not finished"));
		return true;
	}
	if (!store_has_journal(o.dir))
		return false;
	s = must_open(name);
	is = dump(s);
	assert_string_equal(is, want);
	free(is);
	store_close(&s);
	return false;
}

static void remove_partition(const char *name)
{
	struct fault why;

	assert_true(store_remove_tree(options(name).dir, 3, &why));
}

static void interrupted_restore_is_refused_until_it_is_run_again(void **state)
{
	struct store *of = must_open("of");
	char *want = dump(of);
	struct fault why;
	int calls, refusals = 0;

	(void)state;
	store_close(&of);
	crash_left = INT_MAX;
	assert_true(restore_both(&why));
	calls = INT_MAX - crash_left;
	crash_left = -1;
	assert_false(restore_both(&why));
	assert_non_null(strstr(why.what, "move it away"));
	/* Every step that writes or removes a marker, and a sample of those between. */
	for (int n = 1; n <= calls; n += n < 14 || n > calls - 10 ? 1 : (calls - 10 - n) / 3 + 1) {
		bool is_first_refused;

		remove_partition("half0");
		remove_partition("half1");
		if (n % 3 == 0) {
			crash_left = n;
			fault_errno_set = ENOSPC;
			(void)restore_both(&why);
			crash_left = -1;
			fault_errno_set = 0;
		} else {
			assert_true(crashes_at(n, restore_both_or_exit, NULL));
		}
		is_first_refused = is_refused("half0", want);
		assert_true(!is_refused("half1", want) || is_first_refused);
		refusals += is_first_refused;
		if (is_first_refused || !store_has_journal(options("half0").dir))
			assert_true(restore_both(&why));
		assert_true(store_has_journal(options("half0").dir) && !is_refused("half0", want));
		assert_true(store_has_journal(options("half1").dir) && !is_refused("half1", want));
	}
	assert_true(refusals > 15);
	free(want);
}

static void must_restore(const char *name, bool is_exact)
{
	struct store_options o = options(name);
	struct fault why;

	if (!restore_partition(&o, backup_dir(), 0, is_exact, stdout, &why))
		fail_msg("%s", why.what);
}

/* The first entry of a term, up to the sync; it is committed if IS_COMMITTED. */
static void term(struct store *s, uint64_t of, bool is_committed)
{
	const struct intent_epoch in = { of, BYTES_LIT("one"), BYTES_LIT("one two"), 0 };
	struct intent intent = { .op = INTENT_EPOCH, .epoch = in };
	struct intent_answer out;
	struct arena a = { 0 };
	struct fault why;

	assert_int_equal(store_reserve_space(s, intent_cost(&intent), INTENT_GROWS, &why), STORE_OK);
	assert_int_equal(store_turn_begin(s, of, &why), STORE_OK);
	store_turn_add(s, &intent, &a, &out);
	assert_int_equal(out.result, STORE_OK);
	flush(s);
	if (is_committed)
		assert_int_equal(store_turn_commit(s, store_last_lsn(s), NULL, &why), STORE_OK);
	else
		store_turn_abort(s);
	arena_fini(&a);
}

/* The lowest and the highest UIDVALIDITY of all mailboxes. */
static void span(struct store *s, uint32_t *low_r, uint32_t *high_r)
{
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	*low_r = UINT32_MAX;
	*high_r = 0;
	store_view_names(v, BYTES_NONE, &it);
	while (view_names_next(&it, &name, &id)) {
		struct mailbox m;

		assert_int_equal(store_view_mailbox_by_id(v, id, &m, &why), STORE_OK);
		*low_r = m.uidvalidity < *low_r ? m.uidvalidity : *low_r;
		*high_r = m.uidvalidity > *high_r ? m.uidvalidity : *high_r;
	}
	view_names_end(&it);
	store_view_close(&v);
	assert_true(*high_r > 0);
}

static void must_not_change(struct store *s, uint32_t low, uint32_t high)
{
	uint32_t l, h;

	span(s, &l, &h);
	assert_int_equal(l, low);
	assert_int_equal(h, high);
}

static void first_term_after_a_restore_renews_every_uidvalidity_on_all_members(void **state)
{
	struct store *of = must_open("of"), *s, *follower;
	struct arena a = { 0 };
	char *was, *is;
	uint32_t before, low, high;

	(void)state;
	was = dump(of);
	must_restore("reigns", false);
	must_restore("follows", true);
	/* What clients of the lost members saw after the backup. */
	for (int i = 0; i < 20; i++) {
		char name[32];

		(void)snprintf(name, sizeof(name), "user.fred.new%d", i);
		(void)run(of, create(name), &a);
	}
	arena_fini(&a);
	span(of, &low, &before);
	store_close(&of);
	s = must_open("reigns");
	is = dump(s);
	assert_string_equal(is, was);
	free(is);
	term(s, 2, true);
	span(s, &low, &high);
	assert_true(low > before);
	term(s, 3, true);
	must_not_change(s, low, high);
	follower = must_open("follows");
	copy_entries(s, follower);
	free(was);
	was = dump(s);
	is = dump(follower);
	assert_string_equal(is, was);
	free(is);
	free(was);
	/* The follower's own term changes nothing, nor does a later one of who was restored. */
	term(follower, 4, true);
	must_not_change(follower, low, high);
	store_close(&s);
	store_close(&follower);
	assert_int_equal(verify("reigns"), 0);
	s = must_open("reigns");
	term(s, 5, true);
	must_not_change(s, low, high);
	store_close(&s);
}

/* Restores the backup as NAME, lets the counter of UIDVALIDITYs be COUNTER, and begins term NUMBER. */
static void restore_with_counter(const char *name, uint32_t counter, uint64_t number, uint32_t *low_r, uint32_t *high_r)
{
	struct intent ahead = create("user.fred.ahead");
	struct arena a = { 0 };
	struct fault why;
	struct store *s;

	must_restore(name, true);
	s = must_open(name);
	ahead.create.uidvalidity_above = counter;
	assert_int_equal(run(s, ahead, &a).result, STORE_OK);
	assert_true(store_take_for_restored(s, &why));
	term(s, number, true);
	span(s, low_r, high_r);
	assert_int_equal(run(s, create("user.fred.later"), &a).result, STORE_OK);
	arena_fini(&a);
	store_close(&s);
}

/* The counter is far ahead of the clock, so the time of a restore makes no difference. */
static void restores_of_one_backup_give_different_uidvalidities(void **state)
{
	const uint32_t counter = 4000000000;
	uint32_t low[4], high[4];

	(void)state;
	restore_with_counter("once", counter, 2, &low[0], &high[0]);
	restore_with_counter("twice", counter, 2, &low[1], &high[1]);
	restore_with_counter("thrice", counter, 2, &low[2], &high[2]);
	restore_with_counter("later", counter, 3, &low[3], &high[3]);
	assert_true(low[0] != low[1] || low[1] != low[2]);
	for (size_t i = 0; i < 3; i++)
		assert_true(low[i] > counter && high[i] < low[3]);
}

static void restore_succeeds_after_a_wrong_clock_has_used_all_uidvalidities(void **state)
{
	uint32_t low, high;

	(void)state;
	restore_with_counter("used-up", UINT32_MAX - 10, 2, &low, &high);
	assert_true(low > 0 && high < 1100000000);
}

static void first_term_that_is_broken_off_renews_once(void **state)
{
	struct store *s;
	uint32_t before, low, high, again_low, again_high;
	struct fault why;

	(void)state;
	must_restore("broken", false);
	s = must_open("broken");
	span(s, &low, &before);
	/* Made durable, and nobody knows whether it was committed. */
	term(s, 2, false);
	must_not_change(s, low, before);
	store_close(&s);
	s = must_open("broken");
	term(s, 3, true);
	span(s, &low, &high);
	assert_true(low > before);
	store_close(&s);
	/* One that was cut off again has renewed nothing. */
	must_restore("cut", false);
	s = must_open("cut");
	term(s, 2, false);
	assert_int_equal(store_truncate_after(s, store_last_lsn(s) - 1, &why), STORE_OK);
	term(s, 3, true);
	span(s, &again_low, &again_high);
	assert_true(again_low > before);
	store_close(&s);
}

static void exact_restore_changes_no_uidvalidity(void **state)
{
	struct store *s;
	uint32_t low, high;

	(void)state;
	must_restore("exact", true);
	s = must_open("exact");
	span(s, &low, &high);
	term(s, 2, true);
	must_not_change(s, low, high);
	store_close(&s);
}

static char *output;

/* Bring DIR up to partition NAME; what it said is in output. */
static void back_up_to(const char *dir, const char *name)
{
	struct store_options o = options(name);
	char path[128];
	size_t n = 0;
	struct fault why;
	FILE *out;

	free(output);
	out = open_memstream(&output, &n);
	(void)snprintf(path, sizeof(path), "%s/%s", base, dir);
	if (!backup_partition(&o, path, out, &why))
		fail_msg("%s", why.what);
	(void)fclose(out);
}

static void must_refuse(const char *dir, const char *name, enum backup_state state, const char *text)
{
	struct store_options o = options(name);
	char path[128];
	struct fault why;

	(void)snprintf(path, sizeof(path), "%s/%s", base, dir);
	assert_false(backup_in_state(&o, path, state, stdout, &why));
	assert_non_null(strstr(why.what, text));
}

/* A new partition as the newest of DIR has it, or as of LSN. */
static struct store *must_have(const char *dir, const char *name, lsn_t lsn)
{
	struct store_options o = options(name);
	char path[128];
	struct fault why;

	(void)snprintf(path, sizeof(path), "%s/%s", base, dir);
	if (!restore_partition(&o, path, lsn, true, stdout, &why))
		fail_msg("%s", why.what);
	return must_open(name);
}

static void must_be(struct store **s, const char *want)
{
	char *is = dump(*s);

	assert_string_equal(is, want);
	free(is);
	store_close(s);
}

static void histories_that_part_are_not_mixed(void **state)
{
	struct store *s = must_open("line");
	char *first, *second, *other, *third;
	lsn_t middle, end;

	(void)state;
	some_life(s, 41);
	middle = store_last_lsn(s);
	first = dump(s);
	store_close(&s);
	back_up_to("early", "line");
	s = must_open("line");
	some_life(s, 42);
	end = store_last_lsn(s);
	second = dump(s);
	store_close(&s);
	back_up_to("late", "line");
	/* A partition that is only behind is refused, and takes nothing away. */
	s = must_have("early", "behind", 0);
	must_be(&s, first);
	must_refuse("late", "behind", BACKUP_STOPPED, "is behind the backup");
	s = must_have("late", "still", 0);
	must_be(&s, second);
	/* One that went another way under another epoch, and is not as far yet. */
	s = must_open("behind");
	term(s, 2, true);
	other = dump(s);
	assert_true(store_last_lsn(s) < end);
	store_close(&s);
	must_refuse("late", "behind", BACKUP_STALE, "not known to be newer");
	back_up_to("late", "behind");
	assert_non_null(strstr(output, "differs from full backup"));
	s = must_have("late", "after", 0);
	must_be(&s, other);
	back_up_to("late", "behind");
	assert_non_null(strstr(output, "nothing to add"));
	/* The old one comes back, which counts only if it is in sync. */
	must_refuse("late", "line", BACKUP_UNCONFIRMED, "not known to be newer");
	back_up_to("late", "line");
	s = must_have("late", "back", 0);
	must_be(&s, second);
	/* One of the same epoch, as with a new directory. */
	s = must_have("early", "same", middle);
	some_life(s, 43);
	third = dump(s);
	store_close(&s);
	back_up_to("late", "same");
	assert_non_null(strstr(output, "differs from full backup"));
	s = must_have("late", "sameagain", 0);
	must_be(&s, third);
	/* What was in common stays to be restored. */
	back_up_to("early", "same");
	back_up_to("early", "line");
	s = must_have("early", "common", middle);
	must_be(&s, first);
	free(first);
	free(second);
	free(other);
	free(third);
	free(output);
}

static void back_up_rewound(void *dir)
{
	back_up_to(dir, "rewound");
}

/* The entry that a restore of the whole backup in PATH ends with. */
static lsn_t newest_of_whole(const char *path)
{
	uint64_t found = 99;
	lsn_t lsn = 0, chosen;
	struct journal j;
	struct fault why;

	assert_true(store_backup_verify(path, stdout, &found, &why));
	assert_int_equal(found, 0);
	assert_true(backup_choose_base(path, &lsn, &chosen, &j, &why));
	journal_close(&j);
	return lsn;
}

static void make_terms(const char *name, const char *epochs)
{
	struct store *s = must_open(name);

	for (; *epochs != '\0'; epochs++)
		term(s, (uint64_t)(*epochs - '0'), true);
	store_close(&s);
}

/* The server was restored to entry 1 and has written entry 2; the backup ends with entry 3 of the old history. */
static void interrupted_change_of_history_leaves_a_whole_backup(void **state)
{
	char dir[32], path[128];

	(void)state;
	make_terms("start", "1");
	make_terms("long", "123");
	make_terms("rewound", "14");
	for (int has_common_base = 0; has_common_base < 2; has_common_base++) {
		bool has_crashed = true;
		int calls;

		for (calls = 1; has_crashed; calls++) {
			lsn_t meanwhile;

			(void)snprintf(dir, sizeof(dir), "change%d.%d", has_common_base, calls);
			(void)snprintf(path, sizeof(path), "%s/%s", base, dir);
			if (has_common_base)
				back_up_to(dir, "start");
			back_up_to(dir, "long");
			has_crashed = crashes_at(calls, back_up_rewound, dir);
			meanwhile = newest_of_whole(path);
			assert_true(meanwhile == 2 || (has_crashed && meanwhile == 3));
			back_up_to(dir, "rewound");
			assert_int_equal(newest_of_whole(path), 2);
		}
		assert_true(calls > 10);
	}
}

/* A partition that was just restored ends with one; a file system that compresses says that it takes less than its
 * size. */
static void nothing_is_written_behind_a_sparse_segment(void **state)
{
	struct store *s = must_have("early", "packed", 0);
	struct segment *last = s->journal.segments[s->journal.count - 1];

	(void)state;
	assert_true(last->is_sparse);
	last->used = SEGMENT_HEADER;
	assert_int_equal(append(s, "user.fred.0", "a message", "", NULL), STORE_OK);
	store_close(&s);
	assert_int_equal(verify("packed"), 0);
	s = must_open("packed");
	store_close(&s);
}

static void what_is_not_there_is_refused(void **state)
{
	struct store_options o = options("none");
	struct fault why;

	(void)state;
	assert_false(restore_partition(&o, backup_dir(), 1, false, stdout, &why));
	assert_non_null(strstr(why.what, "no full backup is that old"));
	assert_false(restore_partition(&o, backup_dir(), 1u << 30, false, stdout, &why));
	assert_non_null(strstr(why.what, "ends with entry"));
	assert_false(restore_partition(&o, "/nonexistent", 0, false, stdout, &why));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(backup_that_is_killed_or_finds_no_room_harms_nothing),
		cmocka_unit_test(interrupted_restore_is_refused_until_it_is_run_again),
		cmocka_unit_test(first_term_after_a_restore_renews_every_uidvalidity_on_all_members),
		cmocka_unit_test(restores_of_one_backup_give_different_uidvalidities),
		cmocka_unit_test(restore_succeeds_after_a_wrong_clock_has_used_all_uidvalidities),
		cmocka_unit_test(first_term_that_is_broken_off_renews_once),
		cmocka_unit_test(exact_restore_changes_no_uidvalidity),
		cmocka_unit_test(interrupted_change_of_history_leaves_a_whole_backup),
		cmocka_unit_test(histories_that_part_are_not_mixed),
		cmocka_unit_test(nothing_is_written_behind_a_sparse_segment),
		cmocka_unit_test(what_is_not_there_is_refused),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
