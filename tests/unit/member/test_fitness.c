/* test_fitness.c - the judgement of slow and flapping members, by three members that exchange real messages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fitness.h"

enum { A = 1, B = 2, C = 4, HOUR = 3600 };

struct condition {
	unsigned sync_ms, loop_ms, answer_ms;
	bool is_busy, is_old;
	uint64_t room;
};

static struct host {
	struct fitness fitness;
	struct condition is;
	struct timing syncs, loop;
	uint64_t process;
} hosts[3];
static struct fitness_facts facts;
static size_t count, master;
static unsigned hand_overs;

static void start_host(size_t i)
{
	hosts[i] = (struct host){ .fitness = { .count = count, .self = i, .names = { "a", "b", "c" } },
		                  .process = hosts[i].process + 1 };
}

static void pass_message(size_t from, size_t to)
{
	struct buffer body = { 0 };

	fitness_write(&hosts[from].fitness, &body);
	assert_true(fitness_read(&hosts[to].fitness, from, from == master, buffer_bytes(&body), facts.now_ms));
	buffer_fini(&body);
}

static struct fitness_advice end_round(size_t i)
{
	struct host *h = &hosts[i];
	struct fitness_report report;

	timing_add(&h->syncs, h->is.sync_ms);
	timing_add(&h->loop, h->is.loop_ms);
	timing_end_round(&h->syncs);
	timing_end_round(&h->loop);
	report = (struct fitness_report){ .process = h->process,
		                          .sync = timing_summarize(&h->syncs),
		                          .loop = timing_summarize(&h->loop),
		                          .is_busy = h->is.is_busy,
		                          .knows_room = !h->is.is_old,
		                          .room = h->is.room };
	fitness_note_report(&h->fitness, i, &report, facts.now_ms);
	fitness_end_round(&h->fitness);
	facts.is_master = i == master;
	facts.successors = facts.in_sync & ~(1u << i);
	return fitness_judge(&h->fitness, &facts);
}

/* The advice is always followed. */
static void run(unsigned seconds)
{
	while (seconds-- > 0) {
		struct fitness_advice advice;

		facts.now_ms += 1000;
		advice = end_round(master);
		for (size_t i = 0; i < count; i++) {
			if (i == master || (facts.present >> i & 1) == 0)
				continue;
			(void)end_round(i);
			fitness_note_answer(&hosts[master].fitness, i,
			                    hosts[i].is.answer_ms + hosts[i].is.loop_ms + hosts[master].is.loop_ms);
			if (hosts[i].is.is_old)
				continue;
			pass_message(master, i);
			pass_message(i, master);
		}
		facts.in_sync = facts.present & ~advice.avoided;
		hand_overs += advice.successor >= 0;
		master = advice.successor >= 0 ? (size_t)advice.successor : master;
	}
}

static void start(size_t members, unsigned copies)
{
	const member_set_t all = (1u << members) - 1;

	count = members;
	master = hand_overs = 0;
	facts = (struct fitness_facts){
		.lease_ms = 1000, .slow_ms = 200, .copies = copies, .in_sync = all, .present = all
	};
	for (size_t i = 0; i < count; i++)
		start_host(i);
}

static const struct fitness_record *record_of(size_t i)
{
	return &hosts[master].fitness.members[i].record;
}

static void each_condition_has_its_consequence_and_ends(void **state)
{
	static const struct {
		const char *name;
		unsigned members, copies;
		struct condition is[3];
		enum slow_cause causes[3];
		size_t master;
		member_set_t in_sync;
	} rows[] = {
		{ "replica's disk", 3, 2, { [1].sync_ms = 500 }, { [1] = SLOW_DISK }, 0, A | C },
		{ "master's disk", 3, 2, { [0].sync_ms = 5000 }, { SLOW_DISK }, 1, B | C },
		{ "starved replica", 3, 2, { [2].loop_ms = 700 }, { [2] = SLOW_PAUSES }, 0, A | B },
		{ "starved master of a pair", 2, 2, { [0].loop_ms = 700 }, { SLOW_PAUSES }, 1, A | B },
		{ "busy master", 3, 2, { { .loop_ms = 700, .is_busy = true } }, { 0 }, 0, A | B | C },
		{ "replica's network", 3, 2, { [1].answer_ms = 400 }, { [1] = SLOW_NETWORK }, 0, A | C },
		{ "all links", 3, 2, { [1].answer_ms = 400, [2].answer_ms = 400 }, { SLOW_NETWORK }, 0, A | B | C },
		{ "a pair keeps its copy", 2, 2, { [1].sync_ms = 500 }, { [1] = SLOW_DISK }, 0, A | B },
		{ "a pair prefers speed", 2, 1, { [1].sync_ms = 500 }, { [1] = SLOW_DISK }, 0, A },
		{ "three copies", 3, 3, { [1].sync_ms = 500 }, { [1] = SLOW_DISK }, 0, A | B | C },
		{ "two of three",
		  3,
		  2,
		  { [0].sync_ms = 500, [1].sync_ms = 500 },
		  { SLOW_DISK, SLOW_DISK },
		  2,
		  A | B | C },
		{ "all disks", 2, 1, { [0].sync_ms = 5000, [1].sync_ms = 1000 }, { 0 }, 0, A | B },
		{ "all loops", 2, 1, { [0].loop_ms = 900, [1].loop_ms = 210 }, { 0 }, 0, A | B },
		{ "different causes",
		  2,
		  1,
		  { [0].sync_ms = 500, [1].loop_ms = 500 },
		  { SLOW_DISK, SLOW_PAUSES },
		  0,
		  A | B },
		{ "below the limit", 3, 2, { [0].sync_ms = 190 }, { 0 }, 0, A | B | C },
		{ "a small difference", 2, 1, { [0].sync_ms = 300, [1].sync_ms = 100 }, { 0 }, 0, A | B },
		{ "an earlier release", 2, 1, { [0].sync_ms = 500, [1].is_old = true }, { 0 }, 0, A | B },
	};

	for (size_t r = 0; r < sizeof(rows) / sizeof(rows[0]); r++) {
		print_message("%s\n", rows[r].name);
		start(rows[r].members, rows[r].copies);
		run(20);
		for (size_t i = 0; i < count; i++)
			hosts[i].is = rows[r].is[i];
		run(20);
		assert_int_equal(facts.in_sync, rows[r].in_sync);
		run(HOUR);
		assert_int_equal(facts.in_sync, rows[r].in_sync);
		assert_int_equal(master, rows[r].master);
		for (size_t i = 0; i < count; i++) {
			assert_int_equal(record_of(i)->cause, rows[r].causes[i]);
			hosts[i].is = (struct condition){ 0 };
		}
		run(15);
		assert_int_equal(facts.in_sync, facts.present);
		assert_int_equal(hand_overs, rows[r].master != 0);
		for (size_t i = 0; i < count; i++)
			assert_false(fitness_needs_probes(&hosts[i].fitness));
	}
}

static void distance_and_single_stalls_are_not_slowness(void **state)
{
	start(3, 2);
	hosts[2].is.answer_ms = 400;
	for (unsigned second = 0; second < 600; second++) {
		hosts[0].is.sync_ms = hosts[1].is.loop_ms = second % 20 == 0 ? 60000 : 1;
		run(1);
		assert_int_equal(facts.in_sync, A | B | C);
	}
	assert_int_equal(hand_overs, 0);
}

static void a_follower_outside_the_set_is_judged_but_not_for_its_network(void **state)
{
	start(3, 2);
	run(1);
	hosts[1].is.answer_ms = hosts[2].is.sync_ms = 500;
	for (unsigned second = 0; second < 20; second++) {
		facts.in_sync = A;
		run(1);
	}
	assert_int_equal(record_of(1)->cause, SLOW_NONE);
	assert_int_equal(record_of(2)->cause, SLOW_DISK);
	assert_int_equal(facts.in_sync, A | B);
}

static void an_inherited_verdict_expires_without_timings(void **state)
{
	start(3, 2);
	hosts[2].is.sync_ms = 500;
	run(100);
	hosts[2].is = (struct condition){ .is_old = true };
	master = 1;
	run(50);
	assert_int_equal(facts.in_sync, A | B);
	run(20);
	assert_int_equal(facts.in_sync, A | B | C);
}

static void slowness_that_follows_the_master_moves_it_ever_more_rarely(void **state)
{
	start(2, 2);
	for (unsigned minute = 0; minute < 24 * 60; minute++) {
		hosts[master].is.sync_ms = 500;
		start_host(1 - master); /* a restart must not reset the limit */
		run(60);
	}
	assert_int_equal(hand_overs, 9);
}

/* Returns the seconds for which c stays out after it is back. */
static unsigned drop_c(bool restarts)
{
	unsigned seconds = 0;

	run(5);
	facts.present = A | B;
	run(5);
	if (restarts)
		start_host(2);
	facts.present = A | B | C;
	for (; facts.in_sync != facts.present && seconds < HOUR; seconds++)
		run(1);
	return seconds;
}

static void a_flapping_member_waits_longer_each_time_until_it_is_forgiven(void **state)
{
	static const unsigned waits[] = { 1, 1, 10, 20, 40, 80, 160, 160 };

	start(3, 2);
	for (size_t i = 0; i < sizeof(waits) / sizeof(waits[0]); i++) {
		assert_int_equal(drop_c(false), waits[i]);
		assert_int_equal(fitness_is_flapping(record_of(2)), i >= 2);
		master = 1 - master;
	}
	run(HOUR);
	assert_false(fitness_is_flapping(record_of(2)));
	assert_int_equal(drop_c(false), 1);
}

static void restarts_are_not_flapping(void **state)
{
	start(3, 2);
	for (int i = 0; i < 10; i++)
		assert_int_equal(drop_c(true), 1);
}

static void an_operator_overrides_a_verdict(void **state)
{
	start(3, 2);
	hosts[2].is.sync_ms = 500;
	run(20);
	fitness_pardon(&hosts[0].fitness, 2, 0);
	run(1);
	assert_int_equal(facts.in_sync, A | B | C);
	master = 2;
	run(590);
	assert_int_equal(master, 2);
	run(30);
	assert_int_equal(facts.in_sync, A | B);
	facts.slow_ms = 0;
	run(1);
	assert_int_equal(facts.in_sync, A | B | C);
}

static void start_with_room(uint64_t a, uint64_t b, uint64_t c)
{
	start(3, 2);
	facts.margin = 100;
	hosts[0].is.room = a;
	hosts[1].is.room = b;
	hosts[2].is.room = c;
}

static void a_master_that_lacks_room_yields_to_a_member_with_clearly_more(void **state)
{
	static const struct {
		uint64_t room[3];
		size_t master;
	} cases[] = { { { 100, 900, 900 }, 0 }, { { 99, 500, 900 }, 2 }, { { 99, 900, 500 }, 1 },
		      { { 99, 198, 0 }, 0 },    { { 0, 99, 100 }, 2 },   { { 0, 99, 0 }, 0 } };

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		start_with_room(cases[i].room[0], cases[i].room[1], cases[i].room[2]);
		run(3);
		assert_int_equal(master, cases[i].master);
		run(HOUR);
		assert_int_equal(hand_overs, cases[i].master != 0);
	}
}

static void lack_of_room_counts_before_slowness(void **state)
{
	start_with_room(900, 50, 50);
	hosts[0].is.sync_ms = 900;
	run(HOUR);
	assert_int_equal(hand_overs, 0);

	start_with_room(900, 900, 300);
	facts.copies = 3;
	hosts[1].is.sync_ms = 900;
	run(30);
	hosts[0].is.room = 0;
	run(3);
	assert_int_equal(master, 2);
	hosts[2].is.room = 0;
	run(HOUR);
	assert_int_equal(master, 1);
	assert_int_equal(hand_overs, 2);
}

static void a_slow_master_yields_if_all_disks_are_equally_full(void **state)
{
	start_with_room(50, 50, 50);
	hosts[0].is.sync_ms = 900;
	run(HOUR);
	assert_int_equal(hand_overs, 1);
}

static void a_truncated_message_changes_nothing(void **state)
{
	struct buffer body = { 0 };

	start(3, 2);
	hosts[0].is.is_old = true; /* the room is optional */
	run(1);
	start_host(1);
	fitness_write(&hosts[0].fitness, &body);
	for (size_t n = 0; n < body.n; n++)
		assert_false(fitness_read(&hosts[1].fitness, 0, true, bytes_make(body.p, n), 1));
	assert_int_equal(hosts[1].fitness.members[0].record.process, 0);
	buffer_fini(&body);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_condition_has_its_consequence_and_ends),
		cmocka_unit_test(distance_and_single_stalls_are_not_slowness),
		cmocka_unit_test(a_follower_outside_the_set_is_judged_but_not_for_its_network),
		cmocka_unit_test(an_inherited_verdict_expires_without_timings),
		cmocka_unit_test(slowness_that_follows_the_master_moves_it_ever_more_rarely),
		cmocka_unit_test(a_flapping_member_waits_longer_each_time_until_it_is_forgiven),
		cmocka_unit_test(restarts_are_not_flapping),
		cmocka_unit_test(an_operator_overrides_a_verdict),
		cmocka_unit_test(a_master_that_lacks_room_yields_to_a_member_with_clearly_more),
		cmocka_unit_test(lack_of_room_counts_before_slowness),
		cmocka_unit_test(a_slow_master_yields_if_all_disks_are_equally_full),
		cmocka_unit_test(a_truncated_message_changes_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
