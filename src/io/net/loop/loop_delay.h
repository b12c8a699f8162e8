/* loop_delay.h - lets another thread see that a loop has stalled, without waking it. */
#ifndef ROOST_NET_LOOP_DELAY_H
#define ROOST_NET_LOOP_DELAY_H

#include "loop.h"

/* For how long the oldest message, such as a new connection, has waited for L. */
uint64_t loop_backlog_ms(struct loop *l);
/* The time since the last turn of L, which may be asleep. 0 before the first. */
uint64_t loop_unturned_ms(const struct loop *l);

#endif
