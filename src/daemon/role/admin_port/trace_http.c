/* trace_http.c - POST /trace, /queue and /learn: one authenticated request on each connection
 * (docs/internals/formats.md "Trace record" and "Queue requests").
 *
 * The head is checked first, then the password or the token. The body is read only after that, so a client without
 * credentials costs no more than its head. The work then runs on the pool. The login is not that of http_login(),
 * because it has the deadline, the application passwords and the log of IMAP, and admits only administrators. */
#include <inttypes.h>
#include <string.h>

#include "admin_private.h"
#include "alloc.h"
#include "http_url.h"
#include "lesson_port.h"
#include "policy.h"
#include "queue_link.h"
#include "separation.h"
#include "trace.h"
#include "user_name.h"

struct trace_request {
	struct trace_session session;   /* first */
	struct http_exchange *exchange; /* NULL after the response, and until a tunnel has its request */
	const struct config *config;
	struct identity identity;
	bool is_at_frontend, acts_as_admin;
	struct login login;
	struct lesson lesson;
	struct filter_training training; /* its FILTER_ID is empty for a lesson */
	struct bytes message;            /* of the lesson; in the arena of the session's search */
	struct queue_request queue;      /* borrows from that arena too */
};

static void reject_trace_request(struct trace_request *q, unsigned status, const char *reason)
{
	if (status == 401)
		http_add_field(q->exchange, "WWW-Authenticate", BYTES_LIT(ADMIN_TRACE_CHALLENGE));
	if (status == 401 || status == 501)
		http_add_field(q->exchange, TRACE_FOLDED_TERMS_FIELD, BYTES_LIT(TRACE_FOLDED_TERMS));
	http_respond_line(q->exchange, status, reason);
	q->exchange = NULL;
}

static void add_number_field(struct trace_request *q, const char *name, uint64_t number)
{
	http_add_field(q->exchange, name, bytes_of(arena_printf(&q->session.search.arena, "%" PRIu64, number)));
}

static void send_work_result(struct trace_session *s)
{
	struct trace_request *q = (struct trace_request *)s;
	const bool is_search = s->work == trace_session_search;

	if (!s->has_succeeded) {
		reject_trace_request(q, is_search ? 500 : 503, s->why.what);
		return;
	}
	if (is_search) {
		add_number_field(q, "Roost-Oldest", s->search.oldest_us);
		add_number_field(q, "Roost-Lost", s->lost);
		http_add_field(q->exchange, "Roost-Cut", bytes_of(s->search.is_cut ? "yes" : "no"));
		http_add_field(q->exchange, "Roost-Subjects", bytes_of(trace_records_subjects() ? "yes" : "no"));
	}
	http_respond_buffer(q->exchange, 200, HTTP_PLAIN_TEXT, &s->search.found);
	q->exchange = NULL;
}

/* The exchange ends when the client leaves, so the pool needs a copy. */
static struct bytes copy_request_body(struct trace_request *q)
{
	return arena_copy(&q->session.search.arena, http_request_of(q->exchange)->body);
}

static bool has_length_up_to(struct http_exchange *x, uint64_t max)
{
	uint64_t length;

	return bytes_to_u64(http_field(x, "Content-Length"), max, &length);
}

static bool expects_continue(struct http_exchange *x)
{
	return bytes_equal_nocase_str(http_field(x, "Expect"), "100-continue");
}

static bool may_send_secrets(const struct trace_request *q)
{
	return auth_may_send_plain(q->config, conn_is_tls(q->session.conn), conn_is_loopback(q->session.conn));
}

static bool ask_queue_service(struct trace_session *s)
{
	struct trace_request *q = (struct trace_request *)s;

	return queue_link_ask(q->config, &q->queue, &s->port->is_stopped, &s->search.found, &s->why);
}

static void handle_queue_body(struct http_exchange *x, bool is_complete, void *arg)
{
	struct trace_request *q = arg;

	if (!is_complete || !queue_request_parse(copy_request_body(q), &q->queue, NULL) ||
	    q->queue.action > QUEUE_DELETE) {
		reject_trace_request(q, 400, "the request is not valid");
	} else if (!q->is_at_frontend || config_string(q->config, "queue_socket") == NULL) {
		reject_trace_request(q, 404, "this daemon has no queue_socket");
	} else {
		conn_set_timeout(http_conn(x), 2 * QUEUE_TIMEOUT_S * 1000);
		q->session.work = ask_queue_service;
		trace_session_work(&q->session);
	}
}

static bool teach_filter(struct trace_session *s)
{
	struct trace_request *q = (struct trace_request *)s;

	if (q->training.filter_id.n > 0)
		return lesson_port_check_filter(q->config, &q->training, &s->port->is_stopped, &s->why);
	return lesson_port_teach(q->config, &q->lesson, q->message, &s->port->is_stopped, &s->why);
}

/* The length has been checked, so the body is complete. */
static void handle_lesson_body(struct http_exchange *x, bool is_complete, void *arg)
{
	struct trace_request *q = arg;

	q->message = q->training.server = copy_request_body(q);
	if (q->training.filter_id.n > 0 && !filter_state_is_word(q->training.server)) {
		reject_trace_request(q, 400, "400 Bad Request");
		return;
	}
	q->session.work = teach_filter;
	trace_session_work(&q->session);
}

static bool read_lesson_kind(struct trace_request *q, struct http_exchange *x)
{
	const struct bytes kind = http_field(x, "Roost-Lesson");

	q->lesson.is_spam = bytes_equal_str(kind, "spam");
	q->training.is_complete = bytes_equal_str(kind, "end");
	if (!q->training.is_complete && !bytes_equal_str(kind, "begin"))
		return q->lesson.is_spam || bytes_equal_str(kind, "ham");
	q->training.filter_id = arena_copy(&q->session.search.arena, http_field(x, "Roost-Filter"));
	return filter_state_is_word(q->training.filter_id);
}

static void handle_lesson_head(struct trace_request *q, struct http_exchange *x)
{
	if (!q->is_at_frontend || !lesson_port_can_learn())
		reject_trace_request(q, 404, "404 Not Found");
	else if (!lesson_port_is_token(http_field(x, "Roost-Token")) || !may_send_secrets(q))
		reject_trace_request(q, 403, "403 Forbidden");
	else if (!read_lesson_kind(q, x) || !bytes_to_u64(http_field(x, "Roost-Order"), UINT64_MAX, &q->lesson.order) ||
	         !has_length_up_to(x, LESSON_MAX_BYTES) || !expects_continue(x))
		reject_trace_request(q, 400, "400 Bad Request");
	else
		http_read_body(x, NULL, LESSON_MAX_BYTES, handle_lesson_body, q);
}

static bool add_trace_terms(struct trace_search *search, struct bytes lines)
{
	while (lines.n > 0) {
		const struct bytes line = bytes_sub(lines, 0, bytes_find(lines, '\n') + 1);

		if (line.n > TRACE_MAX_TERM_LINE || !trace_search_add(search, bytes_trim(line)))
			return false;
		lines = bytes_from(lines, line.n);
	}
	return true;
}

static void handle_trace_body(struct http_exchange *x, bool is_complete, void *arg)
{
	struct trace_request *q = arg;

	if (!is_complete || !add_trace_terms(&q->session.search, http_request_of(x)->body)) {
		reject_trace_request(q, 400, "a term is not valid, or there are too many");
		return;
	}
	q->session.work = trace_session_search;
	trace_session_work(&q->session);
}

static void handle_trace_login(void *arg, enum login_result result)
{
	struct trace_request *q = arg;
	struct http_exchange *x = q->exchange;

	if (x == NULL || result == LOGIN_WAITS)
		return;
	conn_set_timeout(q->session.conn, TRACE_IDLE_MS);
	if (result == LOGIN_UNAVAILABLE)
		reject_trace_request(q, 503, "logins cannot be checked now");
	else if (result != LOGIN_OK)
		reject_trace_request(q, 401, TRACE_LOGIN_REFUSED_TEXT);
	else if (bytes_equal_str(http_request_of(x)->path, "/queue"))
		http_read_body(x, q->identity.user, QUEUE_MAX_REQUEST, handle_queue_body, q);
	else
		http_read_body(x, q->identity.user, TRACE_TERMS_MAX * TRACE_MAX_TERM_LINE, handle_trace_body, q);
}

bool trace_http_has_route(const struct http_request *r)
{
	return bytes_equal_str(r->method, "POST") &&
	       (bytes_equal_str(r->path, "/trace") || bytes_equal_str(r->path, "/queue") ||
	        bytes_equal_str(r->path, "/learn"));
}

/* X needs no abort function: the admin port aborts it only when the connection closes, which ends the session too. */
void trace_http_continue(struct trace_session *s, struct http_exchange *x)
{
	struct trace_request *q = (struct trace_request *)s;
	struct bytes user, password;
	struct buffer secret = { 0 };

	q->exchange = x;
	if (!trace_http_has_route(http_request_of(x))) {
		reject_trace_request(q, 400, "only POST /trace, /queue and /learn are served here");
	} else if (bytes_equal_str(http_request_of(x)->path, "/learn")) {
		handle_lesson_head(q, x);
	} else if (!may_send_secrets(q)) {
		reject_trace_request(q, 403, "a password is accepted only over TLS");
	} else if (!login_takes_passwords(&q->login)) {
		reject_trace_request(q, 501, "PLAIN is not in sasl_mech_list");
	} else if (!http_basic_credentials(http_field(x, "Authorization"), &secret, &user, &password)) {
		reject_trace_request(q, 401, TRACE_NEEDS_LOGIN_TEXT);
	} else if (!has_length_up_to(x, INT32_MAX)) {
		reject_trace_request(q, 411, "Content-Length is missing or not valid");
	} else if (!expects_continue(x)) {
		reject_trace_request(q, 400, "the request needs the field \"Expect: 100-continue\"");
	} else {
		q->acts_as_admin = auth_is_admin(q->config, http_field(x, "Roost-Act-As"));
		handle_trace_login(q, login_password(&q->login, user, password));
	}
	if (secret.p != NULL)
		explicit_bzero(secret.p, secret.cap);
	buffer_fini(&secret);
}

static void on_trace_request_closed(struct trace_session *s)
{
	struct trace_request *q = (struct trace_request *)s;

	login_fini(&q->login);
	identity_fini(&q->identity);
}

/* A lesson has no login, so its deadline can also pass during the work. */
static void on_trace_login_timeout(void *arg)
{
	struct trace_request *q = arg;
	const char *reason = "it took too long to log in (trace_login_timeout_s)";

	if (q->exchange == NULL)
		http_fail_tunnel(q->session.conn, 408, reason);
	else if (q->session.work == NULL)
		reject_trace_request(q, 408, reason);
}

/* A frontend's other `proxyservers`, such as webmail, may not act as an administrator. A login process has refused them
 * already. */
static bool may_act_as_admin(const struct trace_request *q)
{
	const struct bytes own = bytes_of(config_string(q->config, "proxy_authname"));

	return q->identity.is_proxy && (!q->is_at_frontend || has_login_process(q->config) ||
	                                user_name_same(q->config, bytes_of(q->identity.authcid), own));
}

static bool is_trace_admin(void *arg, struct fault *why)
{
	const struct trace_request *q = arg;

	return q->identity.is_admin || (q->acts_as_admin && may_act_as_admin(q)) ||
	       fault_set(why, FAULT_CLIENT, "not one of admins");
}

/* CONNECT never reaches another server: it only starts TLS, and the request follows inside. */
struct trace_session *trace_http_begin(struct admin *a, struct http_exchange *x)
{
	static const struct login_class logins = { .protocol = "imap",
		                                   .done = handle_trace_login,
		                                   .timeout_key = "trace_login_timeout_s",
		                                   .timed_out = on_trace_login_timeout,
		                                   .may = is_trace_admin };
	const struct role *r = a->role;
	struct trace_request *q = must_calloc(1, sizeof(*q));

	q->config = r->config;
	q->is_at_frontend = r->class->kind == ROSTER_FRONTEND;
	q->session = (struct trace_session){ .worked = send_work_result, .closed = on_trace_request_closed };
	trace_session_init(&q->session, a, x);
	login_init(&q->login, &logins, r->login_service, q->session.conn, &q->identity, q);
	if (!bytes_equal_str(http_request_of(x)->method, "CONNECT"))
		trace_http_continue(&q->session, x);
	else if (r->tls_server != NULL)
		http_accept_tunnel(x, r->tls_server);
	else
		http_respond_line(x, 403, "TLS is not configured");
	return &q->session;
}
