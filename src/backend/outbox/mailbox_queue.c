/* mailbox_queue.c - a mailbox is ready, is with a worker, or waits until it is due. */
#include "mailbox_queue.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "outbox_private.h"
#include "thread.h"

#define MAILBOX_QUEUE_IDLE_MS 250
#define MAILBOX_QUEUE_MAX_PAUSE_S 256

struct sender_mailbox {
	struct list in_ready;
	mailbox_id_t id;
	int64_t due;     /* seconds since 1970; 0: it is ready, or a worker has it */
	bool is_changed; /* since a worker took it */
	struct outbox_backlog backlog;
};

struct mailbox_queue {
	struct outbox *outbox;
	const char *name;
	mailbox_work_fn *work;

	pthread_mutex_t lock; /* guards all below */
	pthread_t workers[LANE_WORKERS];
	size_t worker_count;
	struct map mailboxes; /* owned */
	struct list ready;
	int64_t next_due; /* no mailbox is due earlier */
};

static void schedule_sender(struct mailbox_queue *q, struct sender_mailbox *m, int64_t due, int64_t now)
{
	m->due = due > now ? due : 0;
	if (m->due == 0)
		list_push(&q->ready, &m->in_ready);
	else if (due < q->next_due)
		q->next_due = due;
}

static struct sender_mailbox *take_due_sender(struct mailbox_queue *q)
{
	const int64_t now = clock_wall_s();
	struct map_iter it = { 0 };
	struct list *first;
	struct bytes key;
	void *value;

	if (q->next_due <= now) {
		q->next_due = INT64_MAX;
		while (map_next(&q->mailboxes, &it, &key, &value)) {
			struct sender_mailbox *m = value;

			if (m->due != 0)
				schedule_sender(q, m, m->due, now);
		}
	}
	first = list_shift(&q->ready);
	return first != NULL ? LIST_OBJECT(first, struct sender_mailbox, in_ready) : NULL;
}

/* False: no mailbox is due. */
static bool serve_next_sender(struct mailbox_queue *q)
{
	struct outbox_backlog backlog = { 0 };
	struct sender_mailbox *m;
	int64_t due;

	(void)pthread_mutex_lock(&q->lock);
	m = take_due_sender(q);
	if (m != NULL)
		m->is_changed = false;
	(void)pthread_mutex_unlock(&q->lock);
	if (m == NULL)
		return false;
	due = q->work(q->outbox, m->id, &backlog);
	(void)pthread_mutex_lock(&q->lock);
	m->backlog = backlog;
	if (due != 0 || m->is_changed)
		schedule_sender(q, m, m->is_changed ? 0 : due, clock_wall_s());
	else
		free(map_take_u64(&q->mailboxes, m->id));
	(void)pthread_mutex_unlock(&q->lock);
	return true;
}

static void *serve_senders(void *arg)
{
	struct mailbox_queue *q = arg;
	struct outbox *o = q->outbox;

	for (unsigned seen = o->wakes; !o->is_stopping; seen = o->wakes) {
		bool has_served = false;

		if (outbox_begin_job(o)) {
			has_served = serve_next_sender(q);
			o->busy--;
		}
		if (!has_served)
			outbox_sleep(o, seen, MAILBOX_QUEUE_IDLE_MS);
	}
	return NULL;
}

void mailbox_queue_add(struct mailbox_queue *q, mailbox_id_t mailbox)
{
	struct outbox *o = q->outbox;
	struct sender_mailbox *m;

	(void)pthread_mutex_lock(&q->lock);
	/* If a thread cannot be started, the next call tries again. */
	while (!o->is_stopping && q->worker_count < LANE_WORKERS &&
	       thread_start(&q->workers[q->worker_count], q->name, serve_senders, q, NULL))
		q->worker_count++;
	m = map_get_u64(&q->mailboxes, mailbox);
	if (m == NULL) {
		m = must_alloc(sizeof(*m));
		*m = (struct sender_mailbox){ .id = mailbox, .due = INT64_MAX };
		(void)map_put_u64(&q->mailboxes, mailbox, m);
	}
	m->is_changed = true;
	if (m->due != 0)
		schedule_sender(q, m, 0, 0);
	(void)pthread_mutex_unlock(&q->lock);
	outbox_wake(o);
}

void mailbox_queue_add_backlog(struct mailbox_queue *q, struct outbox_backlog *sum)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (!backend_may_serve(q->outbox->backend))
		return;
	(void)pthread_mutex_lock(&q->lock);
	while (map_next(&q->mailboxes, &it, &key, &value)) {
		const struct outbox_backlog *one = &((const struct sender_mailbox *)value)->backlog;

		sum->jobs += one->jobs;
		if (one->jobs > 0 && (sum->oldest == 0 || one->oldest < sum->oldest))
			sum->oldest = one->oldest;
	}
	(void)pthread_mutex_unlock(&q->lock);
}

int64_t mailbox_queue_retry_time(int64_t created)
{
	const int64_t now = clock_wall_s(), pause = (now - created) / 4;

	return now + (pause < 1 ? 1 : pause > MAILBOX_QUEUE_MAX_PAUSE_S ? MAILBOX_QUEUE_MAX_PAUSE_S : pause);
}

struct mailbox_queue *mailbox_queue_new(struct outbox *o, const char *name, mailbox_work_fn *work)
{
	struct mailbox_queue *q = must_calloc(1, sizeof(*q));

	q->outbox = o;
	q->name = name;
	q->work = work;
	list_init(&q->ready);
	(void)pthread_mutex_init(&q->lock, NULL);
	return q;
}

void mailbox_queue_join(struct mailbox_queue *q)
{
	size_t count;

	(void)pthread_mutex_lock(&q->lock);
	count = q->worker_count;
	(void)pthread_mutex_unlock(&q->lock);
	for (size_t i = 0; i < count; i++)
		(void)pthread_join(q->workers[i], NULL);
}

void mailbox_queue_free(struct mailbox_queue **q)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (map_next(&(*q)->mailboxes, &it, &key, &value))
		free(value);
	map_fini(&(*q)->mailboxes);
	(void)pthread_mutex_destroy(&(*q)->lock);
	free(*q);
	*q = NULL;
}
