/* When a master may begin a turn behind others, and what the store shows meanwhile. */
#include "local_member.h"
#include "pipeline.h"
#include "store_lib.h"

#define MS UINT64_C(1000000)

static struct member_request requests[PIPELINE_TURNS + 1];

/* Add a turn with one request of BYTES, which is decided in WORK_NS and synced immediately. */
static void add(struct pipeline *l, lsn_t last, uint64_t bytes, uint64_t now_ns, uint64_t work_ns)
{
	struct member_request *r = &requests[l->count];
	struct list one;

	list_init(&one);
	r->cost = bytes;
	r->last = last;
	list_push(&one, &r->waiting);
	pipeline_add(l, &one, last, now_ns, now_ns + work_ns, false);
	pipeline_note_synced(l, now_ns + work_ns);
}

/* Returns the number of requests that are answered. */
static size_t commit(struct pipeline *l, lsn_t lsn, uint64_t now_ns)
{
	struct list answered;
	size_t count = 0;

	list_init(&answered);
	(void)pipeline_commit(l, lsn, now_ns, &answered);
	while (list_shift(&answered) != NULL)
		count++;
	return count;
}

static void wait_often(struct pipeline *l, uint64_t delay_ns, int times)
{
	while (times-- > 0) {
		add(l, 1, 100, MS, 0);
		assert_int_equal(commit(l, 1, MS + delay_ns), 1);
	}
}

static void a_near_replica_gets_one_turn_at_a_time(void **state)
{
	struct pipeline l = { 0 };

	(void)state;
	wait_often(&l, MS / 2, 100);
	wait_often(&l, 200 * MS, 1);
	wait_often(&l, MS / 2, 1);
	assert_int_equal(pipeline_next_ns(&l, 100), 0);
	add(&l, 1, 100, MS, 0);
	assert_int_equal(pipeline_next_ns(&l, 100), UINT64_MAX);

	/* It is busy for a while. */
	assert_int_equal(commit(&l, 1, 2 * MS), 1);
	wait_often(&l, 30 * MS, 10);
	add(&l, 1, 100, 300 * MS, 0);
	assert_false(pipeline_is_active(&l, 300 * MS));
	assert_int_equal(pipeline_next_ns(&l, 100), 502 * MS);
}

static void turns_are_spread_over_the_delay_and_limited(void **state)
{
	struct pipeline l = { 0 };

	(void)state;
	wait_often(&l, 24 * MS, 200);
	add(&l, 10, 100, 100 * MS, 0);
	assert_in_range(pipeline_next_ns(&l, 100), 102 * MS, 103 * MS);
	assert_int_equal(pipeline_next_ns(&l, TURN_BYTES), UINT64_MAX);
	add(&l, 20, 100, 103 * MS, 2 * MS);
	assert_int_equal(pipeline_next_ns(&l, 100), 109 * MS);
	while (l.count < PIPELINE_TURNS)
		add(&l, 20, 100, 110 * MS, 0);
	assert_int_equal(pipeline_next_ns(&l, 100), UINT64_MAX);
	assert_int_equal(commit(&l, 9, 124 * MS), 0);
	assert_int_equal(commit(&l, 19, 124 * MS), 1);
	assert_int_not_equal(pipeline_next_ns(&l, 100), UINT64_MAX);
	assert_int_equal(commit(&l, 20, 129 * MS), PIPELINE_TURNS - 1);
}

static void a_turn_is_committed_in_parts_unless_it_is_exclusive(void **state)
{
	(void)state;
	for (int is_exclusive = 0; is_exclusive < 2; is_exclusive++) {
		struct pipeline l = { 0 };
		struct list three;

		wait_often(&l, 20 * MS, 100);
		list_init(&three);
		for (size_t i = 0; i < 3; i++) {
			requests[i].last = 10 * (i + 1);
			list_push(&three, &requests[i].waiting);
		}
		pipeline_add(&l, &three, 30, MS, MS, is_exclusive);
		pipeline_note_synced(&l, MS);
		assert_int_equal(pipeline_next_ns(&l, 100) == UINT64_MAX, is_exclusive);
		assert_int_equal(pipeline_commit(&l, 25, 21 * MS, &three), is_exclusive ? 0 : 20);
		assert_int_equal(commit(&l, 30, 22 * MS), is_exclusive ? 3 : 1);
	}
}

static enum store_result decide(struct store *s, const char *name)
{
	struct intent in = create(name);
	struct intent_answer answer;
	struct arena a = { 0 };
	struct fault why;

	assert_int_equal(store_reserve_space(s, intent_cost(&in), INTENT_GROWS, &why), STORE_OK);
	assert_int_equal(store_turn_begin(s, epoch, &why), STORE_OK);
	store_turn_add(s, &in, &a, &answer);
	arena_fini(&a);
	return answer.result;
}

static bool is_visible(struct store *s, const char *name)
{
	struct mailbox m;
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	const bool is = store_view_mailbox(v, bytes_of(name), &m, &why) == STORE_OK;

	store_view_close(&v);
	return is;
}

static void a_turn_sees_the_turns_before_it_and_readers_do_not(void **state)
{
	struct store *s = must_open("pipelined");
	struct store_changes changes = { 0 };
	struct fault why;
	lsn_t first;

	(void)state;
	assert_int_equal(decide(s, "user.ann"), STORE_OK);
	first = store_last_lsn(s);
	flush(s);
	store_turn_suspend(s);
	assert_int_equal(decide(s, "user.ann"), STORE_EXISTS);
	store_turn_suspend(s);
	assert_int_equal(decide(s, "user.bob"), STORE_OK);
	assert_false(is_visible(s, "user.ann"));

	/* The open turn is not even flushed. */
	assert_int_equal(store_turn_commit(s, first, &changes, &why), STORE_OK);
	assert_int_equal(changes.n, 1);
	store_changes_fini(&changes);
	assert_true(is_visible(s, "user.ann") && !is_visible(s, "user.bob"));
	flush(s);
	assert_int_equal(store_turn_commit(s, store_last_lsn(s), NULL, &why), STORE_OK);
	assert_true(is_visible(s, "user.bob"));
	store_close(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_near_replica_gets_one_turn_at_a_time),
		cmocka_unit_test(turns_are_spread_over_the_delay_and_limited),
		cmocka_unit_test(a_turn_is_committed_in_parts_unless_it_is_exclusive),
		cmocka_unit_test(a_turn_sees_the_turns_before_it_and_readers_do_not),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
