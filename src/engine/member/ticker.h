/* ticker.h - decides when a writer runs its *tick*, in which each of its parts checks for work that is due.
 *
 * Ticks follow each other closely while the core does not rest (replica_rest.h), while a part asks for them, and for a
 * few seconds after any unusual event. Otherwise the writer sleeps until the earliest deadline, and for five seconds at
 * most, so work that fails to ask is only late. On the writer's loop; without a running ticker, the calls do nothing.
 */
#ifndef ROOST_MEMBER_TICKER_H
#define ROOST_MEMBER_TICKER_H

#include <stdint.h>

struct writer;

/* TICK(W) runs the parts. The ticker sends EVENT_TICK to the core itself. */
void ticker_start(struct writer *w, void (*tick)(struct writer *w));
void ticker_stop(struct writer *w);

/* Ask for one tick at DUE_MS or, if that is sooner, after the regular interval. Each tick forgets earlier requests. */
void ticker_due(struct writer *w, uint64_t due_ms);
/* Ask for one tick after the regular interval. */
void ticker_soon(struct writer *w);
/* Something has happened that any part may have to follow up. */
void ticker_stay_awake(struct writer *w);
bool ticker_is_awake(const struct writer *w);
/* The core has handled an event. */
void ticker_follow_core(struct writer *w);
/* Run a tick now unless there was one within the regular interval. */
void ticker_catch_up(struct writer *w);

#endif
