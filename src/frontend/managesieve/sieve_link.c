/* sieve_link.c - greeting, STARTTLS, AUTHENTICATE, then commands. An answer is passed on only when it is complete, so a
 * client never has a part of one. */
#include "sieve_link.h"

#include <stdlib.h>

#include "alloc.h"
#include "base64.h"
#include "log.h"
#include "peer_link.h"
#include "policy.h"

#define SLINK_DIAL_MS 3000
#define SLINK_SETUP_MS 10000
#define SLINK_ANSWER_MS 60000

struct sieve_link {
	struct frontend *fe;
	const struct sieve_link_events *events; /* NULL: it is closing */
	void *arg;
	struct conn *conn;
	char *address, *user; /* owned */
	enum { SLINK_GREETING, SLINK_STARTTLS, SLINK_AUTH, SLINK_READY } state;
	struct sasl_client *sasl;
	struct sieve_request *request; /* NULL: it is idle */
	struct buffer answer;          /* the lines so far */
	bool takes_ids;
};

void sieve_link_drop(struct sieve_link **l)
{
	if (*l == NULL)
		return;
	(*l)->events = NULL;
	conn_abort((*l)->conn);
	*l = NULL;
}

static void slink_end(struct sieve_link *l, const char *why, bool may_repeat)
{
	const struct sieve_link_events *owner = l->events;

	l->events = NULL;
	conn_abort(l->conn);
	owner->lost(l->arg, why, may_repeat);
}

static void slink_lost(struct sieve_link *l, const char *why)
{
	if (l->events != NULL)
		slink_end(l, why,
		          l->state != SLINK_READY || l->takes_ids || l->request == NULL || !l->request->changes);
}

void sieve_link_ask(struct sieve_link *l, struct sieve_request *r)
{
	struct buffer out = { 0 };

	l->request = r;
	if (l->state != SLINK_READY)
		return;
	if (r->changes && l->takes_ids)
		buffer_addf(&out, "XOPERATION \"%s\" %u\r\n", r->session, r->number);
	buffer_add(&out, buffer_bytes(&r->line));
	conn_write(l->conn, buffer_bytes(&out));
	conn_set_timeout(l->conn, SLINK_ANSWER_MS);
	buffer_fini(&out);
}

/* MECHANISM: this is the first step; else NULL. */
static void slink_sasl_step(struct sieve_link *l, const char *mechanism, struct bytes challenge)
{
	struct buffer raw = { 0 }, response = { 0 }, out = { 0 };
	struct fault why;

	if (!base64_decode(&raw, challenge) ||
	    sasl_client_step(l->sasl, buffer_bytes(&raw), &response, &why) == SASL_FAIL) {
		slink_lost(l, "its challenge is wrong");
	} else {
		if (mechanism != NULL)
			buffer_addf(&out, "AUTHENTICATE \"%s\" ", mechanism);
		buffer_add_u8(&out, '"');
		base64_encode(&out, buffer_bytes(&response));
		buffer_add_str(&out, "\"\r\n");
		conn_write(l->conn, buffer_bytes(&out));
	}
	buffer_fini(&raw);
	buffer_fini(&response);
	buffer_fini(&out);
}

static bool slink_offers(struct bytes greeting, const char *text)
{
	return bytes_search(greeting, bytes_of(text)) < greeting.n;
}

static void slink_greeted(struct sieve_link *l, struct bytes greeting)
{
	const struct config *cfg = l->fe->config;
	const bool is_tls = conn_is_tls(l->conn), is_loopback = conn_is_loopback(l->conn);
	const bool is_plain = auth_may_send_plain(cfg, is_tls, is_loopback) && slink_offers(greeting, "PLAIN");
	const char *mechanism = is_plain ? "PLAIN" : "SCRAM-SHA-256", *refusal;

	if (!is_tls && !is_loopback && peer_link_uses_tls(cfg) && slink_offers(greeting, "\"STARTTLS\"")) {
		l->state = SLINK_STARTTLS;
		conn_write(l->conn, BYTES_LIT("STARTTLS\r\n"));
	} else if (!peer_link_may_login(cfg, l->conn, l->address, &refusal)) {
		slink_lost(l, refusal);
	} else {
		l->state = SLINK_AUTH;
		l->takes_ids = slink_offers(greeting, MANAGESIEVE_IMPLEMENTATION);
		l->sasl = sasl_client_new(mechanism, bytes_of(config_string(cfg, "proxy_authname")), bytes_of(l->user),
		                          bytes_of(config_string(cfg, "proxy_password")));
		slink_sasl_step(l, mechanism, BYTES_NONE);
	}
}

/* LINE is OK (SASL "base64"), with which a SCRAM server proves that it knows the password. */
static bool slink_is_proven(struct sieve_link *l, struct bytes line)
{
	const struct bytes rest = bytes_from(line, bytes_find(line, '"') + 1);
	struct buffer raw = { 0 }, response = { 0 };
	struct fault why;
	const bool ok = base64_decode(&raw, bytes_sub(rest, 0, bytes_find(rest, '"'))) &&
	                (raw.n == 0 || sasl_client_step(l->sasl, buffer_bytes(&raw), &response, &why) == SASL_OK);

	buffer_fini(&raw);
	buffer_fini(&response);
	return ok;
}

static void slink_setup_answered(struct sieve_link *l, struct bytes lines, const struct managesieve_response *r)
{
	if (r->status != MANAGESIEVE_OK && l->state == SLINK_AUTH && !bytes_equal_nocase_str(r->code, "TRYLATER")) {
		log_event(LOG_ERROR, "frontend.managesieve.auth_refused", LOG_STR("backend", l->address),
		          LOG_BYTES("answer", bytes_trim(lines)));
		slink_end(l, "it refuses proxy_authname", false);
	} else if (r->status != MANAGESIEVE_OK) {
		slink_lost(l, "it has a problem");
	} else if (l->state == SLINK_GREETING) {
		slink_greeted(l, lines);
	} else if (l->state == SLINK_STARTTLS) {
		conn_start_tls_client(l->conn, l->fe->tls_client);
	} else if (bytes_equal_nocase_str(r->code, "SASL") && !slink_is_proven(l, lines)) {
		slink_lost(l, "its proof of the password is wrong");
	} else {
		l->state = SLINK_READY;
		sasl_client_free(&l->sasl);
		sieve_link_ask(l, l->request);
	}
}

static void slink_answered(struct sieve_link *l, struct bytes lines, const struct managesieve_response *r)
{
	struct arena a = { 0 };
	struct bytes challenge;

	if (r->status == MANAGESIEVE_BYE || l->request == NULL) {
		slink_lost(l, "it is not the master, or does not have the user");
	} else if (l->state == SLINK_READY) {
		l->request = NULL;
		conn_set_timeout(l->conn, 0);
		l->events->answered(l->arg, lines, r);
	} else if (l->state == SLINK_AUTH && managesieve_read_string(lines, &a, &challenge)) {
		slink_sasl_step(l, NULL, challenge);
	} else {
		slink_setup_answered(l, lines, r);
	}
	arena_fini(&a);
}

static void slink_take_line(struct sieve_link *l, size_t size)
{
	struct managesieve_response r;
	struct buffer lines;

	buffer_add(&l->answer, bytes_sub(conn_input(l->conn), 0, size));
	conn_consume(l->conn, size);
	r = managesieve_read_response(bytes_from(buffer_bytes(&l->answer), l->answer.n - size));
	if (r.status == MANAGESIEVE_DATA && l->state != SLINK_AUTH)
		return;
	lines = l->answer;
	l->answer = (struct buffer){ 0 };
	slink_answered(l, buffer_bytes(&lines), &r);
	buffer_fini(&lines);
}

static void slink_on_input(struct conn *c, void *arg)
{
	struct sieve_link *l = arg;

	while (l->events != NULL) {
		struct bytes in = conn_input(c);
		uint64_t size;
		enum managesieve_framed framed = managesieve_frame(in, &size);

		if (framed == MANAGESIEVE_TOO_LONG || size > MANAGESIEVE_FRAME_MAX - l->answer.n) {
			slink_end(l, "its answer is too long", false);
		} else if (framed == MANAGESIEVE_COMPLETE) {
			slink_take_line(l, (size_t)size);
		} else {
			conn_want(c, (size > in.n ? (size_t)size : in.n) + 1);
			return;
		}
	}
}

/* Also after the handshake, when the backend greets again. */
static void slink_on_ready(struct conn *c, void *arg)
{
	struct sieve_link *l = arg;

	l->state = SLINK_GREETING;
	conn_set_timeout(c, SLINK_SETUP_MS);
}

static void slink_on_timeout(struct conn *c, void *arg)
{
	(void)c;
	slink_lost(arg, "it is silent");
}

static void slink_on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct sieve_link *l = arg;

	(void)c;
	if (why != NULL && l->events != NULL && l->state == SLINK_STARTTLS)
		peer_link_failed(l->address, why->what);
	if (l->events != NULL && l->state == SLINK_READY && l->request != NULL &&
	    ++l->request->losses > FRONTEND_LOSSES_MAX)
		slink_end(l, "too many backends were lost over one command", false);
	slink_lost(l, why == NULL ? "it closed the connection" : why->what);
	sasl_client_free(&l->sasl);
	buffer_fini(&l->answer);
	free(l->address);
	free(l->user);
	free(l);
}

struct sieve_link *sieve_link_dial(struct fe_shard *shard, const char *address, const char *user,
                                   const struct sieve_link_events *owner, void *arg)
{
	static const struct conn_events of_conn = { .on_ready = slink_on_ready,
		                                    .on_input = slink_on_input,
		                                    .on_timeout = slink_on_timeout,
		                                    .on_closed = slink_on_closed };
	struct sieve_link *l = must_alloc(sizeof(*l));

	*l = (struct sieve_link){
		.fe = shard->fe, .events = owner, .arg = arg, .address = must_strdup(address), .user = must_strdup(user)
	};
	l->conn = conn_dial(shard->loop, address, NULL, SLINK_DIAL_MS, &of_conn, l);
	conn_join_budget(l->conn, &shard->fe->inflight, user);
	return l;
}

const char *sieve_link_address(const struct sieve_link *l)
{
	return l->address;
}

void sieve_link_hurry(struct sieve_link *l)
{
	conn_set_timeout(l->conn, l->takes_ids ? FRONTEND_FORMER_MS : FRONTEND_FORMER_OWES_MS);
}
