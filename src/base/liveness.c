/* liveness.c - each thread has a flag of its own, which it sets and the check clears. */
#include "liveness.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>

#include "suspect.h"

struct liveness {
	atomic_bool has_moved;
	const char *name;
	void (*nudge)(void *arg);
	void *arg;
	struct liveness *next;
};

static thread_local struct liveness own_liveness;
static pthread_mutex_t liveness_lock = PTHREAD_MUTEX_INITIALIZER;
static struct liveness *watched_threads; /* guarded by LIVENESS_LOCK */

void liveness_note(void)
{
	atomic_store_explicit(&own_liveness.has_moved, true, memory_order_relaxed);
	suspect_note_progress();
}

void liveness_watch(const char *name, void (*nudge)(void *arg), void *arg)
{
	(void)pthread_mutex_lock(&liveness_lock);
	liveness_note();
	own_liveness.name = name;
	own_liveness.nudge = nudge;
	own_liveness.arg = arg;
	own_liveness.next = watched_threads;
	watched_threads = &own_liveness;
	(void)pthread_mutex_unlock(&liveness_lock);
}

void liveness_unwatch(void)
{
	struct liveness **at = &watched_threads;

	(void)pthread_mutex_lock(&liveness_lock);
	while (*at != &own_liveness)
		at = &(*at)->next;
	*at = own_liveness.next;
	(void)pthread_mutex_unlock(&liveness_lock);
}

bool liveness_check(void (*report)(const char *name))
{
	bool have_all = true;

	(void)pthread_mutex_lock(&liveness_lock);
	for (struct liveness *p = watched_threads; p != NULL; p = p->next) {
		if (atomic_exchange(&p->has_moved, false)) {
			p->nudge(p->arg);
		} else {
			report(p->name);
			have_all = false;
		}
	}
	(void)pthread_mutex_unlock(&liveness_lock);
	return have_all;
}
