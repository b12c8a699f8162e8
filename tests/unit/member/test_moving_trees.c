/* Which mailboxes are left alone when the directory's list is compared with a server's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "moving_trees.h"

static struct user_job_line move(const char *name, const char *source, const char *target, bool is_moved,
                                 const char *missing)
{
	return (struct user_job_line){ .kind = USER_JOB_MOVE,
		                       .from = bytes_of(name),
		                       .source = bytes_of(source),
		                       .target = bytes_of(target),
		                       .is_moved = is_moved,
		                       .missing = bytes_of(missing) };
}

static bool tell(struct moving_trees *t, struct user_job_line job)
{
	return moving_trees_told(t, "One", &job);
}

static void test_what_has_moved_is_left_alone_until_both_have_done_their_part(void **state)
{
	struct moving_trees t = { .round = 0 };

	(void)state;
	assert_false(tell(&t, move("user.a", "one", "two", false, "one two")));
	assert_false(moving_trees_have(&t, BYTES_LIT("user.a")));
	assert_true(moving_trees_concern(&t, BYTES_LIT("user.a.Work")) &&
	            !moving_trees_concern(&t, BYTES_LIT("user.ab")));
	assert_false(tell(&t, move("user.a", "one", "two", false, "")));
	assert_false(moving_trees_concern(&t, BYTES_LIT("user.a")));
	assert_false(tell(&t, move("user.a", "one", "two", true, "one two")));
	assert_false(tell(&t, move("user.b", "two", "one", true, "one two")));
	assert_false(tell(&t, move("user.c", "two", "three", true, "two three")));
	assert_true(moving_trees_have(&t, BYTES_LIT("user.a")) && moving_trees_have(&t, BYTES_LIT("user.b.x")));
	assert_true(moving_trees_withhold(&t, BYTES_LIT("user.a.x")) &&
	            !moving_trees_withhold(&t, BYTES_LIT("user.b.x")));
	assert_false(moving_trees_have(&t, BYTES_LIT("user.ab")) || moving_trees_have(&t, BYTES_LIT("user.c")));
	assert_false(moving_trees_concern(&t, BYTES_LIT("user.a.org!user.d")));
	assert_false(tell(&t, move("user.a", "one", "two", true, "")));
	assert_true(tell(&t, move("user.b", "two", "one", true, "")));
	assert_int_equal(t.all.n, 0);
	moving_trees_fini(&t);
}

static void test_what_ends_while_a_list_comes_is_left_alone_until_it_is_compared(void **state)
{
	struct moving_trees t = { .is_comparing = true };

	(void)state;
	assert_false(tell(&t, move("user.a", "one", "two", true, "one")));
	assert_false(tell(&t, move("user.b", "one", "two", true, "one")));
	moving_trees_all_told(&t);
	assert_false(tell(&t, move("user.b", "one", "two", true, "one")));
	moving_trees_all_told(&t);
	assert_true(moving_trees_have(&t, BYTES_LIT("user.a")));
	moving_trees_compared(&t);
	assert_false(moving_trees_have(&t, BYTES_LIT("user.a")));
	assert_true(moving_trees_have(&t, BYTES_LIT("user.b")));
	moving_trees_fini(&t);
}

static void test_the_first_list_of_a_connection_ends_a_move_that_began_after_the_previous_list(void **state)
{
	struct moving_trees t = { .round = 0 };
	struct user_job_line mine = move("user.c", "two", "one", true, "two one");

	(void)state;
	moving_trees_all_told(&t);
	assert_false(tell(&t, mine));
	assert_false(tell(&t, move("user.a", "one", "two", false, "one two")));
	moving_trees_begin_list(&t);
	moving_trees_all_told(&t);
	assert_false(moving_trees_concern(&t, BYTES_LIT("user.c")) || moving_trees_concern(&t, BYTES_LIT("user.a")));
	moving_trees_fini(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_what_has_moved_is_left_alone_until_both_have_done_their_part),
		cmocka_unit_test(test_what_ends_while_a_list_comes_is_left_alone_until_it_is_compared),
		cmocka_unit_test(test_the_first_list_of_a_connection_ends_a_move_that_began_after_the_previous_list),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
