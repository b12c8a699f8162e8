/* The core alone, event by event: what the simulator found once, as a story. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "ahead.h"
#include "replica_steps.h"

#define LEASE 1000

static void config(uint64_t epoch, const char *master, const char *in_sync)
{
	step((struct replica_event){ .type = EVENT_CONFIG, .term = { epoch, bytes_of(master), bytes_of(in_sync) } });
}

/* Member b of a and b starts with ten entries of epoch 7, and hears of the configuration. */
static void start_with_remote(member_set_t remote)
{
	const struct replica_options o = {
		.count = 2, .names = { "a", "b" }, .self = 1, .lease_ms = LEASE, .remote = remote
	};
	static struct history h;

	h.count = 0;
	history_append(&h, 7, 0, 1);
	now = 5000;
	core = replica_new(&o);
	step((struct replica_event){ .type = EVENT_START, .start = { 10, 10, 10, .history = &h } });
	step((struct replica_event){ .type = EVENT_DIRECTORY_UP });
}

static void start(void)
{
	start_with_remote(0);
}

static void hear(enum message_type type, uint64_t lsn)
{
	const struct peer_message m = { .type = type, .epoch = 7, .lsn = lsn, .committed = 10, .time_ms = 77 };

	step((struct replica_event){ .type = EVENT_MESSAGE, .peer = 0, .message = &m });
}

/* Of a term in which nothing is committed yet. */
static void hear_of_epoch(uint64_t epoch, enum message_type type)
{
	const struct peer_message m = { .type = type, .epoch = epoch, .lsn = 10, .committed = 10, .time_ms = 77 };

	step((struct replica_event){ .type = EVENT_MESSAGE, .peer = 0, .message = &m });
}

static void open_term(void)
{
	assert_non_null(find(ACTION_APPEND_EPOCH));
	step((struct replica_event){ .type = EVENT_LOCAL_APPENDED, .lsn = 11, .epoch = replica_epoch(core) });
	step((struct replica_event){ .type = EVENT_LOCAL_DURABLE, .lsn = 11 });
}

static void a_grant_to_an_earlier_life_waits_for_the_lease_that_this_one_gave(void **state)
{
	(void)state;
	start();
	config(7, "a", "a b");
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	hear(MESSAGE_WELCOME, 10);
	now += 3 * LEASE;
	hear(MESSAGE_BEACON, 0);
	assert_int_equal(find(ACTION_SEND)->message.type, MESSAGE_BEACON_ACK);
	/* What was asked before the restart is granted only now. */
	now += 10;
	config(8, "b", "b");
	open_term();
	assert_null(find(ACTION_COMMIT));
	now += LEASE;
	step((struct replica_event){ .type = EVENT_TICK });
	assert_null(find(ACTION_COMMIT));
	now += LEASE / 4;
	step((struct replica_event){ .type = EVENT_TICK });
	assert_non_null(find(ACTION_COMMIT));
	replica_free(&core);
}

static void a_member_that_starts_as_master_waits_for_what_an_earlier_life_may_have_promised(void **state)
{
	(void)state;
	start();
	config(8, "b", "b");
	assert_non_null(find(ACTION_ASK));
	config(9, "b", "b");
	open_term();
	assert_null(find(ACTION_COMMIT));
	now += LEASE + LEASE / 4;
	step((struct replica_event){ .type = EVENT_TICK });
	assert_non_null(find(ACTION_COMMIT));
	replica_free(&core);
}

static void write_locally(uint64_t lsn)
{
	step((struct replica_event){ .type = EVENT_LOCAL_APPENDED, .lsn = lsn, .epoch = 9 });
	step((struct replica_event){ .type = EVENT_LOCAL_DURABLE, .lsn = lsn });
}

static void hear_follower(enum message_type type, uint64_t lsn)
{
	static struct history h;
	const struct peer_message m = { .type = type, .epoch = 9, .lsn = lsn, .time_ms = now };

	h.count = 0;
	history_append(&h, 7, 0, 1);
	step((struct replica_event){ .type = EVENT_MESSAGE, .peer = 0, .message = &m, .history = &h });
}

static void commits_wait_briefly_for_a_member_that_has_nearly_caught_up(void **state)
{
	(void)state;
	start();
	config(8, "b", "b");
	config(9, "b", "b");
	now += 2 * LEASE;
	open_term();
	step((struct replica_event){ .type = EVENT_APPLIED, .lsn = 11 });
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	hear_follower(MESSAGE_HELLO, 10);
	write_locally(12);
	hear_follower(MESSAGE_BEACON_ACK, 11);
	write_locally(13);
	assert_int_equal(replica_committed(core), 12);

	/* It has not used its chance. */
	now += LEASE / 5;
	step((struct replica_event){ .type = EVENT_TICK });
	write_locally(14);
	assert_int_equal(replica_committed(core), 14);

	hear_follower(MESSAGE_BEACON_ACK, 13);
	write_locally(15);
	assert_null(find(ACTION_ASK));
	hear_follower(MESSAGE_ACK, 14);
	assert_int_equal(find(ACTION_ASK)->in_sync, 3);
	assert_int_equal(replica_committed(core), 14);
	replica_free(&core);
}

static void a_hand_over_waits_for_the_lease_of_a_remote_member(void **state)
{
	(void)state;
	start_with_remote(1);
	config(8, "b", "b");
	config(9, "b", "b");
	now += 2 * LEASE;
	open_term();
	step((struct replica_event){ .type = EVENT_APPLIED, .lsn = 11 });
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	hear_follower(MESSAGE_HELLO, 10);
	hear_follower(MESSAGE_BEACON_ACK, 11);
	now += LEASE;
	step((struct replica_event){ .type = EVENT_PROMOTE, .peer = 0 });
	assert_null(find(ACTION_ASK));
	assert_true(replica_may_act(core, now));

	hear_follower(MESSAGE_BEACON_ACK, 11);
	assert_non_null(find(ACTION_ASK));
	assert_int_equal(find(ACTION_ASK)->in_sync, 3);
	assert_true(replica_may_act(core, now));
	replica_free(&core);
}

static void an_acknowledgement_that_overtakes_its_epoch_is_requested_again(void **state)
{
	const struct peer_message early = { .type = MESSAGE_ACK, .epoch = 10, .lsn = 12 };

	(void)state;
	start();
	config(8, "b", "a b");
	config(9, "b", "a b");
	now += 2 * LEASE;
	open_term();
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	hear_follower(MESSAGE_HELLO, 10);
	hear_follower(MESSAGE_BEACON_ACK, 11);
	step((struct replica_event){ .type = EVENT_APPLIED, .lsn = 11 });
	write_locally(12);
	step((struct replica_event){ .type = EVENT_MESSAGE, .peer = 0, .message = &early });
	assert_int_equal(replica_committed(core), 11);
	config(10, "b", "a b");
	assert_non_null(find(ACTION_SEND));
	assert_int_equal(find(ACTION_SEND)->message.type, MESSAGE_BEACON);
	hear_follower(MESSAGE_BEACON_ACK, 12);
	assert_int_equal(replica_committed(core), 12);
	replica_free(&core);
}

static void avoid_partner(unsigned copies)
{
	step((struct replica_event){ .type = EVENT_AVOID, .avoidance = { 1, 1, copies } });
}

static void a_slow_member_is_avoided_only_while_enough_copies_remain(void **state)
{
	start();
	config(8, "b", "b");
	config(9, "b", "b");
	now += 2 * LEASE;
	open_term();
	step((struct replica_event){ .type = EVENT_APPLIED, .lsn = 11 });
	avoid_partner(1);
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	hear_follower(MESSAGE_HELLO, 10);
	hear_follower(MESSAGE_BEACON_ACK, 11);
	assert_null(find(ACTION_ASK));
	write_locally(12);
	assert_int_equal(replica_committed(core), 12);

	/* Now it is needed, so commits wait although it has not reached the last beacon's position. */
	now += LEASE / 5;
	avoid_partner(2);
	write_locally(13);
	assert_int_equal(replica_committed(core), 12);
	hear_follower(MESSAGE_ACK, 12);
	assert_int_equal(find(ACTION_ASK)->in_sync, 3);
	config(10, "b", "a b");
	assert_null(find(ACTION_ASK));
	avoid_partner(1);
	assert_int_equal(find(ACTION_ASK)->in_sync, 2);
	replica_free(&core);
}

static void a_member_that_lacks_packs_asks_last(void **state)
{
	(void)state;
	start();
	step((struct replica_event){ .type = EVENT_PACKS_IN_DOUBT });
	config(8, "b", "a b");
	for (const uint64_t began = now; find(ACTION_ASK) == NULL; step((struct replica_event){ .type = EVENT_TICK })) {
		assert_true(now < began + 11 * LEASE);
		now += LEASE / 10;
	}
	assert_true(now >= 5000 + 10 * LEASE);
	replica_free(&core);

	start();
	step((struct replica_event){ .type = EVENT_PACKS_IN_DOUBT });
	config(8, "b", "a b");
	step((struct replica_event){ .type = EVENT_PACKS_COMPLETE });
	assert_non_null(find(ACTION_ASK));
	replica_free(&core);

	/* No other member could take the term. */
	start();
	step((struct replica_event){ .type = EVENT_PACKS_IN_DOUBT });
	config(8, "b", "b");
	assert_non_null(find(ACTION_ASK));
	replica_free(&core);
}

static void a_handed_over_term_waits_for_nobody_that_it_names(void **state)
{
	const struct peer_message hello_ack = { .type = MESSAGE_BEACON_ACK, .epoch = 8, .lsn = 11, .time_ms = 0 };
	struct peer_message beacon_ack = hello_ack;
	struct peer_message hello = { .type = MESSAGE_HELLO, .epoch = 8, .lsn = 10, .committed = 10 };
	struct history h = { 0 };

	(void)state;
	history_append(&h, 7, 0, 1);
	start();
	config(7, "a", "a b");
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	hear(MESSAGE_WELCOME, 10);
	hear(MESSAGE_BEACON, 0);
	config(8, "b", "a b");
	open_term();
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	step((struct replica_event){ .type = EVENT_MESSAGE, .peer = 0, .message = &hello, .history = &h });
	for (size_t i = 0; i < out.count; i++) {
		if (out.at[i].type == ACTION_SEND && out.at[i].message.type == MESSAGE_BEACON)
			beacon_ack.time_ms = out.at[i].message.time_ms;
	}
	assert_int_equal(beacon_ack.time_ms, now);
	step((struct replica_event){ .type = EVENT_MESSAGE, .peer = 0, .message = &beacon_ack });
	assert_non_null(find(ACTION_COMMIT));
	replica_free(&core);
}

/* "b" follows "a", having all that it has. */
static void follow(void)
{
	config(7, "a", "a b");
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	hear(MESSAGE_WELCOME, 10);
}

/* Ticks for MS. Whether it has asked for the term. */
static bool asks_within(uint64_t ms)
{
	for (uint64_t end = now + ms; now < end; now += 10) {
		step((struct replica_event){ .type = EVENT_TICK });
		if (find(ACTION_ASK) != NULL)
			return true;
	}
	return false;
}

static void a_replica_that_stood_still_listens_before_it_takes_over(void **state)
{
	(void)state;
	start();
	follow();
	now += 10 * LEASE;
	assert_false(asks_within(LEASE));
	/* Its machine had stood still, too. */
	hear(MESSAGE_BEACON, 0);
	assert_false(asks_within(LEASE));
	assert_true(asks_within(LEASE / 4 + 20));
	replica_free(&core);
}

static void a_replica_that_hardly_runs_takes_over_in_the_end(void **state)
{
	(void)state;
	start();
	follow();
	for (int i = 0; i < 8 && find(ACTION_ASK) == NULL; i++) {
		now += LEASE;
		step((struct replica_event){ .type = EVENT_TICK });
	}
	assert_non_null(find(ACTION_ASK));
	replica_free(&core);
}

static void what_is_arriving_is_a_sign_of_life(void **state)
{
	(void)state;
	start();
	follow();
	for (int i = 0; i < 5; i++) {
		assert_false(asks_within(LEASE));
		step((struct replica_event){ .type = EVENT_ARRIVING, .peer = 0 });
	}
	assert_true(asks_within(2 * LEASE));
	replica_free(&core);
}

/* "b" follows process 1 of "a", and nothing that it promised before still holds. */
static void follow_witnessed(void)
{
	start();
	follow();
	step((struct replica_event){ .type = EVENT_WITNESSED, .peer = 0, .incarnation = 1 });
	hear(MESSAGE_BEACON, 0);
	for (int i = 0; i < 20; i++) {
		now += LEASE / 10;
		hear(MESSAGE_BEACON, 0);
	}
}

static void nobody_waits_for_the_lease_of_a_process_that_has_ended(void **state)
{
	(void)state;
	follow_witnessed();
	step((struct replica_event){ .type = EVENT_ENDED, .incarnation = 1 });
	/* What it had said is read first. */
	assert_null(find(ACTION_ASK));
	step((struct replica_event){ .type = EVENT_PEER_DOWN, .peer = 0 });
	assert_non_null(find(ACTION_ASK));
	config(8, "b", "b");
	open_term();
	assert_non_null(find(ACTION_COMMIT));
	replica_free(&core);
}

/* "b" took over when process 1 of "a" ended, and later hands the role to the next process, which is slow to connect. */
static void a_restarted_member_gets_the_full_grace_period_after_a_hand_over(void **state)
{
	(void)state;
	follow_witnessed();
	step((struct replica_event){ .type = EVENT_ENDED, .incarnation = 1 });
	step((struct replica_event){ .type = EVENT_PEER_DOWN, .peer = 0 });
	config(8, "b", "b");
	open_term();
	now += 10 * LEASE;
	config(9, "a", "a b");
	assert_null(find(ACTION_ASK));
	assert_false(asks_within(LEASE));
	assert_true(asks_within(LEASE));
	replica_free(&core);
}

/* "b" has just started. What an earlier life of it promised is over, since "a" has committed something in its term. */
static void nobody_waits_for_what_was_promised_before_the_term(void **state)
{
	(void)state;
	start();
	follow();
	step((struct replica_event){ .type = EVENT_WITNESSED, .peer = 0, .incarnation = 1 });
	hear(MESSAGE_BEACON, 0);
	step((struct replica_event){ .type = EVENT_ENDED, .incarnation = 1 });
	step((struct replica_event){ .type = EVENT_PEER_DOWN, .peer = 0 });
	assert_non_null(find(ACTION_ASK));
	config(8, "b", "b");
	open_term();
	assert_non_null(find(ACTION_COMMIT));
	replica_free(&core);
}

/* "a" was master by name only: one before it may still act, by what an earlier life of "b" promised. */
static void what_was_promised_before_counts_until_the_term_has_begun(void **state)
{
	(void)state;
	start();
	config(8, "a", "a b");
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	hear_of_epoch(8, MESSAGE_WELCOME);
	step((struct replica_event){ .type = EVENT_WITNESSED, .peer = 0, .incarnation = 1 });
	hear_of_epoch(8, MESSAGE_BEACON);
	step((struct replica_event){ .type = EVENT_ENDED, .incarnation = 1 });
	step((struct replica_event){ .type = EVENT_PEER_DOWN, .peer = 0 });
	assert_non_null(find(ACTION_ASK));
	config(9, "b", "b");
	open_term();
	assert_null(find(ACTION_COMMIT));
	now += LEASE + LEASE / 4;
	step((struct replica_event){ .type = EVENT_TICK });
	assert_non_null(find(ACTION_COMMIT));
	replica_free(&core);
}

static void the_end_of_another_process_means_nothing(void **state)
{
	(void)state;
	follow_witnessed();
	/* Its member runs again, and has our lease. */
	step((struct replica_event){ .type = EVENT_PEER_DOWN, .peer = 0 });
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	hear_of_epoch(8, MESSAGE_WELCOME);
	step((struct replica_event){ .type = EVENT_WITNESSED, .peer = 0, .incarnation = 2 });
	hear_of_epoch(8, MESSAGE_BEACON);
	step((struct replica_event){ .type = EVENT_ENDED, .incarnation = 1 });
	step((struct replica_event){ .type = EVENT_ENDED, .incarnation = 0 });
	step((struct replica_event){ .type = EVENT_PEER_DOWN, .peer = 0 });
	assert_null(find(ACTION_ASK));
	config(9, "b", "b");
	open_term();
	assert_null(find(ACTION_COMMIT));
	/* Of the second one it does; what was promised to the first is kept all the same. */
	step((struct replica_event){ .type = EVENT_ENDED, .incarnation = 2 });
	assert_null(find(ACTION_COMMIT));
	now += LEASE + LEASE / 4;
	step((struct replica_event){ .type = EVENT_TICK });
	assert_non_null(find(ACTION_COMMIT));
	replica_free(&core);
}

static void a_failed_journal_is_not_cut_and_does_not_follow(void **state)
{
	(void)state;
	start();
	follow();
	step((struct replica_event){ .type = EVENT_LOCAL_FAILED });
	assert_int_equal(find(ACTION_DISCONNECT)->peer, 0);
	step((struct replica_event){ .type = EVENT_PEER_DOWN, .peer = 0 });
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	assert_non_null(find(ACTION_DISCONNECT));
	assert_null(find(ACTION_SEND));
	hear(MESSAGE_WELCOME, 5);
	assert_null(find(ACTION_TRUNCATE));
	assert_non_null(find(ACTION_DISCONNECT));
	replica_free(&core);
}

/* It hung for so long that it was given up, and then said that all is there. */
static void a_journal_that_was_given_up_commits_nothing(void **state)
{
	(void)state;
	start();
	config(8, "b", "b");
	config(9, "b", "b");
	open_term();
	now += LEASE + LEASE / 4;
	step((struct replica_event){ .type = EVENT_TICK });
	assert_int_equal(find(ACTION_COMMIT)->lsn, 11);
	step((struct replica_event){ .type = EVENT_APPLIED, .lsn = 11 });
	step((struct replica_event){ .type = EVENT_LOCAL_APPENDED, .lsn = 12, .epoch = replica_epoch(core) });
	step((struct replica_event){ .type = EVENT_LOCAL_FAILED });
	step((struct replica_event){ .type = EVENT_LOCAL_DURABLE, .lsn = 12 });
	assert_null(find(ACTION_COMMIT));
	assert_int_equal(replica_committed(core), 11);
	replica_free(&core);
}

static void an_epoch_that_the_directory_does_not_confirm_is_forgotten(void **state)
{
	(void)state;
	start();
	follow();
	hear_of_epoch(UINT64_MAX, MESSAGE_BEACON);
	config(8, "", "b");
	config(9, "b", "b");
	assert_int_equal(replica_epoch(core), 7);
	/* Nobody to confirm it, nobody to forget it for. */
	step((struct replica_event){ .type = EVENT_DIRECTORY_DOWN });
	now += 20 * LEASE;
	step((struct replica_event){ .type = EVENT_TICK });
	step((struct replica_event){ .type = EVENT_DIRECTORY_UP });
	now += 9 * LEASE;
	hear_of_epoch(UINT64_MAX, MESSAGE_BEACON);
	step((struct replica_event){ .type = EVENT_TICK });
	assert_int_equal(replica_epoch(core), 7);
	now += LEASE;
	step((struct replica_event){ .type = EVENT_TICK });
	assert_non_null(find(ACTION_REPORT));
	assert_int_equal(replica_epoch(core), 9);
	assert_int_equal(replica_role(core), REPLICA_MASTER);
	replica_free(&core);
}

static void old_news_stays_old_where_the_journal_is_newer_or_the_new_is_confirmed(void **state)
{
	(void)state;
	start();
	follow();
	hear_of_epoch(9, MESSAGE_BEACON);
	config(8, "b", "b");
	config(9, "a", "a b");
	now += 20 * LEASE;
	step((struct replica_event){ .type = EVENT_TICK });
	assert_int_equal(replica_epoch(core), 9);
	assert_int_equal(replica_master(core), 0);
	replica_free(&core);

	start();
	follow();
	hear_of_epoch(9, MESSAGE_BEACON);
	step((struct replica_event){ .type = EVENT_FOLLOWED, .lsn = 11, .epoch = 9 });
	config(8, "b", "b");
	now += 20 * LEASE;
	step((struct replica_event){ .type = EVENT_TICK });
	assert_int_equal(replica_epoch(core), 7);
	replica_free(&core);
}

/* After a power loss: the entries of its own term 8 are durable, but not known to be committed. */
static void a_term_without_the_master_is_salvaged_and_not_truncated(void **state)
{
	static const struct peer_message answers[] = {
		{ .type = MESSAGE_WELCOME, .epoch = 9, .lsn = 10 },
		{ .type = MESSAGE_OFFER, .epoch = 9, .lsn = 10, .copy = { .lsn = 50 } },
	};
	const struct replica_options o = { .count = 2, .names = { "a", "b" }, .self = 1, .lease_ms = LEASE };
	static const struct history h = { 2, { { 7, 1, 70 }, { 8, 11, 80 } } };

	(void)state;
	for (size_t i = 0; i < 4; i++) {
		bool was_alone = i < 2;

		core = replica_new(&o);
		step((struct replica_event){ .type = EVENT_START, .start = { 12, 12, 10, .history = &h } });
		config(9, "a", "a");
		step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
		step((struct replica_event){
			.type = EVENT_MESSAGE, .message = &answers[i % 2], .has_term_without_master = was_alone });
		assert_int_equal(find(ACTION_SAVE) != NULL, was_alone);
		assert_int_equal(find(ACTION_TRUNCATE) == NULL && find(ACTION_TAKE) == NULL, was_alone);
		assert_int_equal(replica_has_diverged(core), was_alone);
		replica_free(&core);
	}
}

static void what_may_be_taken_back_is_what_not_all_who_may_take_over_have(void **state)
{
	const struct replica_options o = {
		.count = 3, .names = { "a", "b", "c" }, .self = 1, .lease_ms = LEASE, .is_async = true
	};
	struct peer_message beacon = { .type = MESSAGE_BEACON, .epoch = 7, .lsn = 8, .committed = 10, .time_ms = 77 };
	struct peer_message hello = { .type = MESSAGE_HELLO, .epoch = 8, .lsn = 6, .committed = 6 };
	struct history h = { 0 };

	(void)state;
	history_append(&h, 7, 0, 1);
	now = 5000;
	core = replica_new(&o);
	step((struct replica_event){ .type = EVENT_START, .start = { 10, 10, 10, .history = &h } });
	config(7, "a", "a b c");
	assert_int_equal(replica_replicated(core), 0);
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 0 });
	hear(MESSAGE_WELCOME, 10);
	step((struct replica_event){ .type = EVENT_MESSAGE, .peer = 0, .message = &beacon });
	assert_int_equal(replica_replicated(core), 8);
	/* As master it knows by itself, and says so. */
	config(8, "b", "b c");
	open_term();
	assert_int_equal(replica_replicated(core), 0);
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 2 });
	step((struct replica_event){ .type = EVENT_MESSAGE, .peer = 2, .message = &hello, .history = &h });
	assert_int_equal(replica_replicated(core), 6);
	for (size_t i = 0; i < out.count; i++) {
		if (out.at[i].type == ACTION_SEND && out.at[i].message.type == MESSAGE_BEACON)
			beacon = out.at[i].message;
	}
	assert_int_equal(beacon.lsn, 6);
	config(9, "b", "b");
	assert_int_equal(replica_replicated(core), UINT64_MAX);
	replica_free(&core);
}

/* Asynchronous member b, with entries of EPOCH, hears of the configurations CONFIGS. Whether the entry that begins its
 * term leaves numbers out. */
static bool skips(uint64_t epoch, size_t last, const char *const configs[][2])
{
	const struct replica_options o = {
		.count = 3, .names = { "a", "b", "c" }, .self = 1, .lease_ms = LEASE, .is_async = true, .saves = true
	};
	struct history h = { 0 };
	const struct replica_action *a;
	bool skips;

	if (last > 0)
		history_append(&h, epoch, 0, 1);
	now = 5000;
	core = replica_new(&o);
	step((struct replica_event){ .type = EVENT_START, .start = { last, last, last, .history = &h } });
	step((struct replica_event){ .type = EVENT_DIRECTORY_UP });
	for (size_t i = 0; configs[i][0] != NULL; i++)
		config((last > 0 ? 7 : 1) + i, configs[i][0], configs[i][1]);
	a = find(ACTION_APPEND_EPOCH);
	assert_non_null(a);
	skips = a->skips;
	replica_free(&core);
	return skips;
}

static void who_may_lack_what_clients_were_told_leaves_numbers_out(void **state)
{
	(void)state;
	/* It took over: the old master is not in the set. */
	assert_true(skips(7, 10, (const char *const[][2]){ { "a", "a b c" }, { "b", "b c" }, { NULL } }));
	/* It was handed over. */
	assert_false(skips(7, 10, (const char *const[][2]){ { "a", "a b c" }, { "b", "a b c" }, { NULL } }));
	/* It was the last master itself. */
	assert_false(skips(7, 10, (const char *const[][2]){ { "b", "a b c" }, { "b", "a b c" }, { NULL } }));
	/* It was named, and ended before it had begun: the master before may have had more. */
	assert_true(skips(6, 10, (const char *const[][2]){ { "b", "b c" }, { "b", "b c" }, { NULL } }));
	/* The server is new. */
	assert_false(skips(0, 0, (const char *const[][2]){ { "b", "b" }, { NULL } }));
}

static void an_asynchronous_master_runs_ahead_as_far_as_others_leave_out(void **state)
{
	struct ahead a;
	uint64_t lsn = 100, needs;

	(void)state;
	ahead_begin(&a, AHEAD_MOST, lsn);
	for (uint64_t given = 0; given + 3 <= AHEAD_MOST; given += 3)
		assert_int_equal(ahead_note(&a, ++lsn, 3), 100);
	/* From here on the oldest have to be there first; never fewer than is right, and hardly more. */
	for (int i = 0; i < 100000; i++) {
		needs = ahead_note(&a, ++lsn, 3);
		assert_true((lsn - needs) * 3 <= AHEAD_MOST && (lsn - needs) * 3 > AHEAD_MOST - 2000);
	}
	/* What is more than that by itself is told once it is there itself. */
	lsn++;
	assert_int_equal(ahead_note(&a, lsn, AHEAD_MOST + 1), lsn);
	assert_int_equal(ahead_note(&a, lsn + 1, AHEAD_MOST), lsn);
	assert_true(AHEAD_SKIP > AHEAD_MOST);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_grant_to_an_earlier_life_waits_for_the_lease_that_this_one_gave),
		cmocka_unit_test(a_member_that_starts_as_master_waits_for_what_an_earlier_life_may_have_promised),
		cmocka_unit_test(commits_wait_briefly_for_a_member_that_has_nearly_caught_up),
		cmocka_unit_test(a_hand_over_waits_for_the_lease_of_a_remote_member),
		cmocka_unit_test(an_acknowledgement_that_overtakes_its_epoch_is_requested_again),
		cmocka_unit_test(a_slow_member_is_avoided_only_while_enough_copies_remain),
		cmocka_unit_test(a_member_that_lacks_packs_asks_last),
		cmocka_unit_test(a_handed_over_term_waits_for_nobody_that_it_names),
		cmocka_unit_test(a_replica_that_stood_still_listens_before_it_takes_over),
		cmocka_unit_test(a_replica_that_hardly_runs_takes_over_in_the_end),
		cmocka_unit_test(what_is_arriving_is_a_sign_of_life),
		cmocka_unit_test(nobody_waits_for_the_lease_of_a_process_that_has_ended),
		cmocka_unit_test(a_restarted_member_gets_the_full_grace_period_after_a_hand_over),
		cmocka_unit_test(nobody_waits_for_what_was_promised_before_the_term),
		cmocka_unit_test(what_was_promised_before_counts_until_the_term_has_begun),
		cmocka_unit_test(the_end_of_another_process_means_nothing),
		cmocka_unit_test(a_failed_journal_is_not_cut_and_does_not_follow),
		cmocka_unit_test(a_journal_that_was_given_up_commits_nothing),
		cmocka_unit_test(an_epoch_that_the_directory_does_not_confirm_is_forgotten),
		cmocka_unit_test(old_news_stays_old_where_the_journal_is_newer_or_the_new_is_confirmed),
		cmocka_unit_test(a_term_without_the_master_is_salvaged_and_not_truncated),
		cmocka_unit_test(what_may_be_taken_back_is_what_not_all_who_may_take_over_have),
		cmocka_unit_test(who_may_lack_what_clients_were_told_leaves_numbers_out),
		cmocka_unit_test(an_asynchronous_master_runs_ahead_as_far_as_others_leave_out),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
