/* fe_pop3_link.c - POP3 over a link (fe_link.h). After the login it gets a ticket for the maildrop, or restores the
 * maildrop from one; then it relays bytes. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_pop3.h"
#include "log.h"
#include "reply_outcome.h"

#define LAST_WORDS_MS 5000
#define LINE_MAX_BYTES 8192
#define AUTH_LINE_MAX 255 /* RFC 5034 section 4: an initial response that makes the line longer waits for "+" */
/* The backend is not asked for its mechanisms, which saves a round trip. */
#define POP3_MECHANISMS BYTES_LIT("PLAIN SCRAM-SHA-256")

static struct pop3_link *pop3_link_of(const struct fe_link *link)
{
	return LIST_OBJECT(link, struct pop3_link, base);
}

/* In clear text, the password is held back until the backend has accepted the mechanism. */
static bool pop3_defers_initial(struct fe_link *link, const char *mechanism, size_t size)
{
	struct pop3_link *l = pop3_link_of(link);

	l->asks_for_plain = strcmp(mechanism, "PLAIN") == 0 && !conn_is_tls(link->conn) &&
	                    !conn_is_loopback(link->conn);
	return l->asks_for_plain || size > AUTH_LINE_MAX;
}

/* A backend that does not know XPEER, XRESUME or XLOGIN says -ERR. */
static void open_maildrop(struct pop3_link *l, struct bytes welcome)
{
	const struct fe_pop3_relay *r = &l->session->relay;
	const char *account = l->session->auth.line.identity.account;
	struct buffer out = { 0 };
	uint32_t first = 1, count = 0;

	l->base.state = LINK_SETUP;
	l->awaited_peers = account != NULL ? 2 : 1;
	l->welcome = bytes_to_str(welcome);
	l->awaited = 1;
	if (account != NULL)
		buffer_addf(&out, "XPEER account=%s\r\n", account);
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
	conn_write_buffer(l->base.conn, &out);
}

static void maildrop_answered(struct pop3_link *l, const struct pop3_reply *r)
{
	struct fe_pop3 *s = l->session;

	if (bytes_equal_nocase_str(r->code, "SYS/TEMP")) {
		fe_link_refused(&l->base, pop3_reply_explanation(r), "it is not the master any more, or has a problem");
		return;
	}
	if (r->status != POP3_OK && s->relay.ticket != NULL) {
		fe_link_abort(&l->base);
		fe_pop3_link_refused(s, r->text);
		return;
	}
	if (--l->awaited > 0)
		return;
	if (r->status == POP3_OK && s->relay.ticket == NULL)
		s->relay.ticket = bytes_to_str(r->text);
	fe_link_set_ready(&l->base);
	fe_link_set_timeout(&l->base, 0);
	fe_pop3_link_ready(s, bytes_of(l->welcome));
	free(l->welcome);
	l->welcome = NULL;
}

static void auth_answered(struct pop3_link *l, const struct pop3_reply *r)
{
	struct fe_pop3 *s = l->session;

	if (r->status == POP3_CHALLENGE) {
		if (!fe_link_answer_challenge(&l->base, bytes_trim(r->text)))
			fe_link_fail(&l->base, "its challenge is wrong");
	} else if (r->status == POP3_OK) {
		open_maildrop(l, r->text);
	} else if (bytes_equal_nocase_str(r->code, "SYS/PERM")) {
		fe_link_abort(&l->base);
		fe_pop3_link_refused(s, r->text);
	} else if (bytes_equal_nocase_str(r->code, "SYS/TEMP")) {
		fe_link_refused(&l->base, pop3_reply_explanation(r), "it is not the master, or has a problem");
	} else if (l->asks_for_plain && l->base.initial != NULL) {
		(void)fe_link_log_in(&l->base, false, BYTES_LIT("SCRAM-SHA-256"));
	} else {
		log_event(LOG_ERROR, "frontend.pop3.auth_refused", LOG_STR("backend", l->base.address),
		          LOG_BYTES("answer", r->text));
		fe_link_fail(&l->base, "it refuses proxy_authname");
	}
}

static void setup_line(struct fe_link *link, struct bytes line)
{
	struct pop3_link *l = pop3_link_of(link);
	struct pop3_reply r;

	if (link->state == LINK_GREETING)
		link->position.is_offered = bytes_ends(line, BYTES_LIT(" (" POSITION_CAPABILITY ")"));
	if (!pop3_reply_parse(line, &r))
		fe_link_fail(link, "what it says is not POP3");
	else if (link->state == LINK_GREETING && r.status != POP3_OK)
		fe_link_refused(link, pop3_reply_explanation(&r), "it is not the master, or has too many connections");
	else if (link->state == LINK_STARTTLS && r.status == POP3_OK)
		fe_link_start_tls(link);
	else if (link->state == LINK_GREETING || link->state == LINK_STARTTLS) /* STLS is tried once */
		(void)fe_link_log_in(link, link->state == LINK_GREETING, POP3_MECHANISMS);
	else if (link->state == LINK_AUTH)
		auth_answered(l, &r);
	else if (l->awaited_peers > 0)
		l->awaited_peers--;
	else
		maildrop_answered(l, &r);
}

/* Whatever it may still owe. */
static void set_asked(struct pop3_link *l, bool is_asked)
{
	if (l->is_asked != is_asked)
		fe_link_set_timeout(&l->base, is_asked ? FE_LINK_REPLY_MS : 0);
	l->is_asked = is_asked;
}

/* Returns how many bytes of IN were used, which is 0 if more are needed. */
static size_t read_answer(struct pop3_link *l, struct bytes in)
{
	const struct fe_pop3_relay *r = &l->session->relay;
	size_t end;

	if (l->session->auth.line.state != FPOP3_RELAY || (r->has_answer && r->answer.is_in_text))
		return fe_pop3_link_said(l->session, in);
	end = bytes_find(in, '\n');
	if (end == in.n && in.n <= POP3_ANSWER_LINE_MAX)
		return 0;
	if (end < in.n && cause_line_read(&l->base.report, bytes_sub(in, 0, end)))
		return end + 1;
	return fe_pop3_link_said(l->session, in);
}

static void pass(struct pop3_link *l)
{
	struct conn *client = l->session->auth.line.conn;
	struct bytes in;
	size_t used = 1;

	while (used > 0 && (in = conn_input(l->base.conn)).n > 0) {
		if (conn_is_full(client)) {
			l->is_paused = true;
			conn_pause(l->base.conn, true);
			return;
		}
		used = read_answer(l, in);
		if (l->base.is_ended)
			return;
		conn_consume(l->base.conn, used);
		set_asked(l, l->session->relay.has_answer);
	}
	if (conn_input_has_ended(l->base.conn))
		fe_link_fail(&l->base, NULL);
}

static bool pop3_read(struct fe_link *link)
{
	if (link->state != LINK_READY)
		return fe_link_read_line(link, LINE_MAX_BYTES, "a line without end", setup_line);
	pass(pop3_link_of(link));
	return false;
}

static void pop3_eof(struct fe_link *link)
{
	if (link->state == LINK_READY)
		pass(pop3_link_of(link));
	else
		fe_link_fail(link, "it closed the connection");
}

/* Input that the backend could not take was kept in the client's connection. */
static void pop3_drained(struct fe_link *link)
{
	struct conn *client = pop3_link_of(link)->session->auth.line.conn;

	conn_pause(client, false);
	conn_kick(client);
}

static void pop3_connected(struct fe_link *link)
{
	if (link->state == LINK_STARTTLS)
		(void)fe_link_log_in(link, false, POP3_MECHANISMS);
}

static const char *pop3_timed_out(const struct fe_link *link)
{
	if (pop3_link_of(link)->is_paused)
		return NULL;
	return link->is_former ? "it is not the master any more, or frozen, and says nothing" : "it is silent";
}

static void pop3_lost(struct fe_link *link, const char *why)
{
	fe_pop3_link_lost(pop3_link_of(link)->session, why);
}

static void pop3_link_fini(struct fe_link *link)
{
	free(pop3_link_of(link)->welcome);
}

static const struct fe_link_protocol pop3_protocol = {
	.size = sizeof(struct pop3_link),
	.service = SERVICE_POP3,
	.login_ms = FE_LINK_LOGIN_MS,
	.starttls = "STLS\r\n",
	.auth = "AUTH",
	.quote = "",
	.connected = pop3_connected,
	.read = pop3_read,
	.lost = pop3_lost,
	.fini = pop3_link_fini,
	.timed_out = pop3_timed_out,
	.defers_initial = pop3_defers_initial,
	.drained = pop3_drained,
	.eof = pop3_eof,
};

struct pop3_link *pop3_link_dial(struct fe_pop3 *s, const char *address)
{
	struct pop3_link *l = fe_link_dial(&pop3_protocol, s->base.shard, s->server, address, s->user);

	fe_link_use_ticket(&l->base, s->auth.line.login.ticket);
	l->session = s;
	return l;
}

bool pop3_link_write(struct pop3_link *l, struct bytes b)
{
	if (conn_pending(l->base.conn) >= CONN_OUTPUT_HIGH)
		return false;
	conn_write(l->base.conn, b);
	set_asked(l, true);
	return true;
}

void pop3_link_resume(struct pop3_link *l)
{
	if (!l->is_paused)
		return;
	l->is_paused = false;
	conn_pause(l->base.conn, false);
}

void pop3_link_eof(struct pop3_link *l)
{
	l->is_asked = false;
	fe_link_set_timeout(&l->base, LAST_WORDS_MS);
}
