/* loop_step.h - long work on an event loop, in steps. Between two polls for input a loop runs steps for about one
 * slice, and users take turns, so the delay for other clients does not grow with the number of long commands. While
 * steps are left over, they get a third of each turn if that is more, so that a busy loop does not starve them. On the
 * loop's thread. */
#ifndef ROOST_NET_LOOP_STEP_H
#define ROOST_NET_LOOP_STEP_H

#include "fair_queue.h"
#include "loop.h"
#include "loop_slice.h"

/* Embedded in its owner, which cancels it before it is freed. Zero-initialise. */
struct loop_step {
	struct fair_item item;
	struct loop *loop;
	loop_fn *fn;
	void *arg;
};

/* Call FN(ARG) once, when it is the turn of USER (NULL: of the clients without a user). Never from within this call. A
 * step that is queued already keeps its place. */
void loop_step_queue(struct loop *l, struct loop_step *step, const char *user, loop_fn *fn, void *arg);
bool loop_step_is_queued(const struct loop_step *step);
/* Harmless if STEP is not queued. */
void loop_step_cancel(struct loop_step *step);

#endif
