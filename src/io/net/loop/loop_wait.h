/* loop_wait.h - lets a thread that may block run code on an event loop, and wait for it. This is how sequential code
 * reaches the state and the asynchronous functions of a loop. A loop's own thread must never call these. */
#ifndef ROOST_NET_LOOP_WAIT_H
#define ROOST_NET_LOOP_WAIT_H

#include "completion.h"
#include "loop.h"

/* Initialize DONE, call BEGIN(ARG) on L, and wait until the work that it begins has signalled DONE. If L has ended,
 * nothing is called. That cannot happen to the loop that has started the caller's pool job. */
void loop_wait(struct loop *l, loop_fn *begin, void *arg, struct completion *done);
/* The same for work that is complete when FN(ARG) returns. */
void loop_call(struct loop *l, loop_fn *fn, void *arg);

#endif
