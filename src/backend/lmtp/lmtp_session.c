/* lmtp_session.c - one LMTP connection from the greeting to the end.
 *
 * Happy path: 220, LHLO, (STARTTLS, AUTH,) MAIL, RCPT ... (lmtp_envelope.c), DATA, the body, and when it is committed a
 * 250 for each recipient (lmtp_delivery.c).
 *
 * What can go wrong, and the answer: not the master: 421 instead of the greeting, or once the delivery under way has
 * its answer; the mastership was lost with a delivery waiting: 450 4.3.2, with [XNOTMASTER] to a frontend, which sends
 * it again under its operation id; message over maxmessagesize: 552 5.3.4; too many recipients: 452 4.5.3; too many
 * messages in memory: 452 4.3.1; over quota: 452 4.2.2, or 552 5.2.2 by configuration, at RCPT where it is so already;
 * disk full: 452 4.3.1; store broken: 451 4.3.0; a stranger: 430 4.7.0. A body that is refused is still read to its
 * end, but not kept. Commands that follow DATA's body wait until it is committed (PIPELINING). */
#include "lmtp_session.h"

#include <stdlib.h>

#include "alloc.h"
#include "crash.h"
#include "lmtp_private.h"
#include "lmtp_route.h"
#include "log.h"
#include "position_gate.h"

struct lmtp_session *lmtp_session_of(struct line_session *line)
{
	return LIST_OBJECT(line, struct lmtp_session, line);
}

void lmtp_say(struct lmtp_session *s, const char *text)
{
	line_session_reply(&s->line, text);
}

void lmtp_say_notice(struct lmtp_session *s)
{
	line_session_end(&s->line, s->client.notice == NOTICE_STOPPING ? "421 4.3.2 shutting down"
	                           : s->client.notice == NOTICE_BEHIND
	                                   ? "421 4.3.2 " POSITION_BEHIND_TEXT
	                                   : "421 4.3.2 not the master, try the other member");
}

void lmtp_reset(struct lmtp_session *s)
{
	lmtp_drop_body(s);
	s->has_mail = s->has_op_id = s->is_probe = false;
	s->from = BYTES_NONE;
	s->recipient_count = 0;
	arena_fini(&s->arena);
}

static void reset(struct line_session *line)
{
	lmtp_reset(lmtp_session_of(line));
}

static void cmd_lhlo(struct line_session *line, const struct lmtp_command *cmd)
{
	struct lmtp_session *s = lmtp_session_of(line);
	const struct backend *b = s->backend;
	struct buffer out = { 0 };

	lmtp_reset(s);
	free(s->helo);
	s->helo = bytes_to_str(bytes_sub(cmd->word, 0, 255));
	buffer_addf(
		&out,
		"250-%s\r\n250-PIPELINING\r\n250-8BITMIME\r\n250-SMTPUTF8\r\n250-ENHANCEDSTATUSCODES\r\n250-SIZE %llu\r\n",
		b->server, (unsigned long long)b->limits->max_message);
	if (line->identity.user == NULL)
		lmtp_add_login_extensions(line, &out);
	buffer_add_str(&out, "250-" POSITION_CAPABILITY "\r\n");
	buffer_add_str(
		&out,
		"250-IGNOREQUOTA\r\n250-XROOST-ALIAS\r\n250-XROOST-CHECK\r\n250-XROOST-CLIENT\r\n250-XROOST-DATA\r\n250-XROOST-FOLDER\r\n250-XROOST-ORIGIN\r\n250-XROOST-PROBE\r\n250 XROOST-OP\r\n");
	conn_write_buffer(line->conn, &out);
}

static bool may_auth(const struct line_session *line)
{
	const struct lmtp_session *s = LIST_OBJECT(line, const struct lmtp_session, line);

	return s->helo != NULL && !s->has_mail && line->identity.user == NULL;
}

static void cmd_starttls(struct line_session *line, const struct lmtp_command *cmd)
{
	struct lmtp_session *s = lmtp_session_of(line);

	(void)cmd;
	if (line->server.tls == NULL) {
		lmtp_say(s, "502 5.5.1 TLS is not configured");
	} else if (conn_is_tls(line->conn) || line->identity.user != NULL) {
		lmtp_say(s, "503 5.5.1 not now");
	} else {
		lmtp_say(s, "220 2.0.0 go ahead");
		lmtp_reset(s);
		free(s->helo);
		s->helo = NULL;
		conn_start_tls_server(line->conn, line->server.tls);
	}
}

static void logged_in(struct line_session *line)
{
	log_event(LOG_INFO, "lmtp.login.accepted", LOG_U64("conn", conn_id(line->conn)),
	          LOG_STR("user", line->identity.user), LOG_STR("authcid", line->identity.authcid),
	          LOG_STR("peer", conn_peer(line->conn)));
	line_session_reply(line, "235 2.7.0 authenticated");
}

static bool waits_for_recipient(struct line_session *line, struct bytes text)
{
	struct lmtp_session *s = lmtp_session_of(line);
	struct prefetch p = { 0 };
	struct lmtp_command cmd;
	struct arena a = { 0 };
	struct fault why;
	bool waits = false;

	if (s->has_mail && bytes_starts_nocase(text, BYTES_LIT("RCPT")) &&
	    lmtp_command_parse(text, &a, &cmd, &why) == LMTP_PARSE_OK &&
	    (p.view = backend_view(s->backend, &why)) != NULL) {
		lmtp_turn_name(cmd.address, s->turn_name);
		lmtp_route_prefetch(s->backend, &p, cmd.address);
		waits = prefetcher_wait(&s->prefetcher, &p);
	}
	if (waits)
		conn_pause(line->conn, true); /* the end of the input waits too */
	store_view_close(&p.view);
	arena_fini(&a);
	return waits;
}

static void recipient_loaded(void *arg)
{
	struct lmtp_session *s = arg;

	conn_pause(s->line.conn, false);
	conn_kick(s->line.conn);
}

/* Read on, as far as what has come allows. */
static void run(struct line_session *line)
{
	struct lmtp_slice slice = { .until_ns = line_session_slice_end() };
	struct lmtp_session *s = lmtp_session_of(line);
	bool goes_on = true;

	while (goes_on) {
		if (line->state == LINE_COMMAND || line->state == LINE_SASL) {
			goes_on = lmtp_slice_allows_command(&slice, line, s->turn_name) &&
			          (line->state == LINE_SASL || position_gate_is_open(&s->client)) &&
			          line_session_read(line);
		} else if (line->state == LMTP_BODY) {
			goes_on = lmtp_take_body(s);
			if (goes_on)
				lmtp_body_ended(s);
		} else {
			goes_on = false;
		}
	}
}

static void on_input(struct conn *c, void *arg)
{
	struct lmtp_session *s = arg;
	struct crash_scope scope;

	(void)c;
	crash_enter_client(&scope, &s->client);
	run(&s->line);
	crash_leave(&scope);
}

/* The delivery's end, if it comes, finds the connection closed. */
static void on_lmtp_deadline(struct conn *c, void *arg)
{
	conn_write(c, BYTES_LIT("421 4.3.2 not the master any more\r\n"));
	conn_close(c);
}

static void on_timeout(struct conn *c, void *arg)
{
	struct lmtp_session *s = arg;
	unsigned state = s->line.state;

	if (state == LMTP_COMMITTING || state == LMTP_CREATING || state == LINE_LOGIN ||
	    prefetcher_is_pending(&s->prefetcher)) {
		/* It is we who are slow. */
		conn_set_timeout(c, config_number(s->backend->cfg, "lmtp_timeout_s") * 1000);
	} else {
		line_session_end(&s->line, "421 4.4.2 timeout");
	}
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct lmtp_session *s = arg;

	(void)c;
	if (why != NULL)
		log_event(LOG_DEBUG, "lmtp.session.broken", LOG_U64("conn", s->client.id), LOG_FAULT(why));
	prefetcher_cancel(&s->prefetcher);
	client_fini(&s->client);
	lmtp_reset(s);
	line_session_fini(&s->line);
	free(s->recipients);
	free(s->helo);
	free(s);
}

static bool lmtp_is_busy(const struct client *c)
{
	const struct lmtp_session *s = (const struct lmtp_session *)c;

	return s->has_mail || s->line.state == LMTP_COMMITTING;
}

static const char *lmtp_pool_share(const struct client *c)
{
	return ((const struct lmtp_session *)c)->turn_name;
}

static void notice(struct client *c, enum notice why)
{
	struct lmtp_session *s = (struct lmtp_session *)c;

	s->client.notice = why;
	if (s->line.state == LMTP_COMMITTING || s->line.state == LMTP_CREATING)
		client_leave_after_command(c);
	else
		lmtp_say_notice(s);
}

static const struct login_class logins = { .protocol = "lmtp",
	                                   LINE_LOGIN_CLASS("lmtp_login_timeout_s"),
	                                   .is_for_delivery = true,
	                                   .daemons = LOGIN_DAEMONS_ARE_PROXIES };

static const char *const login_texts[] = {
	[LOGIN_REFUSED] = "535 5.7.8 wrong credentials",
	[LOGIN_UNAVAILABLE] = "454 4.7.0 logins cannot be checked now",
	[LOGIN_MALFORMED] = "501 5.5.2 not base64",
	[LOGIN_ABORTED] = "501 5.7.0 cancelled",
	[LOGIN_UNKNOWN] = "504 5.5.4 that mechanism is not offered here",
	[LOGIN_NEEDS_TLS] = "538 5.7.11 that mechanism needs TLS first",
};

static const struct lmtp_class class_of_lmtp = {
	.line = { LMTP_LINE_CLASS, .login = &logins, .logged_in = logged_in, .resume = run,
	          .must_wait = waits_for_recipient, .login_texts = login_texts, .login_errors = 1u << LOGIN_REFUSED,
	          .too_long = "500 5.5.2 line too long", .errors_max = 10 },
	.lhlo = cmd_lhlo,
	.starttls = cmd_starttls,
	.mail = lmtp_cmd_mail,
	.rcpt = lmtp_cmd_rcpt,
	.data = lmtp_cmd_data,
	.data_at_once = lmtp_cmd_data_at_once,
	.reset = reset,
	.may_auth = may_auth,
	.vrfy = "252 2.5.0 try to deliver it",
	.help = "214 2.0.0 see RFC 2033",
	.unknown = "500 5.5.1 unknown command",
	.forgives = true,
};

void lmtp_session_accept(struct conn *conn, void *arg)
{
	static const struct conn_events events = {
		.on_input = on_input,
		.on_timeout = on_timeout,
		.on_deadline = on_lmtp_deadline,
		.on_closed = on_closed,
	};
	static const struct client_class class = {
		.notice = notice,
		.pool_share = lmtp_pool_share,
		.is_busy = lmtp_is_busy,
		.is_pooled = true,
		.describe = lmtp_describe,
		.crash_reply = "421 4.3.0 [XCRASH] the server has failed during this delivery\r\n",
		.writes_whole_replies = true,
	};
	struct backend *b = arg;
	struct lmtp_session *s = must_calloc(1, sizeof(*s));
	const struct line_server server = { .config = b->cfg,
		                            .name = b->server,
		                            .login_service = b->login_service,
		                            .tls = b->tls,
		                            .login_failures = &b->counters.login_failures,
		                            .inflight = &b->mail.inflight,
		                            .wants_causes = &s->client.wants_causes };

	s->client.class = &class;
	s->prefetcher = (struct prefetcher){ .client = &s->client, .done = recipient_loaded, .arg = s };
	conn_set_events(conn, &events, s);
	line_session_init(&s->line, &class_of_lmtp.line, &server, conn);
	s->backend = b;
	if (!client_enter(&s->client, b, conn))
		s->client.notice = NOTICE_STOPPING;
	if (s->client.notice == NOTICE_STOPPING || !backend_may_serve(b)) {
		lmtp_say_notice(s);
		return;
	}
	conn_set_timeout(conn, config_number(b->cfg, "lmtp_timeout_s") * 1000);
	line_session_replyf(&s->line, "220 %s LMTP Roost ready", b->server);
}
