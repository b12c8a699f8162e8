/* trace_port.c - a session logs in as in POP3, with the same TLS, throttle and accounts as on the mail ports. It then
 * names terms and has them searched on the pool. All sessions live on the first loop. */
#include "trace_port.h"

#include <stdlib.h>

#include "alloc.h"
#include "line_session.h"
#include "list.h"
#include "trace.h"
#include "trace_search.h"

#define TRACE_SESSIONS_MAX 32
#define TRACE_SEARCHES_MAX 2 /* the pool also serves mail */
#define TRACE_IDLE_MS 300000

enum { TRACE_SEARCHING = LINE_OWNERS, TRACE_WAITING };

struct trace_session {
	struct line_session line; /* first */
	struct list in_port;
	struct role *role;
	int fd;
	bool is_on_pool, is_closed;

	/* The pool's while it is there: */
	struct trace_search search;
	uint64_t lost;
	bool is_read;
	struct fault why;
};

static struct {
	struct list sessions;
	size_t count, searches;
	atomic_uint_fast64_t login_failures;
} trace_port = { .sessions = { &trace_port.sessions, &trace_port.sessions } };

static void free_trace_session(struct trace_session *s)
{
	trace_search_fini(&s->search);
	free(s);
}

static void read_trace_commands(struct line_session *line)
{
	while ((line->state == LINE_COMMAND || line->state == LINE_SASL) &&
	       conn_pending(line->conn) < CONN_OUTPUT_HIGH && line_session_read(line))
		;
}

static void search_record(void *arg)
{
	struct trace_session *s = arg;
	const char *dir = trace_directory();

	s->lost = trace_flush();
	s->is_read = dir != NULL ? trace_search_run(&s->search, dir, &s->why)
	                         : fault_set(&s->why, FAULT_OPERATOR, "it keeps no record: trace_size is 0");
}

static void answer_search(struct trace_session *s)
{
	if (s->is_read) {
		conn_write(s->line.conn, buffer_bytes(&s->search.found));
		line_session_replyf(&s->line, "+OK %llu %llu %s", (unsigned long long)s->search.oldest_us,
		                    (unsigned long long)s->lost, s->search.is_cut ? "cut" : "all");
	} else {
		line_session_replyf(&s->line, "-ERR %s", s->why.what);
	}
	trace_search_fini(&s->search);
	line_session_enter(&s->line, LINE_COMMAND);
	conn_kick(s->line.conn);
}

static void begin_searches(void);

static void record_searched(void *arg)
{
	struct trace_session *s = arg;

	s->is_on_pool = false;
	trace_port.searches--;
	if (s->is_closed)
		free_trace_session(s);
	else if (s->line.state == TRACE_SEARCHING)
		answer_search(s);
	begin_searches();
}

static void begin_searches(void)
{
	LIST_EACH(at, &trace_port.sessions)
	{
		struct trace_session *s = LIST_OBJECT(at, struct trace_session, in_port);

		if (s->line.state != TRACE_WAITING || trace_port.searches == TRACE_SEARCHES_MAX)
			continue;
		line_session_enter(&s->line, TRACE_SEARCHING);
		s->is_on_pool = true;
		trace_port.searches++;
		loop_work(loop_current(), search_record, record_searched, s);
	}
}

static void command_of_stranger(struct line_session *line, struct bytes verb, struct bytes rest)
{
	const bool offers_tls = line->server.tls != NULL && !conn_is_tls(line->conn);

	if (bytes_equal_str(verb, "START")) {
		line_session_reply(line, "+OK Roost trace");
	} else if (bytes_equal_str(verb, "CAPA")) {
		struct buffer text = { 0 };

		buffer_addf(&text, "+OK\r\n%sSASL ", offers_tls ? "STLS\r\n" : "");
		login_mechanisms(&line->login, &text);
		line_session_replyf(line, "%.*s\r\n.", BYTES_FMT(buffer_bytes(&text)));
		buffer_fini(&text);
	} else if (bytes_equal_str(verb, "STLS") && offers_tls) {
		line_session_reply(line, "+OK");
		conn_start_tls_server(line->conn, line->server.tls);
	} else if (bytes_equal_str(verb, "AUTH")) {
		const struct bytes mechanism = trace_take(&rest, ' ');

		line_session_login(line, login_start(&line->login, mechanism, rest.n > 0, rest));
	} else {
		line_session_refuse(line, "-ERR log in as an administrator first");
	}
}

static void trace_command(struct line_session *line, struct bytes text)
{
	struct trace_session *s = (struct trace_session *)line;
	const struct bytes verb = trace_take(&text, ' ');

	if (bytes_equal_str(verb, "QUIT")) {
		line_session_end(line, "+OK");
	} else if (!line->identity.is_admin) {
		command_of_stranger(line, verb, text);
	} else if (bytes_equal_str(verb, "SEARCH")) {
		line_session_enter(line, TRACE_WAITING);
		begin_searches();
	} else if (!bytes_equal_str(verb, "TERM") || !trace_search_add(&s->search, text)) {
		line_session_end(line, "-ERR neither SEARCH nor a valid TERM, or too many terms");
	}
}

static bool may_trace(void *line, struct fault *why)
{
	return ((const struct line_session *)line)->identity.is_admin ||
	       fault_set(why, FAULT_CLIENT, "not one of admins");
}

static void tracer_logged_in(struct line_session *line)
{
	conn_set_timeout(line->conn, TRACE_IDLE_MS);
	line_session_reply(line, "+OK");
}

static size_t trace_command_max(const struct line_session *line)
{
	(void)line;
	return 4 * TRACE_VALUE_MAX;
}

static void on_trace_input(struct conn *c, void *arg)
{
	struct trace_session *s = arg;

	(void)c;
	read_trace_commands(&s->line);
}

static void on_trace_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct trace_session *s = arg;

	(void)c;
	(void)why;
	list_remove(&s->in_port);
	trace_port.count--;
	line_session_fini(&s->line);
	s->is_closed = true;
	if (!s->is_on_pool)
		free_trace_session(s);
}

static const struct login_class trace_logins = { .protocol = "imap",
	                                         LINE_LOGIN_CLASS("trace_login_timeout_s"),
	                                         .may = may_trace };

static const char *const trace_login_texts[] = {
	[LOGIN_REFUSED] = "-ERR wrong name or password, or not one of admins",
	[LOGIN_UNAVAILABLE] = "-ERR logins cannot be checked now",
	[LOGIN_MALFORMED] = "-ERR not base64",
	[LOGIN_ABORTED] = "-ERR cancelled",
	[LOGIN_UNKNOWN] = "-ERR that mechanism is not offered here",
	[LOGIN_NEEDS_TLS] = "-ERR that mechanism needs TLS first",
};

static const struct line_class trace_class = {
	.login = &trace_logins,
	.command = trace_command,
	.logged_in = tracer_logged_in,
	.resume = read_trace_commands,
	.line_max = trace_command_max,
	.challenge = "+ ",
	.login_texts = trace_login_texts,
	.too_many_logins = "-ERR too many failed logins",
	.too_many_errors = "-ERR too many errors",
	.too_long = "-ERR the line is too long",
	.too_late = "-ERR it took too long to log in (trace_login_timeout_s)",
	.errors_max = 5,
};

static void begin_trace_session(void *arg)
{
	static const struct conn_events events = { .on_input = on_trace_input,
		                                   .on_drained = on_trace_input,
		                                   .on_closed = on_trace_closed };
	struct trace_session *s = arg;
	const struct line_server server = { .config = s->role->config,
		                            .login_service = s->role->login_service,
		                            .tls = s->role->tls_server,
		                            .login_failures = &trace_port.login_failures };
	struct conn *c = conn_of_socket(s->fd);

	if (c == NULL) {
		free(s);
		return;
	}
	line_session_init(&s->line, &trace_class, &server, c);
	list_push(&trace_port.sessions, &s->in_port);
	conn_set_events(c, &events, s);
	if (++trace_port.count > TRACE_SESSIONS_MAX)
		line_session_end(&s->line, "HTTP/1.1 503 Too many traces\r\nConnection: close\r\n");
	else
		line_session_reply(
			&s->line,
			"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: roost-trace\r\n");
}

void trace_port_accept(void *role, int fd)
{
	struct trace_session *s = must_calloc(1, sizeof(*s));

	s->role = role;
	s->fd = fd;
	loop_post(s->role->loops.at[0], begin_trace_session, s);
}

static void end_trace_sessions(void *arg)
{
	(void)arg;
	LIST_EACH(at, &trace_port.sessions)
	{
		struct line_session *line = &LIST_OBJECT(at, struct trace_session, in_port)->line;

		line_session_enter(line, LINE_ENDING);
		conn_abort(line->conn);
	}
}

void trace_port_close(struct role *r)
{
	if (r->class->has_loops && r->loops.count > 0)
		loop_post(r->loops.at[0], end_trace_sessions, NULL);
}
