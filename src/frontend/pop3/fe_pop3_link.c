/* fe_pop3_link.c - a session's connection to a backend: dial, greeting, STLS, AUTH for the user, a ticket for the
 * maildrop or, with one, the maildrop as it was; then bytes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "base64.h"
#include "fe_pop3.h"
#include "log.h"
#include "peer_link.h"
#include "policy.h"

#define DIAL_MS 3000
#define SETUP_MS 10000 /* without a word before the client is logged in */
#define ANSWER_MS 60000
#define LAST_WORDS_MS 5000
#define LINE_MAX_BYTES 8192
#define AUTH_LINE_MAX 255 /* RFC 5034 section 4: an initial response that makes the line longer waits for "+" */

/* How long it may say nothing from now on; 0: without end. */
static void set_patience(struct pop3_link *l, uint64_t ms)
{
	conn_set_timeout(l->conn, l->is_former ? FRONTEND_FORMER_MS : ms);
}

/* WHY NULL: it has ended in order. */
static void lost(struct pop3_link *l, const char *why)
{
	struct fe_pop3 *s = l->session;

	if (s == NULL)
		return;
	l->session = NULL;
	conn_abort(l->conn);
	fe_pop3_link_lost(s, why);
}

void pop3_link_drop(struct pop3_link *l)
{
	l->session = NULL;
	conn_abort(l->conn); /* without QUIT nothing is deleted */
}

static void say(struct pop3_link *l, struct bytes prefix, struct bytes raw, bool is_initial)
{
	struct buffer out = { 0 };

	buffer_add(&out, prefix);
	if (raw.n == 0 && is_initial)
		buffer_add_u8(&out, '=');
	base64_encode(&out, raw);
	buffer_add_str(&out, "\r\n");
	conn_write(l->conn, buffer_bytes(&out));
	buffer_fini(&out);
}

static void authenticate(struct pop3_link *l)
{
	const struct fe_pop3 *s = l->session;
	const struct config *cfg = fe_pop3_frontend(s)->config;
	bool is_plain = auth_may_send_plain(cfg, conn_is_tls(l->conn), conn_is_loopback(l->conn)) && !l->refuses_plain;
	const char *mechanism = is_plain ? "PLAIN" : "SCRAM-SHA-256";
	const char *refusal;
	char prefix[64];
	struct fault why;

	if (!peer_link_may_login(cfg, l->conn, l->address, &refusal)) {
		lost(l, refusal);
		return;
	}
	l->sasl = sasl_client_new(mechanism, bytes_of(config_string(cfg, "proxy_authname")), bytes_of(s->user),
	                          bytes_of(config_string(cfg, "proxy_password")));
	if (l->sasl == NULL || sasl_client_step(l->sasl, BYTES_NONE, &l->first, &why) == SASL_FAIL) {
		lost(l, "cannot authenticate");
		return;
	}
	l->state = PLINK_AUTH;
	l->asks_for_plain = is_plain && !conn_is_tls(l->conn) && !conn_is_loopback(l->conn);
	(void)snprintf(prefix, sizeof(prefix), "AUTH %s", mechanism);
	/* In the clear the backend says first whether it takes passwords so. */
	if (l->asks_for_plain || strlen(prefix) + 1 + (l->first.n + 2) / 3 * 4 + 2 > AUTH_LINE_MAX) {
		conn_write(l->conn, bytes_of(prefix));
		conn_write(l->conn, BYTES_LIT("\r\n"));
		return;
	}
	(void)snprintf(prefix, sizeof(prefix), "AUTH %s ", mechanism);
	say(l, bytes_of(prefix), buffer_bytes(&l->first), true);
	buffer_fini(&l->first);
}

static void greeted(struct pop3_link *l, const struct pop3_reply *r)
{
	if (r->status != POP3_OK) {
		lost(l, "it is not the master");
	} else if (!conn_is_tls(l->conn) && !conn_is_loopback(l->conn) &&
	           peer_link_uses_tls(fe_pop3_frontend(l->session)->config)) {
		l->state = PLINK_STLS;
		conn_write(l->conn, BYTES_LIT("STLS\r\n"));
	} else {
		authenticate(l);
	}
}

static void stls_answered(struct pop3_link *l, const struct pop3_reply *r)
{
	if (r->status != POP3_OK) {
		authenticate(l); /* if it may go on without */
		return;
	}
	conn_start_tls_client(l->conn, fe_pop3_frontend(l->session)->tls_client);
}

static void challenged(struct pop3_link *l, const struct pop3_reply *r)
{
	struct buffer raw = { 0 }, out = { 0 };
	struct fault why;

	if (l->first.n > 0) {
		say(l, BYTES_NONE, buffer_bytes(&l->first), false);
		buffer_fini(&l->first);
	} else if (!base64_decode(&raw, bytes_trim(r->text)) ||
	           sasl_client_step(l->sasl, buffer_bytes(&raw), &out, &why) == SASL_FAIL) {
		lost(l, "its challenge is wrong");
	} else {
		say(l, BYTES_NONE, buffer_bytes(&out), false);
	}
	buffer_fini(&raw);
	buffer_fini(&out);
}

/* A backend that does not know XPEER, XRESUME or XLOGIN says -ERR. */
static void open_maildrop(struct pop3_link *l, struct bytes welcome)
{
	const struct fe_pop3_relay *r = &l->session->relay;
	struct buffer out = { 0 };
	uint32_t first = 1, count = 0;

	l->state = PLINK_PEER;
	l->welcome = bytes_to_str(welcome);
	sasl_client_free(&l->sasl);
	l->awaited = 1;
	buffer_addf(&out, "XPEER %s\r\n", conn_peer(l->session->auth.line.conn));
	if (r->ticket == NULL && l->session->is_own_login) {
		buffer_add_str(&out, "XLOGIN\r\n");
		l->awaited++;
	}
	buffer_addf(&out, r->ticket != NULL ? "XRESUME %s\r\n" : "XRESUME\r\n", r->ticket);
	while (pop3_marks_next(&r->marks, first + count, &first, &count)) {
		buffer_addf(&out, "XMARK %u %u\r\n", first, count);
		l->awaited++;
	}
	conn_write(l->conn, buffer_bytes(&out));
	buffer_fini(&out);
}

static void maildrop_answered(struct pop3_link *l, const struct pop3_reply *r)
{
	struct fe_pop3 *s = l->session;

	if (bytes_equal_nocase_str(r->code, "SYS/TEMP")) {
		lost(l, "it is not the master any more, or has a problem");
		return;
	}
	if (r->status != POP3_OK && s->relay.ticket != NULL) {
		pop3_link_drop(l);
		fe_pop3_link_refused(s, r->text);
		return;
	}
	if (--l->awaited > 0)
		return;
	if (r->status == POP3_OK && s->relay.ticket == NULL)
		s->relay.ticket = bytes_to_str(r->text);
	l->state = PLINK_READY;
	set_patience(l, 0);
	fe_pop3_link_ready(s, bytes_of(l->welcome));
	free(l->welcome);
	l->welcome = NULL;
}

static void auth_answered(struct pop3_link *l, const struct pop3_reply *r)
{
	struct fe_pop3 *s = l->session;

	if (r->status == POP3_CHALLENGE) {
		challenged(l, r);
	} else if (r->status == POP3_OK) {
		open_maildrop(l, r->text);
	} else if (bytes_equal_nocase_str(r->code, "SYS/PERM")) {
		pop3_link_drop(l);
		fe_pop3_link_refused(s, r->text);
	} else if (bytes_equal_nocase_str(r->code, "SYS/TEMP")) {
		lost(l, "it is not the master, or has a problem");
	} else if (l->asks_for_plain && l->first.n > 0) {
		l->refuses_plain = true;
		buffer_fini(&l->first);
		sasl_client_free(&l->sasl);
		authenticate(l);
	} else {
		log_event(LOG_ERROR, "frontend.pop3.auth_refused", LOG_STR("backend", l->address),
		          LOG_BYTES("answer", r->text));
		lost(l, "it refuses proxy_authname");
	}
}

static void setup_line(struct pop3_link *l, struct bytes line)
{
	struct pop3_reply r;

	if (!pop3_reply_parse(line, &r)) {
		lost(l, "what it says is not POP3");
		return;
	}
	switch (l->state) {
	case PLINK_GREETING:
		greeted(l, &r);
		break;
	case PLINK_STLS:
		stls_answered(l, &r);
		break;
	case PLINK_AUTH:
		auth_answered(l, &r);
		break;
	case PLINK_PEER:
		l->state = PLINK_MAILDROP;
		break;
	case PLINK_MAILDROP:
		maildrop_answered(l, &r);
		break;
	case PLINK_READY:
		break;
	}
}

/* One line before it is ready; false: none is whole yet. */
static bool take_line(struct pop3_link *l)
{
	struct bytes in = conn_input(l->conn);
	size_t n = bytes_find(in, '\n');
	struct buffer line = { 0 };

	if (n == in.n) {
		if (n > LINE_MAX_BYTES)
			lost(l, "a line without end");
		return false;
	}
	/* The connection's input may go with a TLS handshake: take the line first. */
	buffer_add(&line, bytes_sub(in, 0, n > 0 && in.p[n - 1] == '\r' ? n - 1 : n));
	conn_consume(l->conn, n + 1);
	setup_line(l, buffer_bytes(&line));
	buffer_fini(&line);
	return l->session != NULL;
}

/* Whatever it may still owe. */
static void set_asked(struct pop3_link *l, bool is_asked)
{
	if (l->is_asked != is_asked)
		set_patience(l, is_asked ? ANSWER_MS : 0);
	l->is_asked = is_asked;
}

static void pass(struct pop3_link *l)
{
	struct conn *client = l->session->auth.line.conn;
	struct bytes in;
	size_t used = 1;

	while (used > 0 && (in = conn_input(l->conn)).n > 0) {
		if (conn_is_full(client)) {
			l->is_paused = true;
			conn_pause(l->conn, true);
			return;
		}
		used = fe_pop3_link_said(l->session, in);
		if (l->session == NULL)
			return;
		conn_consume(l->conn, used);
		set_asked(l, l->session->relay.has_answer);
	}
	if (l->is_eof)
		lost(l, NULL);
}

static void on_input(struct conn *c, void *arg)
{
	struct pop3_link *l = arg;

	(void)c;
	while (l->session != NULL && l->state != PLINK_READY) {
		if (!take_line(l))
			return;
	}
	if (l->session != NULL)
		pass(l);
}

static void on_eof(struct conn *c, void *arg)
{
	struct pop3_link *l = arg;

	if (l->session != NULL && l->state != PLINK_READY) {
		lost(l, "it closed the connection");
		return;
	}
	l->is_eof = true;
	on_input(c, l);
}

/* What it could not take was kept in the client's connection. */
static void on_drained(struct conn *c, void *arg)
{
	struct pop3_link *l = arg;

	(void)c;
	if (l->session == NULL)
		return;
	conn_pause(l->session->auth.line.conn, false);
	conn_kick(l->session->auth.line.conn);
}

static void on_ready(struct conn *c, void *arg)
{
	struct pop3_link *l = arg;

	(void)c;
	set_patience(l, SETUP_MS);
	if (l->state == PLINK_STLS && l->session != NULL)
		authenticate(l);
}

static void on_timeout(struct conn *c, void *arg)
{
	struct pop3_link *l = arg;

	(void)c;
	if (!l->is_paused) /* else it may not speak */
		lost(l, l->is_former ? "it is not the master any more, or frozen, and says nothing" : "it is silent");
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct pop3_link *l = arg;

	(void)c;
	if (why != NULL && l->state == PLINK_STLS)
		peer_link_failed(l->address, why->what);
	lost(l, why == NULL ? "it closed the connection" : why->what);
	sasl_client_free(&l->sasl);
	buffer_fini(&l->first);
	free(l->welcome);
	free(l);
}

static const struct conn_events link_events = {
	.on_ready = on_ready,
	.on_input = on_input,
	.on_drained = on_drained,
	.on_timeout = on_timeout,
	.on_eof = on_eof,
	.on_closed = on_closed,
};

struct pop3_link *pop3_link_dial(struct fe_pop3 *s, const char *address)
{
	struct pop3_link *l = must_calloc(1, sizeof(*l));

	l->session = s;
	(void)snprintf(l->address, sizeof(l->address), "%s", address);
	l->conn = conn_dial(s->base.shard->loop, address, NULL, DIAL_MS, &link_events, l);
	conn_join_budget(l->conn, &fe_pop3_frontend(s)->inflight, s->user);
	return l;
}

bool pop3_link_write(struct pop3_link *l, struct bytes b)
{
	if (conn_pending(l->conn) >= CONN_OUTPUT_HIGH)
		return false;
	conn_write(l->conn, b);
	set_asked(l, true);
	return true;
}

void pop3_link_master_changed(struct pop3_link *l)
{
	bool is_former;

	if (l->session == NULL)
		return;
	is_former = locations_is_gone(fe_pop3_frontend(l->session)->locations, l->session->server, SERVICE_POP3,
	                              l->address);
	if (is_former == l->is_former)
		return;
	l->is_former = is_former;
	set_patience(l, l->state != PLINK_READY ? SETUP_MS : l->is_asked ? ANSWER_MS : 0);
}

void pop3_link_resume(struct pop3_link *l)
{
	if (!l->is_paused)
		return;
	l->is_paused = false;
	conn_pause(l->conn, false);
	if (l->is_eof) /* no input tells of it */
		pass(l);
}

void pop3_link_eof(struct pop3_link *l)
{
	l->is_asked = false;
	set_patience(l, LAST_WORDS_MS);
}
