/* A term that continues without the directory: the rules that random schedules rarely reach, and the roll call. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ballot.h"
#include "partition_run.h"
#include "roll_call.h"

static struct replica *core;
static struct replica_actions out;
static struct history history;

static void step(struct replica_event ev)
{
	ev.now_ms = 5000;
	replica_step(core, &ev, &out);
}

static bool has_done(enum replica_action_type type)
{
	for (size_t i = 0; i < out.count; i++) {
		if (out.at[i].type == type)
			return true;
	}
	return false;
}

static void tell_term(enum replica_event_type type, uint64_t epoch, const char *in_sync)
{
	step((struct replica_event){ .type = type, .term = { epoch, BYTES_LIT("a"), bytes_of(in_sync) } });
}

static void hear(enum message_type type, uint64_t lsn)
{
	const struct peer_message m = { .type = type, .epoch = 7, .lsn = lsn, .time_ms = 5000 };

	step((struct replica_event){ .type = EVENT_MESSAGE, .peer = 1, .message = &m, .history = &history });
}

static void append(uint64_t lsn)
{
	step((struct replica_event){ .type = EVENT_LOCAL_APPENDED, .lsn = lsn, .epoch = replica_epoch(core) });
	step((struct replica_event){ .type = EVENT_LOCAL_DURABLE, .lsn = lsn });
}

/* The master a restarts with ten entries of epoch 7, and resumes that term with entry 11. */
static void resume(bool is_async, const char *in_sync)
{
	const struct replica_options o = { .count = 2, .names = { "a", "b" }, .lease_ms = 1000, .is_async = is_async };

	history.count = 0;
	history_append(&history, 7, 0, 1);
	core = replica_new(&o);
	replica_step(core, &(struct replica_event){ .type = EVENT_START, .start = { 10, 10, 10, .history = &history } },
	             &out);
	tell_term(EVENT_ROLL_CALL, 7, in_sync);
	step((struct replica_event){ .type = EVENT_PEER_UP, .peer = 1 });
	hear(MESSAGE_HELLO, 12);
	assert_false(has_done(ACTION_APPEND_MARK));
	hear(MESSAGE_BEACON_ACK, 10);
	assert_true(has_done(ACTION_APPEND_MARK));
	append(11);
	hear(MESSAGE_ACK, 11);
	step((struct replica_event){ .type = EVENT_APPLIED, .lsn = 11 });
	assert_true(replica_may_act(core, 5000));
}

static void an_asynchronous_master_commits_synchronously_until_it_has_a_new_epoch(void **state)
{
	resume(true, "a b");
	append(12);
	assert_int_equal(replica_committed(core), 11);
	tell_term(EVENT_CONFIG, 7, "a b");
	step((struct replica_event){ .type = EVENT_DIRECTORY_UP });
	assert_true(has_done(ACTION_ASK));
	assert_int_equal(replica_committed(core), 11);
	tell_term(EVENT_CONFIG, 8, "a b");
	assert_int_equal(replica_committed(core), 12);
	replica_free(&core);
}

static void an_epoch_that_the_previous_process_may_have_known_confirms_nothing(void **state)
{
	resume(false, "a");
	tell_term(EVENT_CONFIG, 8, "a");
	append(12);
	assert_int_equal(replica_committed(core), 11);
	tell_term(EVENT_CONFIG, 9, "a");
	assert_int_equal(replica_committed(core), 12);
	replica_free(&core);
}

/* The replica's promise can begin as soon as the beacon is sent, so a late or repeated answer must add no time. */
static void a_lease_runs_from_the_sending_of_the_beacon(void **state)
{
	const uint64_t sent = 5500, end = sent + 1000;
	const struct peer_message ack = { .type = MESSAGE_BEACON_ACK, .epoch = 7, .lsn = 11, .time_ms = sent };
	struct replica_event answer = { .type = EVENT_MESSAGE, .peer = 1, .message = &ack };

	for (uint64_t arrival = sent; arrival <= end + 500; arrival += 250) {
		resume(false, "a b");
		replica_step(core, &(struct replica_event){ .type = EVENT_TICK, .now_ms = sent }, &out);
		for (answer.now_ms = arrival; answer.now_ms <= arrival + 1; answer.now_ms++) {
			replica_step(core, &answer, &out);
			assert_int_equal(replica_act_until(core), end);
			assert_int_equal(replica_may_act(core, answer.now_ms), answer.now_ms < end);
		}
		replica_free(&core);
	}
}

static void only_requests_for_another_master_are_withdrawn(void **state)
{
	for (enum vote_kind kind = VOTE_DROP; kind <= VOTE_TAKE_EMPTY; kind++) {
		struct ballot b = { .count = 1, .votes = { { .kind = kind } } };

		assert_true(ballot_decide(&b, 0));
		assert_int_equal(ballot_withdraw(&b), kind != VOTE_DROP && kind != VOTE_ADD);
		assert_int_equal(b.voters, kind == VOTE_DROP || kind == VOTE_ADD);
		assert_false(ballot_withdraw(&b));
	}
}

static void a_caller_is_judged_by_its_disk(void **state)
{
	static const struct {
		const char *partition, *noted;
		bool is_connected;
		enum roll_answer answer;
	} rows[] = {
		{ "d.5.b", "d.4.a", false, ROLL_KNOWN },   { "d.5.c,b", "d.5.b", false, ROLL_KNOWN },
		{ "d.5.c,b", "d.5.c", true, ROLL_KNOWN },  { "d.5.b", "d.4.a", true, ROLL_TAKEN },
		{ "d.5.c", "d.5.b", false, ROLL_REFUSED }, { "d.4.c", "d.5.b", false, ROLL_REFUSED },
		{ "e.9.c", "d.5.b", false, ROLL_REFUSED }, { "d.5.b", "", false, ROLL_UNKNOWN },
		{ "", "", false, ROLL_UNKNOWN },           { "", "d.5.b", false, ROLL_UNKNOWN },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct roll_caller c = { bytes_of(rows[i].partition), bytes_of(rows[i].noted), false,
			                       rows[i].is_connected };

		assert_int_equal(roll_call_judge(&c), rows[i].answer);
	}
	assert_true(roll_call_admits((enum roll_answer[]){ ROLL_SILENT, ROLL_KNOWN, ROLL_UNKNOWN }, 3, 0));
	assert_false(roll_call_admits((enum roll_answer[]){ ROLL_SILENT, ROLL_KNOWN, ROLL_SILENT }, 3, 0));
	assert_false(roll_call_admits((enum roll_answer[]){ ROLL_SILENT, ROLL_UNKNOWN }, 2, 0));
	assert_true(partition_is_next_run(BYTES_LIT("d.4.a"), BYTES_LIT("d.5.b")));
	assert_false(partition_is_next_run(BYTES_LIT("d.4.a"), BYTES_LIT("d.6.b")));
}

static bool is_readable(struct roll_message m, size_t cut)
{
	struct buffer bytes = { 0 };
	bool ok;

	roll_call_write(&bytes, &m);
	ok = roll_call_read(bytes_sub(buffer_bytes(&bytes), 0, bytes.n - cut), &m);
	buffer_fini(&bytes);
	return ok;
}

static void invalid_messages_are_rejected(void **state)
{
	const struct roll_message m = { .member = BYTES_LIT("a"), .partition = BYTES_LIT("d.5.b"), .epoch = 7 };

	assert_true(is_readable(m, 0));
	for (size_t cut = 1; cut <= 32; cut++)
		assert_false(is_readable(m, cut));
	assert_false(is_readable((struct roll_message){ .epoch = UINT64_MAX }, 0));
	assert_false(is_readable((struct roll_message){ .answer = ROLL_ANSWER_COUNT }, 0));
	assert_false(is_readable((struct roll_message){ .partition = BYTES_LIT("d.5.b b=d.9.c") }, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_asynchronous_master_commits_synchronously_until_it_has_a_new_epoch),
		cmocka_unit_test(an_epoch_that_the_previous_process_may_have_known_confirms_nothing),
		cmocka_unit_test(a_lease_runs_from_the_sending_of_the_beacon),
		cmocka_unit_test(only_requests_for_another_master_are_withdrawn),
		cmocka_unit_test(a_caller_is_judged_by_its_disk),
		cmocka_unit_test(invalid_messages_are_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
