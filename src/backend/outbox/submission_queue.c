/* submission_queue.c - the mailboxes that have submissions, and when each needs a worker. Users take turns, one job at
 * a time. The queue is in memory: script_watch.h fills it when a term begins or a user arrives. */
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "submission_private.h"
#include "thread.h"

#define SUBMISSION_IDLE_MS 250

struct sender_mailbox {
	struct list in_ready;
	mailbox_id_t id;
	int64_t due;     /* seconds since 1970; 0: it is ready, or a worker has it */
	bool is_changed; /* since a worker took it */
	struct submission_backlog backlog;
};

struct submission_queue {
	struct outbox *outbox;

	pthread_mutex_t lock; /* guards all below */
	pthread_t workers[LANE_WORKERS];
	size_t worker_count;
	struct map mailboxes; /* owned */
	struct list ready;
	int64_t next_due; /* no mailbox is due earlier */
};

static void schedule_sender(struct submission_queue *q, struct sender_mailbox *m, int64_t due, int64_t now)
{
	m->due = due > now ? due : 0;
	if (m->due == 0)
		list_push(&q->ready, &m->in_ready);
	else if (due < q->next_due)
		q->next_due = due;
}

static struct sender_mailbox *take_due_sender(struct submission_queue *q)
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
static bool serve_next_sender(struct submission_queue *q)
{
	struct submission_backlog backlog = { 0 };
	struct sender_mailbox *m;
	int64_t due;

	(void)pthread_mutex_lock(&q->lock);
	m = take_due_sender(q);
	if (m != NULL)
		m->is_changed = false;
	(void)pthread_mutex_unlock(&q->lock);
	if (m == NULL)
		return false;
	q->outbox->busy++;
	due = submission_work(q->outbox, m->id, &backlog);
	q->outbox->busy--;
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
	struct submission_queue *q = arg;
	struct outbox *o = q->outbox;

	for (unsigned seen = o->wakes; !o->is_stopping; seen = o->wakes) {
		if (!backend_may_serve(o->backend) || !serve_next_sender(q))
			outbox_sleep(o, seen, SUBMISSION_IDLE_MS);
	}
	return NULL;
}

void outbox_examine_submissions(struct outbox *o, mailbox_id_t mailbox)
{
	struct submission_queue *q = o->submissions;
	struct sender_mailbox *m;

	(void)pthread_mutex_lock(&q->lock);
	/* If a thread cannot be started, the next call tries again. */
	while (!o->is_stopping && q->worker_count < LANE_WORKERS &&
	       thread_start(&q->workers[q->worker_count], "submission", serve_senders, q, NULL))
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

struct submission_backlog submission_queue_backlog(struct submission_queue *q)
{
	struct submission_backlog sum = { 0 };
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (!backend_may_serve(q->outbox->backend))
		return sum;
	(void)pthread_mutex_lock(&q->lock);
	while (map_next(&q->mailboxes, &it, &key, &value)) {
		const struct submission_backlog *one = &((const struct sender_mailbox *)value)->backlog;

		sum.jobs += one->jobs;
		if (one->jobs > 0 && (sum.oldest == 0 || one->oldest < sum.oldest))
			sum.oldest = one->oldest;
	}
	(void)pthread_mutex_unlock(&q->lock);
	return sum;
}

struct submission_queue *submission_queue_new(struct outbox *o)
{
	struct submission_queue *q = must_calloc(1, sizeof(*q));

	q->outbox = o;
	list_init(&q->ready);
	(void)pthread_mutex_init(&q->lock, NULL);
	return q;
}

void submission_queue_join(struct submission_queue *q)
{
	size_t count;

	(void)pthread_mutex_lock(&q->lock);
	count = q->worker_count;
	(void)pthread_mutex_unlock(&q->lock);
	for (size_t i = 0; i < count; i++)
		(void)pthread_join(q->workers[i], NULL);
}

void submission_queue_free(struct submission_queue **q)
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
