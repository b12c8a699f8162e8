/* login_workers.c - one queue, a lock and a condition. */
#include "login_workers.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "alloc.h"
#include "check_share.h"
#include "clock.h"
#include "thread.h"

struct worker {
	struct workers *of;
	pthread_t thread;
	void *own;
	void (*free_own)(void *own);
};

struct workers {
	struct worker *threads;
	size_t max_count;
	atomic_bool is_stopping;
	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t come;
	struct fair_queue queue;
	size_t waiting, count;
};

static void give_back(void *arg)
{
	struct work_item *w = arg;

	w->done(w, w->was_run);
}

static void finish_item(struct workers *ws, struct work_item *w)
{
	(void)pthread_mutex_lock(&ws->lock);
	fair_queue_remove(&ws->queue, &w->in_queue);
	(void)pthread_mutex_unlock(&ws->lock);
	loop_post(w->loop, give_back, w);
}

/* The next item; NULL: it is over. */
static struct work_item *take(struct workers *ws)
{
	struct fair_item *m = NULL;

	(void)pthread_mutex_lock(&ws->lock);
	while (!atomic_load(&ws->is_stopping) && !fair_queue_is_ready(&ws->queue))
		(void)pthread_cond_wait(&ws->come, &ws->lock);
	if (!atomic_load(&ws->is_stopping)) {
		m = fair_queue_take(&ws->queue);
		ws->waiting--;
		if (fair_queue_is_ready(&ws->queue))
			(void)pthread_cond_signal(&ws->come);
	}
	(void)pthread_mutex_unlock(&ws->lock);
	return m == NULL ? NULL : LIST_OBJECT(m, struct work_item, in_queue);
}

static void *work(void *arg)
{
	struct worker *on = arg;
	struct work_item *w;

	while ((w = take(on->of)) != NULL) {
		w->was_run = clock_mono_ms() <= w->until_ms;
		if (w->was_run)
			w->run(w, on);
		finish_item(on->of, w);
	}
	if (on->own != NULL)
		on->free_own(on->own);
	return NULL;
}

static bool add_login_thread(struct workers *ws, struct fault *why)
{
	struct worker *added = &ws->threads[ws->count];

	added->of = ws;
	if (!thread_start(&added->thread, "login", work, added, why))
		return false;
	ws->count++;
	return true;
}

struct workers *workers_start(size_t shared, size_t reserve, struct fault *why)
{
	const size_t count = shared + reserve;
	struct workers *ws = must_calloc(1, sizeof(*ws));

	ws->threads = must_calloc(count, sizeof(*ws->threads));
	fair_queue_init(&ws->queue, SIZE_MAX);
	ws->queue.limits = (struct fair_limits){ .shared = shared, .reserve = reserve };
	(void)pthread_mutex_init(&ws->lock, NULL);
	(void)pthread_cond_init(&ws->come, NULL);
	ws->max_count = count;
	if (!add_login_thread(ws, why))
		workers_free(&ws);
	return ws;
}

bool workers_add(struct workers *ws, struct work_item *w)
{
	bool may;

	w->was_run = false;
	(void)pthread_mutex_lock(&ws->lock);
	may = !atomic_load(&ws->is_stopping) && check_share_has_room(&ws->queue, ws->waiting, w->share);
	if (may) {
		fair_queue_push(&ws->queue, w->share, &w->in_queue);
		ws->waiting++;
		if (ws->count < ws->queue.active + ws->waiting && ws->count < ws->max_count)
			(void)add_login_thread(ws, NULL); /* otherwise the existing ones do the work */
		(void)pthread_cond_signal(&ws->come);
	}
	(void)pthread_mutex_unlock(&ws->lock);
	return may;
}

void workers_stop(struct workers *ws)
{
	struct fair_item *m;

	if (ws == NULL || atomic_load(&ws->is_stopping))
		return;
	(void)pthread_mutex_lock(&ws->lock);
	atomic_store(&ws->is_stopping, true);
	(void)pthread_cond_broadcast(&ws->come);
	(void)pthread_mutex_unlock(&ws->lock);
	for (size_t i = 0; i < ws->count; i++)
		(void)pthread_join(ws->threads[i].thread, NULL);
	while ((m = fair_queue_take(&ws->queue)) != NULL) {
		struct work_item *w = LIST_OBJECT(m, struct work_item, in_queue);

		finish_item(ws, w);
	}
}

void workers_free(struct workers **wp)
{
	struct workers *ws = *wp;

	if (ws == NULL)
		return;
	*wp = NULL;
	workers_stop(ws);
	(void)pthread_cond_destroy(&ws->come);
	(void)pthread_mutex_destroy(&ws->lock);
	fair_queue_fini(&ws->queue);
	free(ws->threads);
	free(ws);
}

size_t workers_waiting(struct workers *ws)
{
	size_t n;

	(void)pthread_mutex_lock(&ws->lock);
	n = ws->waiting;
	(void)pthread_mutex_unlock(&ws->lock);
	return n;
}

bool worker_is_stopping(const struct worker *w)
{
	return atomic_load(&w->of->is_stopping);
}

void **worker_own(struct worker *w, void (*free_own)(void *own))
{
	w->free_own = free_own;
	return &w->own;
}
