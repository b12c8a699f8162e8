/* body_reader.c - a job owns all that its thread uses, so a reader can abandon it at any time. */
#include "body_reader.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "mail_client.h"
#include "pool.h"
#include "store.h"
#include "store_set.h"
#include "test_points.h"

#define PRELOAD_PIECE (256u << 10)
#define PRELOAD_MIN_LIMIT (16u << 20)
#define PRELOAD_CACHE_SHARE 4

struct body_job {
	struct body_reader *reader; /* NULL: it was cancelled. Not used by the thread */
	struct pool_job *running;   /* NULL: it has ended */
	struct body_handle body;
	struct body_range range;
	uint64_t preload_limit; /* 0: the bytes are wanted */
	bool waits_for_archive;
	uint64_t started_ms;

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

static enum body_result body_job_read(struct body_job *j, struct body_range range)
{
	return (j->waits_for_archive ? body_read_blocking : body_read_local)(&j->body, range, &j->bytes, &j->why);
}

/* Errors of the local disk are left to the read that follows. */
static enum body_result body_job_preload(struct body_job *j)
{
	const uint64_t end = j->range.off + (j->range.len < j->preload_limit ? j->range.len : j->preload_limit);
	enum body_result result = BODY_OK;

	if (!body_is_archived(&j->body))
		return BODY_OK;
	j->body.until = j->range.off + j->range.len;
	for (uint64_t at = j->range.off; at < end && result == BODY_OK; at += PRELOAD_PIECE) {
		result = body_job_read(j,
		                       (struct body_range){ at, end - at < PRELOAD_PIECE ? end - at : PRELOAD_PIECE });
		buffer_fini(&j->bytes);
	}
	return result == BODY_ARCHIVED || result == BODY_UNAVAILABLE ? result : BODY_OK;
}

/* loop_fn on a pool thread. */
static void body_job_run(void *arg)
{
	struct body_job *j = arg;

	j->result = j->preload_limit != 0 ? body_job_preload(j) : body_job_read(j, j->range);
}

/* client_worked_fn. */
static void body_job_ended(struct client *c, void *arg)
{
	struct body_job *j = arg;

	j->running = NULL;
	if (j->reader == NULL) {
		body_job_free(j);
	} else if (c == NULL) {
		body_read_cancel(j->reader);
	} else if (j->result == BODY_ARCHIVED && j->reader->max_wasted_ms != 0 &&
	           j->reader->wasted_ms >= j->reader->max_wasted_ms) {
		j->result = BODY_UNAVAILABLE;
		(void)fault_set(&j->why, FAULT_TRANSIENT, "the archive has failed too often during this command");
		(void)fault_set_cause(&j->why, CAUSE_ARCHIVE);
		j->reader->done(j->reader->arg);
	} else if (j->result == BODY_ARCHIVED) {
		j->waits_for_archive = true;
		j->started_ms = clock_mono_ms();
		j->running = client_read_archive(c, body_job_run, body_job_ended, j);
	} else {
		if (j->result == BODY_UNAVAILABLE && j->waits_for_archive)
			j->reader->wasted_ms += clock_mono_ms() - j->started_ms + 1;
		j->reader->done(j->reader->arg);
	}
}

static void body_job_start(struct body_reader *r, const struct body_handle *h, struct body_range range,
                           uint64_t preload_limit)
{
	struct client *c = r->client;
	const char *user = c->class->user != NULL ? c->class->user(c) : NULL;
	struct body_job *j = r->job = must_alloc(sizeof(*j));

	*j = (struct body_job){ .reader = r,
		                .body = *h,
		                .range = range,
		                .inflight = &c->shard->server->inflight,
		                .preload_limit = preload_limit,
		                .counted = (preload_limit != 0 ? 0 : range.len) + r->held };
	j->user = user != NULL ? inflight_user_get(j->inflight, user) : NULL;
	inflight_count_buffers(j->inflight, j->user, 0, j->counted);
	j->running = client_read(c, body_job_run, body_job_ended, j);
}

static bool is_same_read(const struct body_job *j, const struct body_handle *h, struct body_range range,
                         bool is_preload)
{
	return j != NULL && j->body.id == h->id && j->body.hash == h->hash && j->range.off == range.off &&
	       j->range.len == range.len && (j->preload_limit != 0) == is_preload;
}

/* TO may be NULL. */
static enum body_result body_job_result(struct body_reader *r, struct buffer *to, struct fault *why)
{
	enum body_result result;

	if (body_read_is_pending(r))
		return BODY_PENDING;
	result = r->job->result;
	if (result != BODY_OK)
		*why = r->job->why;
	else if (to != NULL)
		buffer_add(to, buffer_bytes(&r->job->bytes));
	body_read_cancel(r);
	return result;
}

enum body_result body_read(struct body_reader *r, const struct body_handle *h, struct body_range range,
                           struct buffer *to, struct fault *why)
{
	range = body_clamp(h, range);
	if (!is_same_read(r->job, h, range, false)) {
		body_read_cancel(r);
		if (!test_takes_rare_path("body.not_cached") && body_read_cached(h, range, to))
			return BODY_OK;
		body_job_start(r, h, range, 0);
	}
	return body_job_result(r, to, why);
}

enum body_result body_preload(struct body_reader *r, const struct body_handle *h, struct body_range range,
                              struct fault *why)
{
	range = body_clamp(h, range);
	if (!is_same_read(r->job, h, range, true)) {
		uint64_t share;

		body_read_cancel(r);
		if (range.len == 0 || !body_may_be_archived(h))
			return BODY_OK;
		share = config_number(r->client->shard->server->cfg, "archive_cache_size") / PRELOAD_CACHE_SHARE;
		body_job_start(r, h, range, share > PRELOAD_MIN_LIMIT ? share : PRELOAD_MIN_LIMIT);
	}
	return body_job_result(r, NULL, why);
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

bool body_partition_has_archive(const struct mail_server *server, mailbox_id_t mailbox)
{
	return store_format_level(server->stores->stores[partition_of(mailbox)]) >= STORE_LEVEL_ARCHIVE;
}
