/* fe_lmtp_session.c - an LMTP client of the frontend (RFC 2033): the mailbox list says which server a recipient is on;
 * the message is taken whole, then handed to each server, and each recipient answered. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "deferrals.h"
#include "fe_address.h"
#include "fe_lmtp.h"
#include "lmtp_commands.h"
#include "lmtp_data.h"
#include "naming.h"
#include "net_address.h"
#include "policy.h"
#include "role.h"
#include "trace.h"
#include "trace_header.h"

#define PIPELINED_MAX (64u << 10) /* bytes of waiting commands among which DATA is looked for */
#define TOO_MANY_RECIPIENTS "452 4.5.3 too many recipients (limit: lmtp_max_recipients)"

struct fe_lmtp;

struct waiter {
	struct fe_lmtp *session;
	size_t at;
};

/* The states in which no line is read; else the session is in one of enum line_state. */
enum fe_lmtp_state {
	FLMTP_BODY = LINE_OWNERS, /* bytes are the message */
	FLMTP_LOOKING_UP,         /* LDAP or SQL is asked for an address; nothing is read */
	FLMTP_CHECKING,   /* the last recipient's server is asked whether the mailbox is full; nothing is read */
	FLMTP_DELIVERING, /* the servers have it; nothing is read */
};

struct fe_lmtp {
	struct fe_session base;
	struct line_session line;
	bool has_lhlo, has_mail, is_utf8, is_leaving;
	struct lmtp_data data;
	struct buffer from, body;
	bool is_over_size;
	const char *no_room;         /* the memory budget's refusal of the body; NULL: there is none */
	struct inflight_share share; /* of the body */
	struct fe_recipient *rcpts;
	size_t rcpt_count, rcpt_cap;
	struct fe_lookup lookup;
	struct buffer waiting; /* the address, while FLMTP_LOOKING_UP */
	bool waiting_ignores_quota;
	struct fe_check *check; /* while FLMTP_CHECKING */
	bool skips_checks;      /* for the rest of this transaction */
	struct fe_delivery **deliveries;
	struct waiter *waiters; /* one for each of them */
	size_t delivery_count, deliveries_left;

	/* For the log, from MAIL on: */
	char id[FRONTEND_ID_SIZE];
	uint64_t mail_ns, size;
	struct buffer msgid, queue;
};

static struct fe_lmtp *session_of(struct line_session *line)
{
	return LIST_OBJECT(line, struct fe_lmtp, line);
}

static void reply(struct fe_lmtp *s, const char *text)
{
	line_session_reply(&s->line, text);
}

static struct frontend *fe_of(const struct fe_lmtp *s)
{
	return s->base.shard->fe;
}

/* The last word on a recipient. */
static void reply_final(struct fe_lmtp *s, const char *text)
{
	traffic_answered(&fe_of(s)->role->traffic, text);
	reply(s, text);
}

static void drop_recipients(struct fe_lmtp *s, size_t first)
{
	while (s->rcpt_count > first)
		fe_recipient_fini(&s->rcpts[--s->rcpt_count]);
}

static void reset(struct fe_lmtp *s)
{
	drop_recipients(s, 0);
	free(s->rcpts);
	s->rcpts = NULL;
	s->rcpt_cap = 0;
	s->has_mail = s->is_over_size = s->skips_checks = false;
	s->no_room = NULL;
	buffer_fini(&s->from);
	buffer_fini(&s->waiting);
	buffer_fini(&s->msgid);
	buffer_fini(&s->queue);
	buffer_fini(&s->body);
	(void)inflight_set(&fe_of(s)->inflight, &s->share, 0);
}

static void name_delivery(struct fe_lmtp *s, const struct lmtp_command *mail)
{
	buffer_add(&s->from, mail->address);
	fe_choose_id(s->id);
	s->mail_ns = clock_mono_ns();
	s->size = mail->size;
}

static void name_message(struct fe_lmtp *s)
{
	struct bytes msgid, queue;

	trace_header_read(buffer_bytes(&s->body), &msgid, &queue);
	buffer_add(&s->msgid, msgid);
	buffer_add(&s->queue, queue);
	if (!s->is_over_size && s->no_room == NULL)
		s->size = s->body.n;
}

/* Log and say TEXT, the last word on RECIPIENT. SERVER is "" if none was asked. */
static void give_verdict(struct fe_lmtp *s, struct bytes recipient, const char *server, const char *text)
{
	struct bytes why = bytes_of(text);
	struct arena a = { 0 };

	if (bytes_ends(why, bytes_of(s->id)))
		why.n = bytes_rfind(why, ' ');
	trace_tell(&(struct trace_line){
		.kind = text[0] == '2'   ? TRACE_RELAYED
	                : text[0] == '5' ? TRACE_REFUSED
	                                 : TRACE_DEFERRED,
		.text = { [TRACE_ID] = bytes_of(s->id),
	                  [TRACE_MSGID] = buffer_bytes(&s->msgid),
	                  [TRACE_FROM] = s->from.n > 0 ? buffer_bytes(&s->from) : BYTES_LIT("<>"),
	                  [TRACE_TO] = recipient,
	                  [TRACE_QUEUE] = buffer_bytes(&s->queue),
	                  [TRACE_CLIENT] = bytes_of(conn_peer(s->line.conn)),
	                  [TRACE_VIA] = BYTES_LIT("LMTP"),
	                  [TRACE_SERVER] = bytes_of(server),
	                  [TRACE_WHY] = text[0] == '2' ? BYTES_NONE : why },
		.number = { [TRACE_SIZE] = s->size, [TRACE_DUR] = (clock_mono_ns() - s->mail_ns) / 1000 },
	});
	deferrals_note(recipient, why);
	reply_final(s, trace_reply(&a, text, bytes_of(s->id)));
	arena_fini(&a);
}

static void say_notice(struct fe_lmtp *s)
{
	line_session_end(&s->line, "421 4.3.2 the frontend is stopping");
}

static void notice(struct fe_session *base, enum fe_notice why)
{
	struct fe_lmtp *s = LIST_OBJECT(base, struct fe_lmtp, base);

	(void)why;
	s->is_leaving = true;
	if (s->line.state != FLMTP_DELIVERING)
		say_notice(s);
}

static const struct fe_session_class session_class = { .notice = notice };

/* All servers have answered. */
static void finish(struct fe_lmtp *s)
{
	line_session_enter(&s->line, LINE_COMMAND);
	for (size_t i = 0, count; i < s->rcpt_count; i += count) {
		const struct fe_recipient *r;

		count = fe_recipients_of_rcpt(&s->rcpts[i], s->rcpt_count - i);
		r = fe_recipients_verdict(&s->rcpts[i], count);
		(void)atomic_fetch_add(r->reply[0] == '2' ? &fe_of(s)->accepted : &fe_of(s)->refused, 1);
		give_verdict(s, fe_recipient_rcpt(r), r->server, r->reply);
	}
	free(s->deliveries);
	free(s->waiters);
	s->deliveries = NULL;
	s->waiters = NULL;
	s->delivery_count = 0;
	reset(s);
	if (s->is_leaving)
		say_notice(s);
	else
		conn_pause(s->line.conn, false);
}

static void delivered(void *arg)
{
	struct waiter *w = arg;
	struct fe_lmtp *s = w->session;

	s->deliveries[w->at] = NULL;
	if (--s->deliveries_left == 0)
		finish(s);
}

/* If one target of an alias fails, the MTA repeats the delivery for all. The others recognize it by its id. A message
 * without a Message-ID or a queue id may equal another one, so it keeps the random id. */
static void choose_operation_id(struct fe_lmtp *s)
{
	bool has_list = false;

	for (size_t i = 0; i < s->rcpt_count; i++)
		has_list = has_list || s->rcpts[i].shares_rcpt;
	if (has_list && (s->msgid.n > 0 || s->queue.n > 0))
		fe_lmtp_repeatable_id(buffer_bytes(&s->from), buffer_bytes(&s->body), s->id);
}

static void deliver(struct fe_lmtp *s)
{
	struct fe_message *m = fe_message_new(fe_of(s), buffer_bytes(&s->from), s->is_utf8, buffer_bytes(&s->body));
	struct fe_recipient **group = must_calloc(s->rcpt_count, sizeof(*group));
	bool *taken = must_calloc(s->rcpt_count, sizeof(*taken));

	choose_operation_id(s);
	memcpy(m->op_id, s->id, sizeof(m->op_id));
	m->share = s->share;
	s->share = (struct inflight_share){ 0 };
	m->origin = must_strdup(conn_peer(s->line.conn));
	buffer_fini(&s->body);
	s->deliveries = must_calloc(s->rcpt_count, sizeof(*s->deliveries));
	s->waiters = must_calloc(s->rcpt_count, sizeof(*s->waiters));
	line_session_enter(&s->line, FLMTP_DELIVERING);
	conn_pause(s->line.conn, true);
	s->deliveries_left = 0;
	for (size_t i = 0; i < s->rcpt_count; i++) {
		struct waiter *w;
		size_t count = 0;

		if (taken[i])
			continue;
		for (size_t k = i; k < s->rcpt_count; k++) {
			if (!taken[k] && strcmp(s->rcpts[k].server, s->rcpts[i].server) == 0) {
				taken[k] = true;
				group[count++] = &s->rcpts[k];
			}
		}
		w = &s->waiters[s->delivery_count];
		*w = (struct waiter){ s, s->delivery_count };
		s->deliveries_left++;
		s->deliveries[s->delivery_count++] = fe_deliver(s->base.shard, m, group, count, delivered, w);
	}
	fe_message_unref(m);
	free(group);
	free(taken);
}

static void end_of_data(struct fe_lmtp *s)
{
	char text[160] = "552 5.3.4 the message is larger than maxmessagesize";

	line_session_enter(&s->line, LINE_COMMAND);
	name_message(s);
	if (s->no_room != NULL) {
		(void)snprintf(text, sizeof(text), "452 4.3.1 %s", s->no_room);
	} else if (!s->is_over_size) {
		deliver(s);
		return;
	}
	for (size_t i = 0; i < s->rcpt_count; i++) {
		if (!s->rcpts[i].shares_rcpt)
			give_verdict(s, fe_recipient_rcpt(&s->rcpts[i]), "", text);
	}
	reset(s);
}

static void recipient_checked(void *arg, const char *refusal, bool is_late)
{
	struct fe_lmtp *s = arg;
	struct fe_recipient *r = &s->rcpts[s->rcpt_count - 1];

	s->check = NULL;
	if (s->line.state != FLMTP_CHECKING)
		return;
	line_session_enter(&s->line, LINE_COMMAND);
	s->skips_checks = is_late;
	if (refusal != NULL) {
		give_verdict(s, fe_recipient_rcpt(r), r->server, refusal);
		drop_recipients(s, s->rcpt_count - 1);
	} else {
		reply(s, "250 2.1.5 ok");
	}
	conn_pause(s->line.conn, false);
}

/* Begin to ask whether the last recipient's mailbox is full. A client that has pipelined DATA gets that answer after
 * the message, so that deliveries cost no extra round trip. False: nobody is asked. */
static bool check_recipient(struct fe_lmtp *s)
{
	const struct fe_check_request request = { buffer_bytes(&s->from),       s->size,           s->id,
		                                  &s->rcpts[s->rcpt_count - 1], recipient_checked, s };
	const struct bytes next = bytes_sub(conn_input(s->line.conn), 0, PIPELINED_MAX);

	s->skips_checks = s->skips_checks || bytes_starts_nocase(next, BYTES_LIT("data\r")) ||
	                  bytes_search_lower(next, BYTES_LIT("\ndata\r")) < next.n;
	if (s->skips_checks || request.recipient->ignores_quota || request.recipient->folder != NULL ||
	    (s->check = fe_check_begin(s->base.shard, &request)) == NULL)
		return false;
	line_session_enter(&s->line, FLMTP_CHECKING);
	conn_pause(s->line.conn, true);
	return true;
}

static void add_recipient(void *arg, const struct fe_recipient *r)
{
	struct fe_lmtp *s = arg;

	if (s->rcpt_count == s->rcpt_cap) {
		s->rcpt_cap = s->rcpt_cap == 0 ? 4 : s->rcpt_cap * 2;
		s->rcpts = must_realloc(s->rcpts, s->rcpt_cap, sizeof(*s->rcpts));
	}
	s->rcpts[s->rcpt_count++] = *r;
}

/* The recipients from FIRST on are those of the latest RCPT. */
static void accept_rcpt(struct fe_lmtp *s, size_t first, bool ignores_quota)
{
	if (s->rcpt_count > config_number(fe_of(s)->config, "lmtp_max_recipients")) {
		drop_recipients(s, first);
		reply(s, TOO_MANY_RECIPIENTS);
		return;
	}
	for (size_t i = first; i < s->rcpt_count; i++) {
		s->rcpts[i].ignores_quota = ignores_quota;
		s->rcpts[i].shares_rcpt = i > first;
	}
	if (s->rcpt_count > first + 1 || !check_recipient(s))
		reply(s, "250 2.1.5 ok");
}

/* False: LDAP or SQL has yet to answer. */
static bool look_up_rcpt(struct fe_lmtp *s, struct bytes address, bool ignores_quota)
{
	const size_t first = s->rcpt_count;
	const enum fe_address_result result = fe_address_route(&s->lookup, address, add_recipient, s);
	char text[FAULT_WHAT_MAX + 16];

	if (result == FE_ADDRESS_WAITS)
		return false;
	line_session_enter(&s->line, LINE_COMMAND);
	if (result == FE_ADDRESS_FOUND) {
		accept_rcpt(s, first, ignores_quota);
	} else if (result == FE_ADDRESS_UNKNOWN) {
		give_verdict(s, address, "", naming_guard_reply(fe_of(s)->config, "550 5.1.1 no such mailbox"));
	} else {
		(void)snprintf(text, sizeof(text), "451 4.3.0 %s", s->lookup.why.what);
		give_verdict(s, address, "", text);
	}
	fe_lookup_end(&s->lookup);
	return true;
}

static void source_answered(void *arg)
{
	struct fe_lmtp *s = arg;

	if (s->line.state == FLMTP_LOOKING_UP && look_up_rcpt(s, buffer_bytes(&s->waiting), s->waiting_ignores_quota) &&
	    s->line.state == LINE_COMMAND)
		conn_pause(s->line.conn, false);
}

static void cmd_rcpt(struct line_session *line, const struct lmtp_command *cmd)
{
	struct fe_lmtp *s = session_of(line);

	if (!s->has_mail) {
		reply(s, "503 5.5.1 MAIL first");
	} else if (s->rcpt_count >= config_number(fe_of(s)->config, "lmtp_max_recipients")) {
		reply(s, TOO_MANY_RECIPIENTS);
	} else if (naming_misreads(fe_of(s)->config, cmd->address)) {
		give_verdict(s, cmd->address, "", NAMING_DEFERRAL);
	} else if (!look_up_rcpt(s, cmd->address, cmd->ignores_quota)) {
		buffer_clear(&s->waiting);
		buffer_add(&s->waiting, cmd->address);
		s->waiting_ignores_quota = cmd->ignores_quota;
		line_session_enter(line, FLMTP_LOOKING_UP);
		conn_pause(line->conn, true);
	}
}

static void cmd_mail(struct line_session *line, const struct lmtp_command *cmd)
{
	struct fe_lmtp *s = session_of(line);

	if (!s->has_lhlo) {
		reply(s, "503 5.5.1 LHLO first");
	} else if (line->identity.user == NULL && !conn_is_loopback(line->conn)) {
		reply(s, "530 5.7.0 authentication is needed");
	} else if (s->has_mail) {
		reply(s, "503 5.5.1 there is a transaction already");
	} else if (cmd->size > fe_of(s)->max_message) {
		name_delivery(s, cmd);
		give_verdict(s, BYTES_NONE, "", "552 5.3.4 the message is larger than maxmessagesize");
		reset(s);
	} else {
		name_delivery(s, cmd);
		s->has_mail = true;
		s->is_utf8 = cmd->is_utf8;
		reply(s, "250 2.1.0 ok");
	}
}

static void cmd_lhlo(struct line_session *line, const struct lmtp_command *cmd)
{
	struct fe_lmtp *s = session_of(line);
	struct buffer out = { 0 };

	(void)cmd;
	s->has_lhlo = true;
	reset(s);
	buffer_addf(
		&out,
		"250-%s\r\n250-PIPELINING\r\n250-8BITMIME\r\n250-SMTPUTF8\r\n250-ENHANCEDSTATUSCODES\r\n250-IGNOREQUOTA\r\n",
		fe_of(s)->name);
	lmtp_add_login_extensions(line, &out);
	buffer_addf(&out, "250 SIZE %llu\r\n", (unsigned long long)fe_of(s)->max_message);
	conn_write(line->conn, buffer_bytes(&out));
	buffer_fini(&out);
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
	(void)atomic_fetch_add(&fe_of(session_of(line))->logins, 1);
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
	session_of(line)->has_lhlo = false;
	line_session_log_out(line);
	conn_start_tls_server(line->conn, line->server.tls);
}

static void cmd_data(struct line_session *line, const struct lmtp_command *cmd)
{
	struct fe_lmtp *s = session_of(line);

	(void)cmd;
	if (!s->has_mail || s->rcpt_count == 0) {
		reply(s, s->has_mail ? "503 5.5.1 no recipient is valid" : "503 5.5.1 MAIL first");
		return;
	}
	line_session_enter(line, FLMTP_BODY);
	s->data = (struct lmtp_data){ 0 };
	reply(s, "354 go ahead");
}

static void reset_line(struct line_session *line)
{
	reset(session_of(line));
}

/* The message; counted against max_inflight as it grows. */
static bool read_body(struct fe_lmtp *s)
{
	struct bytes in = conn_input(s->line.conn);
	size_t before = s->body.n, used;
	enum lmtp_data_result result;

	result = lmtp_data_take(&s->data, in, &s->body,
	                        s->is_over_size || s->no_room != NULL ? 0 : (size_t)fe_of(s)->max_message,
	                        &s->is_over_size, &used);
	if (s->body.n > before && !inflight_set(&fe_of(s)->inflight, &s->share, s->body.n)) {
		s->no_room = s->share.refusal;
		buffer_fini(&s->body);
		(void)inflight_set(&fe_of(s)->inflight, &s->share, 0);
	}
	conn_consume(s->line.conn, used);
	if (result == LMTP_DATA_END)
		end_of_data(s);
	return result == LMTP_DATA_END;
}

/* Read on, as far as what has come allows. */
static void run(struct line_session *line)
{
	const uint64_t until = line_session_slice_end();
	bool goes_on = true;

	while (goes_on) {
		if (line->state == LINE_COMMAND || line->state == LINE_SASL)
			goes_on = line_session_has_time(line, until) && line_session_read(line);
		else
			goes_on = line->state == FLMTP_BODY && read_body(session_of(line));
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
	for (size_t i = 0; i < s->delivery_count; i++) {
		if (s->deliveries[i] != NULL)
			fe_delivery_cancel(s->deliveries[i]);
	}
	fe_check_cancel(&s->check);
	fe_lookup_end(&s->lookup);
	free(s->deliveries);
	free(s->waiters);
	list_remove(&s->base.in_shard);
	(void)atomic_fetch_sub(&fe_of(s)->lmtp_sessions, 1);
	reset(s);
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
	.rcpt = cmd_rcpt,
	.data = cmd_data,
	.reset = reset_line,
	.may_auth = may_auth,
	.vrfy = "252 2.5.0 send it and see",
	.help = "214 2.0.0 RFC 2033",
	.unknown = "500 5.5.1 not a command of LMTP",
};

void fe_lmtp_accept(struct conn *c, void *arg)
{
	struct frontend *fe = arg;
	const struct line_server server = { .config = fe->config,
		                            .name = fe->name,
		                            .login_service = fe->login_service,
		                            .tls = fe->tls,
		                            .login_failures = &fe->login_failures,
		                            .inflight = &fe->inflight };
	struct fe_lmtp *s = must_calloc(1, sizeof(*s));

	line_session_init(&s->line, &class_of_lmtp.line, &server, c);
	s->lookup = (struct fe_lookup){ .fe = fe, .is_delivery = true, .asker = { .wake = source_answered, .arg = s } };
	fe_session_begin(&s->base, &session_class, fe, c);
	(void)atomic_fetch_add(&fe->lmtp_sessions, 1);
	conn_set_events(c, &events, s);
	conn_set_timeout(c, config_number(fe->config, "lmtp_timeout_s") * 1000);
	if (s->base.shard->is_ending)
		say_notice(s);
	else
		line_session_replyf(&s->line, "220 %s Roost LMTP ready", fe->name);
}
