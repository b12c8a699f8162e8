/* fe_link.c - see fe_link.h. The protocol's struct and the link's strings share one allocation, which is freed when the
 * connection has closed. */
#include "fe_link.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "base64.h"
#include "log.h"
#include "outcomes.h"
#include "peer_link.h"
#include "policy.h"
#include "role.h"
#include "ticket_store.h"

#define LINK_DIAL_MS 3000

/* Returns false if the link had already ended. */
static bool mark_ended(struct fe_link *l)
{
	if (l->is_ended)
		return false;
	l->is_ended = true;
	list_remove(&l->in_shard);
	return true;
}

void fe_link_abort(struct fe_link *l)
{
	if (mark_ended(l))
		conn_abort(l->conn);
}

void fe_link_close(struct fe_link *l, struct bytes goodbye)
{
	if (!mark_ended(l))
		return;
	if (goodbye.n > 0)
		conn_write(l->conn, goodbye);
	conn_close(l->conn);
}

void fe_link_fail(struct fe_link *l, const char *why)
{
	if (l->is_ended)
		return;
	if (l->state != LINK_READY)
		outcomes_doubt(l->shard->fe->outcomes, bytes_of(l->server));
	fe_link_abort(l);
	l->protocol->lost(l, why);
}

void fe_link_refused(struct fe_link *l, struct bytes text, const char *why)
{
	l->refusal = cause_scope_of_error(&l->report, text);
	fe_link_fail(l, ticket_store_refused(l->ticket, cause_of_error(&l->report, text), why));
}

void fe_link_set_timeout(struct fe_link *l, uint32_t ms)
{
	l->timeout_ms = ms;
	if (l->is_former)
		fe_link_check_master(l);
	else
		conn_set_timeout(l->conn, ms);
}

void fe_link_check_master(struct fe_link *l)
{
	const struct fe_link_protocol *p = l->protocol;
	const bool was_former = l->is_former;

	l->is_former = locations_is_gone(l->shard->fe->locations, l->server, p->service, l->address);
	if (l->is_former)
		conn_set_timeout(l->conn, p->may_repeat == NULL || p->may_repeat(l) ? FRONTEND_FORMER_MS
		                                                                    : FRONTEND_FORMER_OWES_MS);
	else if (was_former)
		conn_set_timeout(l->conn, l->timeout_ms);
}

void fe_links_check_master(struct fe_shard *shard, const char *server)
{
	LIST_EACH(m, &shard->links)
	{
		struct fe_link *l = LIST_OBJECT(m, struct fe_link, in_shard);

		if (strcasecmp(l->server, server) == 0)
			fe_link_check_master(l);
	}
}

/* OUT is the initial response, with its line ending. */
static void send_auth_command(struct fe_link *l, const char *mechanism, struct bytes out)
{
	const struct fe_link_protocol *p = l->protocol;
	char *command = must_printf("%s %s%s%s ", p->auth, p->quote, mechanism, p->quote);
	const size_t size = strlen(command);

	if (p->defers_initial != NULL && p->defers_initial(l, mechanism, size + out.n))
		l->initial = bytes_to_str(out);
	conn_write(l->conn, bytes_sub(bytes_of(command), 0, l->initial != NULL ? size - 1 : size));
	conn_write(l->conn, l->initial != NULL ? BYTES_LIT("\r\n") : out);
	free(command);
}

/* MECHANISM is NULL except in the first step. */
static bool step_sasl(struct fe_link *l, const char *mechanism, struct bytes base64)
{
	struct buffer challenge = { 0 }, response = { 0 }, out = { 0 };
	struct fault why;
	const bool ok = base64_decode(&challenge, base64) &&
	                sasl_client_step(l->sasl, buffer_bytes(&challenge), &response, &why) != SASL_FAIL;

	buffer_add_str(&out, l->protocol->quote);
	base64_encode(&out, buffer_bytes(&response));
	buffer_addf(&out, "%s\r\n", l->protocol->quote);
	if (ok && mechanism != NULL)
		send_auth_command(l, mechanism, buffer_bytes(&out));
	else if (ok)
		conn_write(l->conn, buffer_bytes(&out));
	buffer_fini(&challenge);
	buffer_fini(&response);
	buffer_fini(&out);
	return ok;
}

static void forget_initial(struct fe_link *l)
{
	free(l->initial);
	l->initial = NULL;
}

static void account_refused(const struct imap_login *login, struct bytes answer)
{
	log_event(LOG_ERROR, "frontend.imap.auth_refused", LOG_STR("backend", login->address),
	          LOG_BYTES("answer", answer));
}

static struct backend_login describe_login(const struct frontend *fe, const char *server, const char *user)
{
	if (!locations_is_roost_server(fe->locations, bytes_of(server)))
		return backend_login_at_cyrus(fe->config, user);
	return (struct backend_login){ .server = server,
		                       .account = config_string(fe->config, "proxy_authname"),
		                       .password = config_string(fe->config, "proxy_password"),
		                       .user = user };
}

/* Cyrus's CA must not vouch for a member. */
static struct tls_context *tls_for_server(const struct frontend *fe, const char *server)
{
	if (fe->role->tls_cyrus == NULL || locations_is_roost_server(fe->locations, bytes_of(server)))
		return fe->tls_client;
	return fe->role->tls_cyrus;
}

struct imap_login frontend_imap_login(const struct frontend *fe, const char *server, const char *address,
                                      const char *user)
{
	return (struct imap_login){ .config = fe->config,
		                    .tls = tls_for_server(fe, server),
		                    .address = address,
		                    .as = describe_login(fe, server, user),
		                    .on_refused = account_refused };
}

struct conn *frontend_dial(const struct frontend *fe, struct loop *loop, const char *server, const char *address,
                           uint64_t timeout_ms, const struct conn_events *events, void *arg)
{
	/* A member must not be able to imitate a Cyrus server of its host. */
	if (!locations_is_roost_server(fe->locations, bytes_of(server)))
		return conn_dial(loop, address, NULL, timeout_ms, events, arg);
	return conn_dial_member(loop, address, fe->config, timeout_ms, events, arg);
}

bool fe_link_log_in(struct fe_link *l, bool offers_tls, struct bytes mechanisms)
{
	const struct config *cfg = l->shard->fe->config;
	const bool is_tls = conn_is_tls(l->conn), is_loopback = conn_is_loopback(l->conn);
	struct backend_login as = describe_login(l->shard->fe, l->server, l->user);
	const char *mechanism, *refusal;

	if (offers_tls && !is_tls && !is_loopback && peer_link_uses_tls(cfg)) {
		l->state = LINK_STARTTLS;
		conn_write(l->conn, bytes_of(l->protocol->starttls));
		return true;
	}
	if (!peer_link_may_login(cfg, l->conn, l->address, &refusal)) {
		fe_link_fail(l, refusal);
		return true;
	}
	mechanism = l->ticket != 0 ? SASL_TICKET
	                           : sasl_client_choose(mechanisms, auth_may_send_plain(cfg, is_tls, is_loopback));
	if (mechanism == NULL)
		return false;
	l->state = LINK_AUTH;
	if (l->user[0] != '\0')
		fe_link_send_position(l); /* some of a user's rights are decided at the login */
	forget_initial(l);
	sasl_client_free(&l->sasl);
	as.ticket = l->ticket;
	l->sasl = backend_login_begin(cfg, mechanism, &as);
	if (l->sasl == NULL || !step_sasl(l, mechanism, BYTES_NONE))
		fe_link_fail(l, "cannot authenticate");
	return true;
}

void fe_link_start_tls(struct fe_link *l)
{
	conn_start_tls_client(l->conn, tls_for_server(l->shard->fe, l->server));
}

bool fe_link_answer_challenge(struct fe_link *l, struct bytes base64)
{
	if (l->initial == NULL)
		return step_sasl(l, NULL, base64);
	conn_write(l->conn, bytes_of(l->initial));
	forget_initial(l);
	return true;
}

void fe_link_set_ready(struct fe_link *l)
{
	l->state = LINK_READY;
	sasl_client_free(&l->sasl);
}

bool fe_link_read_line(struct fe_link *l, size_t max, const char *too_long,
                       void (*handle)(struct fe_link *l, struct bytes line))
{
	const struct bytes in = conn_input(l->conn);
	const size_t n = bytes_find(in, '\n');
	struct buffer line = { 0 };

	if (n == in.n) {
		if (n > max)
			fe_link_fail(l, too_long);
		return false;
	}
	/* The line is copied, because a TLS handshake discards the connection's input. */
	buffer_add(&line, bytes_sub(in, 0, n > 0 && in.p[n - 1] == '\r' ? n - 1 : n));
	conn_consume(l->conn, n + 1);
	if (!cause_line_read(&l->report, buffer_bytes(&line)))
		handle(l, buffer_bytes(&line));
	buffer_fini(&line);
	return true;
}

static void link_on_ready(struct conn *c, void *arg)
{
	struct fe_link *l = arg;

	if (l->is_ended)
		return;
	fe_link_set_timeout(l, l->protocol->login_ms);
	l->protocol->connected(l);
}

static void link_on_input(struct conn *c, void *arg)
{
	struct fe_link *l = arg;
	const bool was_ready = l->state == LINK_READY;

	while (!l->is_ended && l->protocol->read(l))
		;
	if (!was_ready && !l->is_ended)
		outcomes_note_step(l->shard->fe->outcomes, l->server, loop_now_ms(l->shard->loop) - l->dialed_ms);
}

static void link_on_drained(struct conn *c, void *arg)
{
	struct fe_link *l = arg;

	if (!l->is_ended && l->protocol->drained != NULL)
		l->protocol->drained(l);
}

static void link_on_eof(struct conn *c, void *arg)
{
	struct fe_link *l = arg;

	if (!l->is_ended && l->protocol->eof != NULL)
		l->protocol->eof(l);
	else
		conn_close(c);
}

static void link_on_timeout(struct conn *c, void *arg)
{
	struct fe_link *l = arg;
	const struct fe_link_protocol *p = l->protocol;
	const char *why = !l->is_ended && p->timed_out != NULL ? p->timed_out(l) : p->silent;

	if (why != NULL)
		fe_link_fail(l, why);
}

static void link_on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct fe_link *l = arg;

	if (why != NULL && l->state == LINK_STARTTLS)
		peer_link_failed(l->address, why->what);
	if (!l->is_ended && l->protocol->closed != NULL)
		l->protocol->closed(l, why);
	fe_link_fail(l, why == NULL ? "it closed the connection" : why->what);
	l->protocol->fini(l);
	sasl_client_free(&l->sasl);
	free(l->initial);
	free(l);
}

/* Copy S to *AT, and advance *AT. */
static const char *place_string(char **at, const char *s)
{
	const size_t size = strlen(s) + 1;
	const char *copy = memcpy(*at, s, size);

	*at += size;
	return copy;
}

void *fe_link_dial(const struct fe_link_protocol *protocol, struct fe_shard *shard, const char *server,
                   const char *address, const char *user)
{
	static const struct conn_events events = { .on_ready = link_on_ready,
		                                   .on_input = link_on_input,
		                                   .on_drained = link_on_drained,
		                                   .on_timeout = link_on_timeout,
		                                   .on_eof = link_on_eof,
		                                   .on_closed = link_on_closed };
	struct fe_link *l = must_calloc(1, protocol->size + strlen(server) + strlen(address) + strlen(user) + 3);
	char *strings = (char *)l + protocol->size;

	l->protocol = protocol;
	l->shard = shard;
	l->server = place_string(&strings, server);
	l->address = place_string(&strings, address);
	l->user = place_string(&strings, user);
	l->position.wants_causes = true;
	l->dialed_ms = loop_now_ms(shard->loop);
	l->timeout_ms = protocol->login_ms;
	list_push(&shard->links, &l->in_shard);
	l->conn = frontend_dial(shard->fe, shard->loop, server, address, LINK_DIAL_MS, &events, l);
	if (locations_is_roost_server(shard->fe->locations, bytes_of(server)))
		conn_allow_tls_resumption(l->conn);
	if (user[0] != '\0')
		conn_join_budget(l->conn, &shard->fe->inflight, user);
	return l;
}

void fe_link_use_ticket(struct fe_link *l, uint64_t ticket)
{
	if (ticket != 0 && locations_is_roost_server(l->shard->fe->locations, bytes_of(l->server)))
		l->ticket = ticket;
}
