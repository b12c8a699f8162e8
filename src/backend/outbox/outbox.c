/* outbox.c - the outbox's life, and its figures. */
#include <stdlib.h>

#include "alloc.h"
#include "backend_wing.h"
#include "clock.h"
#include "json.h"
#include "log.h"
#include "lost_forwards.h"
#include "metric.h"
#include "send_limit.h"
#include "submission_private.h"
#include "thread.h"
#include "trace.h"

#define OUTBOX_STOP_MS 1000
#define OUTBOX_STOP_POLL_US 5000
#define COUNTED_PER_MS 20 /* jobs, on average: a long queue is counted less often */

#define LOG_JOB_LABEL(j) \
	LOG_BYTES("job", (j)->id), LOG_STR("kind", (j)->kind), LOG_BYTES("user", (j)->user), LOG_BYTES("to", (j)->to)

static void count_outboxes(struct job_turn *t);

static const struct job_kind outbox_count_kind = { .lane = LANE_UPKEEP, .run_turn = count_outboxes };

void outbox_record_outcome(struct outbox *o, const struct job_label *job, enum attempt outcome, const struct fault *why)
{
	const struct log_field reason = LOG_BYTES("why", trace_censor(bytes_of(why->what)));

	if (outcome == ATTEMPT_DONE) {
		log_event(LOG_INFO, "outbox.job.done", LOG_JOB_LABEL(job));
		o->sent++;
	} else if (outcome == ATTEMPT_LATER) {
		log_event(LOG_WARNING, "outbox.job.deferred", LOG_JOB_LABEL(job), reason);
		(void)pthread_mutex_lock(&o->lock);
		o->last_deferral = *why;
		o->deferred++;
		(void)pthread_mutex_unlock(&o->lock);
	} else {
		if (job->status != NULL)
			log_event(LOG_WARNING, "outbox.job.failed", LOG_JOB_LABEL(job), LOG_STR("status", job->status),
			          reason);
		else
			log_event(LOG_WARNING, "outbox.job.failed", LOG_JOB_LABEL(job), reason);
		o->failed++;
	}
}

void outbox_recount(struct outbox *o)
{
	job_queue_add(o->backend->job_queue, &outbox_count_kind, 0, 0, TURN_NORMAL);
}

void outbox_changed(struct outbox *o, size_t partition, const struct store_changes *changes)
{
	const mailbox_id_t id = o->counts[partition].mailbox;

	for (size_t i = 0; i < changes->n; i++) {
		if (id == 0 ? (changes->of[i].what & STORE_CHANGE_CREATED) != 0 : changes->of[i].mailbox == id) {
			outbox_recount(o);
			if (id != 0)
				outbox_scan_soon(o, partition); /* a long count must not delay new jobs */
			return;
		}
	}
}

void outbox_examine_submissions(struct outbox *o, mailbox_id_t mailbox)
{
	job_queue_add(o->backend->job_queue, &submission_kind, mailbox, mailbox, TURN_NORMAL);
}

void outbox_examine_calendars(struct outbox *o, mailbox_id_t home)
{
	BACKEND_WINGS_EACH (wing, o->backend, calendar_job_kinds) {
		for (const struct job_kind *const *kind = wing->calendar_job_kinds; *kind != NULL; kind++)
			job_queue_add(o->backend->job_queue, *kind, home, home, TURN_NORMAL);
	}
}

struct store_view *outbox_view(struct outbox *o, size_t partition, struct mailbox *m_r)
{
	struct store_view *v = store_view_open(o->backend->stores->stores[partition], NULL);

	if (v != NULL && store_view_mailbox(v, BYTES_LIT(OUTBOX_NAME), m_r, NULL) != STORE_OK)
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
	if (m.id != 0 && backend_may_serve(o->backend))
		outbox_scan_soon(o, partition);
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

/* Whether the outbox is known to be empty, so that outbox_changed() reports its next job. */
static bool is_outbox_empty(const struct outbox *o, size_t partition)
{
	struct store_view *v = store_view_open(o->backend->stores->stores[partition], NULL);
	struct mailbox m = { 0 };
	const enum store_result result = v == NULL ? STORE_FAILED
	                                           : store_view_mailbox(v, BYTES_LIT(OUTBOX_NAME), &m, NULL);

	store_view_close(&v);
	return result != STORE_FAILED && m.id == o->counts[partition].mailbox && m.exists == 0;
}

/* This is repeated while there are jobs, because no commit announces that one is due. */
static void count_outboxes(struct job_turn *t)
{
	for (size_t i = 0; i < t->backend->stores->count; i++) {
		count_outbox(t->backend->outbox, i);
		if (!is_outbox_empty(t->backend->outbox, i))
			t->due_ms[TURN_NORMAL] = job_due_next_second();
	}
}

void outbox_start(struct backend *b)
{
	struct outbox *o = must_calloc(1, sizeof(*o));

	o->backend = b;
	o->loop = b->shards[0].loop;
	o->send_limit = send_limit_new();
	list_init(&o->arrivals);
	list_init(&o->attempts);
	(void)pthread_mutex_init(&o->lock, NULL);
	(void)pthread_mutex_init(&o->scan_lock, NULL);
	b->outbox = o;
	outbox_recount(o);
}

void outbox_stop(struct outbox *o)
{
	const uint64_t until = clock_mono_ms() + OUTBOX_STOP_MS;

	if (o == NULL || o->is_stopping)
		return;
	o->is_stopping = true;
	job_queue_stop(o->backend->job_queue);
	while (!job_queue_pause(o->backend->job_queue) && clock_mono_ms() < until)
		thread_sleep_us(OUTBOX_STOP_POLL_US);
	o->is_broken_off = true;
}

void outbox_free(struct outbox **o)
{
	if (*o == NULL)
		return;
	while (!list_is_empty(&(*o)->arrivals))
		free(list_shift(&(*o)->arrivals));
	for (size_t i = 0; i < PARTITIONS_MAX; i++)
		outbox_scan_fini(&(*o)->scans[i]);
	map_fini(&(*o)->called_masters);
	arena_fini(&(*o)->arena);
	send_limit_free(&(*o)->send_limit);
	(void)pthread_mutex_destroy(&(*o)->scan_lock);
	(void)pthread_mutex_destroy(&(*o)->lock);
	free(*o);
	*o = NULL;
}

struct send_limit *outbox_send_limit(struct outbox *o)
{
	return o->send_limit;
}

static struct job_backlog waiting_jobs(const struct outbox *o)
{
	struct job_backlog sum = job_queue_backlog(o->backend->job_queue);

	for (size_t i = 0; i < PARTITIONS_MAX; i++) {
		const int64_t oldest = o->counts[i].oldest;

		job_backlog_add(&sum, o->counts[i].jobs, oldest != 0 ? oldest : INT64_MAX);
	}
	return sum;
}

static uint64_t oldest_job_s(struct job_backlog waiting)
{
	const int64_t now = clock_wall_s();

	return waiting.jobs > 0 && waiting.oldest < now ? (uint64_t)(now - waiting.oldest) : 0;
}

void outbox_status_json(struct outbox *o, struct buffer *to)
{
	const struct job_backlog waiting = waiting_jobs(o);
	struct fault why;

	if (outbox_learner_fails(o, &why))
		json_key_string(to, "learner_failure", bytes_of(why.what));
	json_key_u64(to, "outbox_jobs", waiting.jobs);
	json_key_u64(to, "outbox_oldest_s", oldest_job_s(waiting));
	json_key_u64(to, "outbox_warn_s", config_number(o->backend->cfg, "outbox_warn_s"));
	json_key_u64(to, "outbox_sent", o->sent);
	json_key_u64(to, "outbox_failed", o->failed);
	lost_forwards_json(to);
}

void outbox_problems_json(struct outbox *o, struct buffer *to)
{
	const struct job_backlog waiting = waiting_jobs(o);
	const uint64_t age = oldest_job_s(waiting);
	struct bytes reason;
	char *text;

	if (age < config_number(o->backend->cfg, "outbox_warn_s") || !backend_may_serve(o->backend))
		return;
	(void)pthread_mutex_lock(&o->lock);
	reason = trace_censor(bytes_of(o->deferred > 0 ? o->last_deferral.what : "no attempt has failed"));
	text = must_printf("%llu jobs wait in the outbox, the oldest for %llu s: %.*s",
	                   (unsigned long long)waiting.jobs, (unsigned long long)age, BYTES_FMT(reason));
	(void)pthread_mutex_unlock(&o->lock);
	json_sep(to);
	json_add_text(to, bytes_of(text));
	free(text);
}

void outbox_metrics(struct outbox *o, struct buffer *to)
{
	const struct job_backlog waiting = waiting_jobs(o);

	metric_add(to, "roost_outbox_jobs", waiting.jobs);
	metric_add(to, "roost_outbox_oldest_seconds", oldest_job_s(waiting));
	metric_add(to, "roost_outbox_sent_total", o->sent);
	metric_add(to, "roost_outbox_deferred_total", o->deferred);
	metric_add(to, "roost_outbox_failed_total", o->failed);
}
