/* trace_http.c - POST /trace, /queue and /learn: one authenticated request on each connection
 * (docs/internals/formats.md "Trace record" and "Queue requests").
 *
 * The request is served here and not by the admin port's HTTP library, because a login needs a connection on an event
 * loop: that gives it the accounts, TLS, throttle and deadline of the mail ports. The body is read only after the
 * login, so a client without credentials costs no more than its head. */
#include <string.h>

#include "admin.h"
#include "alloc.h"
#include "http_head.h"
#include "http_url.h"
#include "lesson_port.h"
#include "login.h"
#include "policy.h"
#include "queue_link.h"
#include "trace_private.h"
#include "user_name.h"

#define MAX_TRACE_HEAD 16384

struct trace_request {
	struct trace_session session; /* first */
	enum { TRACE_READS_HEAD, TRACE_LOGS_IN, TRACE_READS_TERMS, TRACE_READS_LESSON, TRACE_HAS_ALL } state;
	const struct config *config;
	struct identity identity;
	bool is_at_frontend, acts_as_admin;
	struct login login;
	uint64_t body_left;
	struct lesson lesson;       /* its message is collected in the buffer of the session's search */
	struct queue_request queue; /* borrows from the arena of the session's search */
};

/* FIELDS are further header fields, each with its line end. */
static void send_trace_response(struct trace_request *q, const char *status, const char *fields, struct bytes body)
{
	struct buffer head = { 0 };

	buffer_addf(&head,
	            "HTTP/1.1 %s\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %zu\r\n"
	            "Cache-Control: no-store\r\nConnection: close\r\n%s\r\n",
	            status, body.n, fields);
	conn_write(q->session.conn, buffer_bytes(&head));
	conn_write(q->session.conn, body);
	conn_close(q->session.conn);
	buffer_fini(&head);
	q->state = TRACE_HAS_ALL;
}

static void reject_trace_request(struct trace_request *q, const char *status, const char *reason)
{
	const bool is_challenge = bytes_starts(bytes_of(status), BYTES_LIT("401"));
	struct buffer body = { 0 };

	buffer_addf(&body, "%s\n", reason);
	send_trace_response(q, status, is_challenge ? "WWW-Authenticate: " ADMIN_TRACE_CHALLENGE "\r\n" : "",
	                    buffer_bytes(&body));
	buffer_fini(&body);
}

static void send_trace_result(struct trace_session *s)
{
	struct trace_request *q = (struct trace_request *)s;
	struct buffer fields = { 0 };

	if (!s->is_read) {
		reject_trace_request(q, "500 Internal Server Error", s->why.what);
		return;
	}
	buffer_addf(&fields, "Roost-Oldest: %llu\r\nRoost-Lost: %llu\r\nRoost-Cut: %s\r\n",
	            (unsigned long long)s->search.oldest_us, (unsigned long long)s->lost,
	            s->search.is_cut ? "yes" : "no");
	buffer_add_u8(&fields, '\0');
	send_trace_response(q, "200 OK", (const char *)fields.p, buffer_bytes(&s->search.found));
	buffer_fini(&fields);
}

static void ask_queue_service(struct trace_session *s)
{
	struct trace_request *q = (struct trace_request *)s;

	s->is_read = queue_link_ask(q->config, &q->queue, &s->is_aborted, &s->search.found, &s->why);
}

static void send_work_result(struct trace_session *s)
{
	struct trace_request *q = (struct trace_request *)s;

	if (s->is_read)
		send_trace_response(q, "200 OK", "", buffer_bytes(&s->search.found));
	else
		reject_trace_request(q, "503 Service Unavailable", s->why.what);
}

static void read_queue_request(struct trace_request *q)
{
	struct trace_session *s = &q->session;
	const struct bytes body = bytes_sub(conn_input(s->conn), 0, (size_t)q->body_left);

	if (body.n < q->body_left && q->body_left <= QUEUE_MAX_REQUEST)
		return;
	if (body.n < q->body_left || !queue_request_parse(arena_copy(&s->search.arena, body), &q->queue, NULL) ||
	    q->queue.action > QUEUE_DELETE) {
		reject_trace_request(q, "400 Bad Request", "the request is not valid");
	} else if (!q->is_at_frontend || config_string(q->config, "queue_socket") == NULL) {
		reject_trace_request(q, "404 Not Found", "this daemon has no queue_socket");
	} else {
		conn_consume(s->conn, body.n);
		conn_set_timeout(s->conn, 2 * QUEUE_TIMEOUT_S * 1000);
		q->state = TRACE_HAS_ALL;
		trace_session_search(s);
	}
}

static void teach_filter(struct trace_session *s)
{
	struct trace_request *q = (struct trace_request *)s;

	s->is_read = lesson_port_teach(q->config, &q->lesson, buffer_bytes(&s->search.found), &s->is_aborted, &s->why);
	buffer_fini(&s->search.found);
}

static void read_lesson_body(struct trace_request *q)
{
	const struct bytes piece = bytes_sub(conn_input(q->session.conn), 0, (size_t)q->body_left);

	buffer_add(&q->session.search.found, piece);
	conn_consume(q->session.conn, piece.n);
	if ((q->body_left -= piece.n) > 0)
		return;
	q->state = TRACE_HAS_ALL;
	trace_session_search(&q->session);
}

static void handle_lesson_head(struct trace_request *q, struct bytes head)
{
	const struct conn *c = q->session.conn;
	const char *refusal = q->is_at_frontend ? lesson_port_admit(head, &q->lesson) : "404 Not Found";

	if (refusal == NULL && !auth_may_send_plain(q->config, conn_is_tls(c), conn_is_loopback(c)))
		refusal = "403 Forbidden";
	if (refusal == NULL &&
	    (!bytes_to_u64(http_head_field(head, "Content-Length"), LESSON_MAX_BYTES, &q->body_left) ||
	     !bytes_equal_nocase_str(http_head_field(head, "Expect"), "100-continue")))
		refusal = "400 Bad Request";
	if (refusal != NULL) {
		reject_trace_request(q, refusal, refusal);
		return;
	}
	q->session.work = teach_filter;
	q->session.searched = send_work_result;
	q->state = TRACE_READS_LESSON;
	conn_write(q->session.conn, BYTES_LIT("HTTP/1.1 100 Continue\r\n\r\n"));
	read_lesson_body(q);
}

static void read_trace_terms(struct trace_request *q)
{
	struct conn *c = q->session.conn;

	if (q->session.work == ask_queue_service) {
		read_queue_request(q);
		return;
	}
	while (q->body_left > 0) {
		const struct bytes in = bytes_sub(conn_input(c), 0, (size_t)q->body_left);
		const struct bytes line = bytes_sub(in, 0, bytes_find(in, '\n') + 1);

		if (line.n <= TRACE_MAX_TERM_LINE && line.n < q->body_left && !bytes_ends(line, BYTES_LIT("\n")))
			return;
		if (line.n > TRACE_MAX_TERM_LINE || !trace_search_add(&q->session.search, bytes_trim(line))) {
			reject_trace_request(q, "400 Bad Request", "a term is not valid, or there are too many");
			return;
		}
		q->body_left -= line.n;
		conn_consume(c, line.n);
	}
	q->state = TRACE_HAS_ALL;
	trace_session_search(&q->session);
}

static void handle_trace_login(void *arg, enum login_result result)
{
	struct trace_request *q = arg;

	if (q->state != TRACE_LOGS_IN || result == LOGIN_WAITS)
		return;
	if (result == LOGIN_UNAVAILABLE) {
		reject_trace_request(q, "503 Service Unavailable", "logins cannot be checked now");
	} else if (result != LOGIN_OK) {
		reject_trace_request(q, "401 Unauthorized", TRACE_LOGIN_REFUSED_TEXT);
	} else {
		conn_set_user(q->session.conn, q->identity.user);
		conn_set_timeout(q->session.conn, TRACE_IDLE_MS);
		conn_write(q->session.conn, BYTES_LIT("HTTP/1.1 100 Continue\r\n\r\n"));
		q->state = TRACE_READS_TERMS;
		read_trace_terms(q);
	}
}

static void handle_trace_head(struct trace_request *q, struct bytes head)
{
	const struct conn *c = q->session.conn;
	struct bytes user, password;
	struct buffer secret = { 0 };

	if (http_head_is_request(head, "POST", "/learn")) {
		handle_lesson_head(q, head);
		return;
	}
	if (http_head_is_request(head, "POST", "/queue")) {
		q->session.work = ask_queue_service;
		q->session.searched = send_work_result;
	}
	if (q->session.work == NULL && !http_head_is_request(head, "POST", "/trace")) {
		reject_trace_request(q, "400 Bad Request", "only POST /trace, /queue and /learn are served here");
	} else if (!login_takes_passwords(&q->login)) {
		if (auth_may_send_plain(q->config, conn_is_tls(c), conn_is_loopback(c)))
			reject_trace_request(q, "501 Not Implemented", "PLAIN is not in sasl_mech_list");
		else
			reject_trace_request(q, "403 Forbidden", "a password is accepted only over TLS");
	} else if (!http_basic_credentials(http_head_field(head, "Authorization"), &secret, &user, &password)) {
		reject_trace_request(q, "401 Unauthorized", "the record is for administrators: use `roost trace`");
	} else if (!bytes_to_u64(http_head_field(head, "Content-Length"), INT32_MAX, &q->body_left)) {
		reject_trace_request(q, "411 Length Required", "Content-Length is missing or not valid");
	} else if (!bytes_equal_nocase_str(http_head_field(head, "Expect"), "100-continue")) {
		/* Otherwise the admin port may have read the beginning of the body. */
		reject_trace_request(q, "400 Bad Request", "the request needs the field \"Expect: 100-continue\"");
	} else {
		q->state = TRACE_LOGS_IN;
		q->acts_as_admin = auth_is_admin(q->config, http_head_field(head, "Roost-Act-As"));
		handle_trace_login(q, login_password(&q->login, user, password));
	}
	if (secret.p != NULL)
		explicit_bzero(secret.p, secret.cap);
	buffer_fini(&secret);
}

static void read_trace_head(struct trace_request *q)
{
	const struct bytes in = bytes_sub(conn_input(q->session.conn), 0, MAX_TRACE_HEAD);
	const size_t size = http_head_size(in);
	struct buffer head = { 0 };

	if (size == 0) {
		if (in.n == MAX_TRACE_HEAD)
			reject_trace_request(q, "431 Request Header Fields Too Large", "the head is too long");
		return;
	}
	buffer_add(&head, bytes_sub(in, 0, size));
	conn_consume(q->session.conn, size);
	handle_trace_head(q, buffer_bytes(&head));
	explicit_bzero(head.p, head.n);
	buffer_fini(&head);
}

static void on_trace_request_input(struct conn *c, void *arg)
{
	struct trace_request *q = arg;

	(void)c;
	if (q->state == TRACE_READS_HEAD)
		read_trace_head(q);
	else if (q->state == TRACE_READS_TERMS)
		read_trace_terms(q);
	else if (q->state == TRACE_READS_LESSON)
		read_lesson_body(q);
}

static void on_trace_request_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct trace_request *q = arg;

	(void)c;
	(void)why;
	login_fini(&q->login);
	identity_fini(&q->identity);
	trace_session_end(&q->session);
}

static void on_trace_login_timeout(void *arg)
{
	struct trace_request *q = arg;

	if (q->state != TRACE_HAS_ALL)
		reject_trace_request(q, "408 Request Timeout", "it took too long to log in (trace_login_timeout_s)");
}

/* A frontend's other `proxyservers`, such as webmail, may not act as an administrator. */
static bool may_act_as_admin(const struct trace_request *q)
{
	const struct bytes own = bytes_of(config_string(q->config, "proxy_authname"));

	return q->identity.is_proxy &&
	       (!q->is_at_frontend || user_name_same(q->config, bytes_of(q->identity.authcid), own));
}

static bool is_trace_admin(void *arg, struct fault *why)
{
	const struct trace_request *q = arg;

	return q->identity.is_admin || (q->acts_as_admin && may_act_as_admin(q)) ||
	       fault_set(why, FAULT_CLIENT, "not one of admins");
}

/* CONNECT never reaches another server: it only starts TLS, and the request follows inside. */
static void start_trace_tls(struct trace_request *q, struct tls_context *tls)
{
	if (tls == NULL) {
		reject_trace_request(q, "403 Forbidden", "TLS is not configured");
		return;
	}
	conn_write(q->session.conn, BYTES_LIT("HTTP/1.1 200 OK\r\n\r\n"));
	conn_start_tls_server_for(q->session.conn, tls, TLS_FOR_CLUSTER);
}

void trace_http_serve(struct role *r, struct conn *c, struct bytes head)
{
	static const struct conn_events events = { .on_input = on_trace_request_input,
		                                   .on_closed = on_trace_request_closed };
	static const struct login_class logins = { .protocol = "imap",
		                                   .done = handle_trace_login,
		                                   .timeout_key = "trace_login_timeout_s",
		                                   .timed_out = on_trace_login_timeout,
		                                   .may = is_trace_admin };
	struct trace_request *q = must_calloc(1, sizeof(*q));

	q->config = r->config;
	q->is_at_frontend = r->class->kind == ROSTER_FRONTEND;
	conn_serve_client(c, NULL);
	login_init(&q->login, &logins, r->login_service, c, &q->identity, q);
	conn_set_events(c, &events, q);
	if (!trace_session_begin(&q->session, c, send_trace_result))
		q->state = TRACE_HAS_ALL;
	else if (http_head_is_request(head, "CONNECT", ADMIN_TRACE_TUNNEL))
		start_trace_tls(q, r->tls_server);
	else
		handle_trace_head(q, head);
}
