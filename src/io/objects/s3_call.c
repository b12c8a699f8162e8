/* s3_call.c - signs and sends a call, and repeats it after a transient failure.
 *
 * All attempts share one deadline. Transferred bytes postpone it at S3_MIN_BYTES_PER_S, but never beyond s3_timeout_s
 * from now. A large transfer thus has the time that it needs, while silence and a trickle both fail. */
#include "s3_call.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "clock.h"
#include "http_head.h"
#include "s3_sign.h"
#include "thread.h"

#define S3_ATTEMPTS 5
#define S3_CONNECT_ATTEMPTS 2
#define S3_FIRST_PAUSE_US UINT64_C(50000)
#define S3_CANCEL_CHECK_MS 50
#define S3_CLEANUP_TIMEOUT_S 1
#define S3_LONG_TIMEOUT_FACTOR 12
#define S3_DOCUMENT_SIZE_MAX (8u << 20)
#define S3_US_PER_S UINT64_C(1000000)

struct s3_timer {
	const atomic_bool *is_cancelled; /* NULL: the call cannot be cancelled */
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

	return (struct s3_timer){ patience == S3_CLEANUP ? NULL : b->is_cancelled, timeout_us, s3_now_us() + timeout_us,
		                  0 };
}

static bool is_s3_call_cancelled(void *arg)
{
	const struct s3_timer *t = arg;

	return t->is_cancelled != NULL && *t->is_cancelled;
}

static bool is_s3_call_overdue(void *arg, uint64_t transferred)
{
	struct s3_timer *t = arg;
	const uint64_t now = s3_now_us(), progress = transferred - MIN(transferred, t->transferred);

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
	header_count = s3_sign(&c->arena, &settings, clock_wall_s(), &request);
	request.headers[header_count] = c->header;
	timer->transferred = 0;
	send_on_idle_client(b, &request, &c->response);
	return has_s3_call_succeeded(c, returns_object) || s3_error_explain(c, &settings, why);
}

/* The pause doubles with each attempt, and the clock's lowest digits add jitter. False: no attempt follows. */
static bool pause_before_s3_retry(const struct http_response *r, unsigned attempts, struct s3_timer *timer)
{
	const uint64_t now = s3_now_us(), shortest = S3_FIRST_PAUSE_US << (attempts - 1);
	const uint64_t requested = MIN(r->retry_after_s, UINT32_MAX) * S3_US_PER_S;
	const uint64_t end = now + MAX(shortest, requested) + clock_mono_ns() % shortest;

	if (attempts >= (r->result == HTTP_NOT_SENT ? S3_CONNECT_ATTEMPTS : S3_ATTEMPTS) ||
	    end + shortest >= timer->deadline_us)
		return false;
	for (uint64_t at = now; at < end && !is_s3_call_cancelled(timer); at = s3_now_us())
		thread_sleep_us(MIN(end - at, S3_CANCEL_CHECK_MS * 1000u));
	return !is_s3_call_cancelled(timer);
}

bool s3_call_run(struct s3_bucket *b, struct s3_call *c, struct fault *why)
{
	struct s3_timer timer = start_s3_timer(b, c->patience);
	struct fault failure;

	for (unsigned attempts = 1; !attempt_s3_call(b, c, &timer, &failure); attempts++) {
		if (failure.kind != FAULT_TRANSIENT || !pause_before_s3_retry(&c->response, attempts, &timer))
			return fault_set(why, failure.kind, "%s", failure.what);
		b->retries++;
	}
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
