/* events.h - log events go to a webhook and to an OpenTelemetry collector, under the names of RFC 5423.
 *
 * Nobody who logs waits for a receiver. What is promised: docs/reference/trace.md. There is one set of senders in a
 * process. On the main thread, but for events_metrics(). */
#ifndef ROOST_EVENTS_EVENTS_H
#define ROOST_EVENTS_EVENTS_H

#include "config.h"

/* Which daemon this is. The texts live until events_stop(). */
struct event_origin {
	const char *role, *member;
	const char *server; /* NULL: it is no backend */
};

/* False with WHY, which quotes no secret: the keys for receivers cannot work. */
bool events_check_config(const struct config *c, struct fault *why);
/* Begin to send where C, which has been checked, says so. C is lent until events_stop(). */
void events_start(const struct config *c, struct event_origin origin);
/* The configuration has new values. Events that wait go to the new address. */
void events_reload(void);
/* Send what waits, for two seconds at most, and end the threads. */
void events_stop(void);
void events_metrics(struct buffer *to);

#endif
