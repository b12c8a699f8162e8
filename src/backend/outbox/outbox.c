/* outbox.c - the outbox's life, and its figures. */
#include <stdlib.h>

#include "alloc.h"
#include "calendar_jobs.h"
#include "clock.h"
#include "json.h"
#include "metric.h"
#include "send_limit.h"
#include "submission_private.h"
#include "thread.h"
#include "trace.h"

#define OUTBOX_IDLE_MS 1000
#define OUTBOX_STOP_MS 1000
#define OUTBOX_PAUSE_MS 2000
#define COUNTED_PER_MS 20 /* jobs, on average: a long queue is counted less often */

void outbox_wake(struct outbox *o)
{
	(void)pthread_mutex_lock(&o->lock);
	o->wakes++;
	(void)pthread_cond_broadcast(&o->woken);
	(void)pthread_mutex_unlock(&o->lock);
}

void outbox_sleep(struct outbox *o, unsigned seen, uint64_t ms)
{
	const struct timespec until = clock_deadline(ms);

	(void)pthread_mutex_lock(&o->lock);
	if (o->wakes == seen)
		(void)pthread_cond_timedwait(&o->woken, &o->lock, &until);
	(void)pthread_mutex_unlock(&o->lock);
}

void outbox_note_deferral(struct outbox *o, const struct fault *why)
{
	(void)pthread_mutex_lock(&o->lock);
	o->last_deferral = *why;
	o->deferred++;
	(void)pthread_mutex_unlock(&o->lock);
}

void outbox_changed(struct outbox *o, size_t partition, const struct store_changes *changes)
{
	const mailbox_id_t id = o->counts[partition].mailbox;

	for (size_t i = 0; i < changes->n; i++) {
		if (id == 0 ? (changes->of[i].what & STORE_CHANGE_CREATED) != 0 : changes->of[i].mailbox == id) {
			outbox_wake(o);
			return;
		}
	}
}

void outbox_examine_submissions(struct outbox *o, mailbox_id_t mailbox)
{
	mailbox_queue_add(o->queues[QUEUE_SUBMISSIONS], mailbox);
}

void outbox_examine_calendars(struct outbox *o, mailbox_id_t home)
{
	mailbox_queue_add(o->queues[QUEUE_CALENDAR_LOCAL], home);
	mailbox_queue_add(o->queues[QUEUE_CALENDAR_MAIL], home);
}

struct store_view *outbox_view(struct outbox *o, size_t partition, struct mailbox *m_r)
{
	struct fault why;
	struct store_view *v = store_view_open(o->backend->stores->stores[partition], &why);

	if (v != NULL && store_view_mailbox(v, BYTES_LIT(OUTBOX_NAME), m_r, &why) != STORE_OK)
		store_view_close(&v);
	return v;
}

static void count_outbox(struct outbox *o, size_t partition)
{
	struct outbox_count *c = &o->counts[partition];
	struct outbox_tally tally = { .uid = 1 };
	struct mailbox m = { 0 };
	struct store_view *v = outbox_view(o, partition, &m);

	store_view_close(&v);
	c->mailbox = m.id;
	for (size_t i = 0; m.exists > 0 && i < LANE_KINDS && backend_may_serve(o->backend); i++)
		lane_start(&o->lanes[i]);
	if (m.exists > 0 && (m.highestmodseq == c->modseq || clock_mono_ms() < c->next_ms))
		return;
	c->modseq = m.highestmodseq;
	while (m.exists > 0 && tally.uid != 0 && !o->is_stopping && (v = outbox_view(o, partition, &m)) != NULL) {
		store_view_tally_outbox(v, m.id, OUTBOX_WALK_STEP, &tally);
		store_view_close(&v);
	}
	c->oldest = tally.oldest;
	c->jobs = tally.jobs;
	c->next_ms = clock_mono_ms() + (tally.jobs + m.exists) / COUNTED_PER_MS;
}

static void *watch_outboxes(void *arg)
{
	struct outbox *o = arg;

	for (unsigned seen = o->wakes; !o->is_stopping; seen = o->wakes) {
		for (size_t i = 0; i < o->backend->stores->count; i++)
			count_outbox(o, i);
		if (!learner_queue_next(o))
			outbox_sleep(o, seen, OUTBOX_IDLE_MS);
	}
	return NULL;
}

struct outbox *outbox_new(struct backend *b, struct fault *why)
{
	struct outbox *o = must_calloc(1, sizeof(*o));
	pthread_condattr_t monotonic;

	o->backend = b;
	list_init(&o->arrivals);
	(void)pthread_mutex_init(&o->lock, NULL);
	(void)pthread_condattr_init(&monotonic);
	(void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	(void)pthread_cond_init(&o->woken, &monotonic);
	(void)pthread_condattr_destroy(&monotonic);
	for (size_t i = 0; i < LANE_KINDS; i++)
		lane_init(&o->lanes[i], o, (enum lane_kind)i);
	o->queues[QUEUE_SUBMISSIONS] = mailbox_queue_new(o, "submission", submission_work);
	o->queues[QUEUE_CALENDAR_LOCAL] = mailbox_queue_new(o, "itip", calendar_jobs_deliver);
	o->queues[QUEUE_CALENDAR_MAIL] = mailbox_queue_new(o, "imip", calendar_jobs_mail);
	o->send_limit = send_limit_new();
	if (!thread_start(&o->thread, "outbox", watch_outboxes, o, why))
		outbox_free(&o);
	return o;
}

/* The worker is counted before it looks, so either it sees the pause, or outbox_pause() sees it. */
bool outbox_begin_job(struct outbox *o)
{
	o->busy++;
	if (clock_mono_ms() >= o->paused_until_ms && backend_may_serve(o->backend))
		return true;
	o->busy--;
	return false;
}

bool outbox_pause(struct outbox *o)
{
	if (o == NULL)
		return true;
	o->paused_until_ms = clock_mono_ms() + OUTBOX_PAUSE_MS;
	return o->busy == 0;
}

void outbox_stop(struct outbox *o)
{
	const uint64_t until = clock_mono_ms() + OUTBOX_STOP_MS;

	if (o == NULL || o->is_stopping)
		return;
	o->is_stopping = true;
	outbox_wake(o);
	while (o->busy > 0 && clock_mono_ms() < until)
		outbox_sleep(o, o->wakes, 5);
	o->is_broken_off = true;
}

void outbox_join(struct outbox *o)
{
	if (o == NULL)
		return;
	(void)pthread_join(o->thread, NULL);
	for (size_t i = 0; i < QUEUE_KINDS; i++)
		mailbox_queue_join(o->queues[i]);
	for (size_t i = 0; i < LANE_KINDS; i++) {
		for (size_t k = 0; k < o->lanes[i].worker_count; k++)
			(void)pthread_join(o->lanes[i].workers[k].thread, NULL);
	}
}

void outbox_free(struct outbox **o)
{
	if (*o == NULL)
		return;
	while (learner_queue_next(*o))
		;
	for (size_t i = 0; i < LANE_KINDS; i++)
		lane_fini(&(*o)->lanes[i]);
	for (size_t i = 0; i < QUEUE_KINDS; i++)
		mailbox_queue_free(&(*o)->queues[i]);
	map_fini(&(*o)->called_masters);
	arena_fini(&(*o)->arena);
	send_limit_free(&(*o)->send_limit);
	(void)pthread_cond_destroy(&(*o)->woken);
	(void)pthread_mutex_destroy(&(*o)->lock);
	free(*o);
	*o = NULL;
}

struct send_limit *outbox_send_limit(struct outbox *o)
{
	return o->send_limit;
}

static struct outbox_backlog backlog_of_queues(const struct outbox *o)
{
	struct outbox_backlog sum = { 0 };

	for (size_t i = 0; i < QUEUE_KINDS; i++)
		mailbox_queue_add_backlog(o->queues[i], &sum);
	return sum;
}

static uint64_t waiting_jobs(const struct outbox *o)
{
	uint64_t jobs = backlog_of_queues(o).jobs;

	for (size_t i = 0; i < PARTITIONS_MAX; i++)
		jobs += o->counts[i].jobs;
	return jobs;
}

static uint64_t oldest_job_s(const struct outbox *o)
{
	const int64_t now = clock_wall_s();
	const int64_t submitted = backlog_of_queues(o).oldest;
	int64_t oldest = submitted != 0 && submitted < now ? submitted : now;

	for (size_t i = 0; i < PARTITIONS_MAX; i++) {
		const int64_t time = o->counts[i].oldest;

		if (time != 0 && time < oldest)
			oldest = time;
	}
	return (uint64_t)(now - oldest);
}

void outbox_status_json(struct outbox *o, struct buffer *to)
{
	struct fault why;

	if (outbox_learner_fails(o, &why))
		json_key_string(to, "learner_failure", bytes_of(why.what));
	json_key_u64(to, "outbox_jobs", waiting_jobs(o));
	json_key_u64(to, "outbox_oldest_s", oldest_job_s(o));
	json_key_u64(to, "outbox_warn_s", config_number(o->backend->cfg, "outbox_warn_s"));
	json_key_u64(to, "outbox_sent", o->sent);
	json_key_u64(to, "outbox_failed", o->failed);
}

void outbox_problems_json(struct outbox *o, struct buffer *to)
{
	const uint64_t age = oldest_job_s(o), jobs = waiting_jobs(o);
	struct bytes reason;
	char *text;

	if (age < config_number(o->backend->cfg, "outbox_warn_s") || !backend_may_serve(o->backend))
		return;
	(void)pthread_mutex_lock(&o->lock);
	reason = trace_censor(bytes_of(o->deferred > 0 ? o->last_deferral.what : "no attempt has failed"));
	text = must_printf("%llu jobs wait in the outbox, the oldest for %llu s: %.*s", (unsigned long long)jobs,
	                   (unsigned long long)age, BYTES_FMT(reason));
	(void)pthread_mutex_unlock(&o->lock);
	json_sep(to);
	json_add_text(to, bytes_of(text));
	free(text);
}

void outbox_metrics(struct outbox *o, struct buffer *to)
{
	metric_add(to, "roost_outbox_jobs", waiting_jobs(o));
	metric_add(to, "roost_outbox_oldest_seconds", oldest_job_s(o));
	metric_add(to, "roost_outbox_sent_total", o->sent);
	metric_add(to, "roost_outbox_deferred_total", o->deferred);
	metric_add(to, "roost_outbox_failed_total", o->failed);
}
