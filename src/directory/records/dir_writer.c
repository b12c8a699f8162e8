/* dir_writer.c - the writer's thread: the list of waiting changes is taken whole and given to the store. */
#include "dir_writer.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "list.h"
#include "thread.h"

#define BATCH_MAX 4096
#define LATE_WRITE_MS 1000
#define LATE_WRITE_REMEMBERED_MS 10000

struct dir_writer {
	write_batch_fn *batch;
	void *batch_arg;
	struct loop *loop;
	changes_done_fn *done;
	void *arg;
	pthread_t thread;
	atomic_uint_fast64_t commits, changes;

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t wake;
	struct dir_change *first, **last;
	struct list undelivered; /* batches on their way to the loop */
	uint64_t queued_ms;      /* when the oldest change of the queue was submitted; 0: there is none */
	uint64_t taken_ms;       /* the same for the batch that is being written */
	uint64_t late_ms;        /* when a late batch has last ended */
	bool is_stopping;
};

struct batch {
	struct list undelivered;
	struct dir_writer *writer;
	changes_done_fn *done;
	void *arg;
	struct dir_change *first;
};

static void deliver(void *arg)
{
	struct batch *b = arg;

	(void)pthread_mutex_lock(&b->writer->lock);
	list_remove(&b->undelivered);
	(void)pthread_mutex_unlock(&b->writer->lock);
	b->done(b->arg, b->first);
	free(b);
}

void dir_writer_deliver(struct dir_writer *w, struct dir_change *first)
{
	struct batch *b = must_alloc(sizeof(*b));

	*b = (struct batch){ .writer = w, .done = w->done, .arg = w->arg, .first = first };
	(void)pthread_mutex_lock(&w->lock);
	list_push(&w->undelivered, &b->undelivered);
	(void)pthread_mutex_unlock(&w->lock);
	loop_post(w->loop, deliver, b);
}

void dir_writer_count(struct dir_writer *w, uint64_t commits)
{
	(void)atomic_fetch_add(&w->commits, commits);
}

static bool has_waited_long(uint64_t since_ms)
{
	return since_ms != 0 && clock_mono_ms() >= since_ms + LATE_WRITE_MS;
}

bool dir_writer_is_late(struct dir_writer *w)
{
	bool is_late;

	(void)pthread_mutex_lock(&w->lock);
	is_late = has_waited_long(w->queued_ms) || has_waited_long(w->taken_ms);
	if (w->late_ms != 0 && clock_mono_ms() < w->late_ms + LATE_WRITE_REMEMBERED_MS)
		is_late = true;
	(void)pthread_mutex_unlock(&w->lock);
	return is_late;
}

/* Take up to BATCH_MAX waiting changes; NULL: stop. */
static struct dir_change *take(struct dir_writer *w)
{
	struct dir_change *first;
	struct dir_change *last;

	(void)pthread_mutex_lock(&w->lock);
	if (has_waited_long(w->taken_ms))
		w->late_ms = clock_mono_ms();
	w->taken_ms = 0;
	while (w->first == NULL && !w->is_stopping)
		(void)pthread_cond_wait(&w->wake, &w->lock);
	w->taken_ms = w->queued_ms;
	first = last = w->first;
	for (size_t n = 1; last != NULL && last->next != NULL && n < BATCH_MAX; n++)
		last = last->next;
	if (last != NULL) {
		w->first = last->next;
		last->next = NULL;
		if (w->first == NULL)
			w->last = &w->first;
	}
	if (w->first == NULL)
		w->queued_ms = 0;
	(void)pthread_mutex_unlock(&w->lock);
	return first;
}

static void *run(void *arg)
{
	struct dir_writer *w = arg;
	struct dir_change *first;

	while ((first = take(w)) != NULL) {
		for (struct dir_change *c = first; c != NULL; c = c->next)
			(void)atomic_fetch_add(&w->changes, 1);
		w->batch(w->batch_arg, w, first);
	}
	return NULL;
}

struct dir_writer *dir_writer_start(write_batch_fn *batch, void *batch_arg, struct loop *l, changes_done_fn *done,
                                    void *arg, struct fault *why)
{
	struct dir_writer *w = must_calloc(1, sizeof(*w));

	w->batch = batch;
	w->batch_arg = batch_arg;
	w->loop = l;
	w->done = done;
	w->arg = arg;
	w->last = &w->first;
	list_init(&w->undelivered);
	(void)pthread_mutex_init(&w->lock, NULL);
	(void)pthread_cond_init(&w->wake, NULL);
	if (!thread_start(&w->thread, "committer", run, w, why)) {
		free(w);
		return NULL;
	}
	return w;
}

void dir_writer_submit(struct dir_writer *w, struct dir_change *c)
{
	(void)pthread_mutex_lock(&w->lock);
	if (w->first == NULL && c != NULL)
		w->queued_ms = clock_mono_ms();
	for (*w->last = c; c != NULL; c = c->next)
		w->last = &c->next;
	(void)pthread_cond_signal(&w->wake);
	(void)pthread_mutex_unlock(&w->lock);
}

/* The loop has ended: what was posted to it last is not run any more. */
static void drop_undelivered(struct dir_writer *w)
{
	while (!list_is_empty(&w->undelivered)) {
		struct batch *b = LIST_OBJECT(list_shift(&w->undelivered), struct batch, undelivered);

		for (struct dir_change *c = b->first, *next; c != NULL; c = next) {
			next = c->next;
			change_free(&c);
		}
		free(b);
	}
}

void dir_writer_stop(struct dir_writer **wp)
{
	struct dir_writer *w = *wp;

	if (w == NULL)
		return;
	*wp = NULL;
	(void)pthread_mutex_lock(&w->lock);
	w->is_stopping = true;
	(void)pthread_cond_signal(&w->wake);
	(void)pthread_mutex_unlock(&w->lock);
	(void)pthread_join(w->thread, NULL);
	drop_undelivered(w);
	(void)pthread_cond_destroy(&w->wake);
	(void)pthread_mutex_destroy(&w->lock);
	free(w);
}

void dir_writer_counts(const struct dir_writer *w, uint64_t *commits_r, uint64_t *changes_r)
{
	*commits_r = atomic_load(&w->commits);
	*changes_r = atomic_load(&w->changes);
}
