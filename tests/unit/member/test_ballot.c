/* test_ballot.c - which questions of a member's cores reach the directory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ballot.h"

enum { EPOCH = 7, SINCE = 5000, LEASE = 1000 };

static struct ballot ballot_of(size_t count, core_set_t voters, enum vote_kind kind)
{
	struct ballot b = { .count = count, .lease_ms = LEASE };

	for (size_t i = 0; i < count; i++) {
		b.able_in[i] = EPOCH;
		if ((voters >> i & 1) != 0)
			b.votes[i] = (struct vote){ kind, EPOCH, 0, 3, SINCE };
	}
	return b;
}

static void each_kind_needs_its_votes(void **state)
{
	static const struct {
		enum vote_kind kind;
		unsigned after_ms;
		bool is_carried; /* without one of the cores */
	} rows[] = {
		{ VOTE_DROP, 0, true },
		{ VOTE_ADD, 9 * LEASE, false },
		{ VOTE_HAND_OVER, 9 * LEASE, false },
		{ VOTE_TAKE, LEASE / 5 - 1, false },
		{ VOTE_TAKE, LEASE / 5, true },
		{ VOTE_TAKE_EMPTY, 9 * LEASE, false },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct ballot some = ballot_of(3, 6, rows[i].kind),
			      all = ballot_of(BALLOT_CORES_MAX, ~0u, rows[i].kind);

		assert_int_equal(ballot_decide(&some, SINCE + rows[i].after_ms), rows[i].is_carried);
		assert_int_equal(ballot_answered(&some), rows[i].is_carried ? 6 : 0);
		assert_true(ballot_decide(&all, SINCE));
		assert_int_equal(ballot_answered(&all), ~0u);
	}
}

static void votes_for_different_terms_do_not_add_up(void **state)
{
	static const struct vote others[] = { { VOTE_ADD, EPOCH - 1, 0, 3, SINCE },
		                              { VOTE_ADD, EPOCH, 1, 3, SINCE },
		                              { VOTE_ADD, EPOCH, 0, 5, SINCE } };

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		struct ballot b = ballot_of(2, 1, VOTE_ADD);

		b.votes[1] = others[i];
		assert_false(ballot_decide(&b, SINCE));
	}
}

static void a_core_that_is_unable_or_behind_stops_the_others(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 4; i++) {
		struct ballot b = ballot_of(2, 1, i < 2 ? VOTE_DROP : VOTE_TAKE);

		b.able_in[1] = i % 2 == 0 ? 0 : EPOCH - 1;
		assert_false(ballot_decide(&b, SINCE + LEASE));
	}
}

static void one_question_is_asked_at_a_time_and_never_expires(void **state)
{
	struct ballot b = ballot_of(2, 3, VOTE_DROP);

	(void)state;
	b.votes[1].in_sync = 5;
	assert_true(ballot_decide(&b, SINCE));
	assert_false(ballot_decide(&b, SINCE));
	assert_int_equal(b.asked.in_sync, 3);
	assert_false(ballot_expire(&b, 0, SINCE + 9 * LEASE));
	assert_int_equal(ballot_answered(&b), 1);
	assert_true(ballot_decide(&b, SINCE));
	assert_int_equal(b.asked.in_sync, 5);
}

static void an_expired_vote_counts_no_more(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 2; i++) {
		struct ballot b = ballot_of(2, 3, i == 0 ? VOTE_ADD : VOTE_HAND_OVER);
		uint64_t end = SINCE + (i == 0 ? LEASE / 5 : 2 * LEASE);

		assert_false(ballot_expire(&b, 0, end - 1));
		assert_true(ballot_expire(&b, 0, end));
		assert_false(ballot_expire(&b, 0, end));
		assert_false(ballot_decide(&b, end));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_kind_needs_its_votes),
		cmocka_unit_test(votes_for_different_terms_do_not_add_up),
		cmocka_unit_test(a_core_that_is_unable_or_behind_stops_the_others),
		cmocka_unit_test(one_question_is_asked_at_a_time_and_never_expires),
		cmocka_unit_test(an_expired_vote_counts_no_more),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
