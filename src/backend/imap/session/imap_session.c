/* imap_session.c - one IMAP connection from the greeting to the end.
 *
 * Happy path: greeting, commands one by one: framed (session_input.c), parsed, handed to their handler, and when it is
 * done the news of the selected mailbox and the tagged answer (session_command.c). See imap_session.h for what a
 * handler may wait for.
 *
 * What can go wrong: not the master: BYE [UNAVAILABLE] instead of the greeting; the mastership is lost: the same to
 * every session once the command that waits for a commit is answered (to a frontend that command says NO [XNOTMASTER]
 * where it certainly did nothing); a malformed command: BAD, ten in a row: BYE; over a limit: BAD or NO [LIMIT], and
 * what belongs to the command is read and thrown away; silence: BYE after imap_{login,idle,stall}_timeout_s. */
#include "imap_session.h"

#include <assert.h>
#include <stdlib.h>

#include "alloc.h"
#include "domain.h"
#include "log.h"
#include "login_admins.h"
#include "managesieve_front.h"
#include "move_source.h"
#include "notify.h"
#include "policy.h"
#include "position_gate.h"
#include "receiver.h"
#include "scripts.h"
#include "selected.h"
#include "session_private.h"
#include "words.h"

#define LENT_PIECE 65536 /* pieces of this size are handed to the connection without a copy */

void session_enter(struct session *s, enum session_state state)
{
	static const unsigned edges[] = {
		[SESSION_NOT_AUTHED] = 1u << SESSION_AUTHED | 1u << SESSION_ENDING,
		[SESSION_AUTHED] = 1u << SESSION_NOT_AUTHED | 1u << SESSION_SELECTED | 1u << SESSION_AUTHED |
		                   1u << SESSION_ENDING,
		[SESSION_SELECTED] = 1u << SESSION_AUTHED | 1u << SESSION_ENDING,
		[SESSION_ENDING] = 0,
	};

	assert(edges[s->state] & 1u << state);
	if (s->state == SESSION_SELECTED) {
		client_watch(&s->client, 0);
		selected_free(&s->selected);
	}
	s->state = state;
	s->client.is_closing = state == SESSION_ENDING;
	assert((state == SESSION_SELECTED) == (s->selected != NULL));
}

void session_write(struct session *s, struct bytes b)
{
	if (s->collects_news)
		buffer_add(&s->news, b);
	else if (s->client.conn != NULL && b.n > 0 && !s->is_in_response)
		conn_write(s->client.conn, b);
}

void session_send(struct session *s, struct buffer *responses)
{
	session_write(s, buffer_bytes(responses));
	buffer_fini(responses);
}

void session_send_line(struct session *s, struct buffer *line)
{
	buffer_add_str(line, "\r\n");
	session_send(s, line);
}

void session_write_piece(struct session *s, struct buffer *piece, bool ends_in_response)
{
	s->is_in_response = false;
	if (piece->n >= LENT_PIECE && s->client.conn != NULL && !s->collects_news) {
		conn_write_lent(s->client.conn, buffer_bytes(piece), free, piece->p);
		*piece = (struct buffer){ 0 };
	} else {
		session_write(s, buffer_bytes(piece));
		buffer_clear(piece);
	}
	s->is_in_response = ends_in_response;
}

void session_write_str(struct session *s, const char *text)
{
	session_write(s, bytes_of(text));
}

size_t session_pending(const struct session *s)
{
	return s->client.conn == NULL ? 0 : conn_pending(s->client.conn) + s->news.n;
}

bool session_is_full(const struct session *s)
{
	return s->client.conn != NULL && (conn_is_full(s->client.conn) || session_pending(s) > CONN_OUTPUT_HIGH);
}

void session_bye(struct session *s, const char *text)
{
	if (s->state == SESSION_ENDING || s->client.conn == NULL)
		return;
	ticket_give_up(s);
	session_write_str(s, "* BYE ");
	session_write_str(s, text);
	session_write_str(s, "\r\n");
	conn_close(s->client.conn);
	if (s->state == SESSION_SELECTED) {
		/* The watch may be calling us: it and the box go with the session. */
		s->state = SESSION_ENDING;
		s->client.is_closing = true;
		return;
	}
	session_enter(s, SESSION_ENDING);
}

void session_say_notice(struct session *s)
{
	session_bye(s, s->client.notice == NOTICE_STOPPING ? "[UNAVAILABLE] shutting down"
	               : s->client.notice == NOTICE_USER ? "this user was renamed or deleted, or the login was revoked"
	               : s->client.notice == NOTICE_BEHIND ? "[UNAVAILABLE] " POSITION_BEHIND_TEXT
	                                                   : "[UNAVAILABLE] this member is not the master");
}

static void write_mechanisms(const struct session *s, struct buffer *to)
{
	struct buffer words = { 0 };
	struct bytes rest, word;

	login_mechanisms(&s->login, &words);
	rest = buffer_bytes(&words);
	while (words_next(&rest, &word)) {
		buffer_add_str(to, " AUTH=");
		buffer_add(to, word);
	}
	buffer_fini(&words);
}

static void add_event_script_capability(const struct session *s, struct buffer *to)
{
	const struct backend *b = s->backend;

	if (!sieve_extensions_have(scripts_config(b)->extensions, "imapsieve"))
		return;
	if (store_set_level(b->stores) >= STORE_LEVEL_EVENTS)
		managesieve_add_imap_capability(to, b->cfg, s->client.conn);
	else if (s->identity.is_proxy && config_string(b->cfg, "sieve_listen") != NULL)
		buffer_add_str(to, " XUPGRADING");
}

void session_capabilities(struct session *s, struct buffer *to)
{
	const struct backend *b = s->backend;
	struct bytes directory;

	buffer_add_str(to, "IMAP4rev1 IMAP4rev2 LITERAL+ SASL-IR ID ENABLE IDLE NAMESPACE");
	if (s->state == SESSION_NOT_AUTHED) {
		buffer_add_str(to, " " IMAP_CAPABILITIES_EARLY " " POSITION_CAPABILITY);
		if (b->tls != NULL && !conn_is_tls(s->client.conn))
			buffer_add_str(to, " STARTTLS");
		write_mechanisms(s, to);
		if (!login_takes_passwords(&s->login))
			buffer_add_str(to, " LOGINDISABLED");
	} else {
		buffer_addf(to, " " IMAP_CAPABILITIES " APPENDLIMIT=%llu", (unsigned long long)b->limits->max_message);
		add_event_script_capability(s, to);
		if (imap_is_like_cyrus(b->cfg, s->features))
			buffer_add_str(to, " XLIST");
		if (s->identity.is_proxy)
			buffer_add_str(to,
			               " XCAUSE XCYRUSIDS XOWNERSEEN XRESUME XPEER XRETRACT XJMAP XUSERNAMES XFOLLOW");
		if (session_may_replicate(s))
			buffer_add_str(to, " X-REPLICATION X-SIEVE-MAILBOX");
		if (b->limits->message_limit > 0)
			buffer_addf(to, " MESSAGELIMIT=%zu", b->limits->message_limit);
		if (s->identity.is_proxy && store_set_level(b->stores) >= STORE_LEVEL_OPERATIONS)
			buffer_add_str(to, " XOPERATION");
	}
	(void)config_word(b->cfg, "mupdate_server", 0, &directory);
	buffer_addf(to, " MUPDATE=mupdate://%.*s/", BYTES_FMT(directory));
}

static bool is_by_operator(const struct config *cfg, const struct identity *id)
{
	return id->is_admin || (!id->is_proxy && auth_is_admin(cfg, bytes_of(id->authcid)));
}

void session_logged_in(struct session *s)
{
	struct backend *b = s->backend;

	atomic_fetch_add(&b->counters.logins, 1);
	s->user = mail_user_of(&b->mail, &s->client, bytes_of(s->identity.user), s->identity.is_admin);
	s->user.is_operator = is_by_operator(b->cfg, &s->identity);
	domain_allow_admin(&s->user.names, login_may_act_as);
	s->user.names.is_domain_admin &= !s->identity.lacks_role;
	/* A frontend routes commands by their names, so its own key decides, and it sends ENABLE XUSERNAMES. */
	if (!s->identity.is_proxy && config_switch(b->cfg, "domain_admins_keep_names"))
		names_keep_user_names(&s->user.names);
	session_enter(s, SESSION_AUTHED);
	/* Another daemon that acts for itself moves many users' mail, so no user's share limits it. */
	conn_set_user(s->client.conn, s->identity.is_proxy && session_may_replicate(s) ? NULL : s->identity.user);
	conn_set_timeout(s->client.conn, config_number(b->cfg, "imap_idle_timeout_s") * 1000);
	log_event(LOG_DEBUG, "imap.login.accepted", LOG_U64("conn", s->client.id), LOG_STR("user", s->identity.user),
	          LOG_STR("authcid", s->identity.authcid), LOG_STR("peer", conn_peer(s->client.conn)));
}

void session_tell_modseq(struct session *s)
{
	const struct selected *selected = s->selected;
	struct buffer line = { 0 };

	buffer_addf(&line, "* OK [HIGHESTMODSEQ %llu] highest\r\n",
	            (unsigned long long)(selected->gone_count > 0 ? selected->before_gone : selected->modseq));
	session_send(s, &line);
}

void session_enable(struct session *s, unsigned features)
{
	if ((features & ~s->features & IMAP_F_CONDSTORE) != 0 && s->state == SESSION_SELECTED)
		session_tell_modseq(s);
	s->features |= features;
	s->user.uses_owner_seen = (s->features & IMAP_F_OWNER_SEEN) != 0;
	s->user.names.is_utf8 = (s->features & (IMAP_F_REV2 | IMAP_F_UTF8)) != 0;
	if ((features & IMAP_F_USER_NAMES) != 0)
		names_keep_user_names(&s->user.names);
}

void session_logged_out(struct session *s)
{
	uint64_t login_ms = config_number(s->backend->cfg, "imap_login_timeout_s") * 1000;

	if (s->state == SESSION_SELECTED)
		session_enter(s, SESSION_AUTHED);
	session_enter(s, SESSION_NOT_AUTHED);
	notify_free(&s->notify);
	session_end_jmap_watches(s);
	s->features = 0;
	client_set_peer(&s->client, BYTES_NONE);
	s->user.names = (struct names){ 0 };
	s->client.suspect.user = BYTES_NONE;
	identity_fini(&s->identity);
	login_logged_out(&s->login);
	conn_set_user(s->client.conn, CONN_NO_LOGIN);
	conn_set_timeout(s->client.conn, login_ms);
}

static void on_input(struct conn *c, void *arg)
{
	struct session *s = arg;

	(void)c;
	shard_take_changes(s->client.shard);
	session_run(s);
}

/* Reading ahead finds the end of the input while APPENDs still wait for their answers. */
static void on_imap_eof(struct conn *c, void *arg)
{
	struct session *s = arg;

	if (s->cmd == NULL || s->cmd->c.verb != IMAP_APPEND)
		conn_close(c);
}

static void on_drained(struct conn *c, void *arg)
{
	struct session *s = arg;

	(void)c;
	if (s->cmd != NULL && s->cmd->step == CMD_WANT_OUTPUT && s->state != SESSION_ENDING)
		session_continue(s);
	else
		session_tell_news(s);
	session_run(s);
}

/* Cyrus looks for these words, in this order, to choose the index that it sends (docs/reference/cyrus.md). */
#define GREETING_FOR_CYRUS "a server ready for mailboxes of Cyrus IMAP 3.12.x, Cyrus IMAP 2.5.x and v2.3.10"

static void greet(struct session *s)
{
	struct buffer line = { 0 };

	if (s->is_ready)
		return;
	s->is_ready = true;
	if (!backend_may_serve(s->backend)) {
		session_bye(s, "[UNAVAILABLE] this member is not the master");
		return;
	}
	buffer_add_str(&line, "* OK [CAPABILITY ");
	session_capabilities(s, &line);
	buffer_addf(&line, "] %s Roost ready (" GREETING_FOR_CYRUS ")\r\n", s->backend->server);
	session_send(s, &line);
}

static void on_ready(struct conn *c, void *arg)
{
	(void)c;
	session_run(arg);
}

/* The command that a leaving session waits for has not ended. */
static void on_imap_deadline(struct conn *c, void *arg)
{
	struct session *s = arg;

	if (s->cmd == NULL || s->cmd->step != CMD_WANT_COMMIT) {
		session_say_notice(s);
		return;
	}
	session_write_str(s,
	                  "* BYE [UNAVAILABLE] not the master any more; whether the command was done is not known\r\n");
	conn_close(c);
}

static void on_timeout(struct conn *c, void *arg)
{
	struct session *s = arg;

	if (s->cmd != NULL &&
	    (s->cmd->step == CMD_WANT_COMMIT || s->cmd->step == CMD_WANT_BODY)) { /* it is we who are slow */
		conn_set_timeout(c, config_number(s->backend->cfg, s->state == SESSION_NOT_AUTHED
		                                                           ? "imap_login_timeout_s"
		                                                           : "imap_idle_timeout_s") *
		                            1000);
		return;
	}
	session_bye(s, s->state == SESSION_NOT_AUTHED ? "it took too long to log in" : "autologout for silence");
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct session *s = arg;

	(void)c;
	if (why != NULL)
		log_event(LOG_DEBUG, "imap.session.broken", LOG_U64("conn", s->client.id), LOG_FAULT(why));
	prefetcher_cancel(&s->prefetcher);
	notify_free(&s->notify);
	session_end_jmap_watches(s);
	receiver_free(&s->receiver);
	move_source_left(s->backend->move_source, s->client.id);
	client_fini(&s->client);
	imap_input_fini(&s->input);
	buffer_fini(&s->news);
	while (s->cmd != NULL || session_take_ahead(s))
		session_free_command(s);
	timer_free(&s->progress);
	selected_free(&s->selected);
	login_fini(&s->login);
	identity_fini(&s->identity);
	free(s);
}

static bool imap_is_in_reply(const struct client *c)
{
	return ((const struct session *)c)->is_in_response;
}

static bool imap_is_busy(const struct client *c)
{
	const struct session *s = (const struct session *)c;

	if (s->state == SESSION_NOT_AUTHED || s->state == SESSION_ENDING)
		return false;
	return s->cmd != NULL ? s->cmd->c.verb != IMAP_IDLE : conn_input(c->conn).n > 0;
}

static void notice(struct client *c, enum notice why)
{
	struct session *s = (struct session *)c;

	s->client.notice = why;
	/* A login is not waited for: a refusal may be held back for long. */
	if (s->cmd != NULL && s->cmd->step == CMD_WANT_COMMIT && s->state != SESSION_NOT_AUTHED)
		client_leave_after_command(c);
	else
		session_say_notice(s);
}

static const char *user(const struct client *c)
{
	const struct session *s = (const struct session *)c;

	return s->state == SESSION_NOT_AUTHED || s->identity.is_admin ? NULL : s->identity.user;
}

static void describe_imap(const struct client *c, struct intent_origin *o)
{
	const struct session *s = (const struct session *)c;

	if (s->identity.user != NULL)
		o->user = bytes_of(s->identity.user);
	if (s->identity.authcid != NULL && !s->identity.is_proxy)
		o->authcid = bytes_of(s->identity.authcid);
	if (s->cmd != NULL && s->cmd->c.row != NULL) {
		o->via = bytes_of(s->cmd->c.row->name);
		o->began_ns = s->cmd->started_ns;
	}
}

static void committed(struct client *c, const struct submission *sub)
{
	notify_committed((struct session *)c, sub);
}

static void changed(struct client *c, uint32_t what)
{
	struct session *s = (struct session *)c;

	if (s->state == SESSION_SELECTED && (what & (STORE_CHANGE_ACL | STORE_CHANGE_NAME)) != 0)
		s->selected->has_new_rights = true;
	if (!session_is_full(s)) /* else on_drained() does it */
		session_tell_news(s);
}

static void login_timed_out(void *arg)
{
	session_bye(arg, "it took too long to log in (imap_login_timeout_s)");
}

void imap_session_accept(struct conn *conn, void *arg)
{
	static const struct conn_events events = {
		.on_ready = on_ready,
		.on_input = on_input,
		.on_eof = on_imap_eof,
		.on_drained = on_drained,
		.on_timeout = on_timeout,
		.on_deadline = on_imap_deadline,
		.on_closed = on_closed,
	};
	static const struct client_class class = {
		.notice = notice,
		.is_busy = imap_is_busy,
		.is_in_reply = imap_is_in_reply,
		.changed = changed,
		.committed = committed,
		.user = user,
		.describe = describe_imap,
		.crash_reply = "* BYE [UNAVAILABLE] XCRASH the server has failed during this command\r\n"
	};
	static const struct login_class logins = { .protocol = "imap",
		                                   .done = session_login_done,
		                                   .timeout_key = "imap_login_timeout_s",
		                                   .timed_out = login_timed_out,
		                                   .must_wait = session_prefetch_login,
		                                   .takes_tokens = true,
		                                   .has_mailboxes = true,
		                                   .daemons = LOGIN_DAEMONS_ARE_PROXIES };
	struct backend *b = arg;
	struct session *s = must_calloc(1, sizeof(*s));
	uint64_t login_ms = config_number(b->cfg, "imap_login_timeout_s") * 1000;

	s->client.class = &class;
	conn_set_events(conn, &events, s);
	s->prefetcher = (struct prefetcher){ .client = &s->client, .done = session_read_ended, .arg = s };
	session_input_init(s, b, conn);
	login_init(&s->login, &logins, b->login_service, conn, &s->identity, s);
	login_on_revoked(&s->login, client_revoke, &s->client);
	s->backend = b;
	if (!client_enter(&s->client, b, conn)) {
		s->client.notice = NOTICE_STOPPING;
		session_say_notice(s);
		return;
	}
	conn_set_timeout(conn, login_ms);
	greet(s);
}
