/* dir_session.c - a connection to the mupdate server: banner, framing, authentication, STARTTLS.
 *
 * Path: banner; AUTHENTICATE (or STARTTLS, then the banner again); then each complete line goes to dir_command().
 * Malformed lines are answered BAD; ten in a row, a string over the limit, or no authentication within
 * mupdate_login_timeout_s, end the connection with BYE. Whoever has not authenticated gets little memory. */
#include "dir_session.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "dir_members.h"
#include "dir_registry.h"
#include "dir_rival.h"
#include "log.h"
#include "option_words.h"
#include "policy.h"
#include "pulse.h"
#include "registry_link.h"
#include "role.h"
#include "user_name.h"
#include "version.h"
#include "words.h"

#define FAILURES_MAX 10
#define INPUT_PAUSE_AT CONN_OUTPUT_HIGH
/* Longest line before authentication. */
#define BEFORE_LOGIN_MAX (32 * 1024)
/* A line whose end is not there is read again, to see if it has grown too long, whenever it has grown so much. */
#define LOOK_AGAIN 4096

struct dir_session *dir_session_find(struct directory *d, uint64_t id)
{
	return map_get_u64(&d->sessions, id);
}

void dir_answer(struct dir_session *s, struct bytes tag, const char *status, const char *text)
{
	struct buffer out = { 0 };

	s->unanswered_ms = 0;
	buffer_add(&out, tag.n > 0 ? tag : BYTES_LIT("*"));
	buffer_addf(&out, " %s", status);
	mupdate_add_text(&out, bytes_of(text));
	buffer_add_str(&out, "\r\n");
	conn_write_buffer(s->conn, &out);
}

void dir_answer_data(struct dir_session *s, struct bytes tag, struct bytes data)
{
	struct buffer out = { 0 };

	s->unanswered_ms = 0;
	buffer_add(&out, tag);
	buffer_add_str(&out, " OK");
	mupdate_add_string(&out, data);
	buffer_add_str(&out, "\r\n");
	conn_write_buffer(s->conn, &out);
}

static void send_banner(struct dir_session *s)
{
	struct buffer out = { 0 }, words = { 0 };
	struct bytes rest, word;
	char host[256] = "localhost";

	(void)gethostname(host, sizeof(host) - 1);
	login_mechanisms(&s->login, &words);
	rest = buffer_bytes(&words);
	buffer_add_str(&out, "* AUTH");
	while (words_next(&rest, &word))
		mupdate_add_text(&out, word);
	buffer_fini(&words);
	buffer_add_str(&out, "\r\n");
	if (s->dir->tls != NULL && !conn_is_tls(s->conn))
		buffer_add_str(&out, "* STARTTLS\r\n");
	buffer_add_str(&out, "* COMPRESS \"DEFLATE\"\r\n* PARTIAL-UPDATE\r\n* X-ROOST-RESUME\r\n");
	if (!s->dir->is_follower)
		buffer_add_str(&out, "* X-ROOST \"1\" \"2\" \"3\" \"4\" \"5\" \"6\" \"7\" \"8\" \"9\" \"10\"\r\n");
	buffer_add_str(&out, "* OK MUPDATE");
	mupdate_add_text(&out, bytes_of(host));
	buffer_addf(&out, " \"Roost\" \"%s\"", roost_version);
	mupdate_add_text(&out, bytes_of(s->dir->url));
	buffer_add_str(&out, "\r\n");
	conn_write_buffer(s->conn, &out);
}

static void end_with(struct dir_session *s, const char *text)
{
	dir_answer(s, BYTES_LIT("*"), "BYE", text);
	s->is_over = true;
	conn_close(s->conn);
}

static bool count_failure(struct dir_session *s)
{
	if (++s->failures >= FAILURES_MAX)
		end_with(s, "too many errors");
	return !s->is_over;
}

bool dir_bad(struct dir_session *s, struct bytes tag, const char *text)
{
	dir_answer(s, tag, "BAD", text);
	return count_failure(s);
}

void dir_logout(struct dir_session *s, struct bytes tag)
{
	/* RFC 3656 section 4.7. Cyrus's server says OK, and its clients take either. */
	dir_answer(s, tag, "BYE", "bye-bye");
	s->is_over = true;
	conn_close(s->conn);
}

/* Whether who has proved itself has any business here; what it is to us is noted. */
static bool may_enter(void *arg, struct fault *why)
{
	struct dir_session *s = arg;
	const struct config *cfg = s->dir->config;
	struct bytes authcid = bytes_of(s->identity.authcid), authzid = bytes_of(s->identity.user);
	struct bytes who = auth_may_act_as(cfg, authcid, authzid) ? authzid : authcid;
	const char *server;
	struct bytes member;

	s->is_admin = auth_is_admin(cfg, who);
	s->is_proxy = s->identity.is_proxy;
	s->is_restricted = auth_needs_tickets(cfg, authcid);
	if (!s->is_admin && dir_members_find(cfg, authcid, conn_peer(s->conn), &server, &member)) {
		s->server = must_strdup(server);
		s->member = bytes_to_str(member);
	} else if (!s->is_admin && user_name_is_listed(cfg, "servers", authcid)) {
		s->server = bytes_to_str(authcid);
	}
	if (s->server != NULL)
		conn_mark_daemon(s->conn);
	return s->is_admin || s->is_proxy || s->server != NULL ||
	       fault_set(why, FAULT_CLIENT, "it is none of servers, proxyservers and admins, and in no members- row");
}

static void logged_in(struct dir_session *s)
{
	s->account = s->identity.authcid;
	s->authzid = s->identity.user;
	s->identity = (struct identity){ 0 };
	dir_answer(s, bytes_of(s->auth_tag), "OK", "Authenticated");
	(void)atomic_fetch_add(&s->dir->logins, 1);
	log_event(LOG_DEBUG, "directory.session.authenticated", LOG_U64("conn", s->id), LOG_STR("account", s->account),
	          LOG_STR("as", s->authzid));
}

static void took(struct dir_session *s, enum login_result result)
{
	s->is_login_waiting = result == LOGIN_WAITS;
	s->is_authenticating = result == LOGIN_CONTINUE;
	if (result == LOGIN_WAITS)
		return;
	if (result == LOGIN_CONTINUE) {
		conn_write(s->conn, login_challenge(&s->login));
		conn_write(s->conn, BYTES_LIT("\r\n"));
		return;
	}
	if (result == LOGIN_OK) {
		logged_in(s);
	} else {
		dir_answer(s, bytes_of(s->auth_tag), "NO",
		           result == LOGIN_NEEDS_TLS     ? "it needs TLS first"
		           : result == LOGIN_UNKNOWN     ? "no such mechanism"
		           : result == LOGIN_UNAVAILABLE ? "too many attempts, try again later"
		                                         : "authentication failed");
		if (login_is_spent(&s->login))
			end_with(s, "too many failed logins");
		else if (result != LOGIN_NEEDS_TLS && result != LOGIN_UNKNOWN)
			(void)count_failure(s);
	}
	free(s->auth_tag);
	s->auth_tag = NULL;
}

static void login_done(void *arg, enum login_result result)
{
	struct dir_session *s = arg;

	if (s->is_over)
		return;
	took(s, result);
	dir_session_resume(s);
}

/* RFC 3656 section 4.1. */
static void authenticate(struct dir_session *s, const struct mupdate_line *line)
{
	if (line->count < 1 || line->count > 2 || line->has_atom) {
		(void)dir_bad(s, line->tag, line->count > 2 ? "Too many arguments" : "Missing arguments");
		return;
	}
	s->auth_tag = bytes_to_str(line->tag);
	took(s, login_start(&s->login, line->args[0], line->count == 2, line->count == 2 ? line->args[1] : BYTES_NONE));
}

static void send_go_ahead(struct dir_session *s, size_t at)
{
	if (s->go_ahead_at != at)
		conn_write(s->conn, BYTES_LIT("+ go ahead\r\n"));
	s->go_ahead_at = at;
}

/* TEXT announces a literal; its line's LF is at *END of the input. Base64 has no line's end in it: the line that
 * follows is the literal. False: it is not there yet. */
static bool take_auth_literal(struct dir_session *s, struct bytes in, struct bytes *text, size_t *end)
{
	struct bytes rest = bytes_from(in, *end + 1);
	size_t n = bytes_find(rest, '\n');

	if (rest.n == 0 && !bytes_ends(*text, BYTES_LIT("+}")))
		send_go_ahead(s, in.n);
	if (n == rest.n)
		return false;
	*text = bytes_trim(bytes_sub(rest, 0, n));
	*end += n + 1;
	return true;
}

/* A client's answer within AUTHENTICATE: a line of base64, bare or as a string. False: it is not complete. */
static bool take_auth_answer(struct dir_session *s)
{
	struct bytes in = conn_input(s->conn);
	size_t n = bytes_find(in, '\n');
	struct bytes text = bytes_trim(bytes_sub(in, 0, n));

	if (n == in.n)
		return false;
	if (text.n > 0 && text.p[0] == '{') {
		if (!take_auth_literal(s, in, &text, &n))
			return false;
	} else if (text.n >= 2 && text.p[0] == '"') {
		text = bytes_sub(text, 1, text.n - 2);
	}
	took(s, login_line(&s->login, text));
	s->go_ahead_at = 0;
	conn_consume(s->conn, n + 1);
	return true;
}

/* RFC 3656 section 4.10. */
static bool start_tls(struct dir_session *s, struct bytes tag)
{
	if (s->dir->tls == NULL)
		return dir_bad(s, tag, "STARTTLS is not to be had here");
	if (conn_is_tls(s->conn)) {
		dir_answer(s, tag, "NO", "TLS is active already");
		return count_failure(s);
	}
	dir_answer(s, tag, "OK", "Begin TLS negotiation now");
	s->starts_tls = true;
	return false;
}

static bool before_login(struct dir_session *s, const struct mupdate_line *line)
{
	bool is_bare = line->count == 0;

	if (bytes_equal_str(line->word, "AUTHENTICATE")) {
		authenticate(s, line);
	} else if (bytes_equal_str(line->word, "LOGOUT") && is_bare) {
		dir_logout(s, line->tag);
	} else if (bytes_equal_str(line->word, "STARTTLS") && is_bare) {
		return start_tls(s, line->tag);
	} else if (bytes_equal_str(line->word, "LOGOUT") || bytes_equal_str(line->word, "STARTTLS")) {
		return dir_bad(s, line->tag, "Too many arguments");
	} else {
		dir_answer(s, line->tag, "NO", "Please login first");
		return count_failure(s);
	}
	return !s->is_over;
}

/* Whether the session may take a command: not while a list is being sent or much output waits. */
static bool may_take(const struct dir_session *s)
{
	return !s->is_over && !s->is_login_waiting && !s->is_claiming && !s->is_awaiting_registry &&
	       s->list.kind == LIST_NONE && s->writes < DIR_WRITES_MAX && conn_pending(s->conn) < INPUT_PAUSE_AT;
}

/* Whether the input may be a whole line by now. Who sends byte by byte does not have it read again for each. */
static bool may_be_line(struct dir_session *s, struct bytes in)
{
	size_t seen = s->looked_at;

	if (seen > 0 && in.n - seen < LOOK_AGAIN && bytes_find(bytes_from(in, seen), '\n') == in.n - seen)
		return false;
	s->looked_at = in.n;
	return true;
}

static size_t max_string(const struct dir_session *s)
{
	const size_t max = (size_t)config_number(s->dir->config, "mupdate_max_string");

	return s->uses_registry && max < REGISTRY_MAX_STRING ? REGISTRY_MAX_STRING : max;
}

static bool take_line(struct dir_session *s)
{
	struct bytes in = conn_input(s->conn);
	struct mupdate_line line;
	struct fault why;
	size_t used;
	bool go_on = true;

	if (!may_be_line(s, in)) {
		conn_want(s->conn, in.n + 1);
		return false;
	}
	switch (mupdate_line_parse(in, max_string(s), &s->arena, &line, &used, &why)) {
	case MUPDATE_MORE:
		conn_want(s->conn, used);
		return false;
	case MUPDATE_GO_AHEAD:
		send_go_ahead(s, in.n);
		conn_want(s->conn, used);
		return false;
	case MUPDATE_LIMIT:
		end_with(s, why.what);
		return false;
	case MUPDATE_BAD:
		s->looked_at = 0;
		if (s->writes > 0)
			return false;
		go_on = dir_bad(s, line.tag, why.what);
		break;
	case MUPDATE_OK:
		s->looked_at = 0;
		if (s->account == NULL)
			go_on = before_login(s, &line);
		else
			go_on = s->dir->hooks->command(s, &line);
		if (!go_on && s->writes > 0 && s->list.kind == LIST_NONE)
			return false; /* it waits for the writes before it: the line stays */
		(void)atomic_fetch_add(&s->dir->commands, 1);
		break;
	}
	s->go_ahead_at = 0;
	conn_want(s->conn, 0);
	conn_consume(s->conn, used);
	if (s->starts_tls) {
		s->starts_tls = false;
		conn_start_tls_server(s->conn, s->dir->tls);
	}
	if (s->starts_compress) {
		s->starts_compress = false;
		conn_start_compress(s->conn);
	}
	return go_on;
}

static void ask_for_life(void *arg)
{
	struct dir_session *s = arg;

	conn_write(s->conn, BYTES_LIT("* XALIVE\r\n"));
}

static void is_silent(void *arg)
{
	struct dir_session *s = arg;

	log_event(LOG_WARNING, "directory.session.silent", LOG_U64("conn", s->id),
	          LOG_STR("name", s->front != NULL ? s->front : s->member), LOG_STR("peer", conn_peer(s->conn)));
	conn_abort(s->conn);
}

void dir_session_watch(struct dir_session *s, struct bytes options)
{
	if (s->pulse != NULL || option_words_find(options, "instance").n == 0)
		return;
	s->pulse = pulse_new(s->dir->loop, conn_daemon_patience(), ask_for_life, is_silent, s);
	pulse_cover(s->pulse, s->conn);
	pulse_defer_to_peer(s->pulse);
}

/* Input postpones the pulse's question. While the answers wait for the disk, that question is all that shows the
 * daemon that this server is alive, so it is then sent here. */
static void note_sign_of_life(struct dir_session *s)
{
	const uint64_t now_ms = loop_now_ms(s->dir->loop);
	const bool owes_answer = s->is_awaiting_registry || s->writes > 0 || s->noop_tag != NULL;

	pulse_heard(s->pulse);
	if (s->unanswered_ms == 0 || !owes_answer) {
		s->unanswered_ms = now_ms;
	} else if (now_ms >= s->unanswered_ms + conn_daemon_patience() / 10) {
		s->unanswered_ms = now_ms;
		ask_for_life(s);
	}
}

static void on_input(struct conn *c, void *arg)
{
	struct dir_session *s = arg;

	if (conn_input(c).n > s->left) {
		s->registry_asked_ms = 0;
		if (s->pulse != NULL)
			note_sign_of_life(s);
		dir_rival_heard(s);
	}
	while (may_take(s) && conn_input(s->conn).n > 0) {
		bool go_on = s->is_authenticating ? take_auth_answer(s) : take_line(s);

		arena_fini(&s->arena);
		if (!go_on)
			break;
	}
	if (s->account == NULL && !s->is_over && !s->is_login_waiting && conn_input(s->conn).n > BEFORE_LOGIN_MAX)
		end_with(s, "a line is too long");
	s->left = conn_input(c).n;
}

void dir_session_resume(struct dir_session *s)
{
	if (s->noop_tag != NULL && s->list.kind == LIST_NONE) {
		dir_answer(s, bytes_of(s->noop_tag), "OK", "Noop done");
		free(s->noop_tag);
		s->noop_tag = NULL;
	}
	conn_kick(s->conn);
}

static void on_eof(struct conn *c, void *arg)
{
	struct dir_session *s = arg;

	on_input(c, s); /* commands may have waited for output that has left since */
	if (s->writes == 0 && may_take(s))
		conn_close(c); /* what is left is no whole line and will not become one */
}

static void on_drained(struct conn *c, void *arg)
{
	struct dir_session *s = arg;

	(void)c;
	if (s->list.kind != LIST_NONE)
		dir_list_go_on(s);
	else
		dir_session_resume(s);
}

static void on_secured(struct conn *c, void *arg)
{
	(void)c;
	send_banner(arg);
}

static void login_late(void *arg)
{
	end_with(arg, "no login in time (mupdate_login_timeout_s)");
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct dir_session *s = arg;

	(void)c;
	if (why != NULL)
		log_event(why->kind == FAULT_CLIENT ? LOG_INFO : LOG_DEBUG, "directory.session.lost",
		          LOG_U64("conn", s->id), LOG_FAULT(why));
	pulse_free(&s->pulse);
	timer_free(&s->resume.wait);
	free(s->noop_tag);
	dir_left(s);
	(void)map_take_u64(&s->dir->sessions, s->id);
	dir_rival_left(s);
	dir_registry_left(s);
	(void)atomic_fetch_sub(&s->dir->session_count, 1);
	if (s->is_streaming)
		(void)atomic_fetch_sub(&s->dir->follower_count, 1);
	list_remove(&s->follower);
	list_remove(&s->watcher);
	login_fini(&s->login);
	identity_fini(&s->identity);
	arena_fini(&s->arena);
	buffer_fini(&s->list.at);
	buffer_fini(&s->list.prefix);
	buffer_fini(&s->list.held);
	for (size_t i = 0; i < s->list.filter_count; i++)
		free(s->list.filters[i]);
	free(s->account);
	free(s->authzid);
	free(s->auth_tag);
	free(s->server);
	free(s->member);
	free(s->front);
	free(s->list.tag);
	free(s);
}

void dir_sessions_end(struct directory *d, const char *text)
{
	MAP_EACH (entry, &d->sessions)
		end_with(entry.value, text);
}

static const struct conn_events events = {
	.on_ready = on_secured,
	.on_input = on_input,
	.on_drained = on_drained,
	.on_eof = on_eof,
	.on_closed = on_closed,
};

static void greet_if_ready(struct dir_session *s)
{
	const struct readiness now = role_readiness(s->dir->role);
	char *text;

	if (readiness_allows(&now, GATE_CLIENTS)) {
		send_banner(s);
		return;
	}
	text = must_printf("%s; try another mupdate server", readiness_problem(&now, GATE_CLIENTS));
	end_with(s, text);
	free(text);
}

void dir_session_accept(struct conn *c, void *arg)
{
	struct directory *d = arg;
	static const struct login_class logins = { .protocol = "mupdate",
		                                   .done = login_done,
		                                   .timeout_key = "mupdate_login_timeout_s",
		                                   .timed_out = login_late,
		                                   .may = may_enter,
		                                   .takes_any_authzid = true,
		                                   .daemons = LOGIN_DAEMONS_ARE_ALL };
	struct dir_session *s = must_calloc(1, sizeof(*s));

	s->dir = d;
	s->conn = c;
	login_init(&s->login, &logins, d->login_service, c, &s->identity, s);
	s->id = conn_id(c);
	list_init(&s->follower);
	list_init(&s->watcher);
	(void)map_put_u64(&d->sessions, s->id, s);
	(void)atomic_fetch_add(&d->session_count, 1);
	conn_set_events(c, &events, s);
	if (d->is_stopping)
		conn_abort(c);
	else
		greet_if_ready(s);
}
