/* event_queue.c - a list of owners, each with a list of mailboxes. A worker handles one slice of the first mailbox of
 * the first owner, and both move to the end. */
#include "event_queue.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "event_run.h"
#include "thread.h"

#define EVENT_WORKERS 2
#define EVENT_RETRY_MS 500

struct queued_owner {
	struct list in_queue; /* unless a worker has it */
	struct list mailboxes;
	uint64_t key, due_ms;
};

struct queued_mailbox {
	struct list in_owner;
	mailbox_id_t id;
	bool has_more; /* it was added again during its slice */
};

struct event_queue {
	struct backend *backend;
	pthread_t workers[EVENT_WORKERS];
	size_t worker_count;

	pthread_mutex_t lock; /* guards all below */
	pthread_cond_t woken;
	bool is_stopping;
	struct list order;
	struct map owners, mailboxes; /* owned */
};

struct event_queue *event_queue_new(struct backend *b)
{
	struct event_queue *q = must_calloc(1, sizeof(*q));
	pthread_condattr_t monotonic;

	q->backend = b;
	list_init(&q->order);
	(void)pthread_mutex_init(&q->lock, NULL);
	(void)pthread_condattr_init(&monotonic);
	(void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	(void)pthread_cond_init(&q->woken, &monotonic);
	(void)pthread_condattr_destroy(&monotonic);
	return q;
}

static struct queued_owner *take_due_owner(struct event_queue *q)
{
	const uint64_t now = clock_mono_ms();

	LIST_EACH(at, &q->order)
	{
		struct queued_owner *o = LIST_OBJECT(at, struct queued_owner, in_queue);

		if (o->due_ms <= now) {
			list_remove(at);
			return o;
		}
	}
	return NULL;
}

/* The lock is released while the scripts run. */
static void serve_owner(struct event_queue *q, struct queued_owner *o)
{
	struct queued_mailbox *m = LIST_OBJECT(list_shift(&o->mailboxes), struct queued_mailbox, in_owner);
	enum event_slice result;

	m->has_more = false;
	(void)pthread_mutex_unlock(&q->lock);
	result = event_run_slice(q->backend, m->id);
	(void)pthread_mutex_lock(&q->lock);
	o->due_ms = result == EVENTS_LATER ? clock_mono_ms() + EVENT_RETRY_MS : 0;
	if (result != EVENTS_DONE || m->has_more)
		list_push(&o->mailboxes, &m->in_owner);
	else
		free(map_take_u64(&q->mailboxes, m->id));
	if (!list_is_empty(&o->mailboxes))
		list_push(&q->order, &o->in_queue);
	else
		free(map_take_u64(&q->owners, o->key));
}

static void *work_on_events(void *arg)
{
	struct event_queue *q = arg;

	(void)pthread_mutex_lock(&q->lock);
	while (!q->is_stopping) {
		const struct timespec until = clock_deadline(EVENT_RETRY_MS);
		struct queued_owner *o = take_due_owner(q);

		if (o != NULL)
			serve_owner(q, o);
		else if (list_is_empty(&q->order))
			(void)pthread_cond_wait(&q->woken, &q->lock);
		else
			(void)pthread_cond_timedwait(&q->woken, &q->lock, &until);
	}
	(void)pthread_mutex_unlock(&q->lock);
	return NULL;
}

static struct queued_owner *queued_owner_of(struct event_queue *q, struct bytes name)
{
	size_t offset;
	const struct bytes level = names_owner_level(name, &offset);
	const uint64_t key = map_hash(bytes_sub(name, 0, offset + level.n));
	struct queued_owner *o = map_get_u64(&q->owners, key);

	if (o == NULL) {
		o = must_calloc(1, sizeof(*o));
		o->key = key;
		list_init(&o->mailboxes);
		list_push(&q->order, &o->in_queue);
		(void)map_put_u64(&q->owners, key, o);
	}
	return o;
}

void event_queue_add(struct event_queue *q, mailbox_id_t mailbox, struct bytes name)
{
	struct queued_mailbox *m;

	/* If a thread cannot be started, the next event tries again. */
	while (q->worker_count < EVENT_WORKERS &&
	       thread_start(&q->workers[q->worker_count], "imapsieve", work_on_events, q, NULL))
		q->worker_count++;
	(void)pthread_mutex_lock(&q->lock);
	m = map_get_u64(&q->mailboxes, mailbox);
	if (m == NULL) {
		m = must_calloc(1, sizeof(*m));
		m->id = mailbox;
		(void)map_put_u64(&q->mailboxes, mailbox, m);
		list_push(&queued_owner_of(q, name)->mailboxes, &m->in_owner);
		(void)pthread_cond_signal(&q->woken);
	}
	m->has_more = true;
	(void)pthread_mutex_unlock(&q->lock);
}

uint64_t event_queue_length(struct event_queue *q)
{
	uint64_t length;

	(void)pthread_mutex_lock(&q->lock);
	length = q->mailboxes.n;
	(void)pthread_mutex_unlock(&q->lock);
	return length;
}

void event_queue_join(struct event_queue *q)
{
	if (q == NULL)
		return;
	(void)pthread_mutex_lock(&q->lock);
	q->is_stopping = true;
	(void)pthread_cond_broadcast(&q->woken);
	(void)pthread_mutex_unlock(&q->lock);
	for (size_t i = 0; i < q->worker_count; i++)
		(void)pthread_join(q->workers[i], NULL);
}

static void free_queued(struct map *m)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (map_next(m, &it, &key, &value))
		free(value);
	map_fini(m);
}

void event_queue_free(struct event_queue **q)
{
	if (*q == NULL)
		return;
	free_queued(&(*q)->owners);
	free_queued(&(*q)->mailboxes);
	(void)pthread_cond_destroy(&(*q)->woken);
	(void)pthread_mutex_destroy(&(*q)->lock);
	free(*q);
	*q = NULL;
}
