/* loop_beat.h - lets the periodic work of a host share its wake-ups, which cost more than the work. */
#ifndef ROOST_NET_LOOP_BEAT_H
#define ROOST_NET_LOOP_BEAT_H

#include "loop.h"

/* Fire T, a timer of L, once at the next multiple of PERIOD_MS on the monotonic clock. */
static inline void timer_start_on_beat(struct timer *t, struct loop *l, uint64_t period_ms)
{
	timer_start(t, period_ms - loop_now_ms(l) % period_ms, 0);
}

#endif
