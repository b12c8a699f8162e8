/* body_reader.c - a job owns all that its thread uses, so a reader can abandon it at any time. */
#include "body_reader.h"

#include <stdlib.h>

#include "alloc.h"
#include "mail_client.h"
#include "pool.h"

struct body_job {
	struct body_reader *reader; /* NULL: it was cancelled. Not used by the thread */
	struct pool_job *running;   /* NULL: it has ended */
	struct body_handle body;
	struct body_range range;

	struct inflight *inflight;
	struct inflight_user *user;
	uint64_t counted;

	enum body_result result;
	struct buffer bytes;
	struct fault why;
};

static void body_job_free(struct body_job *j)
{
	inflight_count_buffers(j->inflight, j->user, j->counted, 0);
	inflight_user_release(j->inflight, &j->user);
	buffer_fini(&j->bytes);
	free(j);
}

/* loop_fn on a pool thread. */
static void body_job_run(void *arg)
{
	struct body_job *j = arg;

	j->result = body_read_blocking(&j->body, j->range, &j->bytes, &j->why);
}

/* client_worked_fn. */
static void body_job_ended(struct client *c, void *arg)
{
	struct body_job *j = arg;

	j->running = NULL;
	if (j->reader == NULL)
		body_job_free(j);
	else if (c == NULL)
		body_read_cancel(j->reader);
	else
		j->reader->done(j->reader->arg);
}

static void body_job_start(struct body_reader *r, const struct body_handle *h, struct body_range range)
{
	struct client *c = r->client;
	const char *user = c->class->user != NULL ? c->class->user(c) : NULL;
	struct body_job *j = r->job = must_alloc(sizeof(*j));

	*j = (struct body_job){ .reader = r,
		                .body = *h,
		                .range = range,
		                .inflight = &c->shard->server->inflight,
		                .counted = range.len + r->held };
	j->user = user != NULL ? inflight_user_get(j->inflight, user) : NULL;
	inflight_count_buffers(j->inflight, j->user, 0, j->counted);
	j->running = client_read(c, body_job_run, body_job_ended, j);
}

static bool is_same_read(const struct body_job *j, const struct body_handle *h, struct body_range range)
{
	return j->body.id == h->id && j->body.hash == h->hash && j->range.off == range.off && j->range.len == range.len;
}

enum body_result body_read(struct body_reader *r, const struct body_handle *h, struct body_range range,
                           struct buffer *to, struct fault *why)
{
	enum body_result result;

	range = body_clamp(h, range);
	if (r->job == NULL || !is_same_read(r->job, h, range)) {
		body_read_cancel(r);
		if (body_read_cached(h, range, to))
			return BODY_OK;
		body_job_start(r, h, range);
	}
	if (body_read_is_pending(r))
		return BODY_PENDING;
	result = r->job->result;
	if (result == BODY_OK)
		buffer_add(to, buffer_bytes(&r->job->bytes));
	else
		*why = r->job->why;
	body_read_cancel(r);
	return result;
}

bool body_read_is_pending(const struct body_reader *r)
{
	return r->job != NULL && r->job->running != NULL;
}

void body_read_cancel(struct body_reader *r)
{
	if (body_read_is_pending(r)) {
		r->job->reader = NULL;
		pool_cancel(r->job->running);
	} else if (r->job != NULL) {
		body_job_free(r->job);
	}
	r->job = NULL;
}
