/* conn_timer.c - a connection that is silent for too long, or takes its last output too slowly. One timer for all,
 * started lazily: traffic only notes the time. What counts is bytes that move, not writes that are over. */
#include "conn_private.h"
#include "loop_private.h"

#define CLOSE_FLUSH_MS 10000
/* While the peer takes some. */
#define CLOSE_FLUSH_MOST_MS 60000
#define LINGER_MS 500

static void on_timer(uv_timer_t *timer);

void conn_timer_start(struct conn *c)
{
	(void)uv_timer_start(&c->timer, on_timer, c->state == CONN_LINGERING ? LINGER_MS : CLOSE_FLUSH_MS, 0);
}

static void on_timer(uv_timer_t *timer)
{
	struct conn *c = timer->data;
	uint64_t idle_ms = uv_now(loop_uv(c->loop)) - c->last_ms;
	struct fault why;

	switch (c->state) {
	case CONN_DIALING:
		(void)fault_set(&why, FAULT_TRANSIENT, "%s: no connection in time", c->peer);
		conn_finish(c, &why);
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
		break;
	case CONN_CLOSED:
		return;
	}
	if (idle_ms >= c->timeout_ms && conn_life_moves(c))
		idle_ms = 0;
	if (idle_ms < c->timeout_ms) {
		(void)uv_timer_start(&c->timer, on_timer, c->timeout_ms - idle_ms, 0);
		return;
	}
	c->last_ms = uv_now(loop_uv(c->loop));
	(void)uv_timer_start(&c->timer, on_timer, c->timeout_ms, 0);
	if (c->events->on_timeout != NULL && !c->is_handshaking) {
		c->events->on_timeout(c, c->arg);
		return;
	}
	(void)fault_set(&why, FAULT_TRANSIENT, "%s: silent for %llu ms", c->peer, (unsigned long long)c->timeout_ms);
	conn_finish(c, &why);
}

void conn_set_timeout(struct conn *c, uint64_t ms)
{
	c->timeout_ms = ms;
	c->last_ms = uv_now(loop_uv(c->loop));
	if (c->state == CONN_CLOSED || c->state == CONN_FLUSHING || c->state == CONN_LINGERING)
		return;
	if (ms == 0)
		(void)uv_timer_stop(&c->timer);
	else
		(void)uv_timer_start(&c->timer, on_timer, ms, 0);
}

uint64_t conn_time_left(const struct conn *c, uint64_t ms)
{
	const uint64_t age_ms = uv_now(loop_uv(c->loop)) - c->opened_ms;

	return age_ms < ms ? ms - age_ms : 0;
}
