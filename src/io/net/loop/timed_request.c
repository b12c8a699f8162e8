/* timed_request.c - keeps each loop's open requests in a list. Their times are the loop's, so a request reads no clock,
 * and takes the row's lock once. */
#include "timed_request.h"

#include <stdio.h>
#include <sys/param.h>

#define REQUEST_REVIEW_MS 1000
#define REQUEST_BYTES_PER_MS 1000

static thread_local struct {
	struct list open;
	struct timer *timer;
	bool is_stopped;
} timed;

static uint32_t request_silence_ms(const struct timed_request *r, uint64_t now_ms)
{
	return (uint32_t)MIN(now_ms - MIN(now_ms, r->progress_ms), UINT32_MAX);
}

static bool note_if_overdue(const struct timed_request *r, uint64_t now_ms)
{
	struct shared_outcomes *o = r->outcomes;
	struct outcome_event e = r->event;
	bool is_overdue;

	e.wait_ms = request_silence_ms(r, now_ms);
	if (e.wait_ms < REQUEST_REVIEW_MS)
		return false;
	(void)pthread_mutex_lock(&o->lock);
	is_overdue = outcome_row_is_overdue(&o->row, &e, now_ms);
	if (is_overdue)
		outcome_row_add(&o->row, &e, OUTCOME_OVERDUE, now_ms);
	(void)pthread_mutex_unlock(&o->lock);
	o->on_trouble(o->arg);
	return is_overdue;
}

static void review_open_requests(void *arg)
{
	const uint64_t now_ms = loop_now_ms(loop_current());

	if (list_is_empty(&timed.open))
		timer_free(&timed.timer);
	LIST_EACH(m, &timed.open)
	{
		struct timed_request *r = LIST_OBJECT(m, struct timed_request, in_loop);
		enum request_wait wait = r->waits_for != NULL ? r->waits_for(r) : REQUEST_WAITS;

		if (r->excuse != OUTCOME_SERVED)
			wait = REQUEST_EXCUSED;
		if (wait == REQUEST_EXCUSED)
			r->progress_ms = now_ms;
		r->is_overdue = wait == REQUEST_WAITS && note_if_overdue(r, now_ms);
	}
}

void timed_request_begin(struct timed_request *r, struct shared_outcomes *outcomes, struct outcome_event event,
                         size_t size)
{
	r->excuse = OUTCOME_SERVED;
	if (r->outcomes == outcomes || timed.is_stopped)
		return;
	timed_request_end(r, OUTCOME_IGNORED, BYTES_NONE);
	if (timed.timer == NULL) {
		list_init(&timed.open);
		timed.timer = timer_new(loop_current(), review_open_requests, NULL);
		timer_start(timed.timer, REQUEST_REVIEW_MS, REQUEST_REVIEW_MS);
	}
	r->outcomes = outcomes;
	r->event = event;
	r->is_overdue = false;
	r->progress_ms = loop_now_ms(loop_current()) + size / REQUEST_BYTES_PER_MS;
	outcomes->open++;
	list_push(&timed.open, &r->in_loop);
}

void timed_request_progress(struct timed_request *r)
{
	if (r->outcomes != NULL) {
		const uint64_t now_ms = loop_now_ms(loop_current());

		r->event.wait_ms = MAX(r->event.wait_ms, request_silence_ms(r, now_ms));
		r->progress_ms = MAX(r->progress_ms, now_ms);
	}
}

/* Under the lock. */
static void keep_request_failure(struct shared_outcomes *o, struct bytes why)
{
	if (why.n > 0) {
		(void)snprintf(o->why, sizeof(o->why), "%.*s", BYTES_FMT(why));
		o->why_ms = loop_now_ms(loop_current());
	}
}

void timed_request_refused(struct timed_request *r, enum outcome outcome)
{
	r->excuse = outcome == OUTCOME_FAILED ? OUTCOME_SERVED : outcome;
}

void timed_request_retry(struct timed_request *r, const char *why)
{
	if (r->outcomes == NULL)
		return;
	(void)pthread_mutex_lock(&r->outcomes->lock);
	keep_request_failure(r->outcomes, bytes_of(why));
	(void)pthread_mutex_unlock(&r->outcomes->lock);
}

void timed_request_end(struct timed_request *r, enum outcome outcome, struct bytes why)
{
	struct shared_outcomes *o = r->outcomes;
	bool has_failed;

	if (o == NULL)
		return;
	if (r->excuse != OUTCOME_SERVED && (outcome == OUTCOME_FAILED || outcome == OUTCOME_UNANSWERED))
		outcome = r->excuse;
	has_failed = outcome != OUTCOME_SERVED && outcome != OUTCOME_IGNORED;
	timed_request_progress(r);
	r->outcomes = NULL;
	list_remove(&r->in_loop);
	o->open--;
	(void)pthread_mutex_lock(&o->lock);
	outcome_row_add(&o->row, &r->event, outcome, loop_now_ms(loop_current()));
	if (has_failed)
		keep_request_failure(o, why);
	(void)pthread_mutex_unlock(&o->lock);
	if (has_failed)
		o->on_trouble(o->arg);
}

void timed_request_abandon(struct timed_request *r)
{
	if (r->outcomes != NULL)
		timed_request_end(r, r->is_overdue ? OUTCOME_UNANSWERED : OUTCOME_IGNORED, BYTES_NONE);
}

void timed_requests_stop(void)
{
	timed.is_stopped = true;
	timer_free(&timed.timer);
}
