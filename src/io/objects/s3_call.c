/* s3_call.c - signs and sends a call, and repeats it after a transient failure.
 *
 * All attempts share one deadline. Transferred bytes postpone it at S3_MIN_BYTES_PER_S, but never beyond s3_timeout_s
 * from now. A large transfer thus has the time that it needs, while silence and a trickle both fail.
 *
 * In a patient bucket, further attempts follow for s3_retry_s, each with a deadline of its own. Its concurrent calls
 * share the minimum rate, as they share the line. */
#include "s3_call.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "clock.h"
#include "http_head.h"
#include "object_private.h"
#include "s3_sign.h"
#include "thread.h"

#define S3_ATTEMPTS 5
#define S3_CONNECT_ATTEMPTS 2
#define S3_FIRST_PAUSE_US UINT64_C(50000)
#define S3_DOUBLINGS_MAX 8 /* the longest pause is 13 to 26 seconds */
#define S3_FIRST_CONTACT_S 10
#define S3_REPORT_INTERVAL_S 60
#define S3_CANCEL_CHECK_MS 50
#define S3_CLEANUP_TIMEOUT_S 1
#define S3_LONG_TIMEOUT_FACTOR 12
#define S3_DOCUMENT_SIZE_MAX (8u << 20)
#define S3_US_PER_S UINT64_C(1000000)

struct s3_timer {
	const atomic_bool *is_cancelled; /* NULL: the call cannot be cancelled */
	const atomic_uint *sharers;      /* of the minimum rate; 0: only this call */
	uint64_t timeout_us, deadline_us;
	uint64_t transferred; /* in this attempt */
};

static uint64_t s3_now_us(void)
{
	return clock_mono_ns() / 1000;
}

static struct s3_timer start_s3_timer(const struct s3_bucket *b, enum s3_patience patience)
{
	const uint64_t seconds = patience == S3_CLEANUP ? S3_CLEANUP_TIMEOUT_S
	                                                : config_number(b->config, "s3_timeout_s");
	const uint64_t timeout_us = seconds * S3_US_PER_S * (patience == S3_LONG ? S3_LONG_TIMEOUT_FACTOR : 1);

	return (struct s3_timer){ patience == S3_CLEANUP ? NULL : b->is_cancelled, &b->attempts_running, timeout_us,
		                  s3_now_us() + timeout_us, 0 };
}

static bool is_s3_call_cancelled(void *arg)
{
	const struct s3_timer *t = arg;

	return t->is_cancelled != NULL && *t->is_cancelled;
}

static bool is_s3_call_overdue(void *arg, uint64_t transferred)
{
	struct s3_timer *t = arg;
	const uint64_t now = s3_now_us(), sharers = *t->sharers;
	const uint64_t progress = (transferred - MIN(transferred, t->transferred)) * MAX(sharers, 1);

	t->transferred = transferred;
	t->deadline_us = MIN(t->deadline_us + progress * S3_US_PER_S / S3_MIN_BYTES_PER_S, now + t->timeout_us);
	return now >= t->deadline_us;
}

static void send_on_idle_client(struct s3_bucket *b, const struct http_request *request,
                                struct http_response *response_r)
{
	struct http_client *client;

	(void)pthread_mutex_lock(&b->lock);
	client = b->idle_count > 0 ? b->idle[--b->idle_count] : http_client_new();
	(void)pthread_mutex_unlock(&b->lock);
	if (!http_client_send(client, request, response_r))
		response_r->status = 0;
	(void)pthread_mutex_lock(&b->lock);
	if (b->idle_count < S3_IDLE_CLIENTS_MAX) {
		b->idle[b->idle_count++] = client;
		client = NULL;
	}
	(void)pthread_mutex_unlock(&b->lock);
	http_client_free(&client);
}

/* Valid names need no percent-encoding. */
static const char *s3_call_url(const struct s3_bucket *b, const struct s3_settings *s, struct s3_call *c)
{
	char *bucket = s3_settings_bucket_url(s, b->name);
	const char *url = c->name != NULL ? arena_printf(&c->arena, "%s/%s%s", bucket, b->prefix, c->name)
	                                  : arena_printf(&c->arena, "%s/", bucket);

	free(bucket);
	return c->query != NULL ? arena_printf(&c->arena, "%s?%s", url, c->query) : url;
}

/* The status 200 is not enough: an error can follow it, and the server may not be an S3 server at all. */
static bool has_s3_call_succeeded(struct s3_call *c, bool returns_object)
{
	const bool has_good_status = c->response.status / 100 == 2;

	if (has_good_status && returns_object)
		return true;
	(void)s3_xml_parse(&c->arena,
	                   bytes_sub(buffer_bytes(&c->response.body), 0,
	                             c->response.status != 0 ? S3_DOCUMENT_SIZE_MAX : 0),
	                   &c->document);
	if (!has_good_status || bytes_equal_str(c->document.root, "Error"))
		return false;
	if (c->root != NULL)
		return bytes_equal_str(c->document.root, c->root);
	return strcmp(c->method, "DELETE") == 0 ? c->response.body.n == 0 : s3_call_field(c, "ETag").n > 0;
}

static bool attempt_s3_call(struct s3_bucket *b, struct s3_call *c, struct s3_timer *timer, struct fault *why)
{
	const bool returns_object = c->name != NULL && strcmp(c->method, "GET") == 0;
	struct http_request request = { .method = c->method,
		                        .is_post = strcmp(c->method, "PUT") == 0 || strcmp(c->method, "POST") == 0,
		                        .body = c->body,
		                        .avoids_http2 = true,
		                        .max_body = returns_object ? OBJECT_SIZE_MAX : S3_DOCUMENT_SIZE_MAX,
		                        .is_cancelled = is_s3_call_cancelled,
		                        .is_overdue = is_s3_call_overdue,
		                        .check_ms = S3_CANCEL_CHECK_MS,
		                        .arg = timer };
	struct s3_settings settings;
	size_t header_count;

	s3_call_fini(c);
	if (!s3_settings_read(b->config, b->key_prefix, &settings, why))
		return false;
	c->arena.is_secret = true;
	request.url = s3_call_url(b, &settings, c);
	request.tls = (struct client_tls){ .ca_file = settings.ca_file, .ignores_ca_directory = true };
	header_count = s3_sign(&c->arena, &settings, clock_wall_s(), c->storage_class, &request);
	request.headers[header_count] = c->header;
	timer->transferred = 0;
	b->attempts_running += b->patient_url != NULL;
	send_on_idle_client(b, &request, &c->response);
	b->attempts_running -= b->patient_url != NULL;
	if (c->response.status != 0)
		b->has_responded = true;
	return has_s3_call_succeeded(c, returns_object) || s3_error_explain(c, &settings, why);
}

static uint64_t shortest_s3_pause_us(unsigned attempts)
{
	return S3_FIRST_PAUSE_US << MIN(attempts - 1, S3_DOUBLINGS_MAX);
}

/* The pause doubles with each attempt, and the clock's lowest digits add jitter. */
static uint64_t next_s3_attempt_us(const struct http_response *r, unsigned attempts)
{
	const uint64_t shortest = shortest_s3_pause_us(attempts);

	return s3_now_us() + MAX(shortest, MIN(r->retry_after_s, UINT32_MAX) * S3_US_PER_S) +
	       clock_mono_ns() % shortest;
}

static bool may_retry_quickly(const struct http_response *r, unsigned attempts, uint64_t at_us,
                              const struct s3_timer *timer)
{
	return attempts < (r->result == HTTP_NOT_SENT ? S3_CONNECT_ATTEMPTS : S3_ATTEMPTS) &&
	       at_us + shortest_s3_pause_us(attempts) < timer->deadline_us;
}

/* Returns until when a call that first failed at SINCE_US is repeated, or 0 if that time has passed. Once one call has
 * given up, the others do not each wait again. */
static uint64_t patient_s3_deadline_us(struct s3_bucket *b, uint64_t since_us, const struct fault *why)
{
	const uint64_t seconds = b->has_responded ? s3_bucket_patience_s(b)
	                                          : MIN(s3_bucket_patience_s(b), S3_FIRST_CONTACT_S);
	const uint64_t now = s3_now_us(), deadline = since_us + seconds * S3_US_PER_S;
	uint64_t due = b->next_report_us;

	if (now >= deadline || b->has_given_up) {
		b->has_given_up = true;
		return 0;
	}
	if (now >= due &&
	    atomic_compare_exchange_strong(&b->next_report_us, &due, now + S3_REPORT_INTERVAL_S * S3_US_PER_S))
		object_store_note_waiting(b->patient_url, why, (deadline - now) / S3_US_PER_S + 1);
	return deadline;
}

/* False: the call was cancelled. */
static bool pause_s3_call(struct s3_timer *timer, uint64_t end_us)
{
	for (uint64_t at = s3_now_us(); at < end_us && !is_s3_call_cancelled(timer); at = s3_now_us())
		thread_sleep_us(MIN(end_us - at, S3_CANCEL_CHECK_MS * 1000u));
	return !is_s3_call_cancelled(timer);
}

/* False: no attempt follows. */
static bool pause_before_s3_retry(struct s3_bucket *b, const struct s3_call *c, unsigned attempts, uint64_t since_us,
                                  struct s3_timer *timer, const struct fault *why)
{
	const uint64_t next = next_s3_attempt_us(&c->response, attempts);
	uint64_t deadline;

	if (may_retry_quickly(&c->response, attempts, next, timer))
		return pause_s3_call(timer, next);
	if (c->patience == S3_OPTIONAL || c->patience == S3_CLEANUP || is_s3_call_cancelled(timer) ||
	    (deadline = patient_s3_deadline_us(b, since_us, why)) == 0 || !pause_s3_call(timer, MIN(next, deadline)))
		return false;
	*timer = start_s3_timer(b, c->patience);
	return true;
}

bool s3_call_run(struct s3_bucket *b, struct s3_call *c, struct fault *why)
{
	struct s3_timer timer = start_s3_timer(b, c->patience);
	uint64_t since_us = 0;
	struct fault failure;

	for (unsigned attempts = 1; !attempt_s3_call(b, c, &timer, &failure); attempts++) {
		since_us = attempts == 1 ? s3_now_us() : since_us;
		if (failure.kind != FAULT_TRANSIENT ||
		    !pause_before_s3_retry(b, c, attempts, since_us, &timer, &failure))
			return fault_set(why, failure.kind, "%s", failure.what);
		b->retries++;
	}
	b->has_given_up = false;
	return true;
}

void s3_call_fini(struct s3_call *c)
{
	http_response_fini(&c->response);
	arena_fini(&c->arena);
	c->response = (struct http_response){ 0 };
	c->document = (struct s3_document){ 0 };
}

struct bytes s3_call_field(const struct s3_call *c, const char *name)
{
	return http_head_field(buffer_bytes(&c->response.head), name);
}
