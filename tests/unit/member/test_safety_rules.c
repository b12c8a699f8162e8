/* test_safety_rules.c - each condition for serving, committing and taking over, tested alone. They overlap, so random
 * schedules rarely show that one is missing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "clock.h"
#include "member_private.h"
#include "partition_claim.h"
#include "replica_steps.h"
#include "term.h"
#include "writer.h"

#define LEASE 1000
#define GRACE (LEASE * 5 / 4)
#define STEP(...) step((struct replica_event){ .type = __VA_ARGS__ })
#define HEAR(peer, ...) hear(peer, (struct peer_message){ .type = __VA_ARGS__ })

enum { A, B, C }; /* the core is that of A */

static const struct history history = { 1, { { 7, 1, 0 } } };

static void hear(size_t peer, struct peer_message m)
{
	m.epoch = m.epoch != 0 ? m.epoch : replica_epoch(core);
	STEP(EVENT_MESSAGE, .peer = peer, .message = &m, .history = &history);
}

static void grant(const char *master, const char *in_sync)
{
	const uint64_t epoch = replica_epoch(core) != 0 ? replica_epoch(core) + 1 : 7;

	STEP(EVENT_CONFIG, .term = { epoch, bytes_of(master), bytes_of(in_sync) });
}

/* How long it takes until the core does TYPE. 0: it does not. */
static uint64_t time_until(enum replica_action_type type)
{
	for (uint64_t ms = 1; ms < 3 * LEASE; ms++) {
		now++;
		STEP(EVENT_TICK);
		if (find(type) != NULL)
			return ms;
	}
	return 0;
}

static void start(uint64_t last, uint64_t first_complete_lsn, const char *in_sync)
{
	replica_free(&core);
	core = replica_new(&(struct replica_options){ .count = 3, .names = { "a", "b", "c" }, .lease_ms = LEASE });
	now = 5000;
	STEP(EVENT_START, .start = { last, last, last, first_complete_lsn, &history });
	STEP(EVENT_DIRECTORY_UP);
	grant("b", in_sync);
	STEP(EVENT_PEER_UP, .peer = B);
}

static void follow(void)
{
	start(10, 0, "a b c");
	now += 2 * LEASE;
	HEAR(B, MESSAGE_WELCOME, .lsn = 10);
	STEP(EVENT_WITNESSED, .peer = B, .incarnation = 1);
	HEAR(B, MESSAGE_BEACON);
}

static void store(uint64_t lsn)
{
	STEP(EVENT_LOCAL_APPENDED, .lsn = lsn, .epoch = replica_epoch(core));
	STEP(EVENT_LOCAL_DURABLE, .lsn = lsn);
}

static void welcome(size_t peer)
{
	STEP(EVENT_PEER_UP, .peer = peer);
	HEAR(peer, MESSAGE_HELLO, .lsn = 10);
	HEAR(peer, MESSAGE_BEACON_ACK, .lsn = 10, .time_ms = now);
}

/* A serves with entry 11, and B is in sync. */
static void lead(void)
{
	follow();
	grant("a", "a b");
	store(11);
	welcome(B);
	STEP(EVENT_APPLIED, .lsn = 10);
	HEAR(B, MESSAGE_ACK, .lsn = 11);
	assert_false(replica_may_act(core, now));
	STEP(EVENT_APPLIED, .lsn = 11);
	assert_true(replica_may_act(core, now));
}

static void a_replica_waits_longer_than_the_lease_and_then_acknowledges_nothing(void **state)
{
	follow();
	STEP(EVENT_PEER_DOWN, .peer = B);
	assert_int_equal(time_until(ACTION_ASK), GRACE);
	assert_int_equal(find(ACTION_ASK)->in_sync, 1 << A | 1 << C);

	follow();
	STEP(EVENT_FOLLOWED, .lsn = 11, .epoch = 7);
	assert_int_equal(time_until(ACTION_ASK), GRACE);
	STEP(EVENT_ASK_LOST);
	HEAR(B, MESSAGE_BEACON);
	assert_null(find(ACTION_SEND));
	STEP(EVENT_LOCAL_DURABLE, .lsn = 11);
	assert_null(find(ACTION_SEND));
}

static void require_grace_period(void)
{
	grant("a", "a");
	store(11);
	assert_int_equal(time_until(ACTION_COMMIT), GRACE);
}

static void a_new_master_waits_for_every_process_that_may_have_a_lease(void **state)
{
	start(10, 0, "a b");
	require_grace_period();

	follow();
	now += 100;
	HEAR(B, MESSAGE_BEACON);
	STEP(EVENT_ENDED, .incarnation = 2);
	require_grace_period();

	/* B's next process has no witness. The end of the first is reported before or after its beacon. */
	for (int is_late = 0; is_late <= 1; is_late++) {
		follow();
		STEP(EVENT_ENDED, .incarnation = is_late ? 0 : 1);
		STEP(EVENT_PEER_UP, .peer = B);
		HEAR(B, MESSAGE_WELCOME, .lsn = 10);
		HEAR(B, MESSAGE_BEACON);
		STEP(EVENT_ENDED, .incarnation = is_late ? 1 : 0);
		require_grace_period();
	}
}

static void a_member_that_may_lack_mail_takes_no_term(void **state)
{
	start(10, 0, "b c");
	assert_int_equal(time_until(ACTION_ASK), 0);
	for (int is_empty = 0; is_empty <= 1; is_empty++) {
		start(is_empty ? 0 : 10, is_empty ? 0 : 11, "a b");
		assert_false(replica_is_able(core) || replica_is_whole_alone(core));
		assert_int_equal(time_until(ACTION_ASK), 0);
		grant("a", "a");
		assert_int_equal(replica_role(core), REPLICA_FOLLOWER);
	}
}

static void a_replica_reports_and_applies_only_what_it_has_synced(void **state)
{
	follow();
	STEP(EVENT_FOLLOWED, .lsn = 13, .epoch = 7);
	STEP(EVENT_LOCAL_DURABLE, .lsn = 11);
	assert_int_equal(find(ACTION_SEND)->message.lsn, 11);
	assert_int_equal(replica_committed(core), 10);
	HEAR(B, MESSAGE_BEACON, .committed = 13);
	assert_int_equal(find(ACTION_SEND)->message.lsn, 11);
	assert_int_equal(replica_committed(core), 11);
	STEP(EVENT_LEAVE);
	assert_int_equal(find(ACTION_SEND)->message.lsn, 11);
	STEP(EVENT_PEER_UP, .peer = B);
	assert_int_equal(find(ACTION_SEND)->message.lsn, 11);
}

static void a_replica_forgets_a_truncated_tail_and_keeps_what_it_has_applied(void **state)
{
	start(10, 0, "a b");
	HEAR(B, MESSAGE_WELCOME, .lsn = 9);
	assert_true(find(ACTION_TRUNCATE) == NULL && replica_has_diverged(core));

	follow();
	STEP(EVENT_FOLLOWED, .lsn = 13, .epoch = 7);
	STEP(EVENT_LOCAL_DURABLE, .lsn = 12);
	STEP(EVENT_PEER_UP, .peer = B);
	HEAR(B, MESSAGE_WELCOME, .lsn = 11);
	assert_non_null(find(ACTION_TRUNCATE));
	STEP(EVENT_LOCAL_DURABLE, .lsn = 13);
	assert_int_equal(replica_acked(core, A), 11);
}

static void only_the_present_master_gets_a_lease(void **state)
{
	follow();
	HEAR(C, MESSAGE_BEACON);
	assert_null(find(ACTION_SEND));
	STEP(EVENT_PEER_UP, .peer = B);
	HEAR(B, MESSAGE_WELCOME, .epoch = 6, .lsn = 10);
	HEAR(B, MESSAGE_BEACON);
	assert_null(find(ACTION_SEND));
}

static void a_commit_needs_both_disks_and_the_lease(void **state)
{
	lead();
	STEP(EVENT_LOCAL_APPENDED, .lsn = 12, .epoch = 8);
	HEAR(B, MESSAGE_ACK, .lsn = 12);
	assert_int_equal(replica_committed(core), 11);
	store(13);
	HEAR(B, MESSAGE_ACK, .lsn = 14);
	assert_int_equal(replica_committed(core), 12);

	assert_int_equal(time_until(ACTION_ASK), LEASE);
	HEAR(B, MESSAGE_ACK, .lsn = 13, .time_ms = now);
	HEAR(B, MESSAGE_BEACON_ACK, .lsn = 13, .time_ms = now + 1);
	HEAR(B, MESSAGE_BEACON_ACK, .epoch = 9, .lsn = 13, .time_ms = now);
	HEAR(B, MESSAGE_HELLO, .lsn = 10);
	assert_false(replica_may_act(core, now));
	assert_int_equal(replica_committed(core), 12);
	assert_int_equal(replica_acked(core, B), 10);
	grant("a", "a");
	assert_int_equal(replica_committed(core), 13);
	STEP(EVENT_LOCAL_FAILED);
	assert_false(replica_may_act(core, now));
}

static void a_member_is_added_when_it_has_everything_and_counts_from_the_request(void **state)
{
	lead();
	welcome(C);
	assert_null(find(ACTION_ASK));
	HEAR(C, MESSAGE_ACK, .lsn = 11, .committed = MESSAGE_ACK_IS_FILLING);
	assert_null(find(ACTION_ASK));
	HEAR(C, MESSAGE_ACK, .lsn = 11);
	assert_non_null(find(ACTION_ASK));
	STEP(EVENT_ASK_LOST);
	STEP(EVENT_ASK_ANSWERED, .epoch = 7);
	now += LEASE / 2;
	store(12);
	HEAR(B, MESSAGE_BEACON_ACK, .lsn = 12, .time_ms = now);
	assert_int_equal(replica_committed(core), 11);
	assert_int_equal(replica_act_until(core), now + LEASE / 2);
}

static void a_hand_over_finishes_running_changes_and_admits_no_more(void **state)
{
	lead();
	store(12);
	STEP(EVENT_PROMOTE, .peer = B);
	assert_false(find(ACTION_GATE)->is_open);
	HEAR(B, MESSAGE_ACK, .lsn = 12);
	STEP(EVENT_APPLIED, .lsn = 12);
	assert_non_null(find(ACTION_ASK));
	assert_int_equal(time_until(ACTION_GATE), 0);
}

/* A writer that hangs cannot announce the end of its lease. */
static void readers_check_the_lease_of_every_partition(void **state)
{
	static struct writer writers[2];
	static struct local_member member = { .count = 2, .writers = { &writers[0], &writers[1] }, .tenure = 1 };
	const uint64_t ends[] = { 0, clock_mono_ms(), clock_mono_ms() + 3600000, UINT64_MAX };

	for (size_t i = 0; i < 4; i++) {
		for (size_t k = 0; k < 4; k++) {
			writers[0].act_until = ends[i];
			writers[1].act_until = ends[k];
			assert_int_equal(member_may_serve(&member), i >= 2 && k >= 2);
			assert_int_equal(member_tenure(&member) != MEMBER_NO_TENURE, i >= 2 && k >= 2);
		}
	}
}

static bool is_granted(const char *member, uint64_t epoch, const char *master, const char *in_sync)
{
	const struct term term = { .epoch = 7, .master = BYTES_LIT("a"), .in_sync = BYTES_LIT("a b cc") };

	return term_refusal(&term, bytes_of(member), epoch, bytes_of(master), bytes_of(in_sync)) == NULL;
}

static void the_directory_grants_terms_only_within_the_present_set(void **state)
{
	assert_true(is_granted("a", 7, "b", "a b c"));
	assert_true(is_granted("b", 7, "b", "b cc"));
	assert_false(is_granted("b", 6, "b", "b"));
	assert_false(is_granted("b", 8, "b", "b"));
	assert_false(is_granted("a", 6, "a", "a"));
	assert_false(is_granted("c", 7, "c", "c"));
	assert_false(is_granted("a", 7, "c", "a c"));
	assert_false(is_granted("a", 7, "a", "b"));
	assert_false(is_granted("b", 7, "cc", "b cc"));
	assert_false(is_granted("b", 7, "b", "b c"));
}

static enum claim_verdict judge_disk(const char *disk, const char *in_sync)
{
	const struct term term = { .epoch = 7, .in_sync = bytes_of(in_sync), .partitions = BYTES_LIT("a=d.5.b") };
	const struct partition_claim claim = { .member = BYTES_LIT("a"), .partition = bytes_of(disk), .epoch = 7 };
	bool is_old;

	return partition_claim_decide(&term, &claim, &is_old);
}

static void another_or_an_older_disk_joins_only_outside_the_set(void **state)
{
	assert_int_equal(judge_disk("d.6.c", "a b"), CLAIM_GRANTED);
	for (int is_older = 0; is_older <= 1; is_older++) {
		const char *disk = is_older ? "d.5.c" : "e.6.c";

		assert_int_equal(judge_disk(disk, "a b"), CLAIM_WAITS);
		assert_int_equal(judge_disk(disk, "a"), CLAIM_REFUSED);
		assert_int_equal(judge_disk(disk, "b"), is_older ? CLAIM_RENEWS : CLAIM_GRANTED);
	}
}

static int free_core(void **state)
{
	replica_free(&core);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_replica_waits_longer_than_the_lease_and_then_acknowledges_nothing),
		cmocka_unit_test(a_new_master_waits_for_every_process_that_may_have_a_lease),
		cmocka_unit_test(a_member_that_may_lack_mail_takes_no_term),
		cmocka_unit_test(a_replica_reports_and_applies_only_what_it_has_synced),
		cmocka_unit_test(a_replica_forgets_a_truncated_tail_and_keeps_what_it_has_applied),
		cmocka_unit_test(only_the_present_master_gets_a_lease),
		cmocka_unit_test(a_commit_needs_both_disks_and_the_lease),
		cmocka_unit_test(a_member_is_added_when_it_has_everything_and_counts_from_the_request),
		cmocka_unit_test(a_hand_over_finishes_running_changes_and_admits_no_more),
		cmocka_unit_test(readers_check_the_lease_of_every_partition),
		cmocka_unit_test(the_directory_grants_terms_only_within_the_present_set),
		cmocka_unit_test(another_or_an_older_disk_joins_only_outside_the_set),
	};

	return cmocka_run_group_tests(tests, NULL, free_core);
}
