/* test_replica_invariants.c - no input makes an assertion of the replication core fail. Unlike in the simulators, the
 * peers, the directory and the disk report anything, in any order. An argument sets the number of seeds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replica_private.h"

#define STEPS_PER_SEED 400

static unsigned long seeds = 1000;
static uint64_t random_state;

static uint64_t below(uint64_t limit)
{
	random_state = random_state * 6364136223846793005u + 1442695040888963407u;
	return (random_state >> 33) % limit;
}

#define ONE_OF(array) (array)[below(sizeof(array) / sizeof((array)[0]))]

/* Most values are plausible, so that terms begin and entries are committed. */
static uint64_t near(uint64_t value)
{
	if (below(4) != 0)
		return value;
	return below(100) == 0 ? UINT64_MAX - below(2)
	       : below(4) == 0 ? below(4)
	                       : value + below(5) - (value > 1 ? 2 : 0);
}

static void invent_journal(struct replica_event *ev, struct history *history)
{
	ev->start.last = below(6);
	ev->start.durable = near(ev->start.last);
	ev->start.applied = near(ev->start.last);
	ev->start.first_complete_lsn = near(0);
	ev->start.history = history;
	history->count = 0;
	history_append(history, near(1), below(2), 1);
}

static struct peer_message invent_message(const struct replica *r)
{
	static const enum message_type to_master[] = { MESSAGE_HELLO, MESSAGE_ACK, MESSAGE_BEACON_ACK,
		                                       MESSAGE_BEACON_ACK };
	static const enum message_type to_follower[] = { MESSAGE_WELCOME, MESSAGE_BEACON, MESSAGE_ENTRIES,
		                                         MESSAGE_OFFER,   MESSAGE_FORKED, MESSAGE_REFUSE };
	const bool is_to_master = (r->role == REPLICA_MASTER) == (below(10) != 0);
	struct peer_message m = { .type = is_to_master ? ONE_OF(to_master) : ONE_OF(to_follower) };

	m.epoch = near(r->epoch);
	m.lsn = near(r->last);
	m.committed = near(is_to_master ? 0 : r->last);
	m.time_ms = near(r->beacon_ms);
	m.needs = below(8) == 0 ? MESSAGE_HELLO_IS_FILLING : 0;
	m.reads = below(2) == 0 ? MESSAGE_LEVEL_FORKED : 0;
	m.copy.lsn = near(r->last + 1);
	return m;
}

static enum replica_event_type choose_event(const struct replica *r)
{
	static const enum replica_event_type usual[] = { EVENT_MESSAGE, EVENT_MESSAGE,        EVENT_MESSAGE,
		                                         EVENT_TICK,    EVENT_LOCAL_APPENDED, EVENT_LOCAL_DURABLE,
		                                         EVENT_APPLIED };
	const enum replica_event_type type = below(3) != 0 ? ONE_OF(usual)
	                                                   : (enum replica_event_type)(1 + below(EVENT_AVOID));
	const bool is_final = type == EVENT_LOCAL_FAILED || type == EVENT_STOPPING;

	return r->now_ms == 0 ? EVENT_START : is_final && below(20) != 0 ? EVENT_CONFIG : type;
}

static void take_random_step(struct replica *r, struct replica_actions *out)
{
	static const char *const masters[] = { "a", "a", "a", "b", "b", "c", "" };
	static const char *const sets[] = { "a", "a b", "a b", "a b c", "a c", "b", "" };
	static struct history history;
	const struct peer_message message = invent_message(r);
	struct replica_event ev = { .type = choose_event(r), .message = &message };

	invent_journal(&ev, &history);
	ev.now_ms = r->now_ms + 1 + below(below(20) == 0 ? 4 * r->o.lease_ms : r->o.lease_ms / 10);
	ev.peer = below(r->o.count);
	ev.history = below(4) == 0 ? &history : &r->history;
	ev.is_granted = ev.is_old_copy = ev.has_term_without_master = below(4) == 0;
	ev.incarnation = 1 + below(2);
	ev.lsn = near(ev.type == EVENT_APPLIED ? r->committed : r->last + below(2));
	ev.epoch = near(r->epoch);
	ev.needs = near(r->committed);
	ev.kept.first = near(0);
	ev.term.epoch = near(r->epoch + below(2));
	ev.term.master = bytes_of(ONE_OF(masters));
	ev.term.in_sync = bytes_of(ONE_OF(sets));
	ev.avoidance.members = ev.avoidance.slow = (member_set_t)below(MEMBER_BIT(r->o.count));
	ev.avoidance.copies = (unsigned)below(3);
	replica_step(r, &ev, out);
}

static void arbitrary_events_break_no_invariant(void **state)
{
	static struct replica_actions out;
	unsigned seen = 0;

	for (unsigned long seed = 0; seed < seeds; seed++) {
		struct replica_options o = { .count = 1 + seed % 3, .names = { "a", "b", "c" }, .lease_ms = 1001 };
		struct replica *r;

		random_state = seed;
		o.is_async = below(2) == 0;
		o.saves = o.is_async || below(8) == 0;
		o.begins_again = below(8) == 0;
		o.is_new = below(8) == 0;
		o.remote = below(4) == 0 ? MEMBER_BIT(below(o.count)) : 0;
		r = replica_new(&o);
		for (size_t step = 0; step < STEPS_PER_SEED; step++) {
			take_random_step(r, &out);
			for (size_t i = 0; o.count > 1 && i < out.count; i++)
				seen |= 1u << out.at[i].type;
		}
		replica_free(&r);
	}
	assert_int_equal(seen, (2u << ACTION_REPORT) - 1); /* the events have caused every type of action */
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(arbitrary_events_break_no_invariant) };

	if (argc > 1)
		seeds = strtoul(argv[1], NULL, 10);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
