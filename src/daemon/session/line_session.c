/* line_session.c - lines of a client, answers, and the steps of a login between them.
 *
 * What can go wrong: a line longer than its limit, too many errors, too many failed logins: a last reply each, and the
 * connection is closed. */
#include "line_session.h"

#include <assert.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "cause_line.h"
#include "clock.h"
#include "login_door.h"
#include "loop_step.h"

void line_session_init(struct line_session *s, const struct line_class *class, const struct line_server *server,
                       struct conn *conn)
{
	s->class = class;
	s->server = *server;
	s->conn = conn;
	conn_serve_client(conn, server->inflight);
	login_init(&s->login, class->login, server->login_service, conn, &s->identity, s);
}

void line_session_fini(struct line_session *s)
{
	login_fini(&s->login);
	identity_fini(&s->identity);
}

void line_session_enter(struct line_session *s, unsigned state)
{
	assert(s->state != LINE_ENDING);
	/* A login ends before anything else begins. */
	assert((s->state != LINE_SASL && s->state != LINE_LOGIN) || state < LINE_OWNERS);
	s->state = state;
}

void line_session_reply(struct line_session *s, const char *text)
{
	conn_write(s->conn, bytes_of(text));
	conn_write(s->conn, BYTES_LIT("\r\n"));
}

void line_session_report_cause(struct line_session *s, enum cause cause)
{
	if (s->server.wants_causes != NULL && *s->server.wants_causes && s->state != LINE_ENDING)
		cause_line_send(s->conn, CAUSE_LINE_ERROR, cause);
}

static void reply_formatted(struct line_session *s, const char *fmt, va_list ap)
{
	struct buffer text = { 0 };

	buffer_vaddf(&text, fmt, ap);
	buffer_add_str(&text, "\r\n");
	conn_write_buffer(s->conn, &text);
}

void line_session_replyf(struct line_session *s, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	reply_formatted(s, fmt, ap);
	va_end(ap);
}

void line_session_end(struct line_session *s, const char *text)
{
	if (s->state == LINE_ENDING)
		return;
	if (text != NULL)
		line_session_reply(s, text);
	line_session_enter(s, LINE_ENDING);
	conn_close(s->conn);
}

static void count_error(struct line_session *s)
{
	if (++s->errors >= s->class->errors_max)
		line_session_end(s, s->class->too_many_errors);
}

void line_session_refuse(struct line_session *s, const char *text)
{
	line_session_reply(s, text);
	count_error(s);
}

void line_session_refusef(struct line_session *s, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	reply_formatted(s, fmt, ap);
	va_end(ap);
	count_error(s);
}

static void send_challenge(struct line_session *s, struct bytes base64)
{
	if (s->class->send_challenge != NULL) {
		s->class->send_challenge(s, base64);
		return;
	}
	conn_write(s->conn, bytes_of(s->class->challenge));
	conn_write(s->conn, base64);
	conn_write(s->conn, BYTES_LIT("\r\n"));
}

void line_session_login(struct line_session *s, enum login_result result)
{
	const char *text;

	if (result == LOGIN_CONTINUE) {
		send_challenge(s, login_challenge(&s->login));
		line_session_enter(s, LINE_SASL);
		return;
	}
	if (result == LOGIN_WAITS) {
		line_session_enter(s, LINE_LOGIN);
		conn_pause(s->conn, true); /* the end of the input waits too */
		return;
	}
	line_session_enter(s, LINE_COMMAND);
	if (result == LOGIN_OK) {
		conn_set_user(s->conn, s->identity.user);
		s->class->logged_in(s);
		return;
	}
	if (result == LOGIN_REFUSED)
		(void)atomic_fetch_add(s->server.login_failures, 1);
	if (result == LOGIN_UNAVAILABLE || result == LOGIN_TOO_MANY)
		line_session_report_cause(s, s->login.cause);
	text = s->class->login_texts[result];
	if (result == LOGIN_REFUSED && s->class->login_closed != NULL && login_door_is_closed(&s->login))
		text = s->class->login_closed;
	if ((s->class->login_errors & 1u << result) != 0)
		line_session_refuse(s, text);
	else
		line_session_reply(s, text);
	if (login_is_spent(&s->login))
		line_session_end(s, s->class->too_many_logins);
}

void line_session_login_done(void *arg, enum login_result result)
{
	struct line_session *s = arg;

	conn_pause(s->conn, false);
	if (s->state == LINE_LOGIN)
		line_session_login(s, result);
	s->class->resume(s);
}

void line_session_login_timed_out(void *arg)
{
	struct line_session *s = arg;

	line_session_end(s, s->class->too_late);
}

void line_session_log_out(struct line_session *s)
{
	identity_fini(&s->identity);
	login_logged_out(&s->login);
}

/* Of the line that IN begins with; tokens and proofs are longer than commands (RFC 4954 section 4). */
static size_t line_max(const struct line_session *s, struct bytes in)
{
	size_t max = s->class->line_max(s);
	bool is_login = s->state == LINE_SASL ||
	                (s->state == LINE_COMMAND && bytes_starts_nocase(in, BYTES_LIT("AUTH ")));

	return is_login && max < LOGIN_LINE_MAX ? LOGIN_LINE_MAX : max;
}

uint64_t line_session_slice_end(void)
{
	return clock_mono_ns() + loop_slice_ns();
}

bool line_session_has_time(struct line_session *s, uint64_t until_ns)
{
	return conn_has_time(s->conn, until_ns, s->identity.user);
}

bool line_session_has_line(const struct line_session *s)
{
	const struct bytes in = conn_input(s->conn);

	return bytes_find(in, '\n') < in.n;
}

bool line_session_read(struct line_session *s)
{
	struct bytes in = conn_input(s->conn);
	size_t max = line_max(s, in);
	size_t n = bytes_find(bytes_sub(in, 0, max), '\n');
	struct bytes line;
	char *copy;

	if (conn_is_full(s->conn))
		return false;
	if (n >= max) {
		if (s->server.limits_hit != NULL)
			(void)atomic_fetch_add(s->server.limits_hit, 1);
		line_session_end(s, s->class->too_long);
		return false;
	}
	if (n == in.n)
		return false;
	line = bytes_sub(in, 0, n > 0 && in.p[n - 1] == '\r' ? n - 1 : n);
	if (s->state != LINE_SASL && s->class->must_wait != NULL && s->class->must_wait(s, line))
		return false;
	copy = bytes_to_str(line); /* a command may start TLS, which drops the input */
	conn_consume(s->conn, n + 1);
	line = bytes_make(copy, line.n);
	if (s->state == LINE_SASL)
		line_session_login(s, login_line(&s->login, line));
	else
		s->class->command(s, line);
	explicit_bzero(copy, line.n);
	free(copy);
	return true;
}
