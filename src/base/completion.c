/* completion.c - the signal is sent under the lock, so the waiting thread cannot destroy the variable too early. */
#include "completion.h"

void completion_init(struct completion *c)
{
	*c = (struct completion){ .lock = PTHREAD_MUTEX_INITIALIZER, .signalled = PTHREAD_COND_INITIALIZER };
}

void completion_signal(void *completion)
{
	struct completion *c = completion;

	(void)pthread_mutex_lock(&c->lock);
	c->is_done = true;
	(void)pthread_cond_signal(&c->signalled);
	(void)pthread_mutex_unlock(&c->lock);
}

void completion_wait(struct completion *c)
{
	(void)pthread_mutex_lock(&c->lock);
	while (!c->is_done)
		(void)pthread_cond_wait(&c->signalled, &c->lock);
	(void)pthread_mutex_unlock(&c->lock);
	(void)pthread_cond_destroy(&c->signalled);
	(void)pthread_mutex_destroy(&c->lock);
}
