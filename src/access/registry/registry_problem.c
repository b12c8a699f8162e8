/* registry_problem.c - the lock lets a watcher go away while the registry's thread runs. */
#include "registry_problem.h"

#include <pthread.h>
#include <stdatomic.h>

static struct {
	atomic_bool exists;
	pthread_mutex_t lock; /* guards the rest */
	void (*began)(void *arg);
	void *arg;
} copy_problem = { .lock = PTHREAD_MUTEX_INITIALIZER };

bool registry_has_problem(void)
{
	return atomic_load(&copy_problem.exists);
}

void registry_note_problem(bool exists)
{
	if (atomic_exchange(&copy_problem.exists, exists) || !exists)
		return;
	(void)pthread_mutex_lock(&copy_problem.lock);
	if (copy_problem.began != NULL)
		copy_problem.began(copy_problem.arg);
	(void)pthread_mutex_unlock(&copy_problem.lock);
}

void registry_watch_problem(void (*began)(void *arg), void *arg)
{
	(void)pthread_mutex_lock(&copy_problem.lock);
	copy_problem.began = began;
	copy_problem.arg = arg;
	(void)pthread_mutex_unlock(&copy_problem.lock);
}
