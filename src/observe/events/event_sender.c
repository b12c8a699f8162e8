/* event_sender.c - events wait in batches, which one thread posts in order, one at a time.
 *
 * A batch that fails is posted again, with growing pauses, until the receiver takes or refuses it or its time is over.
 * Meanwhile the queue fills up, and then new events are lost. Every loss is counted and logged. */
#include "events_private.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "backoff.h"
#include "clock.h"
#include "http_client.h"
#include "thread.h"

#define BATCH_BYTES (256u * 1024)
#define BATCH_GATHER_MS 100
#define FIRST_PAUSE_MS 250
#define LAST_PAUSE_MS 30000

struct event_batch {
	struct list in_queue;
	struct buffer events;
	uint64_t count;
	uint64_t newest_ms; /* when its last event came */
};

static bool is_ending(const struct event_sender *s)
{
	return s->end_ms != UINT64_MAX;
}

static void log_loss(const struct event_sender *s, uint64_t count, const char *why)
{
	if (count > 0)
		log_event(LOG_WARNING, "forward.events.lost", LOG_STR("receiver", s->name), LOG_U64("count", count),
		          LOG_STR("why", why));
}

static void log_overflow(struct event_sender *s)
{
	uint64_t count;

	(void)pthread_mutex_lock(&s->lock);
	count = s->overflowed;
	s->overflowed = 0;
	(void)pthread_mutex_unlock(&s->lock);
	log_loss(s, count, "the queue is full (events_queue_size)");
}

/* Waits for one, and a little for more events in it. NULL: the thread ends. */
static struct event_batch *next_batch(struct event_sender *s)
{
	struct event_batch *b = NULL;

	(void)pthread_mutex_lock(&s->lock);
	while (list_is_empty(&s->batches) && !is_ending(s))
		(void)pthread_cond_wait(&s->changed, &s->lock);
	if (!list_is_empty(&s->batches) && clock_mono_ms() < s->end_ms) {
		struct timespec until = clock_deadline(BATCH_GATHER_MS);

		b = LIST_OBJECT(s->batches.next, struct event_batch, in_queue);
		if (s->batches.prev == &b->in_queue && !is_ending(s))
			(void)pthread_cond_timedwait(&s->changed, &s->lock, &until);
		list_remove(&b->in_queue);
	}
	(void)pthread_mutex_unlock(&s->lock);
	return b;
}

static void free_batch(struct event_sender *s, struct event_batch *b, uint64_t lost)
{
	(void)pthread_mutex_lock(&s->lock);
	s->bytes -= b->events.n;
	(void)pthread_mutex_unlock(&s->lock);
	s->lost += lost;
	s->sent += b->count - lost;
	s->waiting -= b->count;
	buffer_fini(&b->events);
	free(b);
}

static void pause_sending(struct event_sender *s, uint64_t ms)
{
	struct timespec until = clock_deadline(ms);

	(void)pthread_mutex_lock(&s->lock);
	while (!is_ending(s) && !s->has_new_receiver && pthread_cond_timedwait(&s->changed, &s->lock, &until) == 0)
		continue;
	(void)pthread_mutex_unlock(&s->lock);
}

static struct event_receiver current_receiver(struct event_sender *s, struct backoff *trouble)
{
	struct event_receiver to;

	(void)pthread_mutex_lock(&s->lock);
	to = s->receiver;
	if (s->has_new_receiver)
		backoff_reset(trouble);
	s->has_new_receiver = false;
	(void)pthread_mutex_unlock(&s->lock);
	return to;
}

/* The last answer. */
static struct event_answer post_batch(struct event_sender *s, const struct event_batch *b, struct http_client *post,
                                      struct backoff *trouble)
{
	for (;;) {
		const struct event_receiver to = current_receiver(s, trouble);
		struct buffer body = { 0 };
		struct event_answer a;
		uint64_t now_ms, pause_ms, times;

		event_json_batch(to.form, s->origin, buffer_bytes(&b->events), &body);
		a = event_post(post, &to, buffer_bytes(&body), &s->end_ms);
		buffer_fini(&body);
		log_overflow(s);
		now_ms = clock_mono_ms();
		if (a.result == EVENT_TAKEN) {
			backoff_worked(trouble, now_ms);
			return a;
		}
		s->failures++;
		if (a.result == EVENT_REFUSED || is_ending(s) || now_ms - b->newest_ms >= to.retry_ms)
			return a;
		if (backoff_tells(trouble, a.why.what, now_ms, &times))
			log_event(LOG_WARNING, "forward.post.failed", LOG_STR("receiver", s->name), LOG_FAULT(&a.why),
			          LOG_U64("times", times));
		pause_ms = backoff_failed(trouble, now_ms);
		pause_sending(s, a.pause_ms > pause_ms ? a.pause_ms : pause_ms);
	}
}

static void *send_batches(void *arg)
{
	struct event_sender *s = arg;
	struct http_client *post = http_client_new();
	struct event_batch *b;
	struct backoff trouble;

	backoff_init(&trouble, FIRST_PAUSE_MS, LAST_PAUSE_MS);
	while ((b = next_batch(s)) != NULL) {
		struct event_answer a = post_batch(s, b, post, &trouble);
		uint64_t lost = a.result == EVENT_TAKEN && a.rejected < b->count ? a.rejected : b->count;

		log_loss(s, lost, a.result == EVENT_TAKEN ? "the collector rejected them" : a.why.what);
		free_batch(s, b, lost);
	}
	http_client_free(&post);
	return NULL;
}

/* With the lock held. */
static struct event_batch *batch_with_room(struct event_sender *s, size_t size)
{
	struct event_batch *b;

	if (!list_is_empty(&s->batches)) {
		b = LIST_OBJECT(s->batches.prev, struct event_batch, in_queue);
		if (b->events.n + size < BATCH_BYTES)
			return b;
	}
	b = must_calloc(1, sizeof(*b));
	list_push(&s->batches, &b->in_queue);
	(void)pthread_cond_signal(&s->changed);
	return b;
}

void event_sender_add(struct event_sender *s, struct bytes json)
{
	(void)pthread_mutex_lock(&s->lock);
	if (s->is_running && s->bytes < s->receiver.queue_bytes) {
		struct event_batch *b = batch_with_room(s, json.n);
		size_t before = b->events.n;

		if (b->count++ > 0)
			buffer_add_u8(&b->events, ',');
		buffer_add(&b->events, json);
		b->newest_ms = clock_mono_ms();
		s->bytes += b->events.n - before;
		s->waiting++;
	} else {
		s->overflowed += s->is_running;
		s->lost++;
	}
	(void)pthread_mutex_unlock(&s->lock);
}

void event_sender_init(struct event_sender *s, const char *name, const struct event_origin *origin)
{
	s->name = name;
	s->origin = origin;
	list_init(&s->batches);
	(void)pthread_mutex_init(&s->lock, NULL);
	thread_cond_init(&s->changed);
}

void event_sender_run(struct event_sender *s, const struct event_receiver *to)
{
	struct fault why = { 0 };

	(void)pthread_mutex_lock(&s->lock);
	s->receiver = *to;
	s->has_new_receiver = true;
	if (!s->is_running) {
		s->end_ms = UINT64_MAX;
		s->is_running = thread_start(&s->thread, s->name, send_batches, s, &why);
	}
	(void)pthread_cond_signal(&s->changed);
	(void)pthread_mutex_unlock(&s->lock);
	if (why.kind != FAULT_NONE)
		log_event(LOG_ERROR, "forward.thread.failed", LOG_STR("receiver", s->name), LOG_STR("why", why.what));
}

void event_sender_end(struct event_sender *s, uint64_t patience_ms)
{
	(void)pthread_mutex_lock(&s->lock);
	s->end_ms = clock_mono_ms() + patience_ms;
	(void)pthread_cond_signal(&s->changed);
	(void)pthread_mutex_unlock(&s->lock);
}

void event_sender_join(struct event_sender *s)
{
	struct list *m;

	if (!s->is_running)
		return;
	(void)pthread_join(s->thread, NULL);
	(void)pthread_mutex_lock(&s->lock);
	s->is_running = false;
	(void)pthread_mutex_unlock(&s->lock);
	log_overflow(s);
	log_loss(s, s->waiting, "sending was stopped");
	while ((m = list_shift(&s->batches)) != NULL) {
		struct event_batch *b = LIST_OBJECT(m, struct event_batch, in_queue);

		free_batch(s, b, b->count);
	}
}
