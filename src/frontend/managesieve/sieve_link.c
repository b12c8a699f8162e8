/* sieve_link.c - ManageSieve over a link (fe_link.h). An answer is passed on only when it is complete, so a client
 * never has a part of one. */
#include "sieve_link.h"

#include "base64.h"
#include "fe_link.h"
#include "log.h"
#include "reply_outcome.h"

struct sieve_link {
	struct fe_link base;
	const struct sieve_link_events *events;
	void *arg;
	struct sieve_request *request; /* NULL: it is idle */
	struct buffer answer;          /* the lines so far */
	bool takes_ids;
};

static struct sieve_link *slink_of(const struct fe_link *link)
{
	return LIST_OBJECT(link, struct sieve_link, base);
}

void sieve_link_drop(struct sieve_link **l)
{
	if (*l != NULL)
		fe_link_abort(&(*l)->base);
	*l = NULL;
}

/* For a failure that another attempt would not cure. */
static void slink_give_up(struct sieve_link *l, const char *why)
{
	fe_link_abort(&l->base);
	l->events->lost(l->arg, why, false);
}

static void slink_lost(struct fe_link *link, const char *why)
{
	const struct sieve_link *l = slink_of(link);

	l->events->lost(l->arg, why,
	                link->state != LINK_READY || l->takes_ids || l->request == NULL || !l->request->changes);
}

void sieve_link_ask(struct sieve_link *l, struct sieve_request *r)
{
	l->request = r;
	if (l->base.state != LINK_READY)
		return;
	fe_link_send_position(&l->base);
	/* An earlier release ignores this line, because it is no session id. */
	if (r->account != NULL && l->takes_ids)
		conn_writef(l->base.conn, "XOPERATION \"account=%s\" 1\r\n", r->account);
	if (r->changes && l->takes_ids)
		conn_writef(l->base.conn, "XOPERATION \"%s\" %u\r\n", r->session, r->number);
	conn_write(l->base.conn, buffer_bytes(&r->line));
	fe_link_set_timeout(&l->base, FE_LINK_REPLY_MS);
}

static bool slink_offers(struct bytes greeting, const char *text)
{
	return bytes_search(greeting, bytes_of(text)) < greeting.n;
}

static void slink_greeted(struct sieve_link *l, struct bytes greeting)
{
	const char *mechanisms = slink_offers(greeting, "PLAIN") ? "PLAIN SCRAM-SHA-256" : "SCRAM-SHA-256";

	l->base.position.is_offered = slink_offers(greeting, "\n\"" POSITION_CAPABILITY "\"");
	(void)fe_link_log_in(&l->base, slink_offers(greeting, "\"STARTTLS\""), bytes_of(mechanisms));
	l->takes_ids = l->base.state == LINK_AUTH && slink_offers(greeting, MANAGESIEVE_IMPLEMENTATION);
}

/* LINE is OK (SASL "base64"), with which a SCRAM server proves that it knows the password. */
static bool slink_is_proven(struct sieve_link *l, struct bytes line)
{
	const struct bytes rest = bytes_from(line, bytes_find(line, '"') + 1);
	struct buffer raw = { 0 }, response = { 0 };
	struct fault why;
	const bool ok = base64_decode(&raw, bytes_sub(rest, 0, bytes_find(rest, '"'))) &&
	                (raw.n == 0 || sasl_client_step(l->base.sasl, buffer_bytes(&raw), &response, &why) == SASL_OK);

	buffer_fini(&raw);
	buffer_fini(&response);
	return ok;
}

static void slink_setup_answered(struct sieve_link *l, struct bytes lines, const struct managesieve_response *r)
{
	if (r->status != MANAGESIEVE_OK && l->base.state == LINK_AUTH && !bytes_equal_nocase_str(r->code, "TRYLATER")) {
		log_event(LOG_ERROR, "frontend.managesieve.auth_refused", LOG_STR("backend", l->base.address),
		          LOG_BYTES("answer", bytes_trim(lines)));
		slink_give_up(l, "it refuses proxy_authname");
	} else if (r->status != MANAGESIEVE_OK) {
		fe_link_refused(&l->base, managesieve_reply_explanation(lines), "it has a problem");
	} else if (l->base.state == LINK_GREETING) {
		slink_greeted(l, lines);
	} else if (l->base.state == LINK_STARTTLS) {
		fe_link_start_tls(&l->base);
	} else if (bytes_equal_nocase_str(r->code, "SASL") && !slink_is_proven(l, lines)) {
		fe_link_fail(&l->base, "its proof of the password is wrong");
	} else {
		fe_link_set_ready(&l->base);
		sieve_link_ask(l, l->request);
	}
}

static void slink_answered(struct sieve_link *l, struct bytes lines, const struct managesieve_response *r)
{
	struct arena a = { 0 };
	struct bytes challenge;

	if (r->status == MANAGESIEVE_BYE || l->request == NULL) {
		fe_link_refused(&l->base, managesieve_reply_explanation(lines),
		                "it is not the master, or does not have the user");
	} else if (l->base.state == LINK_READY) {
		l->request = NULL;
		fe_link_set_timeout(&l->base, 0);
		l->events->answered(l->arg, lines, r);
	} else if (l->base.state == LINK_AUTH && managesieve_read_string(lines, &a, &challenge)) {
		if (!fe_link_answer_challenge(&l->base, challenge))
			fe_link_fail(&l->base, "its challenge is wrong");
	} else {
		slink_setup_answered(l, lines, r);
	}
	arena_fini(&a);
}

static void slink_take_line(struct sieve_link *l, size_t size)
{
	struct managesieve_response r;
	struct buffer lines;

	if (cause_line_read(&l->base.report, bytes_sub(conn_input(l->base.conn), 0, size))) {
		conn_consume(l->base.conn, size);
		return;
	}
	buffer_add(&l->answer, bytes_sub(conn_input(l->base.conn), 0, size));
	conn_consume(l->base.conn, size);
	r = managesieve_read_response(bytes_from(buffer_bytes(&l->answer), l->answer.n - size));
	if (r.status == MANAGESIEVE_DATA && l->base.state != LINK_AUTH)
		return;
	lines = l->answer;
	l->answer = (struct buffer){ 0 };
	slink_answered(l, buffer_bytes(&lines), &r);
	buffer_fini(&lines);
}

static bool slink_read(struct fe_link *link)
{
	struct sieve_link *l = slink_of(link);
	const struct bytes in = conn_input(link->conn);
	uint64_t size;
	const enum managesieve_framed framed = managesieve_frame(in, &size);

	if (framed == MANAGESIEVE_TOO_LONG || size > MANAGESIEVE_FRAME_MAX - l->answer.n)
		slink_give_up(l, "its answer is too long");
	else if (framed == MANAGESIEVE_COMPLETE)
		slink_take_line(l, (size_t)size);
	else
		conn_want(link->conn, (size > in.n ? (size_t)size : in.n) + 1);
	return framed == MANAGESIEVE_COMPLETE;
}

/* The backend greets again after the handshake. */
static void slink_connected(struct fe_link *link)
{
	link->state = LINK_GREETING;
}

static bool slink_may_repeat(const struct fe_link *link)
{
	return slink_of(link)->takes_ids;
}

static void slink_closed(struct fe_link *link, const struct fault *why)
{
	struct sieve_link *l = slink_of(link);

	if (link->state == LINK_READY && l->request != NULL && ++l->request->losses > FRONTEND_LOSSES_MAX)
		slink_give_up(l, "too many backends were lost over one command");
}

static void slink_fini(struct fe_link *link)
{
	buffer_fini(&slink_of(link)->answer);
}

static const struct fe_link_protocol sieve_protocol = {
	.size = sizeof(struct sieve_link),
	.service = SERVICE_SIEVE,
	.login_ms = FE_LINK_LOGIN_MS,
	.silent = "it is silent",
	.starttls = "STARTTLS\r\n",
	.auth = "AUTHENTICATE",
	.quote = "\"",
	.connected = slink_connected,
	.read = slink_read,
	.lost = slink_lost,
	.fini = slink_fini,
	.may_repeat = slink_may_repeat,
	.closed = slink_closed,
};

struct sieve_link *sieve_link_dial(struct fe_shard *shard, const char *server, const char *address, const char *user,
                                   uint64_t ticket, const struct sieve_link_events *owner, void *arg)
{
	struct sieve_link *l = fe_link_dial(&sieve_protocol, shard, server, address, user);

	fe_link_use_ticket(&l->base, ticket);
	l->events = owner;
	l->arg = arg;
	return l;
}

const struct fe_link *sieve_link_base(const struct sieve_link *l)
{
	return &l->base;
}
