/* fe_call_service.c - what all JMAP and DAV requests of a frontend share: limits for each user, and counters. */
#include <stdlib.h>

#include "alloc.h"
#include "fe_call.h"
#include "fe_web.h"
#include "jmap_limits.h"
#include "jmap_request.h"
#include "metric.h"

#define CALL_SMALL_BYTES (64 * 1024)
#define JMAP_MAX_CONCURRENT_DOWNLOADS 32 /* each holds a piece of its blob, or a link */
/* A user's tabs and devices cannot observe the Session's limits together, and webmail does not try to. So more is
 * admitted. */
#define JMAP_ADMITTED_REQUESTS (4 * JMAP_MAX_CONCURRENT_REQUESTS)
#define JMAP_ADMITTED_UPLOADS (4 * JMAP_MAX_CONCURRENT_UPLOADS)
#define DAV_MAX_CONCURRENT_REQUESTS 16
#define DAV_MAX_CONCURRENT_FEEDS 2

struct fe_call_load {
	unsigned running[FE_CALL_WORK_COUNT];
};

static const struct {
	const char *name, *noun;
	unsigned max;
} work_limits[FE_CALL_WORK_COUNT] = {
	[FE_CALL_REQUEST] = { "maxConcurrentRequests", "requests", JMAP_ADMITTED_REQUESTS },
	[FE_CALL_UPLOAD] = { "maxConcurrentUpload", "uploads", JMAP_ADMITTED_UPLOADS },
	[FE_CALL_DOWNLOAD] = { "maxConcurrentDownload", "downloads", JMAP_MAX_CONCURRENT_DOWNLOADS },
	[FE_CALL_DAV] = { .max = DAV_MAX_CONCURRENT_REQUESTS },
	[FE_CALL_FEED] = { .max = DAV_MAX_CONCURRENT_FEEDS },
};

static bool begin_calls(struct frontend *fe, struct fault *why)
{
	fe->calls = must_calloc(1, sizeof(*fe->calls));
	pthread_mutex_init(&fe->calls->lock, NULL);
	return true;
}

static void close_calls(struct frontend *fe)
{
	pthread_mutex_destroy(&fe->calls->lock);
	map_fini(&fe->calls->loads);
	free(fe->calls);
}

static void write_call_metrics(struct frontend *fe, struct buffer *to)
{
	struct fe_calls *calls = fe->calls;

	metric_add(to, "roost_frontend_jmap_requests_total", atomic_load(&calls->requests[HTTP_JMAP]));
	metric_add(to, "roost_frontend_jmap_calls_total", atomic_load(&calls->jmap_calls));
	metric_add(to, "roost_frontend_jmap_failures_total", atomic_load(&calls->errors[HTTP_JMAP]));
	metric_add(to, "roost_frontend_jmap_resent_total", atomic_load(&calls->resent[HTTP_JMAP]));
	metric_add(to, "roost_frontend_dav_requests_total", atomic_load(&calls->requests[HTTP_DAV]));
	metric_add(to, "roost_frontend_dav_failures_total", atomic_load(&calls->errors[HTTP_DAV]));
	metric_add(to, "roost_frontend_dav_resent_total", atomic_load(&calls->resent[HTTP_DAV]));
}

const struct fe_part fe_calls_part = {
	.processes = FE_IN_BOTH,
	FE_NEEDS(&fe_http_part),
	.begin = begin_calls,
	.close = close_calls,
	.end_shard = fe_calls_end_shard,
	.metrics = write_call_metrics,
};

bool fe_call_admit(const struct fe_caller *user, enum fe_call_work work, struct buffer *problem)
{
	struct fe_calls *calls = user->shard->fe->calls;
	struct fe_call_load *load;
	bool has_room;

	pthread_mutex_lock(&calls->lock);
	if ((load = map_get(&calls->loads, bytes_of(user->id))) == NULL) {
		load = must_calloc(1, sizeof(*load));
		(void)map_put(&calls->loads, bytes_of(user->id), load);
	}
	has_room = load->running[work] < work_limits[work].max;
	load->running[work] += has_room;
	pthread_mutex_unlock(&calls->lock);
	if (!has_room && problem != NULL)
		jmap_problem_write(problem, 429, "limit", work_limits[work].name,
		                   "This user already has %u running %s.", work_limits[work].max,
		                   work_limits[work].noun);
	return has_room;
}

void fe_call_dismiss(const struct fe_caller *user, enum fe_call_work work)
{
	struct fe_calls *calls = user->shard->fe->calls;
	struct fe_call_load *load;

	pthread_mutex_lock(&calls->lock);
	load = map_get(&calls->loads, bytes_of(user->id));
	load->running[work]--;
	if (bytes_is_zero(bytes_make(load, sizeof(*load))))
		free(map_take(&calls->loads, bytes_of(user->id)));
	pthread_mutex_unlock(&calls->lock);
}

bool fe_call_charge(const struct fe_caller *user, struct inflight_share *share, size_t n)
{
	struct inflight *budget = &user->shard->fe->inflight;
	struct inflight_user *account;
	bool fits = false;

	if (n <= CALL_SMALL_BYTES)
		return inflight_set(budget, share, 0);
	account = inflight_user_get(budget, user->name);
	/* inflight_charge() always admits one message, however many responses wait unread in connections. */
	if (share->bytes == 0 && inflight_is_exhausted(budget, account))
		share->refusal =
			"too much data is in transit, try later (limit: max_inflight or max_inflight_user_percent)";
	else
		fits = inflight_charge(budget, account, share, n);
	inflight_user_release(budget, &account);
	return fits;
}
