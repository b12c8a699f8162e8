/* text_eraser.c - the indexer does not do this, because a member may have a cache without an index. */
#include "text_eraser.h"

#include <errno.h>
#include <unistd.h>

#include "clock.h"
#include "log.h"
#include "thread.h"

#define SWEEP_RETRY_MS 10000

void text_eraser_init(struct text_eraser *e, struct text_cache *cache)
{
	e->cache = cache;
	(void)pthread_mutex_init(&e->lock, NULL);
	(void)pthread_cond_init(&e->wake, NULL);
	/* Without a converter, a cache that does not exist now never will. */
	if (cache->signature == 0 && access(cache->dir, F_OK) != 0 && errno == ENOENT)
		e->wanted = e->erased = UINT64_MAX;
}

void text_eraser_fini(struct text_eraser *e)
{
	(void)pthread_mutex_lock(&e->lock);
	atomic_store(&e->is_stopping, true);
	(void)pthread_cond_signal(&e->wake);
	(void)pthread_mutex_unlock(&e->lock);
	if (e->has_thread)
		(void)pthread_join(e->thread, NULL);
	(void)pthread_cond_destroy(&e->wake);
	(void)pthread_mutex_destroy(&e->lock);
}

/* With the lock, which is released meanwhile. */
static void sweep_once(struct text_eraser *e)
{
	struct fault why = { 0 };
	bool ok;

	e->erasing = e->wanted;
	(void)pthread_mutex_unlock(&e->lock);
	ok = text_cache_sweep(e->cache, false, &e->is_stopping, &why);
	if (!ok && why.kind == FAULT_OPERATOR)
		log_event(LOG_WARNING, "search.converter.unerased", LOG_FAULT(&why));
	(void)pthread_mutex_lock(&e->lock);
	if (ok) {
		e->erased = e->erasing;
	} else if (!atomic_load(&e->is_stopping)) {
		const struct timespec until = clock_deadline(SWEEP_RETRY_MS);

		(void)pthread_cond_clockwait(&e->wake, &e->lock, CLOCK_MONOTONIC, &until);
	}
}

static void *eraser_main(void *arg)
{
	struct text_eraser *e = arg;

	thread_set_priority(THREAD_IDLE);
	(void)pthread_mutex_lock(&e->lock);
	while (!atomic_load(&e->is_stopping)) {
		if (e->erased < e->wanted)
			sweep_once(e);
		else
			(void)pthread_cond_wait(&e->wake, &e->lock);
	}
	(void)pthread_mutex_unlock(&e->lock);
	return NULL;
}

void text_eraser_request(struct text_eraser *e, lsn_t lsn)
{
	struct fault why;

	(void)pthread_mutex_lock(&e->lock);
	if (lsn > e->wanted) {
		e->wanted = lsn;
		(void)pthread_cond_signal(&e->wake);
	}
	if (e->erased < e->wanted && !e->has_thread) {
		e->has_thread = thread_start(&e->thread, "text-eraser", eraser_main, e, &why);
		if (!e->has_thread)
			log_event(LOG_WARNING, "search.converter.unerased", LOG_FAULT(&why));
	}
	(void)pthread_mutex_unlock(&e->lock);
}

void text_eraser_reset(struct text_eraser *e)
{
	(void)pthread_mutex_lock(&e->lock);
	if (e->erased != UINT64_MAX)
		e->wanted = e->erasing = e->erased = 0;
	(void)pthread_mutex_unlock(&e->lock);
}

lsn_t text_eraser_done(struct text_eraser *e)
{
	lsn_t lsn;

	(void)pthread_mutex_lock(&e->lock);
	lsn = e->erased;
	(void)pthread_mutex_unlock(&e->lock);
	return lsn;
}
