/* pop3_session.c - one POP3 connection from the greeting to the end: states, lines, and which command is legal when.
 *
 * Happy path: +OK, CAPA, (STLS,) USER and PASS or AUTH: the INBOX is looked up and its messages are numbered; LIST,
 * UIDL, RETR, DELE are answered from that numbering and the store; QUIT hands the deletions to the writer as one
 * intent, and is answered when it is committed. Nothing is deleted before, nor when the connection ends in another way.
 *
 * What can go wrong, and the answer: not the master: -ERR [SYS/TEMP] instead of the greeting or of a command, and the
 * end; in the middle of a message the connection ends, and the client knows by the missing dot; the deletions could not
 * be made: -ERR to QUIT, none was made; a message that is damaged is fetched from another member first, else -ERR; a
 * line over pop3_max_line, ten refused commands in a row, silence: -ERR and the end. A frontend that has said XRESUME
 * is told of the end of a master by the end of the connection alone, and does at the next one what was not answered.
 * Commands that come while an answer goes out wait in the connection (PIPELINING), and nothing is read while the client
 * does not take what it is sent. */
#include "pop3_session.h"

#include <assert.h>
#include <stdlib.h>

#include "alloc.h"
#include "crash.h"
#include "log.h"
#include "pop3_private.h"
#include "position_gate.h"

void pop3_enter(struct pop3_session *s, enum pop3_state state)
{
	unsigned from = s->auth.line.state;

	switch (state) {
	case POP3_TRANSACTION:
		assert(from == LINE_COMMAND || from == POP3_SENDING);
		break;
	case POP3_OPENING:
		assert(from == LINE_COMMAND);
		break;
	case POP3_SENDING:
		assert(from == POP3_TRANSACTION || from == POP3_REPAIR);
		break;
	case POP3_REPAIR:
		assert(from == POP3_SENDING);
		break;
	case POP3_UPDATE:
		assert(from == POP3_TRANSACTION);
		break;
	}
	line_session_enter(&s->auth.line, state);
}

void pop3_reply(struct pop3_session *s, const char *text)
{
	line_session_reply(&s->auth.line, text);
}

static void say_notice(struct pop3_session *s)
{
	/* Words would be taken for the message's, or for the answer to a command. */
	if (s->sending.has_begun || s->is_resumable)
		line_session_end(&s->auth.line, NULL);
	else if (s->client.notice == NOTICE_STOPPING)
		line_session_end(&s->auth.line, "-ERR [SYS/TEMP] shutting down");
	else if (s->client.notice == NOTICE_BEHIND)
		line_session_end(&s->auth.line, "-ERR [SYS/TEMP] " POSITION_BEHIND_TEXT);
	else if (s->client.notice == NOTICE_USER)
		line_session_end(&s->auth.line, "-ERR this user was renamed or deleted, or the login was revoked");
	else
		line_session_end(&s->auth.line, "-ERR [SYS/TEMP] this member is not the master");
}

static void run_transaction_command(struct pop3_session *s, const struct pop3_command *cmd, struct bytes text)
{
	const struct bytes user = bytes_of(s->auth.line.identity.user);
	const bool may_have_secret = cmd->word.n > 0;

	s->client.suspect = (struct suspect){ .key = may_have_secret ? 0 : suspect_hash(suspect_hash(0, user), text),
		                              .kind = SUSPECT_COMMAND,
		                              .user = user,
		                              .what = BYTES_LIT("POP3") };
	if (!suspect_is_left_out(s->client.suspect.key)) {
		pop3_transaction(s, cmd);
		return;
	}
	client_report_cause(&s->client, CAUSE_SUSPECT);
	pop3_reply(s, "-ERR [SYS/TEMP] this command " SUSPECT_REFUSAL);
}

static void on_command(struct line_session *line, struct bytes text)
{
	struct pop3_session *s = LIST_OBJECT(line, struct pop3_session, auth.line);
	struct pop3_command cmd;
	unsigned errors = line->errors;

	conn_mark_boundary(line->conn);
	if (pop3_read_command(&s->auth, text, &cmd)) {
		if (!backend_may_serve(s->backend))
			say_notice(s);
		else if (line->state == POP3_TRANSACTION)
			run_transaction_command(s, &cmd, text);
		else
			pop3_auth_command(&s->auth, &cmd);
	}
	/* Only errors in a row count. What comes of a login is not known yet. */
	if (line->errors == errors && line->state != LINE_SASL && line->state != LINE_LOGIN)
		line->errors = 0;
}

static bool reads_lines(const struct pop3_session *s)
{
	unsigned state = s->auth.line.state;

	return state == LINE_COMMAND || state == LINE_SASL || state == POP3_TRANSACTION;
}

void pop3_run(struct pop3_session *s)
{
	const uint64_t until = line_session_slice_end();
	struct line_session *line = &s->auth.line;
	bool goes_on = true;
	struct crash_scope scope;

	crash_enter_client(&scope, &s->client);
	while (goes_on && !conn_is_full(line->conn)) {
		if (line->state == POP3_SENDING) {
			pop3_send_more(s);
			goes_on = line->state != POP3_SENDING;
		} else {
			goes_on = reads_lines(s) && line_session_has_time(line, until) &&
			          (line->state == LINE_SASL || position_gate_is_open(&s->client)) &&
			          line_session_read(line);
		}
	}
	crash_leave(&scope);
	if (conn_input_has_ended(line->conn) && reads_lines(s) && !line_session_has_line(line))
		line_session_end(line, NULL);
}

static void resume(struct line_session *line)
{
	pop3_run(LIST_OBJECT(line, struct pop3_session, auth.line));
}

static void on_input(struct conn *c, void *arg)
{
	(void)c;
	pop3_run(arg);
}

static void body_arrived(void *arg)
{
	pop3_run(arg);
}

static bool waits_for_names(void *line, struct bytes authcid, struct bytes authzid)
{
	return prefetcher_wait_for_login(&LIST_OBJECT(line, struct pop3_session, auth.line)->prefetcher, authcid,
	                                 authzid);
}

static void records_arrived(void *arg)
{
	struct pop3_session *s = arg;

	if (login_resume(&s->auth.line.login))
		return;
	if (s->auth.line.state == POP3_OPENING) {
		line_session_enter(&s->auth.line, LINE_COMMAND);
		pop3_logged_in(&s->auth.line);
	}
	pop3_run(s);
}

/* QUIT has not ended in time after a notice. No reply is sent, because it is not known what was deleted. */
static void on_pop3_deadline(struct conn *c, void *arg)
{
	conn_close(c);
}

static void on_timeout(struct conn *c, void *arg)
{
	struct pop3_session *s = arg;
	unsigned state = s->auth.line.state;

	if (state == POP3_REPAIR || state == POP3_UPDATE || state == LINE_LOGIN || body_read_is_pending(&s->reader) ||
	    prefetcher_is_pending(&s->prefetcher)) /* it is we who are slow */
		conn_set_timeout(c, config_number(s->backend->cfg, "pop3_timeout_s") * 1000);
	else if (s->sending.has_begun || conn_pending(c) > 0)
		conn_abort(c); /* it does not read */
	else
		line_session_end(&s->auth.line, "-ERR timeout");
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct pop3_session *s = arg;

	(void)c;
	if (why != NULL)
		log_event(LOG_DEBUG, "pop3.session.broken", LOG_U64("conn", s->client.id), LOG_FAULT(why));
	body_read_cancel(&s->reader);
	prefetcher_cancel(&s->prefetcher);
	client_fini(&s->client);
	pop3_auth_fini(&s->auth);
	pop3_drop_fini(&s->drop);
	free(s);
}

static bool pop3_is_in_reply(const struct client *c)
{
	return ((const struct pop3_session *)c)->sending.has_begun;
}

static bool pop3_is_busy(const struct client *c)
{
	const unsigned state = ((const struct pop3_session *)c)->auth.line.state;

	return state == POP3_SENDING || state == POP3_REPAIR || state == POP3_UPDATE || c->waiting > 0;
}

static void notice(struct client *c, enum notice why)
{
	struct pop3_session *s = (struct pop3_session *)c;

	s->client.notice = why;
	if (s->auth.line.state == POP3_UPDATE) /* the answer to QUIT ends it */
		client_leave_after_command(c);
	else
		say_notice(s);
}

static const char *user(const struct client *c)
{
	return ((const struct pop3_session *)c)->auth.line.identity.user;
}

static void describe_pop3(const struct client *c, struct intent_origin *o)
{
	o->user = bytes_of(((const struct pop3_session *)c)->auth.line.identity.user);
	o->via = BYTES_LIT("POP3");
}

void pop3_session_accept(struct conn *conn, void *arg)
{
	static const struct conn_events events = {
		.on_input = on_input,
		.on_drained = on_input,
		.on_timeout = on_timeout,
		.on_deadline = on_pop3_deadline,
		.on_eof = on_input,
		.on_closed = on_closed,
	};
	static const struct client_class class = {
		.notice = notice,
		.is_busy = pop3_is_busy,
		.is_in_reply = pop3_is_in_reply,
		.user = user,
		.describe = describe_pop3,
		.crash_reply = "-ERR [SYS/TEMP] the server has failed during this command\r\n",
	};
	static const struct login_class logins = { .protocol = "pop",
		                                   LINE_LOGIN_CLASS("pop3_login_timeout_s"),
		                                   .must_wait = waits_for_names,
		                                   .takes_tokens = true,
		                                   .has_mailboxes = true,
		                                   .daemons = LOGIN_DAEMONS_ARE_PROXIES };
	static const struct line_class lines = { POP3_LINE_CLASS,
		                                 .login = &logins,
		                                 .command = on_command,
		                                 .must_wait = pop3_command_must_wait,
		                                 .logged_in = pop3_logged_in,
		                                 .resume = resume };
	struct backend *b = arg;
	struct pop3_session *s = must_calloc(1, sizeof(*s));
	const struct line_server server = { .config = b->cfg,
		                            .name = b->server,
		                            .login_service = b->login_service,
		                            .tls = b->tls,
		                            .login_failures = &b->counters.login_failures,
		                            .limits_hit = &b->counters.limits_hit,
		                            .inflight = &b->mail.inflight,
		                            .wants_causes = &s->client.wants_causes };

	s->client.class = &class;
	s->reader = (struct body_reader){ .client = &s->client, .done = body_arrived, .arg = s };
	s->prefetcher = (struct prefetcher){ .client = &s->client, .done = records_arrived, .arg = s };
	conn_set_events(conn, &events, s);
	line_session_init(&s->auth.line, &lines, &server, conn);
	login_on_revoked(&s->auth.line.login, client_revoke, &s->client);
	s->backend = b;
	if (!client_enter(&s->client, b, conn))
		s->client.notice = NOTICE_STOPPING;
	if (s->client.notice == NOTICE_STOPPING || !backend_may_serve(b))
		say_notice(s);
	else
		pop3_greet(&s->auth, " (" POSITION_CAPABILITY ")");
}
