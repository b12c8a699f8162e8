/* login_turn.c - a login's place at its address's gate. Another loop can admit it, and then posts a message. */
#include "login_turn.h"

#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "guess_counts.h"
#include "login_private.h"

struct login_turn {
	struct gate_attempt attempt;
	struct throttle_address address;
	struct loop *loop;
	struct login *login; /* NULL: it has ended, and the posted message frees this */
	atomic_bool is_posted;
	enum gate_state state;
};

static void resume_in_turn(void *arg)
{
	struct login_turn *t = arg;

	t->is_posted = false;
	if (t->login == NULL)
		free(t);
	else if (t->state == GATE_WAITS && t->login->timer != NULL)
		timer_start(t->login->timer, 0, 0);
}

static void post_admission(struct gate_attempt *a)
{
	struct login_turn *t = (struct login_turn *)a;

	t->is_posted = true;
	loop_post(t->loop, resume_in_turn, t);
}

void login_turn_begin(struct login *l, bool is_known)
{
	const struct bytes name = sasl_server_authcid(l->sasl);
	struct login_turn *t = must_calloc(1, sizeof(*t));

	/* A form checks passwords that the other protocols refuse without a check, so it repeats none of theirs. */
	t->attempt = (struct gate_attempt){ .what = l->class->asks_for_factor ? l->what << 1 : l->what,
		                            .wake = post_admission };
	if (l->address.n > 0)
		t->attempt.name = guess_name_digest(l->service->config, name);
	if (is_known)
		(void)snprintf(t->attempt.user, sizeof(t->attempt.user), "%.*s", BYTES_FMT(name));
	t->address = l->address;
	t->loop = conn_loop(l->conn);
	t->login = l;
	l->turn = t;
	throttle_enter(l->service->throttle, &t->address, &t->attempt, clock_mono_ms());
}

enum gate_state login_turn_poll(struct login *l, uint64_t *wait_ms_r)
{
	struct login_turn *t = l->turn;

	if (t->state == GATE_WAITS)
		t->state = throttle_poll(l->service->throttle, &t->address, &t->attempt, clock_mono_ms(), wait_ms_r);
	return t->state;
}

bool login_turn_is_of_known_user(const struct login *l)
{
	return l->turn != NULL && l->turn->attempt.user[0] != '\0';
}

bool login_turn_is_repetition(const struct login *l)
{
	return l->turn->attempt.lane == LANE_REPETITION;
}

bool login_turn_end(struct login *l, enum gate_outcome outcome)
{
	struct login_turn *t = l->turn;
	bool is_guess;

	if (t == NULL)
		return false;
	is_guess = throttle_leave(l->service->throttle, &t->address, &t->attempt,
	                          t->state == GATE_ADMITTED ? outcome : GATE_UNCHECKED, clock_mono_ms());
	l->turn = NULL;
	t->login = NULL;
	if (!t->is_posted)
		free(t);
	return is_guess;
}
