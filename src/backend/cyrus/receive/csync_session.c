/* csync_session.c - a connection to `csync_listen`: greeting, STARTTLS and an administrator's login. The rest is the
 * receiver's. */
#include "receiver.h"

#include <stdlib.h>

#include "alloc.h"
#include "words.h"

#define CSYNC_LINES_BEFORE_LOGIN 20

struct csync_session {
	struct client client; /* first */
	struct backend *backend;
	struct identity identity;
	struct login login;
	struct receiver *receiver; /* once it has logged in */
	enum { CSYNC_AT_COMMAND, CSYNC_IN_EXCHANGE, CSYNC_WAITING, CSYNC_ENDING } state;
	unsigned lines;
};

static void csync_go_on(struct conn *conn, void *arg);

static void csync_say(struct csync_session *s, const char *text)
{
	conn_write(s->client.conn, bytes_of(text));
}

static void csync_hang_up(struct csync_session *s, const char *text)
{
	if (s->state == CSYNC_ENDING)
		return;
	csync_say(s, text);
	s->state = CSYNC_ENDING;
	conn_close(s->client.conn);
}

/* Also after STARTTLS. */
static void csync_greet(struct conn *conn, void *arg)
{
	struct csync_session *s = arg;
	struct buffer text = { 0 };

	if (s->state == CSYNC_ENDING)
		return;
	buffer_add_str(&text, "* SASL ");
	login_mechanisms(&s->login, &text);
	if (s->backend->tls != NULL && !conn_is_tls(conn))
		buffer_add_str(&text, "\r\n* STARTTLS");
	buffer_addf(&text, "\r\n* SIEVE-MAILBOX\r\n* OK %s Roost sync server\r\n", s->backend->server);
	conn_write_buffer(conn, &text);
	s->state = CSYNC_AT_COMMAND;
}

static void csync_answered(struct client *c, bool is_over)
{
	if (is_over)
		csync_hang_up((struct csync_session *)c, "");
	else
		csync_go_on(c->conn, c);
}

static void csync_login_step(struct csync_session *s, enum login_result result)
{
	s->state = result == LOGIN_WAITS      ? CSYNC_WAITING
	           : result == LOGIN_CONTINUE ? CSYNC_IN_EXCHANGE
	                                      : CSYNC_AT_COMMAND;
	if (result == LOGIN_CONTINUE) {
		csync_say(s, "+ ");
		conn_write(s->client.conn, login_challenge(&s->login));
		csync_say(s, "\r\n");
	} else if (result == LOGIN_OK) {
		s->receiver = receiver_new(&s->client, false, csync_answered);
		conn_set_timeout(s->client.conn, config_number(s->backend->cfg, "imap_idle_timeout_s") * 1000);
		csync_say(s, "OK logged in\r\n");
	} else if (result != LOGIN_WAITS) {
		csync_say(s, result == LOGIN_NEEDS_TLS ? "NO passwords are taken under TLS only\r\n"
		                                       : "NO the login of an administrator has failed\r\n");
		if (login_is_spent(&s->login))
			csync_hang_up(s, "BYE too many failed logins\r\n");
	}
}

static void csync_login_done(void *arg, enum login_result result)
{
	struct csync_session *s = arg;

	if (s->state != CSYNC_ENDING)
		csync_login_step(s, result);
	csync_go_on(s->client.conn, s);
}

static void csync_login_timed_out(void *arg)
{
	csync_hang_up(arg, "BYE it took too long to log in (imap_login_timeout_s)\r\n");
}

static bool csync_may_log_in(void *arg, struct fault *why)
{
	return ((struct csync_session *)arg)->identity.is_admin ||
	       fault_set(why, FAULT_CLIENT, "only `admins` may replicate");
}

static void csync_first_command(struct csync_session *s, struct bytes line)
{
	struct bytes verb = BYTES_NONE, word = BYTES_NONE;

	(void)words_next(&line, &verb);
	(void)words_next(&line, &word);
	line = bytes_trim(line);
	if (bytes_equal_nocase_str(verb, "AUTHENTICATE")) {
		csync_login_step(s, login_start(&s->login, word, line.n > 0, line));
	} else if (bytes_equal_nocase_str(verb, "STARTTLS") && s->backend->tls != NULL &&
	           !conn_is_tls(s->client.conn)) {
		csync_say(s, "OK begin TLS\r\n");
		s->state = CSYNC_WAITING;
		conn_start_tls_server(s->client.conn, s->backend->tls);
	} else if (bytes_equal_nocase_str(verb, "EXIT")) {
		csync_hang_up(s, "OK success\r\n");
	} else if (bytes_equal_nocase_str(word, "CAPABILITY") || bytes_equal_nocase_str(word, "STARTTLS")) {
		/* With sync_try_imap Cyrus would wait for a tagged answer before it comes again. */
		csync_hang_up(s, "* BYE this port does not speak IMAP\r\n");
	} else {
		csync_say(s, bytes_equal_nocase_str(verb, "NOOP") ? "OK success\r\n" : "NO log in first\r\n");
	}
}

/* False: more input is needed. */
static bool csync_login_line(struct csync_session *s)
{
	struct conn *conn = s->client.conn;
	const struct bytes in = conn_input(conn);
	const size_t n = bytes_find(in, '\n');
	struct arena a = { .is_secret = true };
	struct bytes line;

	if (n > LOGIN_LINE_MAX || s->lines == CSYNC_LINES_BEFORE_LOGIN)
		csync_hang_up(s, "BYE the login is too long\r\n");
	if (n == in.n || s->state == CSYNC_ENDING)
		return false;
	line = arena_copy(&a, bytes_trim(bytes_sub(in, 0, n)));
	conn_consume(conn, n + 1);
	s->lines++;
	if (s->state == CSYNC_IN_EXCHANGE)
		csync_login_step(s, login_line(&s->login, line));
	else
		csync_first_command(s, line);
	arena_fini(&a);
	return true;
}

static void csync_go_on(struct conn *conn, void *arg)
{
	struct csync_session *s = arg;

	while (s->state < CSYNC_WAITING && !receiver_takes_input(s->receiver) && conn_input(conn).n > 0 &&
	       conn_pending(conn) <= CONN_OUTPUT_HIGH) {
		if (s->receiver != NULL)
			receiver_begin(s->receiver);
		else if (!csync_login_line(s))
			return;
	}
}

static void csync_closed(struct conn *conn, void *arg, const struct fault *why)
{
	struct csync_session *s = arg;

	(void)conn;
	(void)why;
	receiver_free(&s->receiver);
	client_fini(&s->client);
	login_fini(&s->login);
	identity_fini(&s->identity);
	free(s);
}

static void csync_notice(struct client *c, enum notice why)
{
	csync_hang_up((struct csync_session *)c,
	              why == NOTICE_STOPPING ? "BYE shutting down\r\n" : "BYE this member is not the master\r\n");
}

void csync_session_accept(struct conn *conn, void *arg)
{
	static const struct conn_events events = {
		.on_ready = csync_greet, .on_input = csync_go_on, .on_drained = csync_go_on, .on_closed = csync_closed
	};
	static const struct client_class class = { .notice = csync_notice };
	static const struct login_class logins = { .protocol = "csync",
		                                   .done = csync_login_done,
		                                   .timeout_key = "imap_login_timeout_s",
		                                   .timed_out = csync_login_timed_out,
		                                   .may = csync_may_log_in };
	struct backend *b = arg;
	struct csync_session *s = must_calloc(1, sizeof(*s));

	s->client.class = &class;
	conn_set_events(conn, &events, s);
	conn_join_budget(conn, &b->mail.inflight, NULL);
	login_init(&s->login, &logins, b->login_service, conn, &s->identity, s);
	s->backend = b;
	if (!client_enter(&s->client, b, conn))
		csync_notice(&s->client, NOTICE_STOPPING);
	else if (!backend_may_serve(b))
		csync_notice(&s->client, NOTICE_NOT_MASTER);
	csync_greet(conn, s);
}
