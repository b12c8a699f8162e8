/* registry_problem.c - the lock lets a watcher go away while the registry's thread runs. */
#include "registry_problem.h"

#include <pthread.h>
#include <stdatomic.h>

#include "json.h"
#include "log.h"

static struct {
	atomic_bool exists;
	pthread_mutex_t lock; /* guards the rest */
	struct fault why;
	void (*began)(void *arg);
	void *arg;
} copy_problem = { .lock = PTHREAD_MUTEX_INITIALIZER };

bool registry_has_problem(void)
{
	return atomic_load(&copy_problem.exists);
}

void registry_note_problem(const struct fault *why)
{
	if (why == NULL) {
		atomic_store(&copy_problem.exists, false);
		return;
	}
	(void)pthread_mutex_lock(&copy_problem.lock);
	copy_problem.why = *why;
	if (!atomic_exchange(&copy_problem.exists, true) && copy_problem.began != NULL)
		copy_problem.began(copy_problem.arg);
	(void)pthread_mutex_unlock(&copy_problem.lock);
}

void registry_set_problem(const struct fault *why)
{
	if (why != NULL && !registry_has_problem())
		log_event(LOG_ERROR, "registry.copy.failed", LOG_FAULT(why));
	registry_note_problem(why);
}

void registry_problem_json(struct buffer *to)
{
	if (!registry_has_problem())
		return;
	(void)pthread_mutex_lock(&copy_problem.lock);
	json_key_string(to, "problem", bytes_of(copy_problem.why.what));
	(void)pthread_mutex_unlock(&copy_problem.lock);
}

void registry_watch_problem(void (*began)(void *arg), void *arg)
{
	(void)pthread_mutex_lock(&copy_problem.lock);
	copy_problem.began = began;
	copy_problem.arg = arg;
	(void)pthread_mutex_unlock(&copy_problem.lock);
}
