/* fe_imap_link.c - a session's connection to a backend: dial, login for the user, then segments. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_imap.h"
#include "fe_imap_link.h"
#include "fe_imap_notify.h"
#include "fe_imap_operation.h"
#include "peer_link.h"
#include "words.h"

#define DIAL_MS 3000
#define SETUP_MS 10000            /* without a word before the client is logged in */
#define SEGMENT_MAX (1024 * 1024) /* of what is not passed on as it comes */
#define PIECE (64 * 1024)
#define AGAIN_MAX 100 /* of a loop's sessions that lost their server together log in at its next master at once */

static void logged_in_or_not(struct imap_link *l)
{
	if (l->is_again)
		l->session->base.shard->dialled_again--;
	l->is_again = false;
}

/* The session has it no more. */
static struct fe_imap *leave_session(struct imap_link *l)
{
	struct fe_imap *s = l->session;

	logged_in_or_not(l);
	l->state = LINK_ENDED;
	l->session = NULL;
	list_remove(&l->in_session);
	return s;
}

static void lost(struct imap_link *l, const char *why)
{
	struct fe_imap *s;

	if (l->state == LINK_ENDED)
		return;
	s = leave_session(l);
	conn_abort(l->conn);
	fe_imap_link_lost(s, l, why);
}

void imap_link_drop(struct imap_link *l)
{
	bool is_ready = l->state == LINK_READY;

	if (l->state == LINK_ENDED)
		return;
	fe_imap_link_dropped(leave_session(l), l);
	if (is_ready)
		conn_write(l->conn, BYTES_LIT("FQ LOGOUT\r\n"));
	conn_close(l->conn);
}

static void send_more(struct imap_link *l)
{
	struct buffer out = { 0 };

	l->unsent_at = imap_framer_add_minus(&out, buffer_bytes(&l->unsent), l->unsent_at);
	conn_write(l->conn, buffer_bytes(&out));
	buffer_fini(&out);
	if (l->unsent_at == l->unsent.n)
		buffer_fini(&l->unsent);
}

void imap_link_command(struct imap_link *l, struct bytes command)
{
	if (l->has_literal_plus) {
		conn_write(l->conn, command);
		return;
	}
	buffer_clear(&l->unsent);
	buffer_add(&l->unsent, command);
	l->unsent_at = 0;
	send_more(l);
}

/* Whether SEG is the "+" that the rest of a command waits for. Where the command is answered instead nobody wants the
 * rest. */
static bool is_asked_for_more(struct imap_link *l, struct bytes seg)
{
	struct bytes command = buffer_bytes(&l->unsent);

	if (command.n == 0)
		return false;
	if (bytes_starts(seg, BYTES_LIT("+"))) {
		send_more(l);
		return true;
	}
	if (bytes_starts(seg, bytes_sub(command, 0, bytes_find(command, ' ') + 1)))
		buffer_fini(&l->unsent);
	return false;
}

void imap_link_unselect(struct imap_link *l)
{
	l->is_swallowing = true;
	l->has_news = false;
	conn_write(l->conn, BYTES_LIT("FU UNSELECT\r\n"));
}

void imap_link_enable(struct imap_link *l)
{
	const struct fe_imap *s = l->session;
	bool is_own_login = loop_now_ms(s->base.shard->loop) < s->auth.own_until_ms;
	unsigned of_frontends = (l->can_resume ? IMAP_F_RESUME | (is_own_login ? IMAP_F_LOGIN : 0) : 0);
	unsigned missing = (s->features | of_frontends) & ~l->features;
	struct buffer out = { 0 };

	if (missing == 0) {
		fe_notify_link(l);
		return;
	}
	l->features |= missing;
	l->is_enabling = true;
	buffer_add_str(&out, "FE ENABLE");
	imap_write_features(&out, missing);
	buffer_add_str(&out, "\r\n");
	conn_write(l->conn, buffer_bytes(&out));
	buffer_fini(&out);
	fe_notify_link(l);
}

/* News of others than the selected mailbox (RFC 5465). */
static bool is_of_others(struct bytes seg)
{
	return bytes_starts_nocase(seg, BYTES_LIT("* STATUS ")) || bytes_starts_nocase(seg, BYTES_LIT("* LIST ")) ||
	       bytes_starts_nocase(seg, BYTES_LIT("* METADATA "));
}

/* Whether SEG is the answer to that; what the selected mailbox has to say meanwhile is not. */
static bool is_of_enable(struct imap_link *l, struct bytes seg)
{
	if (!l->is_enabling)
		return false;
	if (bytes_starts(seg, BYTES_LIT("FE "))) {
		l->is_enabling = false;
		return true;
	}
	return bytes_starts_nocase(seg, BYTES_LIT("* ENABLED"));
}

/* No time limit for a master, which may work for long. */
static void set_patience(struct imap_link *l)
{
	struct locations *locations = fe_imap_frontend(l->session)->locations;

	if (locations_is_gone(locations, l->server, SERVICE_IMAP, l->address))
		conn_set_timeout(l->conn,
		                 fe_imap_may_repeat(l->session) ? FRONTEND_FORMER_MS : FRONTEND_FORMER_OWES_MS);
	else if (l->state == LINK_READY)
		conn_set_timeout(l->conn, 0);
}

void imap_link_master_changed(struct fe_session *base, const char *server)
{
	struct fe_imap *s = LIST_OBJECT(base, struct fe_imap, base);

	LIST_EACH(m, &s->links)
	{
		struct imap_link *l = LIST_OBJECT(m, struct imap_link, in_session);

		if (strcasecmp(l->server, server) == 0)
			set_patience(l);
	}
}

/* For the backend's log. It has no answer. */
static void tell_peer(struct imap_link *l)
{
	struct buffer out = { 0 };

	buffer_addf(&out, "FP XPEER \"%s\"\r\n", conn_peer(l->session->conn));
	conn_write(l->conn, buffer_bytes(&out));
	buffer_fini(&out);
}

static void login_stepped(struct imap_link *l, enum imap_login_result result, const char *why)
{
	struct frontend *fe;

	switch (result) {
	case IMAP_LOGIN_MORE:
		break;
	case IMAP_LOGIN_FAILED:
		lost(l, why);
		break;
	case IMAP_LOGIN_DONE:
		fe = fe_imap_frontend(l->session);
		capabilities_learn(fe->capabilities, l->server, l->address, buffer_bytes(&l->login.capabilities));
		l->has_literal_plus = words_have(buffer_bytes(&l->login.capabilities), BYTES_LIT("LITERAL+"));
		l->does_once = words_have(buffer_bytes(&l->login.capabilities), BYTES_LIT("XOPERATION"));
		l->takes_cyrus_ids = words_have(buffer_bytes(&l->login.capabilities), BYTES_LIT("XCYRUSIDS"));
		l->takes_cause = words_have(buffer_bytes(&l->login.capabilities), BYTES_LIT("XCAUSE"));
		l->can_retract = words_have(buffer_bytes(&l->login.capabilities), BYTES_LIT("XRETRACT"));
		l->can_resume = words_have(buffer_bytes(&l->login.capabilities), BYTES_LIT("XRESUME"));
		if (words_have(buffer_bytes(&l->login.capabilities), BYTES_LIT("XPEER")))
			tell_peer(l);
		imap_login_fini(&l->login);
		logged_in_or_not(l);
		l->state = LINK_READY;
		set_patience(l);
		fe_imap_link_ready(l->session, l);
		break;
	}
}

static void pass_segment(struct imap_link *l, struct bytes seg, bool is_first)
{
	const bool has_literal = l->reader.is_in_response;

	if (is_first && is_asked_for_more(l, seg))
		return;
	if (is_first && (is_of_enable(l, seg) || fe_notify_is_answer(l, seg)))
		return;
	if (l->is_swallowing && !(is_first && !has_literal && is_of_others(seg))) {
		if (is_first && bytes_starts(seg, BYTES_LIT("FU ")))
			l->is_swallowing = false;
		return;
	}
	if (!is_first && l->has_news) {
		fe_resume_pass_news(l);
		return;
	}
	if (is_first && (fe_resume_is_ticket(l, seg, has_literal) || fe_resume_is_answer(l, seg)))
		return;
	fe_imap_link_segment(l->session, l, seg, is_first, has_literal);
}

static void pass_literal(struct imap_link *l, struct bytes piece)
{
	if (l->has_news)
		buffer_add(&l->collect, piece);
	else if (!l->is_swallowing)
		fe_imap_link_literal(l->session, l, piece);
}

/* The line is consumed first, because a TLS handshake may discard the connection's input. */
static void read_login_line(struct imap_link *l, struct bytes line)
{
	struct buffer copy = { 0 };
	enum imap_login_result result;
	const char *why = NULL;

	buffer_add(&copy, line);
	conn_consume(l->conn, line.n);
	result = imap_login_line(&l->login, l->conn, buffer_bytes(&copy), &why);
	login_stepped(l, result, why);
	buffer_fini(&copy);
}

/* False: no more can be taken now. */
static bool read_response(struct imap_link *l)
{
	struct bytes in = conn_input(l->conn);
	struct imap_piece piece;
	bool may_split;

	if (l->state == LINK_ENDED || in.n == 0)
		return false;
	/* The client reads slowly: so does the proxy. */
	if (conn_is_full(l->session->conn)) {
		conn_pause(l->conn, true);
		return false;
	}
	/* Another one is in the midst of a response that goes to the client as it comes. */
	if (fe_imap_is_held(l->session, l)) {
		l->session->output.is_awaited = true;
		conn_pause(l->conn, true);
		return false;
	}
	/* A long line, such as the structure of a message with ten thousand parts, is passed on before its end. */
	may_split = in.n > PIECE && l->state == LINK_READY && !fe_operation_uses(l->session, l);
	if (!imap_reader_next(&l->reader, in, may_split ? PIECE : SIZE_MAX, &piece)) {
		if (in.n > SEGMENT_MAX)
			lost(l, "a line without end");
		else
			conn_want(l->conn, in.n + 1);
		return false;
	}
	conn_want(l->conn, 0);
	if (l->state != LINK_READY) {
		l->reader = (struct imap_reader){ 0 }; /* the responses of a login have no literals */
		read_login_line(l, piece.data);
		return l->state != LINK_ENDED;
	}
	if (piece.is_literal)
		pass_literal(l, piece.data);
	else
		pass_segment(l, piece.data, piece.is_first);
	if (l->state == LINK_ENDED)
		return false;
	if (!l->reader.is_in_response && l->collect.cap > PIECE)
		buffer_fini(&l->collect); /* an idle link does not keep a message's memory */
	conn_consume(l->conn, piece.data.n);
	return true;
}

static void on_input(struct conn *c, void *arg)
{
	(void)c;
	while (read_response(arg))
		;
}

static void on_ready(struct conn *c, void *arg)
{
	struct imap_link *l = arg;
	enum imap_login_result result;
	const char *why = NULL;

	conn_set_timeout(c, SETUP_MS);
	if (l->state == LINK_ENDED)
		return;
	set_patience(l);
	result = imap_login_ready(&l->login, c, &why);
	login_stepped(l, result, why);
}

static void on_timeout(struct conn *c, void *arg)
{
	struct imap_link *l = arg;
	const struct fe_imap *s = l->session;

	(void)c;
	/* It may not speak: the client has much to read yet, or another server's response goes first. */
	if (s != NULL && l->state == LINK_READY &&
	    (conn_pending(s->conn) > CONN_OUTPUT_LOW || conn_is_full(s->conn) || fe_imap_is_held(s, l)))
		return;
	lost(l,
	     l->state == LINK_READY ? "it is not the master any more, or frozen, and says nothing" : "it says nothing");
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct imap_link *l = arg;

	(void)c;
	if (why != NULL && l->state != LINK_READY && l->login.state == IMAP_LOGIN_STARTTLS)
		peer_link_failed(l->address, why->what);
	lost(l, why == NULL ? "it closed the connection" : why->what);
	imap_login_fini(&l->login);
	buffer_fini(&l->collect);
	buffer_fini(&l->unsent);
	buffer_fini(&l->ticket);
	free(l->server);
	free(l->address);
	free(l);
}

static const struct conn_events link_events = {
	.on_ready = on_ready, .on_input = on_input, .on_timeout = on_timeout, .on_closed = on_closed
};

struct imap_link *imap_link_get(struct fe_imap *s, const char *server, const char **why_r)
{
	char address[LOCATIONS_ADDRESS_MAX];
	bool is_again = s->cmd.losses > 0 || (fe_has_selected(s) && s->selected.link == NULL) || s->watch.lost.n > 0;
	struct imap_link *l;
	uint64_t epoch;

	*why_r = locations_is_down(fe_imap_locations(s), server) ? "it is down" : "it has no master";
	if (!locations_master(fe_imap_locations(s), server, SERVICE_IMAP, address, &epoch))
		return NULL;
	LIST_EACH(m, &s->links)
	{
		l = LIST_OBJECT(m, struct imap_link, in_session);
		if (strcmp(l->server, server) != 0)
			continue;
		if (strcmp(l->address, address) == 0)
			return l;
		/* Another member is master now. */
		imap_link_drop(l);
	}
	if (s->is_leaving)
		return NULL;
	if (!locations_is_worth_trying(fe_imap_locations(s), server))
		return NULL;
	if (is_again && s->base.shard->dialled_again >= AGAIN_MAX) {
		*why_r = "others go first";
		return NULL;
	}
	if (peer_link_rests(address)) {
		*why_r = "TLS with it cannot be had";
		return NULL;
	}
	l = must_calloc(1, sizeof(*l));
	l->session = s;
	l->server = must_strdup(server);
	l->address = must_strdup(address);
	l->epoch = epoch;
	l->login = frontend_imap_login(fe_imap_frontend(s), l->address, s->user);
	list_push(&s->links, &l->in_session);
	fe_watch_dialled(s, l);
	if (is_again) {
		l->is_again = true;
		s->base.shard->dialled_again++;
	}
	l->conn = conn_dial(s->base.shard->loop, address, NULL, DIAL_MS, &link_events, l);
	conn_join_budget(l->conn, s->input.inflight, s->user);
	return l;
}
