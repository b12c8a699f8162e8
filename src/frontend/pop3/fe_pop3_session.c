/* fe_pop3_session.c - a POP3 client of the frontend (RFC 1939): login here, then the way to its INBOX, at first and
 * when its backend is lost. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_part.h"
#include "fe_pop3.h"
#include "log.h"
#include "login_admins.h"
#include "missing.h"
#include "names.h"
#include "outcomes.h"
#include "peer_link.h"
#include "policy.h"
#include "reply_outcome.h"

struct frontend *fe_pop3_frontend(const struct fe_pop3 *s)
{
	return s->base.shard->fe;
}

void fe_pop3_end(struct fe_pop3 *s, const char *text)
{
	fe_pause_cancel(&s->pause);
	timed_request_abandon(&s->request);
	if (s->auth.line.state != FPOP3_PIPE && s->link != NULL) {
		fe_link_abort(&s->link->base); /* without QUIT nothing is deleted */
		s->link = NULL;
	}
	line_session_end(&s->auth.line, text);
}

static void notice(struct fe_session *base, enum fe_notice why)
{
	struct fe_pop3 *s = LIST_OBJECT(base, struct fe_pop3, base);
	const char *text = why == FE_NOTICE_ENDED ? "-ERR [SYS/PERM] an administrator has ended this session"
	                                          : "-ERR [SYS/TEMP] the frontend is stopping";

	if (s->auth.line.state == FPOP3_RELAY)
		fe_pop3_relay_end(s, text);
	else /* In a pipe, the frontend cannot tell whether an answer is under way. */
		fe_pop3_end(s, s->auth.line.state == FPOP3_PIPE ? NULL : text);
}

static void describe(const struct fe_session *base, struct fe_session_facts *f_r)
{
	const struct fe_pop3 *s = LIST_OBJECT(base, const struct fe_pop3, base);

	*f_r = (struct fe_session_facts){ .protocol = "pop3", .user = s->user, .conn = s->auth.line.conn };
	if (s->user == NULL || s->server[0] == '\0')
		return;
	f_r->server = s->server;
	f_r->mailbox = BYTES_LIT("INBOX");
}

static const struct fe_session_class session_class = { notice, describe, NULL };

static enum request_wait pop3_request_waits_for(const struct timed_request *r)
{
	const struct fe_pop3 *s = LIST_OBJECT(r, const struct fe_pop3, request);

	if (s->link != NULL && cause_excuses_wait(&s->link->base.report))
		return REQUEST_EXCUSED;
	return conn_pending(s->auth.line.conn) > 0 ? REQUEST_EXCUSED : REQUEST_WAITS;
}

void fe_pop3_time_request(struct fe_pop3 *s, enum pop3_verb verb)
{
	s->request.waits_for = pop3_request_waits_for;
	timed_request_begin(&s->request, outcomes_row(fe_pop3_frontend(s)->outcomes, s->server, TRAFFIC_POP3),
	                    (struct outcome_event){ .user = map_hash(bytes_of(s->user)),
	                                            .kind = (uint16_t)verb,
	                                            .is_bulk = verb == POP3_QUIT },
	                    0);
}

/* ---- the way to the INBOX ---- */

static void not_opened(struct fe_pop3 *s, enum outcome outcome, const char *text)
{
	timed_request_end(&s->request, outcome, bytes_of(text));
	if (s->auth.line.state == FPOP3_RELAY) {
		fe_pop3_relay_given_up(s, text);
		return;
	}
	line_session_log_out(&s->auth.line);
	free(s->user);
	s->user = NULL;
	line_session_enter(&s->auth.line, LINE_COMMAND);
	line_session_refuse(&s->auth.line, text);
	if (s->auth.line.state == LINE_COMMAND)
		conn_pause(s->auth.line.conn, false);
}

static void try_later(struct fe_pop3 *s, const char *why)
{
	uint64_t now = loop_now_ms(s->base.shard->loop);

	if (now < s->pause.deadline_ms &&
	    !outcomes_is_hopeless(fe_pop3_frontend(s)->outcomes, s->server, TRAFFIC_POP3)) {
		timed_request_retry(&s->request, why);
		fe_pause_for(&s->pause,
		             fe_wait_ms(&s->pause.wait, s->pause.deadline_ms, now) + fe_pop3_relay_delay_ms(s));
		return;
	}
	log_event(LOG_WARNING, "frontend.pop3.given_up", LOG_U64("conn", s->id), LOG_STR("server", s->server),
	          LOG_STR("why", why));
	not_opened(s, OUTCOME_FAILED, "-ERR [SYS/TEMP] your INBOX cannot be reached now, try again later");
}

static enum locations_result find_inbox(struct fe_pop3 *s, bool *is_active_r)
{
	struct frontend *fe = fe_pop3_frontend(s);
	struct bytes user = bytes_of(s->user);
	struct names n = names_of(fe->config, user, auth_is_admin(fe->config, user));
	struct arena a = { 0 };
	const struct bytes inbox = names_inbox_in(&a, &n, user);
	struct place place;
	enum locations_result result = LOCATIONS_NONE;

	if (inbox.n <= NAMES_MAX)
		result = locations_find(fe->locations, inbox, &a, &place);
	if (result == LOCATIONS_FOUND) {
		(void)snprintf(s->server, sizeof(s->server), "%s", place.server);
		*is_active_r = place.is_active;
	}
	arena_fini(&a);
	return result;
}

static void open_inbox(struct fe_pop3 *s)
{
	struct locations *locations = fe_pop3_frontend(s)->locations;
	char address[LOCATIONS_ADDRESS_MAX];
	bool is_active = false;
	const enum locations_result found = find_inbox(s, &is_active);

	switch (found) {
	case LOCATIONS_NONE:
	case LOCATIONS_UNKNOWN:
		if (s->has_synced && found == LOCATIONS_UNKNOWN) {
			try_later(s, "the mailbox list is not complete");
			return;
		}
		if (s->has_synced) {
			not_opened(s, OUTCOME_IGNORED,
			           account_awaits_inbox(fe_pop3_frontend(s)->config, bytes_of(s->user))
			                   ? "-ERR [SYS/TEMP] your INBOX is not ready yet, try again later"
			                   : "-ERR [SYS/PERM] you have no INBOX");
			return;
		}
		s->has_synced = true;
		fe_pause_to_sync(&s->pause);
		return;
	case LOCATIONS_FAILED:
		try_later(s, "the mailbox list cannot be read");
		return;
	case LOCATIONS_FOUND:
		break;
	}
	if (!is_active) {
		timed_request_end(&s->request, OUTCOME_IGNORED, BYTES_NONE);
		try_later(s, "the mailbox is being made or moved");
		return;
	}
	fe_pop3_time_request(s, POP3_PASS);
	if (!locations_master(locations, s->server, SERVICE_POP3, address, &s->relay.epoch))
		try_later(s, "the server has no master that serves POP3");
	else if (peer_link_rests(address))
		try_later(s, "TLS with the server cannot be had");
	else
		s->link = pop3_link_dial(s, address);
}

static void open_inbox_again(void *arg)
{
	struct fe_pop3 *s = arg;

	if (s->auth.line.state == FPOP3_OPENING || s->auth.line.state == FPOP3_RELAY)
		open_inbox(s);
}

void fe_pop3_link_ready(struct fe_pop3 *s, struct bytes text)
{
	struct conn *c = s->auth.line.conn;

	timed_request_end(&s->request, OUTCOME_SERVED, BYTES_NONE);
	if (s->auth.line.state == FPOP3_RELAY) {
		log_event(LOG_DEBUG, "frontend.pop3.resumed", LOG_U64("conn", s->id), LOG_STR("user", s->user),
		          LOG_STR("server", s->server), LOG_STR("backend", s->link->base.address));
		fe_pop3_relay_found(s);
		return;
	}
	log_event(LOG_DEBUG, "frontend.pop3.login", LOG_U64("conn", s->id), LOG_STR("user", s->user),
	          LOG_STR("server", s->server));
	line_session_enter(&s->auth.line, s->relay.ticket != NULL ? FPOP3_RELAY : FPOP3_PIPE);
	conn_set_timeout(c, config_number(fe_pop3_frontend(s)->config, "pop3_timeout_s") * 1000);
	line_session_replyf(&s->auth.line, "+OK %.*s", BYTES_FMT(text));
	conn_pause(c, false);
}

void fe_pop3_link_refused(struct fe_pop3 *s, struct bytes text)
{
	struct buffer line = { 0 };

	s->link = NULL;
	buffer_add_str(&line, "-ERR ");
	buffer_add(&line, text);
	buffer_add_u8(&line, '\0');
	not_opened(s, OUTCOME_IGNORED, (const char *)line.p);
	buffer_fini(&line);
}

void fe_pop3_link_lost(struct fe_pop3 *s, const char *why)
{
	const struct pop3_link *l = s->link;
	unsigned state = s->auth.line.state;

	s->link = NULL;
	if (state == FPOP3_RELAY && l->base.state == LINK_READY) {
		fe_pop3_relay_lost(s, l->base.address, why != NULL ? why : "it closed the connection");
		return;
	}
	if (state == FPOP3_OPENING || state == FPOP3_RELAY) {
		timed_request_refused(&s->request, outcome_of_scope(l->base.refusal));
		try_later(s, why);
		return;
	}
	if (state == FPOP3_PIPE && why != NULL)
		log_event(LOG_INFO, "frontend.pop3.lost", LOG_U64("conn", s->id), LOG_STR("server", s->server),
		          LOG_STR("why", why));
	fe_pop3_end(s, NULL);
}

size_t fe_pop3_link_said(struct fe_pop3 *s, struct bytes in)
{
	if (s->auth.line.state == FPOP3_RELAY)
		return fe_pop3_relay_answer(s, in);
	conn_write_through(s->auth.line.conn, in);
	return in.n;
}

static void logged_in(struct line_session *line)
{
	struct fe_pop3 *s = LIST_OBJECT(line, struct fe_pop3, auth.line);
	struct frontend *fe = fe_pop3_frontend(s);

	(void)atomic_fetch_add(&fe->logins, 1);
	s->is_own_login = login_is_own(fe->config, bytes_of(line->identity.authcid), bytes_of(line->identity.user));
	s->user = line->identity.user;
	line->identity.user = NULL;
	if (!frontend_allows(fe, GATE_CLIENTS)) {
		line_session_log_out(line);
		free(s->user);
		s->user = NULL;
		line_session_refuse(line, "-ERR [SYS/TEMP] the mailbox list is not there yet, try again later");
		return;
	}
	line_session_enter(line, FPOP3_OPENING);
	s->has_synced = false;
	s->pause.deadline_ms = loop_now_ms(s->base.shard->loop) + FRONTEND_PATIENCE_MS;
	conn_pause(line->conn, true);
	open_inbox(s);
}

/* ---- bytes ---- */

static void on_command(struct line_session *line, struct bytes text)
{
	struct fe_pop3 *s = LIST_OBJECT(line, struct fe_pop3, auth.line);
	struct pop3_command cmd;

	if (!pop3_read_command(&s->auth, text, &cmd))
		return;
	if (line->state != FPOP3_RELAY)
		pop3_auth_command(&s->auth, &cmd);
	else if (cmd.verb == POP3_XRESUME || cmd.verb == POP3_XMARK || cmd.verb == POP3_XLOGIN ||
	         cmd.verb == POP3_XPEER)
		line_session_refuse(line, "-ERR unknown command");
	else
		line_session_refuse(line, "-ERR you are logged in");
}

static void on_input(struct conn *c, void *arg)
{
	const uint64_t until = line_session_slice_end();
	struct fe_pop3 *s = arg;
	struct line_session *line = &s->auth.line;

	while (line->state == LINE_COMMAND || line->state == LINE_SASL) {
		if (!line_session_has_time(line, until) || !line_session_read(line))
			return;
	}
	if (s->auth.line.state == FPOP3_PIPE && conn_input(c).n > 0) {
		if (pop3_link_write(s->link, conn_input(c)))
			conn_consume(c, conn_input(c).n);
		else
			conn_pause(c, true);
	}
	if (s->auth.line.state == FPOP3_RELAY)
		fe_pop3_relay_run(s);
}

static void resume(struct line_session *line)
{
	on_input(line->conn, LIST_OBJECT(line, struct fe_pop3, auth.line));
}

static void on_drained(struct conn *c, void *arg)
{
	struct fe_pop3 *s = arg;

	if (s->auth.line.state >= FPOP3_PIPE && s->link != NULL)
		pop3_link_resume(s->link);
	if (s->auth.line.state == FPOP3_RELAY)
		fe_pop3_relay_run(s);
	else if (s->auth.line.state != FPOP3_PIPE)
		conn_kick(c);
}

static void on_eof(struct conn *c, void *arg)
{
	struct fe_pop3 *s = arg;

	on_input(c, s);
	if (s->auth.line.state == FPOP3_PIPE)
		pop3_link_eof(s->link);
	else if (s->auth.line.state != FPOP3_RELAY) /* which ends when all is answered */
		fe_pop3_end(s, NULL);
}

static void on_timeout(struct conn *c, void *arg)
{
	struct fe_pop3 *s = arg;

	if (s->auth.line.state == FPOP3_OPENING) /* it is we who are slow */
		conn_set_timeout(c, config_number(fe_pop3_frontend(s)->config, "pop3_login_timeout_s") * 1000);
	else if (s->auth.line.state >= FPOP3_PIPE && s->link != NULL && s->link->is_paused)
		conn_abort(c);         /* it does not read */
	else if (s->relay.is_homeless) /* we are slow again */
		conn_set_timeout(c, config_number(fe_pop3_frontend(s)->config, "pop3_timeout_s") * 1000);
	else if (s->auth.line.state >= FPOP3_PIPE)
		fe_pop3_end(s, NULL); /* the backend's connection goes with it, and nothing is deleted */
	else
		fe_pop3_end(s, "-ERR timeout");
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct fe_pop3 *s = arg;

	fe_pause_cancel(&s->pause);
	timed_request_abandon(&s->request);
	if (s->link != NULL)
		fe_link_abort(&s->link->base); /* without QUIT nothing is deleted */
	list_remove(&s->base.in_shard);
	(void)atomic_fetch_sub(&fe_pop3_frontend(s)->pop3_sessions, 1);
	pop3_auth_fini(&s->auth);
	fe_pop3_relay_fini(s);
	free(s->user);
	free(s);
}

static const struct conn_events events = {
	.on_input = on_input,
	.on_drained = on_drained,
	.on_timeout = on_timeout,
	.on_eof = on_eof,
	.on_closed = on_closed,
};

static void fe_pop3_accept(struct conn *c, void *arg)
{
	static const struct login_class logins = {
		.protocol = "pop", LINE_LOGIN_CLASS("pop3_login_timeout_s"), .takes_tokens = true, .has_mailboxes = true
	};
	static const struct line_class lines = { POP3_LINE_CLASS, .login = &logins, .command = on_command,
		                                 .logged_in = logged_in, .resume = resume };
	struct frontend *fe = arg;
	const struct line_server server = frontend_line_server(fe);
	struct fe_pop3 *s = must_calloc(1, sizeof(*s));

	s->id = conn_id(c);
	s->pause = (struct fe_pause){ .fe = fe, .fn = open_inbox_again, .arg = s };
	line_session_init(&s->auth.line, &lines, &server, c);
	fe_session_begin(&s->base, &session_class, fe, c);
	login_on_revoked(&s->auth.line.login, fe_session_revoke, &s->base);
	(void)atomic_fetch_add(&fe->pop3_sessions, 1);
	conn_set_events(c, &events, s);
	if (s->base.shard->is_ending)
		fe_session_notice(&s->base, FE_NOTICE_STOPPING);
	else
		pop3_greet(&s->auth, "");
}

const struct fe_part fe_pop3_part = {
	.processes = FE_IN_FRONTEND,
	FE_SERVICES({ .key = "pop3_listen", .accept = fe_pop3_accept, POP3_SERVICE },
	            { .key = "pop3s_listen", .is_tls = true, .accept = fe_pop3_accept, POP3_SERVICE }),
};
