/* completion.h - lets one thread wait until a callback on another thread has run.
 *
 * The waiting thread keeps the completion on its stack, starts an asynchronous operation, and calls completion_wait().
 * The operation's callback stores its result and calls completion_signal(), which may also happen before the wait
 * begins. Everything that the callback has written is then visible to the waiting thread.
 *
 * It uses a condition variable, because the simulator replaces those and not semaphores. */
#ifndef ROOST_BASE_COMPLETION_H
#define ROOST_BASE_COMPLETION_H

#include <pthread.h>

struct completion {
	pthread_mutex_t lock;
	pthread_cond_t signalled;
	bool is_done;
};

/* Prepare C for one signal and one wait. */
void completion_init(struct completion *c);
/* The waiting thread may free COMPLETION, and whatever contains it, before this returns. The parameter has no type so
 * that the function can serve as a callback. */
void completion_signal(void *completion);
/* Wait for the signal, and destroy C. Not on an event loop. */
void completion_wait(struct completion *c);

#endif
