/* conn_timer.c - the events that wait behind a connection's input: an error, a deadline and a time-out; and a limit on
 * its last output. One timer serves all, and is started lazily: traffic only notes the time. What counts is bytes that
 * move, not writes that are over. */
#include <assert.h>
#include <stdlib.h>

#include "conn_private.h"
#include "loop_private.h"

#define CLOSE_FLUSH_MS 10000
/* While the peer takes some. */
#define CLOSE_FLUSH_MOST_MS 60000
#define LINGER_MS 500

void conn_timer_start(struct conn *c)
{
	timer_start(&c->timer, c->state == CONN_LINGERING ? LINGER_MS : CLOSE_FLUSH_MS, 0);
}

/* The loop's time is that of the turn's start. If the turn has stalled since, a time-out from then would be early. */
static uint64_t current_ms(struct conn *c)
{
	uv_update_time(loop_uv(c->loop));
	return loop_now_ms(c->loop);
}

void conn_note_traffic(struct conn *c)
{
	c->last_ms = current_ms(c);
}

static void restart_timer(struct conn *c)
{
	const uint64_t now = loop_now_ms(c->loop);
	uint64_t due_ms = c->timeout_ms != 0 ? c->last_ms + c->timeout_ms : UINT64_MAX;

	if (c->state != CONN_OPEN && c->state != CONN_DIALING)
		return;
	if (c->deadline_ms != 0 && c->deadline_ms < due_ms)
		due_ms = c->deadline_ms;
	if (c->has_failed || due_ms <= now)
		timer_expire(&c->timer);
	else if (due_ms == UINT64_MAX)
		timer_stop(&c->timer);
	else
		timer_start(&c->timer, due_ms - now, 0);
}

static void report_deadline(struct conn *c)
{
	struct fault why;

	conn_clear_deadline(c);
	if (c->events->on_deadline != NULL && !c->is_handshaking) {
		c->events->on_deadline(c, c->arg);
		return;
	}
	(void)fault_set(&why, FAULT_TRANSIENT, "%s: the deadline has passed", c->peer);
	conn_finish(c, &why);
}

static void report_timeout_if_silent(struct conn *c)
{
	const bool is_silent = !loop_step_is_queued(&c->turn) && !conn_is_input_due(c) && !conn_life_moves(c);
	struct fault why;

	conn_set_timeout(c, c->timeout_ms);
	if (!is_silent)
		return;
	if (c->events->on_timeout != NULL && !c->is_handshaking) {
		c->events->on_timeout(c, c->arg);
		return;
	}
	(void)fault_set(&why, FAULT_TRANSIENT, "%s: silent for %llu ms", c->peer, (unsigned long long)c->timeout_ms);
	conn_finish(c, &why);
}

/* A deadline waits for the loop's poll only, or a peer could postpone it by sending without a break. */
static void report_what_is_due(struct conn *c)
{
	const uint64_t now = loop_now_ms(c->loop);

	assert(!c->is_delivering);
	if (c->has_failed && !conn_is_input_due(c))
		conn_finish(c, NULL);
	else if (!c->has_failed && c->deadline_ms != 0 && now >= c->deadline_ms)
		report_deadline(c);
	else if (!c->has_failed && c->timeout_ms != 0 && now - c->last_ms >= c->timeout_ms)
		report_timeout_if_silent(c);
	else
		restart_timer(c);
}

void conn_timer_fired(void *conn)
{
	struct conn *c = conn;
	struct fault why;

	switch (c->state) {
	case CONN_DIALING:
		conn_dial_expire(c);
		return;
	case CONN_FLUSHING:
		if (conn_life_moves(c) && uv_now(loop_uv(c->loop)) - c->closed_ms < CLOSE_FLUSH_MOST_MS) {
			conn_timer_start(c);
			return;
		}
		(void)fault_set(&why, FAULT_TRANSIENT, "%s: the last output was not taken in time", c->peer);
		conn_finish(c, &why);
		return;
	case CONN_LINGERING:
		conn_finish(c, NULL);
		return;
	case CONN_OPEN:
		report_what_is_due(c);
		return;
	case CONN_CLOSED:
		abort(); /* conn_finish() stops the timer */
	}
}

void conn_set_timeout(struct conn *c, uint64_t ms)
{
	c->timeout_ms = ms;
	conn_note_traffic(c);
	restart_timer(c);
}

void conn_set_deadline(struct conn *c, uint64_t ms)
{
	const uint64_t due_ms = current_ms(c) + ms;

	if (c->deadline_ms == 0 || due_ms < c->deadline_ms)
		c->deadline_ms = due_ms;
	restart_timer(c);
}

void conn_clear_deadline(struct conn *c)
{
	c->deadline_ms = 0;
	restart_timer(c);
}

uint64_t conn_time_left(const struct conn *c, uint64_t ms)
{
	const uint64_t age_ms = uv_now(loop_uv(c->loop)) - c->opened_ms;

	return age_ms < ms ? ms - age_ms : 0;
}
