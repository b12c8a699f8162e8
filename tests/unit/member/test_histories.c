/* Ids of terms in the store and between members, and the configuration that follows a held record. */
#include "store_lib.h"

#include "history.h"
#include "record_codec.h"
#include "store.h"
#include "store_core.h"
#include "store_term.h"

static void begin_term(struct store *s, epoch_t number)
{
	const struct intent in = { .op = INTENT_EPOCH, .epoch = { number, BYTES_LIT("a"), BYTES_LIT("a"), 0 } };
	struct arena a = { 0 };

	assert_int_equal(run_in(s, number, in, &a).result, STORE_OK);
	arena_fini(&a);
}

static struct store *open_with_ids(const char *name)
{
	const struct intent level = { .op = INTENT_LEVEL, .level = { STORE_LEVEL_TERM_IDS } };
	struct store *s = must_open(name);
	struct arena a = { 0 };

	begin_term(s, 1);
	assert_int_equal(run_in(s, 1, level, &a).result, STORE_OK);
	arena_fini(&a);
	begin_term(s, 2);
	return s;
}

static void ids_differ_and_survive_a_checkpoint(void **state)
{
	struct store *a = open_with_ids("a"), *b = open_with_ids("b");
	uint64_t second = store_term_id(a, 2), third;
	struct store_options o = options("a");
	struct fault why;

	(void)state;
	assert_int_equal(store_term_id(a, 1), 0);
	assert_true(second != 0 && second != store_term_id(b, 2));
	assert_int_equal(store_common_lsn(a, b), 2);
	assert_true(store_has_term_without(a, 2, "b"));
	assert_false(store_has_term_without(a, 2, "a") || store_has_term_without(a, 3, "b"));
	checkpoint(a);
	begin_term(a, 3);
	third = store_term_id(a, 3);
	store_close(&a);
	o.rebuilds = true;
	a = store_open(&o, &why);
	assert_non_null(a);
	assert_int_equal(store_term_id(a, 2), second);
	assert_int_equal(store_term_id(a, 3), third);
	store_close(&a);
	store_close(&b);
}

static void a_truncated_term_is_forgotten(void **state)
{
	struct store *master = open_with_ids("master"), *s = must_open("follower");
	struct store_term term;
	struct fault why;

	(void)state;
	for (lsn_t lsn = 1; lsn <= 3; lsn++) {
		struct buffer raw = { 0 };
		struct bytes head, body;

		assert_true(journal_find(&master->journal, lsn, &head, &body, &why));
		buffer_add(&raw, head);
		assert_int_equal(store_follow_append(s, buffer_bytes(&raw), &why), STORE_FOLLOW_OK);
		buffer_fini(&raw);
	}
	assert_true(store_flush_begin(s));
	store_flush_run(s);
	assert_true(store_flush_done(s, &why));
	assert_int_equal(store_term_id(s, 2), store_term_id(master, 2));
	assert_int_equal(store_truncate_after(s, 2, &why), STORE_OK);
	assert_true(store_term(s, &term) && term.epoch == 1);
	assert_int_equal(store_term_id(s, 2), 0);
	store_close(&s);
	store_close(&master);
}

static void forks_are_distinguished_from_failovers(void **state)
{
	static const struct history follower = { 2, { { 2, 1, 7 }, { 4, 11, 8 } } };
	static const struct {
		struct history_row term;
		uint64_t applied;
		bool has_forked;
	} rows[] = {
		{ { 4, 11, 9 }, 10, true },  { { 2 + HISTORY_GAP, 11, 9 }, 10, true },
		{ { 3, 11, 9 }, 15, true },  { { 3, 11, 9 }, 10, false },
		{ { 5, 11, 9 }, 10, false }, { { 5, 11, 9 }, 15, false },
	};
	static struct history master = { 2, { { 2, 1, 7 } } };

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		master.rows[1] = rows[i].term;
		assert_int_equal(history_common(&master, 20, &follower, 15), 10);
		assert_int_equal(history_has_forked(&master, &follower, 10, rows[i].applied), rows[i].has_forked);
	}
}

static struct term_claim alone(const char *member, uint64_t number, bool is_serving)
{
	return (struct term_claim){
		.member = bytes_of(member),
		.last = { .epoch = number, .master = bytes_of(member), .in_sync = bytes_of(member) },
		.is_serving = is_serving,
		.members = 2
	};
}

static void a_held_record_waits_for_the_newest(void **state)
{
	const struct term now = { .epoch = 3, .master = BYTES_LIT("b"), .in_sync = BYTES_LIT("b"), .held_epoch = 5 };
	const struct term_claim claims[] = { alone("b", 3, true), alone("a", 5, false) }, serving = alone("a", 5, true);
	struct buffer stored = { 0 };
	struct term next;

	(void)state;
	assert_non_null(term_refusal(&now, now.master, 3, now.master, now.in_sync));
	assert_false(term_first(&now, &claims[0], 1, &next));
	assert_false(term_first(&now, &claims[1], 1, &next));
	assert_true(term_first(&now, claims, 2, &next));
	assert_true(next.epoch == 5 + HISTORY_GAP && bytes_equal_str(next.master, "a"));
	assert_true(term_first(&now, &serving, 1, &next));
	assert_int_equal(next.epoch, 6);
	term_encode(&stored, &now);
	assert_true(term_decode(buffer_bytes(&stored), &next) && next.held_epoch == 5 && next.partitions.n == 0);
	buffer_fini(&stored);
}

static void a_restarted_master_continues_alone_unless_it_is_incomplete(void **state)
{
	const struct term last = { .epoch = 4, .master = BYTES_LIT("a"), .in_sync = BYTES_LIT("a b") }, none = { 0 };
	struct term_claim claims[] = {
		{ .member = BYTES_LIT("a"), .last = last, .is_complete = true, .members = 2 },
		{ .member = BYTES_LIT("b"), .last = last, .is_complete = true, .members = 2 },
	};
	struct term next;

	(void)state;
	assert_true(term_first(&none, claims, 2, &next) && bytes_equal_str(next.in_sync, "a"));
	claims[0].is_serving = true;
	assert_true(term_first(&none, claims, 2, &next) && bytes_equal_str(next.in_sync, "a b"));
	claims[0].is_serving = claims[0].is_complete = false;
	assert_true(term_first(&none, claims, 2, &next) && bytes_equal_str(next.in_sync, "a b"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_restarted_master_continues_alone_unless_it_is_incomplete),
		cmocka_unit_test(ids_differ_and_survive_a_checkpoint),
		cmocka_unit_test(a_truncated_term_is_forgotten),
		cmocka_unit_test(forks_are_distinguished_from_failovers),
		cmocka_unit_test(a_held_record_waits_for_the_newest),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
