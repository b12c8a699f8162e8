/* test_address_gate.c - an office and a guesser behind one address, in simulated time with the default delays. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "address_gate.h"

#define STEP_MS 250 /* the duration of a check */
#define STEPS_PER_HOUR (3600000 / STEP_MS)
#define HOURS 2
#define PEOPLE 300
#define OFFICE_CLIENTS 40
#define MAX_GUESSER_CLIENTS 20
#define MAX_GUESSES_PER_HOUR 245 /* with one guess after each delay: 0.5 s, 1 s, ... 15 s, 15 s, ... */

static const struct gate_rules rules = { .delay_ms = 500, .delay_max_ms = 15000, .forget_ms = 900000 };

struct client {
	struct gate_attempt attempt;
	enum gate_outcome outcome;
	bool is_busy, is_checked;
	uint64_t poll_ms;
};

struct guesser {
	unsigned first_name, names, clients; /* the names 1 to PEOPLE are known at the address */
	bool uses_scram, rests;
};

struct office {
	struct address_gate gate;
	struct client people[OFFICE_CLIENTS], guesser[MAX_GUESSER_CLIENTS];
	uint64_t now, passwords, mistyped_until[PEOPLE + 1];
	unsigned seed, logins;
	unsigned delayed, refused, refused_victims; /* right passwords; the first two of names that are not attacked */
	unsigned guesses[HOURS * STEPS_PER_HOUR + 1]; /* the total after each step */
};

static void wake_client(struct gate_attempt *a)
{
	((struct client *)a)->poll_ms = 0;
}

static void send_password(struct office *o, struct client *c, unsigned name, uint64_t what, enum gate_outcome outcome)
{
	*c = (struct client){ { .name = name, .what = what, .wake = wake_client },
		              .outcome = outcome,
		              .is_busy = true };
	if (name <= PEOPLE)
		(void)snprintf(c->attempt.user, sizeof(c->attempt.user), "user%u", name);
	gate_enter(&o->gate, &rules, &c->attempt, false, o->now);
}

/* Returns the result of a busy client's attempt, or GATE_WAITS. */
static enum gate_state advance(struct office *o, struct client *c)
{
	enum gate_state state = GATE_ADMITTED;
	uint64_t wait_ms = 0;

	if (!c->is_checked) {
		if (o->now < c->poll_ms)
			return GATE_WAITS;
		state = gate_poll(&o->gate, &rules, &c->attempt, o->now, &wait_ms);
		c->poll_ms = o->now + wait_ms;
		c->is_checked = state == GATE_ADMITTED;
		if (state != GATE_REFUSED)
			return GATE_WAITS;
	}
	(void)gate_leave(&o->gate, &rules, &c->attempt, c->is_checked ? c->outcome : GATE_UNCHECKED, o->now);
	c->is_busy = false;
	return state;
}

/* In an hour, there are about 600 logins, 20 typing errors, and 200 attempts of 20 outdated phones. */
static void step_person(struct office *o, struct client *c, const struct guesser *g)
{
	const unsigned dice = (unsigned)rand_r(&o->seed) % (OFFICE_CLIENTS * STEPS_PER_HOUR),
		       name = 1 + (unsigned)rand_r(&o->seed) % PEOPLE;
	const bool is_victim = c->attempt.name - g->first_name < g->names;
	enum gate_state state;

	if (!c->is_busy) {
		if (dice >= 600 && dice < 620)
			o->mistyped_until[name] = o->now + rules.forget_ms;
		if (dice < 600)
			send_password(o, c, name, name, GATE_RIGHT);
		else if (dice < 620)
			send_password(o, c, name, ++o->passwords, GATE_WRONG);
		else if (dice < 820)
			send_password(o, c, PEOPLE - name % 20, 2 * PEOPLE + name % 20, GATE_WRONG);
	} else if ((state = advance(o, c)) != GATE_WAITS && c->outcome == GATE_RIGHT) {
		o->logins++;
		*(is_victim ? &o->refused_victims : &o->refused) += state == GATE_REFUSED;
		o->delayed += !is_victim && c->attempt.entered_ms > o->mistyped_until[c->attempt.name] &&
		              o->now > c->attempt.entered_ms + 6 * STEP_MS;
	}
}

static struct office *live_with(struct guesser g)
{
	static struct office o;

	o = (struct office){ .seed = g.names + g.clients, .passwords = 3 * PEOPLE };
	gate_init(&o.gate);
	for (size_t step = 1; step <= HOURS * STEPS_PER_HOUR; step++, o.now += STEP_MS) {
		const bool is_resting = g.rests && o.now % (rules.forget_ms + 120000) > 60000;

		o.guesses[step] = o.guesses[step - 1];
		for (struct client *c = o.guesser; c < o.guesser + g.clients; c++) {
			o.passwords += !c->is_busy;
			if (c->is_busy)
				o.guesses[step] += advance(&o, c) == GATE_ADMITTED;
			else if (!is_resting)
				send_password(&o, c, g.first_name + (unsigned)(o.passwords % g.names),
				              g.uses_scram ? 0 : o.passwords, GATE_WRONG);
		}
		for (size_t i = 0; i < OFFICE_CLIENTS; i++)
			step_person(&o, &o.people[i], &g);
		if (step >= STEPS_PER_HOUR)
			assert_in_range(o.guesses[step] - o.guesses[step - STEPS_PER_HOUR], 1, MAX_GUESSES_PER_HOUR);
	}
	gate_fini(&o.gate);
	assert_true(o.logins > 400 * HOURS);
	return &o;
}

static void guesses_at_strangers_or_one_colleague_delay_nobody_else(void **state)
{
	static const struct guesser guessers[] = {
		{ .first_name = PEOPLE + 1, .names = 1000, .clients = MAX_GUESSER_CLIENTS },
		{ .first_name = 1, .names = 1, .clients = MAX_GUESSER_CLIENTS },
		{ .first_name = 1, .names = 1, .clients = MAX_GUESSER_CLIENTS, .uses_scram = true, .rests = true },
	};

	for (size_t i = 0; i < sizeof(guessers) / sizeof(*guessers); i++) {
		const struct office *o = live_with(guessers[i]);

		assert_int_equal(o->refused, 0);
		assert_int_equal(o->delayed, 0);
	}
}

static void a_guesser_with_one_connection_locks_nobody_out(void **state)
{
	static const unsigned victims[] = { 1, 20, PEOPLE };

	for (size_t i = 0; i < sizeof(victims) / sizeof(*victims); i++) {
		const struct office *o = live_with(
			(struct guesser){ .first_name = 1, .names = victims[i], .clients = 1 });

		assert_int_equal(o->refused + o->refused_victims, 0);
	}
}

/* Nothing distinguishes these guesses from the owners' logins. */
static void a_flood_at_all_colleagues_gets_no_further_guesses(void **state)
{
	const struct office *o = live_with(
		(struct guesser){ .first_name = 1, .names = PEOPLE, .clients = MAX_GUESSER_CLIENTS });

	assert_true(o->guesses[STEPS_PER_HOUR] > MAX_GUESSES_PER_HOUR / 2);
}

static void a_crowd_of_newcomers_is_never_refused(void **state)
{
	static struct client crowd[PEOPLE];
	static struct office o;
	size_t admitted = 0;

	gate_init(&o.gate);
	for (unsigned i = 0; i < PEOPLE; i++)
		send_password(&o, &crowd[i], PEOPLE + 1 + i, 1 + i, GATE_RIGHT);
	for (size_t step = 0; step < PEOPLE / 5; step++, o.now += rules.delay_max_ms) {
		for (size_t i = 0; i < PEOPLE; i++)
			admitted += crowd[i].is_busy && advance(&o, &crowd[i]) == GATE_ADMITTED;
	}
	assert_int_equal(admitted, PEOPLE);
}

static void a_flood_that_is_not_counted_blocks_no_colleague(void **state)
{
	static struct office o;

	gate_init(&o.gate);
	for (unsigned i = 0; i < MAX_GUESSER_CLIENTS; i++)
		send_password(&o, &o.guesser[i], 1, 100 + i, GATE_UNCHECKED);
	send_password(&o, o.people, 2, 2, GATE_RIGHT);
	assert_true(o.people->attempt.is_admitted);
}

static void an_abandoned_check_counts_until_it_proves_right(void **state)
{
	static const enum gate_outcome outcomes[] = { GATE_ABANDONED, GATE_ABANDONED, GATE_RIGHT, GATE_ABANDONED,
		                                      GATE_WRONG };
	static const unsigned counts[] = { 1, 1, 0, 1, 2 };
	static struct office o;

	gate_init(&o.gate);
	for (size_t i = 0; i < sizeof(counts) / sizeof(*counts); i++) {
		send_password(&o, o.people, 1, 1, outcomes[i]);
		assert_int_not_equal(o.people->attempt.lane, LANE_REPETITION);
		assert_int_equal(advance(&o, o.people), GATE_WAITS);
		assert_int_equal(advance(&o, o.people), GATE_ADMITTED);
		assert_int_equal(gate_recent_guesses(&o.gate, &rules, o.now), counts[i]);
	}
	gate_fini(&o.gate);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(guesses_at_strangers_or_one_colleague_delay_nobody_else),
		cmocka_unit_test(a_guesser_with_one_connection_locks_nobody_out),
		cmocka_unit_test(a_flood_at_all_colleagues_gets_no_further_guesses),
		cmocka_unit_test(a_crowd_of_newcomers_is_never_refused),
		cmocka_unit_test(a_flood_that_is_not_counted_blocks_no_colleague),
		cmocka_unit_test(an_abandoned_check_counts_until_it_proves_right),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
