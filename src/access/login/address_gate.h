/* address_gate.h - the recent guesses from one address, and the order in which its passwords are checked.
 *
 * A right password must wait as long as a wrong one would, or the delay would reveal it. But only a new wrong one, a
 * *guess*, costs the address anything. There are three ways to a check:
 *
 * - A *turn*. Turns follow each other immediately, except for a pause after a guess. Known users are first.
 * - The *reserve*, which needs no turn. It is for users who have logged in from this address. Each recent guess at a
 *   name closes a fifth of it to that name, so one person cannot use it up. The last fifth is for users who
 *   would otherwise be refused.
 * - A *repetition* of an earlier guess reveals nothing, and waits only for other repetitions.
 *
 * Together they allow one guess for each delay_max_ms of an hour: two thirds in turns, and a third from the reserve.
 * Pure; login_throttle.c has the lock. */
#ifndef ROOST_LOGIN_ADDRESS_GATE_H
#define ROOST_LOGIN_ADDRESS_GATE_H

#include "buffer.h"
#include "list.h"

#define GATE_MAX_GUESSES 1024 /* that one address remembers */
#define GATE_USER_SIZE 64

struct gate_rules {
	uint64_t delay_ms, delay_max_ms, forget_ms;
};

enum gate_lane { LANE_REPETITION, LANE_RESERVE, LANE_KNOWN_TURN, LANE_TURN, GATE_LANES };
enum gate_state { GATE_WAITS, GATE_ADMITTED, GATE_REFUSED };
/* An abandoned check counts as a guess until its password proves right, but permits no repetition. */
enum gate_outcome { GATE_UNCHECKED, GATE_RIGHT, GATE_WRONG, GATE_ABANDONED };

struct gate_attempt {
	uint64_t name, what;       /* hashes of the name, and of the name with its password; WHAT is 0 with SCRAM */
	char user[GATE_USER_SIZE]; /* empty unless this user has logged in from this address */
	void (*wake)(struct gate_attempt *a); /* another attempt's call has admitted this one */

	/* The gate sets these, which start as zero: */
	struct list in_lane;
	enum gate_lane lane;
	bool is_admitted, is_overdue;
	uint64_t entered_ms;
};

struct address_gate {
	struct list guesses; /* the oldest first */
	size_t guess_count;
	struct list waiting[GATE_LANES], checking[GATE_LANES];
	uint64_t next_turn_ms;
};

/* The delay after N failures. */
uint64_t gate_delay_ms(const struct gate_rules *r, unsigned n);

void gate_init(struct address_gate *g);
void gate_fini(struct address_gate *g);
/* The guesses of the last forget_ms. */
unsigned gate_recent_guesses(const struct address_gate *g, const struct gate_rules *r, uint64_t now_ms);
/* Forget all guesses, and end the pause. */
void gate_clear(struct address_gate *g, const struct gate_rules *r, uint64_t now_ms);
/* Append the known users with the most recent guesses, as the members of a JSON array. */
void gate_add_causes(const struct address_gate *g, const struct gate_rules *r, uint64_t now_ms, struct buffer *to);

/* A joins its lane. With IS_EXEMPT it is admitted, and only its guess will be remembered. */
void gate_enter(struct address_gate *g, const struct gate_rules *r, struct gate_attempt *a, bool is_exempt,
                uint64_t now_ms);
/* After GATE_WAITS, call it again when A is woken, and at the latest after *WAIT_MS_R. */
enum gate_state gate_poll(struct address_gate *g, const struct gate_rules *r, struct gate_attempt *a, uint64_t now_ms,
                          uint64_t *wait_ms_r);
/* Returns whether A was a guess. */
bool gate_leave(struct address_gate *g, const struct gate_rules *r, struct gate_attempt *a, enum gate_outcome outcome,
                uint64_t now_ms);

#endif
