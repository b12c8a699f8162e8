/* fe_lmtp_turns.c - makes large messages take turns while half of max_inflight is in use. If all were read side by
 * side, they would fill the budget together, and most of them would be deferred.
 *
 * A turn lasts until its message is answered. It expires, so that a slow sender or server delays the others only
 * briefly. */
#include "clock.h"
#include "fe_lmtp_session.h"

#define LARGE_MESSAGE (1u << 20)
#define TURN_MS 5000
#define TURN_POLL_MS 20
#define MAX_TURN_WAIT_MS 60000 /* a third of the time for which an MTA waits (RFC 5321 section 4.5.3.2.5) */

static _Atomic uint64_t turn_expiry_ms; /* it also identifies the turn; 0: there is none */

static bool may_read_more(struct fe_lmtp *s)
{
	const struct inflight *f = &s->fe->inflight;
	uint64_t now_ms, expiry_ms;

	if (s->body.n < LARGE_MESSAGE || s->turn.expiry_ms != 0 || f->now + f->buffered < f->max / 2)
		return true;
	now_ms = clock_mono_ms();
	expiry_ms = turn_expiry_ms;
	if (expiry_ms <= now_ms && atomic_compare_exchange_strong(&turn_expiry_ms, &expiry_ms, now_ms + TURN_MS))
		s->turn.expiry_ms = now_ms + TURN_MS;
	if (s->turn.wait_until_ms == 0)
		s->turn.wait_until_ms = now_ms + MAX_TURN_WAIT_MS;
	return s->turn.expiry_ms != 0 || now_ms >= s->turn.wait_until_ms;
}

static void poll_turn(void *arg)
{
	struct fe_lmtp *s = arg;

	if (!may_read_more(s))
		return;
	timer_free(&s->turn.timer);
	conn_set_timeout(s->line.conn, config_number(s->fe->config, "lmtp_timeout_s") * 1000);
	conn_pause(s->line.conn, false);
}

void fe_lmtp_await_turn(struct fe_lmtp *s)
{
	if (s->turn.timer != NULL || may_read_more(s))
		return;
	conn_pause(s->line.conn, true);
	conn_set_timeout(s->line.conn, 0);
	s->turn.timer = timer_new(s->base.shard->loop, poll_turn, s);
	timer_start(s->turn.timer, TURN_POLL_MS, TURN_POLL_MS);
}

void fe_lmtp_end_turn(struct fe_lmtp *s)
{
	if (s->turn.expiry_ms != 0)
		(void)atomic_compare_exchange_strong(&turn_expiry_ms, &s->turn.expiry_ms, 0);
	timer_free(&s->turn.timer);
	s->turn = (struct fe_lmtp_turn){ 0 };
}
