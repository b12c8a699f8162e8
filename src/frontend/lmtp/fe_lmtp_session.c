/* fe_lmtp_session.c - an LMTP client of the frontend (RFC 2033): the mailbox list says which server a recipient is on;
 * the message is taken whole, then handed to each server, and each recipient answered. */
#include "fe_lmtp_session.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "deferrals.h"
#include "fe_lmtp_pool.h"
#include "fe_part.h"
#include "fe_waiting_mail.h"
#include "net_address.h"
#include "policy.h"
#include "role.h"
#include "trace.h"

/* The last word on a recipient. */
static void reply_final(struct fe_lmtp *s, const char *text)
{
	traffic_answered(&s->fe->role->traffic, text);
	line_session_reply(&s->line, text);
}

void fe_lmtp_reset(struct fe_lmtp *s)
{
	fe_lmtp_drop_recipients(s, 0);
	free(s->rcpts);
	s->rcpts = NULL;
	s->rcpt_cap = 0;
	s->has_mail = s->is_over_size = s->skips_checks = false;
	s->no_room = NULL;
	s->unfinished_hash = 0;
	s->probe_id[0] = '\0';
	s->refusal_id[0] = '\0';
	buffer_fini(&s->from);
	buffer_fini(&s->waiting);
	buffer_fini(&s->msgid);
	buffer_fini(&s->author);
	buffer_fini(&s->subject);
	buffer_fini(&s->queue);
	buffer_fini(&s->body);
	(void)inflight_set(&s->fe->inflight, &s->share, 0);
	fe_lmtp_end_turn(s);
}

static void set_envelope_sender(struct fe_lmtp *s, struct bytes sender)
{
	FE_PARTS_EACH (part, s->fe, restore_sender) {
		part->restore_sender(s->fe->config, sender, &s->from);
		return;
	}
	buffer_add(&s->from, sender);
}

static void name_delivery(struct fe_lmtp *s, const struct lmtp_command *mail)
{
	set_envelope_sender(s, mail->address);
	fe_choose_id(s->id);
	s->mail_ns = clock_mono_ns();
	s->size = mail->size;
}

void fe_lmtp_verdict(struct fe_lmtp *s, struct bytes recipient, const struct fe_recipient *target, const char *text)
{
	struct buffer user = { 0 }, folder = { 0 };
	const bool is_split = target != NULL && target->is_split;
	struct bytes why = bytes_of(text);
	struct arena a = { 0 };

	if (text[0] != '2' && s->refusal_id[0] == '\0')
		memcpy(s->refusal_id, s->id, sizeof(s->refusal_id));
	if (bytes_ends(why, bytes_of(s->id)))
		why.n = bytes_rfind(why, ' ');
	if (target != NULL && text[0] != '2')
		names_recipient(s->fe->config, &s->fe->mailbox_names, bytes_of(target->address),
		                config_switch(s->fe->config, "lmtp_downcase_rcpt"), &user, &folder);
	trace_tell(&(struct trace_line){
		.kind = text[0] == '2'   ? TRACE_RELAYED
	                : text[0] == '5' ? TRACE_REFUSED
	                                 : TRACE_DEFERRED,
		.text = { [TRACE_ID] = bytes_of(s->id),
	                  [TRACE_MSGID] = buffer_bytes(&s->msgid),
	                  [TRACE_FROM] = s->from.n > 0 ? buffer_bytes(&s->from) : BYTES_LIT("<>"),
	                  [TRACE_AUTHOR] = buffer_bytes(&s->author),
	                  [TRACE_SUBJECT] = buffer_bytes(&s->subject),
	                  [TRACE_TO] = recipient,
	                  [TRACE_USER] = buffer_bytes(&user),
	                  [TRACE_QUEUE] = buffer_bytes(&s->queue),
	                  [TRACE_CLIENT] = bytes_of(conn_peer(s->line.conn)),
	                  [TRACE_VIA] = BYTES_LIT("LMTP"),
	                  [TRACE_SERVER] = bytes_of(target != NULL ? target->server : NULL),
	                  [TRACE_WHY] = text[0] == '2' ? BYTES_NONE : why,
	                  [TRACE_RCPT_ID] = strcmp(s->refusal_id, s->id) != 0 ? bytes_of(s->refusal_id) : BYTES_NONE },
		.number = { [TRACE_SIZE] = s->size, [TRACE_DUR] = (clock_mono_ns() - s->mail_ns) / 1000 },
	});
	buffer_fini(&user);
	buffer_fini(&folder);
	deferrals_note(is_split ? bytes_of(target->address) : recipient, why);
	fe_waiting_note_reply(s, recipient, target, text);
	reply_final(s, trace_reply(&a, text, bytes_of(s->id)));
	arena_fini(&a);
}

void fe_lmtp_say_notice(struct fe_lmtp *s)
{
	line_session_end(&s->line, "421 4.3.2 the frontend is stopping");
}

static void notice(struct fe_session *base, enum fe_notice why)
{
	struct fe_lmtp *s = LIST_OBJECT(base, struct fe_lmtp, base);

	(void)why;
	s->is_leaving = true;
	if (s->line.state != FLMTP_DELIVERING)
		fe_lmtp_say_notice(s);
}

static const struct fe_session_class session_class = { .notice = notice };

static void cmd_mail(struct line_session *line, const struct lmtp_command *cmd)
{
	struct fe_lmtp *s = fe_lmtp_of(line);

	if (!s->has_lhlo) {
		line_session_reply(&s->line, "503 5.5.1 LHLO first");
	} else if (line->identity.user == NULL && !conn_is_loopback(line->conn)) {
		line_session_reply(&s->line, "430 4.7.0 authentication is needed");
	} else if (s->has_mail) {
		line_session_reply(&s->line, "503 5.5.1 there is a transaction already");
	} else if (cmd->size > s->fe->max_message) {
		name_delivery(s, cmd);
		fe_lmtp_verdict(s, BYTES_NONE, NULL, "552 5.3.4 the message is larger than maxmessagesize");
		fe_lmtp_reset(s);
	} else {
		name_delivery(s, cmd);
		s->has_mail = true;
		s->is_utf8 = cmd->is_utf8;
		line_session_reply(&s->line, "250 2.1.0 ok");
	}
}

static void cmd_lhlo(struct line_session *line, const struct lmtp_command *cmd)
{
	struct fe_lmtp *s = fe_lmtp_of(line);
	struct buffer out = { 0 };

	(void)cmd;
	s->has_lhlo = true;
	fe_lmtp_reset(s);
	buffer_addf(
		&out,
		"250-%s\r\n250-PIPELINING\r\n250-8BITMIME\r\n250-SMTPUTF8\r\n250-ENHANCEDSTATUSCODES\r\n250-IGNOREQUOTA\r\n",
		s->fe->name);
	lmtp_add_login_extensions(line, &out);
	buffer_addf(&out, "250 SIZE %llu\r\n", (unsigned long long)s->fe->max_message);
	conn_write_buffer(line->conn, &out);
}

/* Whose mail comes from another machine. */
static bool may_deliver(void *line_session, struct fault *why)
{
	const struct line_session *line = line_session;

	return auth_may_deliver(line->server.config, bytes_of(line->identity.authcid)) ||
	       fault_set(why, FAULT_CLIENT, "not one of lmtp_admins, admins or proxyservers");
}

static void logged_in(struct line_session *line)
{
	(void)atomic_fetch_add(&fe_lmtp_of(line)->fe->logins, 1);
	line_session_reply(line, "235 2.7.0 authenticated");
}

static bool may_auth(const struct line_session *line)
{
	return line->identity.user == NULL && !LIST_OBJECT(line, const struct fe_lmtp, line)->has_mail;
}

static void cmd_starttls(struct line_session *line, const struct lmtp_command *cmd)
{
	(void)cmd;
	if (line->server.tls == NULL || conn_is_tls(line->conn)) {
		line_session_refuse(line, "502 5.5.1 not offered");
		return;
	}
	line_session_reply(line, "220 2.0.0 go ahead");
	fe_lmtp_of(line)->has_lhlo = false;
	line_session_log_out(line);
	conn_start_tls_server_for(line->conn, line->server.tls, TLS_FOR_CLUSTER);
}

static void reset_line(struct line_session *line)
{
	fe_lmtp_reset(fe_lmtp_of(line));
}

/* Read on, as far as what has come allows. */
static void run(struct line_session *line)
{
	struct lmtp_slice slice = { .until_ns = line_session_slice_end() };
	struct fe_lmtp *s = fe_lmtp_of(line);
	bool goes_on = true;

	while (goes_on) {
		if (line->state == LINE_COMMAND || line->state == LINE_SASL)
			goes_on = lmtp_slice_allows_command(&slice, line, s->turn_name) && line_session_read(line);
		else
			goes_on = line->state == FLMTP_BODY && fe_lmtp_read_body(s);
	}
}

static void on_input(struct conn *c, void *arg)
{
	struct fe_lmtp *s = arg;

	(void)c;
	run(&s->line);
}

static void on_timeout(struct conn *c, void *arg)
{
	struct fe_lmtp *s = arg;

	(void)c;
	if (s->line.state != FLMTP_DELIVERING)
		line_session_end(&s->line, "421 4.4.2 silent for too long");
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct fe_lmtp *s = arg;

	(void)c;
	(void)why;
	fe_lmtp_cancel_deliveries(s);
	fe_check_cancel(&s->check);
	fe_lookup_end(&s->lookup);
	list_remove(&s->base.in_shard);
	(void)atomic_fetch_sub(&s->fe->lmtp_sessions, 1);
	fe_lmtp_reset(s);
	line_session_fini(&s->line);
	free(s);
}

static const struct conn_events events = { .on_input = on_input, .on_timeout = on_timeout, .on_closed = on_closed };

static const struct login_class logins = {
	.protocol = "lmtp", LINE_LOGIN_CLASS("lmtp_login_timeout_s"), .is_for_delivery = true, .may = may_deliver
};

static const char *const login_texts[] = {
	[LOGIN_REFUSED] = "535 5.7.8 authentication failed",
	[LOGIN_UNAVAILABLE] = "454 4.7.0 logins cannot be checked now",
	[LOGIN_MALFORMED] = "501 5.5.2 not base64",
	[LOGIN_ABORTED] = "501 5.7.0 cancelled",
	[LOGIN_UNKNOWN] = "504 5.5.4 no such mechanism",
	[LOGIN_NEEDS_TLS] = "538 5.7.11 that mechanism needs TLS first",
};

static const struct lmtp_class class_of_lmtp = {
	.line = { LMTP_LINE_CLASS, .login = &logins, .logged_in = logged_in, .resume = run, .login_texts = login_texts,
	          .too_long = "500 5.5.2 the line is too long", .errors_max = 20 },
	.lhlo = cmd_lhlo,
	.starttls = cmd_starttls,
	.mail = cmd_mail,
	.rcpt = fe_lmtp_cmd_rcpt,
	.data = fe_lmtp_cmd_data,
	.reset = reset_line,
	.may_auth = may_auth,
	.vrfy = "252 2.5.0 send it and see",
	.help = "214 2.0.0 RFC 2033",
	.unknown = "500 5.5.1 not a command of LMTP",
};

static void fe_lmtp_accept(struct conn *c, void *arg)
{
	struct frontend *fe = arg;
	const struct line_server server = frontend_line_server(fe);
	struct fe_lmtp *s = must_calloc(1, sizeof(*s));

	s->fe = fe;
	line_session_init(&s->line, &class_of_lmtp.line, &server, c);
	s->lookup = (struct fe_lookup){ .fe = fe,
		                        .is_delivery = true,
		                        .asker = { .wake = fe_lmtp_source_answered, .arg = s } };
	fe_session_begin(&s->base, &session_class, fe, c);
	(void)atomic_fetch_add(&fe->lmtp_sessions, 1);
	conn_set_events(c, &events, s);
	conn_set_timeout(c, config_number(fe->config, "lmtp_timeout_s") * 1000);
	if (s->base.shard->is_ending)
		fe_lmtp_say_notice(s);
	else
		line_session_replyf(&s->line, "220 %s Roost LMTP ready", fe->name);
}

const struct fe_part fe_lmtp_part = {
	.processes = FE_IN_FRONTEND,
	FE_SERVICES({ .key = "lmtp_listen", .accept = fe_lmtp_accept, LMTP_SERVICE },
	            { .key = "lmtpsocket", .is_local = true, .accept = fe_lmtp_accept, LMTP_SERVICE }),
	.end_shard = lmtp_pools_stop,
	.status_json = fe_waiting_json,
};
