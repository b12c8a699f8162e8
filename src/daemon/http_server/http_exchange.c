/* http_exchange.c - one request and its response, in either version of HTTP. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "http_private.h"
#include "json.h"
#include "log.h"
#include "login_channel.h"
#include "policy.h"
#include "utc.h"

/* A request up to this size is never refused for lack of memory. */
#define SMALL_REQUEST (16 * 1024)
/* A body that its handler has accepted must grow by this much in each http_request_timeout_s. */
#define BODY_STEP (16 * 1024)
#define MAX_COPIED_BODY (64 * 1024)
#define MAX_ADMIN_HEAD (32 * 1024)
#define MAX_TUNNELLED_HEAD (16 * 1024)

static void on_request_late(void *arg)
{
	struct http_exchange *x = arg;
	struct http_connection *h = x->connection;

	/* An empty line after the last request does not begin another one. */
	if (h->version == &http1_version && !http_parser_has_begun(&x->parser)) {
		http_connection_close(h);
		return;
	}
	(void)http_message_refuse(&x->message, 408,
	                          "The request did not arrive in time (limit: http_request_timeout_s).");
	http_exchange_refuse(x);
}

static void start_request_deadline(struct http_exchange *x)
{
	if (!x->connection->service->is_admin_port)
		timer_start(x->deadline, http_timeout_ms(x->connection, "http_request_timeout_s"), 0);
}

struct http_exchange *http_exchange_new(struct http_connection *h)
{
	struct http_exchange *x = must_calloc(1, sizeof(*x));

	x->connection = h;
	x->client = http_real_peer(h);
	if (h->service->is_admin_port)
		x->parser.max_lenient_head = x->client.is_tls ? MAX_TUNNELLED_HEAD : MAX_ADMIN_HEAD;
	else
		x->message.max_body = config_number(h->service->config, "http_max_body");
	x->message.defers_length_check = true;
	x->began_ns = clock_mono_ns();
	x->deadline = timer_new(conn_loop(h->conn), on_request_late, x);
	start_request_deadline(x);
	list_push(&h->exchanges, &x->in_connection);
	return x;
}

void http_exchange_free(struct http_exchange *x)
{
	list_remove(&x->in_connection);
	http_login_cancel(x);
	timer_free(&x->deadline);
	(void)inflight_set(x->connection->service->inflight, &x->share, 0);
	http_message_fini(&x->message);
	http_parser_fini(&x->parser);
	arena_fini(&x->joined);
	buffer_fini(&x->fields);
	buffer_fini(&x->body);
	free(x);
}

static void invite_or_refuse_body(struct http_exchange *x)
{
	struct http_message *m = &x->message;

	x->stage = HTTP_STAGE_BODY;
	if (m->length > m->max_body || m->body.n > m->max_body) {
		(void)http_message_refuse(m, 413, HTTP_BODY_TOO_LARGE);
		http_exchange_refuse(x);
		return;
	}
	start_request_deadline(x);
	x->connection->version->invite(x);
}

/* A small body is read first on the ports for users, so that the connection survives a failed login. */
static bool is_handled_before_body(const struct http_connection *h, const struct http_message *m)
{
	const struct bytes target = buffer_bytes(&m->target);
	const bool is_small = m->has_length && m->length <= SMALL_REQUEST / 2 && m->length <= m->max_body;

	return h->service->is_admin_port ||
	       (!is_small && h->service->reads_body(h->arg, bytes_sub(target, 0, bytes_find(target, '?'))));
}

void http_exchange_await_body(struct http_exchange *x)
{
	struct http_message *m = &x->message;

	http_find_client(x);
	if (!is_handled_before_body(x->connection, m)) {
		invite_or_refuse_body(x);
		return;
	}
	x->stage = HTTP_STAGE_ANNOUNCED;
	m->max_body = UINT64_MAX; /* HTTP/2 reads the rest of its current piece of input */
	timer_stop(x->deadline);
}

void http_set_user(struct http_exchange *x, const char *user)
{
	conn_set_user(x->connection->conn, user);
	if (x->connection->version == &http_relayed_version)
		login_message_send(x->connection->conn,
		                   &(struct login_message){ .kind = WIRE_HTTP_USER, .user = bytes_of(user) });
}

void http_read_body(struct http_exchange *x, const char *user, uint64_t max, http_body_fn *fn, void *arg)
{
	http_set_user(x, user);
	if (x->stage == HTTP_STAGE_HANDLED) {
		fn(x, x->message.body.n <= max, arg);
		return;
	}
	(void)inflight_set(x->connection->service->inflight, &x->share, 0); /* it was nobody's */
	x->message.max_body = max;
	x->on_body = fn;
	x->body_arg = arg;
	invite_or_refuse_body(x);
}

static void pass_body(struct http_exchange *x, bool is_complete)
{
	http_body_fn *fn = x->on_body;

	x->on_body = NULL;
	fn(x, is_complete, x->body_arg);
}

/* Only the oldest request of a connection is exempt, so that streams cannot multiply the exemption. The others are
 * exempt while they have the usual size of a browser's request. */
bool http_exchange_charge(struct http_exchange *x)
{
	const size_t size = http_message_size(&x->message) + x->parser.line.n;
	const bool is_oldest = x->connection->exchanges.next == &x->in_connection;

	if (x->on_body != NULL && x->message.body.n / BODY_STEP > x->body_steps) {
		x->body_steps = x->message.body.n / BODY_STEP;
		start_request_deadline(x);
	}
	return size <= (is_oldest ? SMALL_REQUEST : SMALL_REQUEST / 8) || x->connection->service->inflight == NULL ||
	       conn_charge(x->connection->conn, &x->share, size) ||
	       http_message_refuse(&x->message, 503, x->share.refusal);
}

void http_exchange_set_ready(struct http_exchange *x)
{
	if (x->stage == HTTP_STAGE_HEAD)
		http_find_client(x);
	x->stage = HTTP_STAGE_READY;
	timer_free(&x->deadline);
}

void http_exchange_handle(struct http_exchange *x)
{
	const struct http_connection *h = x->connection;
	const struct bytes target = buffer_bytes(&x->message.target);
	const size_t mark = bytes_find(target, '?');

	x->stage = x->stage == HTTP_STAGE_ANNOUNCED ? HTTP_STAGE_DECIDING : HTTP_STAGE_HANDLED;
	x->request = (struct http_request){ .method = buffer_bytes(&x->message.method),
		                            .path = bytes_sub(target, 0, mark),
		                            .query = bytes_from(target, mark + 1),
		                            .host = buffer_bytes(&x->message.host),
		                            .body = buffer_bytes(&x->message.body),
		                            .peer = x->client.peer,
		                            .is_tls = x->client.is_tls,
		                            .is_local = x->client.is_loopback,
		                            .is_forwarded = x->is_forwarded };
	if (!http_is_logging_in(h) && !http_serve_client(x))
		http_exchange_fail(x, 429, HTTP_ADDRESS_IS_FULL);
	else if (x->on_body != NULL)
		pass_body(x, true);
	else
		h->service->handle(h->arg, x);
}

void http_exchange_refuse(struct http_exchange *x)
{
	const bool is_over_own_limit = x->on_body != NULL && x->message.refusal == 413;

	http_note_refusal(x->connection, x->client.peer, x->message.refusal,
	                  is_over_own_limit ? "The body is too large for this path." : x->message.reason);
	if (is_over_own_limit)
		pass_body(x, false);
	else
		http_exchange_fail(x, x->message.refusal, x->message.reason);
}

static void abort_handler(struct http_exchange *x)
{
	loop_fn *fn = x->on_abort;

	x->on_abort = NULL;
	if (fn != NULL)
		fn(x->abort_arg);
}

void http_exchange_fail(struct http_exchange *x, unsigned status, const char *detail)
{
	abort_handler(x);
	if (x->connection->service->is_admin_port)
		http_respond_line(x, status, detail);
	else
		http_respond_problem(x, status, "%s", detail);
}

void http_exchange_abort(struct http_exchange *x)
{
	abort_handler(x);
	http_exchange_free(x);
}

const struct http_request *http_request_of(const struct http_exchange *x)
{
	return &x->request;
}

struct bytes http_field(struct http_exchange *x, const char *name)
{
	struct bytes fields = buffer_bytes(&x->message.fields), other, value;
	struct buffer joined = { 0 };

	if (x->url_credentials.n > 0 && strcasecmp(name, "Authorization") == 0)
		return x->url_credentials;
	while (http_fields_next(&fields, &other, &value)) {
		if (!bytes_equal_nocase_str(other, name))
			continue;
		if (http_fields_get(fields, name, NULL) == 0)
			return value;
		(void)http_fields_get(buffer_bytes(&x->message.fields), name, &joined);
		return arena_adopt(&x->joined, &joined);
	}
	return BYTES_NONE;
}

struct loop *http_loop(const struct http_exchange *x)
{
	return conn_loop(x->connection->conn);
}

struct conn *http_conn(const struct http_exchange *x)
{
	return x->connection->conn;
}

bool http_accepts_secrets(const struct http_exchange *x)
{
	return auth_may_send_plain(x->connection->service->config, x->client.is_tls, x->client.is_loopback);
}

void http_on_abort(struct http_exchange *x, loop_fn *fn, void *arg)
{
	x->on_abort = fn;
	x->abort_arg = arg;
}

void http_abort_at_eof(struct http_exchange *x)
{
	x->connection->aborts_at_eof = true;
	if (conn_input_has_ended(x->connection->conn))
		http_connection_close(x->connection);
}

void http_hide_path(struct http_exchange *x)
{
	x->hides_path = true;
}

void http_add_field(struct http_exchange *x, const char *name, struct bytes value)
{
	http_fields_add(&x->fields, bytes_of(name), value);
}

static void add_default_field(struct http_exchange *x, const char *name, const char *value)
{
	if (http_fields_get(buffer_bytes(&x->fields), name, NULL) == 0)
		http_add_field(x, name, bytes_of(value));
}

static void add_standard_fields(struct http_exchange *x, unsigned status)
{
	const bool is_admin_port = x->connection->service->is_admin_port;
	char date[UTC_TEXT];

	if (is_admin_port && status == 101)
		return;
	utc_text(clock_wall_s(), UTC_IN_HTTP, date);
	add_default_field(x, "Date", date);
	add_default_field(x, "Cache-Control", "no-store");
	if (is_admin_port)
		return;
	add_default_field(x, "X-Content-Type-Options", "nosniff");
	if (status == 429 || status == 503)
		add_default_field(x, "Retry-After", "5");
}

void http_exchange_note_response(struct http_exchange *x, unsigned status)
{
	struct http_connection *h = x->connection;
	const struct bytes method = buffer_bytes(&x->message.method);

	add_standard_fields(x, status);
	atomic_fetch_add(&h->service->responses, 1);
	if (!h->service->is_admin_port)
		log_event(LOG_DEBUG, "http.request.answered", LOG_U64("conn", conn_id(h->conn)),
		          LOG_STR("version", h->version->name), LOG_BYTES("method", method),
		          LOG_BYTES("path", x->hides_path ? BYTES_LIT("(secret)") : x->request.path),
		          LOG_U64("status", status), LOG_NS("dur", clock_mono_ns() - x->began_ns));
	list_remove(&x->in_connection);
}

void http_respond(struct http_exchange *x, unsigned status, const char *type, struct bytes body)
{
	struct http_connection *h = x->connection;
	const struct bytes method = buffer_bytes(&x->message.method);
	const bool has_content = status != 204 && status != 304;

	if (has_content && type != NULL)
		http_add_field(x, "Content-Type", bytes_of(type));
	if (has_content)
		buffer_addf(&x->fields, "Content-Length:%zu\n", body.n);
	http_exchange_note_response(x, status);
	h->version->send(x, status, has_content && !bytes_equal_str(method, "HEAD") ? body : BYTES_NONE);
	http_exchange_free(x);
}

void http_respond_buffer(struct http_exchange *x, unsigned status, const char *type, struct buffer *body)
{
	const struct bytes content = buffer_bytes(body);

	if (body->n > MAX_COPIED_BODY) {
		x->body = *body;
		*body = (struct buffer){ 0 };
	}
	http_respond(x, status, type, content);
}

void http_respond_line(struct http_exchange *x, unsigned status, const char *text)
{
	char *line = must_printf("%s\n", text);

	http_respond(x, status, HTTP_PLAIN_TEXT, bytes_of(line));
	free(line);
}

void http_respond_problem(struct http_exchange *x, unsigned status, const char *format, ...)
{
	struct buffer detail = { 0 }, problem = { 0 };
	va_list ap;

	va_start(ap, format);
	buffer_vaddf(&detail, format, ap);
	va_end(ap);
	buffer_add_u8(&problem, '{');
	json_key_string(&problem, "type", BYTES_LIT("about:blank"));
	json_key_string(&problem, "title", bytes_of(http_status_text(status)));
	json_key_u64(&problem, "status", status);
	json_key_string(&problem, "detail", buffer_bytes(&detail));
	buffer_add_str(&problem, "}\n");
	http_respond(x, status, "application/problem+json", buffer_bytes(&problem));
	buffer_fini(&problem);
	buffer_fini(&detail);
}
