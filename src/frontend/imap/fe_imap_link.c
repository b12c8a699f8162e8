/* fe_imap_link.c - IMAP over a link (fe_link.h): the backend's capabilities, then its responses in segments. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "domain.h"
#include "fe_imap.h"
#include "fe_imap_link.h"
#include "fe_imap_notify.h"
#include "fe_imap_operation.h"
#include "log.h"
#include "outcomes.h"
#include "peer_link.h"
#include "policy.h"
#include "words.h"

#define SEGMENT_MAX (1024 * 1024) /* of what is not passed on as it comes */
#define PIECE (64 * 1024)
#define AGAIN_MAX 100 /* of a loop's sessions that lost their server together log in at its next master at once */

static struct imap_link *imap_link_of(const struct fe_link *link)
{
	return LIST_OBJECT(link, struct imap_link, base);
}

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
	l->session = NULL;
	list_remove(&l->in_session);
	return s;
}

static void imap_lost(struct fe_link *link, const char *why)
{
	struct imap_link *l = imap_link_of(link);

	fe_imap_link_lost(leave_session(l), l, why);
}

void imap_link_drop(struct imap_link *l)
{
	if (l->base.is_ended)
		return;
	fe_link_close(&l->base, l->base.state == LINK_READY ? BYTES_LIT("FQ LOGOUT\r\n") : BYTES_NONE);
	fe_imap_link_dropped(leave_session(l), l);
}

static void send_more(struct imap_link *l)
{
	struct buffer out = { 0 };

	l->unsent_at = imap_framer_add_minus(&out, buffer_bytes(&l->unsent), l->unsent_at);
	conn_write_buffer(l->base.conn, &out);
	if (l->unsent_at == l->unsent.n)
		buffer_fini(&l->unsent);
}

void imap_link_command(struct imap_link *l, struct bytes command)
{
	fe_link_send_position(&l->base);
	if (l->has_literal_plus) {
		conn_write(l->base.conn, command);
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
	conn_write(l->base.conn, BYTES_LIT("FU UNSELECT\r\n"));
}

void imap_link_enable(struct imap_link *l)
{
	const struct fe_imap *s = l->session;
	bool is_own_login = loop_now_ms(s->base.shard->loop) < s->auth.own_until_ms;
	unsigned of_frontends = (l->can_resume ? IMAP_F_RESUME | (is_own_login ? IMAP_F_LOGIN : 0) : 0);
	unsigned of_names = l->takes_user_names && s->names.keeps_user_names ? IMAP_F_USER_NAMES : 0;
	unsigned missing = (s->features | of_frontends | of_names) & ~l->features;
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
	conn_write_buffer(l->base.conn, &out);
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

/* The backend checks the account, and logs the address. Neither line has an answer. An earlier release takes both for
 * addresses, and keeps the second. */
static void tell_peer(struct imap_link *l)
{
	if (l->session->auth.account != NULL)
		conn_writef(l->base.conn, "FP XPEER \"account=%s\"\r\n", l->session->auth.account);
	conn_writef(l->base.conn, "FP XPEER \"%s\"\r\n", conn_peer(l->session->conn));
}

static void free_login(struct imap_link *l)
{
	if (l->login != NULL)
		imap_login_fini(l->login);
	free(l->login);
	l->login = NULL;
}

/* Whether the backend would take the session's names for an administrator's, so that `Sent` would be a shared folder.
 * Cyrus has no XRESUME, and does not know the administrators in the registry. */
static bool misreads_names(const struct imap_link *l)
{
	const struct names *n = &l->session->names;

	if (!n->keeps_user_names || n->is_admin || l->takes_user_names)
		return false;
	return auth_is_any_admin(n->config, n->user) || (l->can_resume && domain_is_admin(n->config, n->user));
}

/* The server is healthy, so the link does not count as failed. */
static void refuse_backend(struct imap_link *l)
{
	struct fe_imap *s = l->session;

	log_event(LOG_WARNING, "frontend.imap.names_unsupported", LOG_U64("conn", s->id), LOG_STR("user", s->user),
	          LOG_STR("server", l->base.server));
	fe_imap_bye(s, "[UNAVAILABLE] a server must be upgraded before a domain's administrator can use it");
	imap_link_drop(l);
}

static void finish_login(struct imap_link *l)
{
	const struct bytes offered = buffer_bytes(&l->login->capabilities);
	bool takes_peer = false;

	capabilities_learn(l->base.shard->fe->capabilities, l->base.server, l->base.address, offered);
	for (struct bytes rest = offered, word; words_next(&rest, &word);) {
		l->has_literal_plus |= bytes_equal_nocase(word, BYTES_LIT("LITERAL+"));
		l->does_once |= bytes_equal_nocase(word, BYTES_LIT("XOPERATION"));
		l->takes_cyrus_ids |= bytes_equal_nocase(word, BYTES_LIT("XCYRUSIDS"));
		l->takes_cause |= bytes_equal_nocase(word, BYTES_LIT("XCAUSE"));
		l->takes_user_names |= bytes_equal_nocase(word, BYTES_LIT("XUSERNAMES"));
		l->can_retract |= bytes_equal_nocase(word, BYTES_LIT("XRETRACT"));
		l->can_follow |= bytes_equal_nocase(word, BYTES_LIT("XFOLLOW"));
		l->can_resume |= bytes_equal_nocase(word, BYTES_LIT("XRESUME"));
		takes_peer |= bytes_equal_nocase(word, BYTES_LIT("XPEER"));
	}
	if (misreads_names(l)) {
		refuse_backend(l);
		return;
	}
	if (takes_peer)
		tell_peer(l);
	free_login(l);
	logged_in_or_not(l);
	fe_link_set_ready(&l->base);
	fe_link_set_timeout(&l->base, 0); /* a master may work on a command for a long time */
	fe_link_check_master(&l->base);
	fe_imap_link_ready(l->session, l);
}

static void login_stepped(struct imap_link *l, enum imap_login_result result, const char *why)
{
	l->base.state = l->login->state == IMAP_LOGIN_STARTTLS ? LINK_STARTTLS : LINK_AUTH;
	l->base.refusal = l->login->refusal;
	if (result == IMAP_LOGIN_FAILED)
		fe_link_fail(&l->base, why);
	else if (result == IMAP_LOGIN_DONE)
		finish_login(l);
}

static void pass_segment(struct imap_link *l, struct bytes seg, bool is_first)
{
	const bool has_literal = l->reader.is_in_response;

	if (is_first && cause_line_read(&l->base.report, seg))
		return;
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
	conn_consume(l->base.conn, line.n);
	result = imap_login_line(l->login, l->base.conn, buffer_bytes(&copy), &why);
	login_stepped(l, result, why);
	buffer_fini(&copy);
}

/* False: no more can be taken now. */
static bool read_response(struct fe_link *link)
{
	struct imap_link *l = imap_link_of(link);
	struct bytes in = conn_input(l->base.conn);
	struct imap_piece piece;
	bool may_split;

	if (in.n == 0)
		return false;
	/* The client reads slowly: so does the proxy. */
	if (conn_is_full(l->session->conn)) {
		conn_pause(l->base.conn, true);
		return false;
	}
	/* Another one is in the midst of a response that goes to the client as it comes. */
	if (fe_imap_is_held(l->session, l)) {
		l->session->output.is_awaited = true;
		conn_pause(l->base.conn, true);
		return false;
	}
	/* A long line, such as the structure of a message with ten thousand parts, is passed on before its end. */
	may_split = in.n > PIECE && fe_link_is_ready(&l->base) && !fe_operation_uses(l->session, l);
	if (!imap_reader_next(&l->reader, in, may_split ? PIECE : SIZE_MAX, &piece)) {
		if (in.n > SEGMENT_MAX)
			fe_link_fail(link, "a line without end");
		else
			conn_want(l->base.conn, in.n + 1);
		return false;
	}
	conn_want(l->base.conn, 0);
	if (!fe_link_is_ready(&l->base)) {
		l->reader = (struct imap_reader){ 0 }; /* the responses of a login have no literals */
		read_login_line(l, piece.data);
		return true;
	}
	if (piece.is_literal)
		pass_literal(l, piece.data);
	else
		pass_segment(l, piece.data, piece.is_first);
	if (l->base.is_ended)
		return false;
	if (!l->reader.is_in_response && l->collect.cap > PIECE)
		buffer_fini(&l->collect); /* an idle link does not keep a message's memory */
	conn_consume(l->base.conn, piece.data.n);
	return true;
}

static void imap_connected(struct fe_link *link)
{
	struct imap_link *l = imap_link_of(link);
	const char *why = NULL;
	const enum imap_login_result result = imap_login_ready(l->login, link->conn, &why);

	fe_link_check_master(link);
	login_stepped(l, result, why);
}

static const char *imap_timed_out(const struct fe_link *link)
{
	struct imap_link *l = imap_link_of(link);
	const struct fe_imap *s = l->session;

	if (link->state != LINK_READY)
		return "it says nothing";
	/* Reading may be paused: the client has much to read yet, or another server's response goes first. */
	if (conn_pending(s->conn) > CONN_OUTPUT_LOW || conn_is_full(s->conn) || fe_imap_is_held(s, l))
		return NULL;
	return "it is not the master any more, or frozen, and says nothing";
}

static bool imap_may_repeat(const struct fe_link *link)
{
	return fe_imap_may_repeat(imap_link_of(link)->session);
}

static void imap_link_fini(struct fe_link *link)
{
	struct imap_link *l = imap_link_of(link);

	free_login(l);
	buffer_fini(&l->collect);
	buffer_fini(&l->unsent);
	buffer_fini(&l->ticket);
}

static const struct fe_link_protocol imap_protocol = {
	.size = sizeof(struct imap_link),
	.service = SERVICE_IMAP,
	.login_ms = FE_LINK_LOGIN_MS,
	.connected = imap_connected,
	.read = read_response,
	.timed_out = imap_timed_out,
	.lost = imap_lost,
	.fini = imap_link_fini,
	.may_repeat = imap_may_repeat,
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
		if (strcmp(l->base.server, server) != 0)
			continue;
		if (strcmp(l->base.address, address) == 0)
			return l;
		/* Another member is master now. */
		imap_link_drop(l);
	}
	if (s->is_leaving)
		return NULL;
	if (!outcomes_is_worth_trying(fe_imap_frontend(s)->outcomes, server, TRAFFIC_IMAP, 0)) {
		*why_r = locations_is_down(fe_imap_locations(s), server) ? "it is down" : "it has stopped answering";
		return NULL;
	}
	if (is_again && s->base.shard->dialled_again >= AGAIN_MAX) {
		*why_r = "others go first";
		return NULL;
	}
	if (peer_link_rests(address)) {
		*why_r = "TLS with it cannot be had";
		return NULL;
	}
	l = fe_link_dial(&imap_protocol, s->base.shard, server, address, s->user);
	l->session = s;
	l->epoch = epoch;
	l->login = must_alloc(sizeof(*l->login));
	*l->login = frontend_imap_login(fe_imap_frontend(s), l->base.server, l->base.address, l->base.user);
	fe_link_use_ticket(&l->base, s->auth.login.ticket);
	l->login->as.ticket = l->base.ticket;
	l->login->position = &l->base.position;
	list_push(&s->links, &l->in_session);
	fe_watch_dialled(s, l);
	if (is_again) {
		l->is_again = true;
		s->base.shard->dialled_again++;
	}
	return l;
}
