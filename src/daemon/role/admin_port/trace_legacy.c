/* trace_legacy.c - the line protocol with which `roost trace` of release 0.2.0 reads the record. A session logs in as
 * in POP3, names terms, and has them searched. */
#include "admin_private.h"
#include "alloc.h"
#include "http_stream.h"
#include "line_session.h"
#include "trace.h"

enum { TRACE_SEARCHING = LINE_OWNERS };

struct trace_lines {
	struct trace_session session; /* first */
	struct line_session line;
};

static void read_trace_commands(struct line_session *line)
{
	while ((line->state == LINE_COMMAND || line->state == LINE_SASL) &&
	       conn_pending(line->conn) < CONN_OUTPUT_HIGH && line_session_read(line))
		;
}

static void answer_search(struct trace_session *s)
{
	struct line_session *line = &((struct trace_lines *)s)->line;

	if (line->state != TRACE_SEARCHING)
		return;
	if (s->has_succeeded) {
		conn_write(s->conn, buffer_bytes(&s->search.found));
		line_session_replyf(line, "+OK %llu %llu %s%s", (unsigned long long)s->search.oldest_us,
		                    (unsigned long long)s->lost, s->search.is_cut ? "cut" : "all",
		                    trace_records_subjects() ? " subjects" : "");
	} else {
		line_session_replyf(line, "-ERR %s", s->why.what);
	}
	line_session_enter(line, LINE_COMMAND);
	conn_kick(s->conn);
}

static void command_of_stranger(struct line_session *line, struct bytes command, struct bytes rest)
{
	const bool offers_tls = line->server.tls != NULL && !conn_is_tls(line->conn);

	if (bytes_equal_str(command, "START")) {
		line_session_reply(line, "+OK Roost trace");
	} else if (bytes_equal_str(command, "CAPA")) {
		struct buffer text = { 0 };

		buffer_addf(&text, "+OK\r\n%sSASL ", offers_tls ? "STLS\r\n" : "");
		login_mechanisms(&line->login, &text);
		line_session_replyf(line, "%.*s\r\n.", BYTES_FMT(buffer_bytes(&text)));
		buffer_fini(&text);
	} else if (bytes_equal_str(command, "STLS") && offers_tls) {
		line_session_reply(line, "+OK");
		conn_start_tls_server_for(line->conn, line->server.tls, TLS_FOR_CLUSTER);
	} else if (bytes_equal_str(command, "AUTH")) {
		const struct bytes mechanism = bytes_cut(&rest, ' ');

		line_session_login(line, login_start(&line->login, mechanism, rest.n > 0, rest));
	} else {
		line_session_refuse(line, "-ERR log in as an administrator first");
	}
}

static void trace_command(struct line_session *line, struct bytes text)
{
	struct trace_session *s = &LIST_OBJECT(line, struct trace_lines, line)->session;
	const struct bytes command = bytes_cut(&text, ' ');

	if (bytes_equal_str(command, "QUIT")) {
		line_session_end(line, "+OK");
	} else if (!line->identity.is_admin) {
		command_of_stranger(line, command, text);
	} else if (bytes_equal_str(command, "SEARCH")) {
		line_session_enter(line, TRACE_SEARCHING);
		trace_session_work(s);
	} else if (!bytes_equal_str(command, "TERM") || !trace_search_add(&s->search, text)) {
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
	return TRACE_MAX_TERM_LINE;
}

static void on_trace_input(void *line)
{
	read_trace_commands(line);
}

static void on_trace_closed(struct trace_session *s)
{
	line_session_fini(&((struct trace_lines *)s)->line);
}

static const struct login_class trace_logins = { .protocol = "imap",
	                                         LINE_LOGIN_CLASS("trace_login_timeout_s"),
	                                         .may = may_trace };

static const char *const trace_login_texts[] = {
	[LOGIN_REFUSED] = ("-ERR " TRACE_LOGIN_REFUSED_TEXT),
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

struct trace_session *trace_legacy_begin(struct admin *a, struct http_exchange *x)
{
	/* The admin port never retires a connection, and reports its end to the session. */
	static const struct http_stream_class stream = { .proceed = on_trace_input };
	static atomic_uint_fast64_t login_failures;
	const struct role *r = a->role;
	const struct line_server server = { .config = r->config,
		                            .login_service = r->login_service,
		                            .tls = r->tls_server,
		                            .login_failures = &login_failures };
	struct trace_lines *s = must_calloc(1, sizeof(*s));

	s->session = (struct trace_session){ .work = trace_session_search,
		                             .worked = answer_search,
		                             .closed = on_trace_closed };
	trace_session_init(&s->session, a, x);
	line_session_init(&s->line, &trace_class, &server, s->session.conn);
	(void)http_upgrade(x, "roost-trace", &stream, &s->line);
	return &s->session;
}
