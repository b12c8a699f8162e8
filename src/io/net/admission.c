/* admission.c - what comes before a service's greeting: the check of the address at an inner port, a balancer's PROXY
 * header, then the TLS handshake, each where it is configured.
 *
 * If one of the last two fails or takes too long, the connection is closed without a word and the log says why. It is
 * closed, too, once its listener is: no service knows of it, and it would keep a process from ending. */
#include "admission.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "alloc.h"
#include "balancers.h"
#include "conn_private.h"
#include "log.h"
#include "network_list.h"
#include "tls_private.h"
#include "unlisted_daemons.h"

#define HANDSHAKE_MS 30000
#define ADMISSION_LOOK_MS 250
#define TLS_HANDSHAKE_RECORD 22

struct admission {
	struct admission_terms terms;
	struct loop *loop;
	int fd;
	struct conn *conn;
	struct timer *look;
	uint64_t header_due_ms; /* 0: none is awaited */
	bool is_check;          /* the header names no client */
};

static void admission_free(struct admission *a)
{
	conn_set_events(a->conn, NULL, NULL);
	timer_free(&a->look);
	free(a);
}

static void admit(struct conn *c, void *arg)
{
	const struct admission_terms terms = ((struct admission *)arg)->terms;

	admission_free(arg);
	conn_set_timeout(c, 0);
	terms.called(c, terms.arg);
}

static void on_handshake_failed(struct conn *c, void *arg, const struct fault *why)
{
	const struct admission *a = arg;

	if (!a->is_check)
		log_event(LOG_INFO, "net.tls.refused", LOG_STR("peer", conn_peer(c)),
		          LOG_STR("why", why == NULL ? "" : why->what));
	admission_free(arg);
}

/* The client's first bytes may have come with the header. */
static void begin_handshake(struct admission *a)
{
	static const struct conn_events events = { .on_ready = admit, .on_closed = on_handshake_failed };
	struct conn *c = a->conn;
	struct buffer early = { 0 };

	buffer_add(&early, conn_input(c));
	conn_set_events(c, &events, a);
	conn_set_timeout(c, HANDSHAKE_MS);
	conn_start_tls_server(c, a->terms.tls);
	if (a->terms.offers_http2 && c->state == CONN_OPEN)
		tls_session_offer_http2(c->ssl);
	if (early.n > 0 && c->state == CONN_OPEN)
		conn_tls_input(c, buffer_bytes(&early));
	buffer_fini(&early);
}

static void on_first_byte(struct conn *c, void *arg)
{
	if (conn_input(c).p[0] == TLS_HANDSHAKE_RECORD) {
		begin_handshake(arg);
	} else {
		admit(c, arg);
		conn_kick(c);
	}
}

static void on_closed_unused(struct conn *c, void *arg, const struct fault *why)
{
	admission_free(arg);
}

static void begin_tls(struct admission *a)
{
	static const struct conn_events events = { .on_input = on_first_byte, .on_closed = on_closed_unused };

	if (!a->terms.is_tls_optional) {
		begin_handshake(a);
		return;
	}
	conn_set_events(a->conn, &events, a);
	conn_kick(a->conn);
}

static void refuse_header(struct admission *a, const char *why)
{
	log_event(LOG_WARNING, "net.proxy.refused", LOG_STR("peer", conn_peer(a->conn)), LOG_STR("key", a->terms.key),
	          LOG_STR("why", why));
	conn_abort(a->conn);
	admission_free(a);
}

void admission_refuse(int fd, const struct admission_terms *terms, enum conn_limit limit)
{
	const char *refusal = terms->refusal;
	char *text;
	int end;

	conn_limit_refused(limit);
	if (refusal == NULL || (terms->tls != NULL && !terms->is_tls_optional))
		return;
	/* The name belongs inside the quotes of a protocol that has them. */
	end = (int)strcspn(refusal, "\r");
	end -= end > 0 && refusal[end - 1] == '"';
	text = must_printf("%.*s (%s)%s", end, refusal, conn_limit_name(limit), refusal + end);
	/* A new socket always has room for one line. */
	(void)send(fd, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL);
	free(text);
}

/* The client's address is known now. False: it has too many connections; this one is closed and A is freed. */
static bool check_address(struct admission *a)
{
	struct conn *c = a->conn;

	if (a->terms.admit == NULL || a->terms.admit(c, a->terms.admit_arg))
		return true;
	admission_refuse(a->fd, &a->terms, CONN_LIMIT_ADDRESS);
	admission_free(a);
	conn_abort(c);
	return false;
}

static void take_header(struct admission *a, const struct proxy_header *h)
{
	struct conn *c = a->conn;

	conn_consume(c, h->size);
	balancers_name_client(h, c->peer, sizeof(c->peer));
	c->is_loopback = false;
	c->has_outer_tls = h->is_tls;
	c->trusts_outer_tls = h->is_tls && config_switch(a->terms.config, "proxy_protocol_tls");
	a->header_due_ms = 0;
	a->is_check = h->client.n == 0;
	if (!a->is_check && !check_address(a))
		return;
	if (a->terms.tls != NULL) {
		begin_tls(a);
	} else {
		admit(c, a);
		conn_kick(c);
	}
}

static void on_header_input(struct conn *c, void *arg)
{
	struct proxy_header h;
	struct fault why;
	const enum proxy_parse result = proxy_header_parse(conn_input(c), &h, &why);

	if (result == PROXY_PARSE_OK)
		take_header(arg, &h);
	else if (result == PROXY_PARSE_BAD)
		refuse_header(arg, why.what);
}

/* A balancer that sends nothing has checked that the port is open. */
static void on_header_closed(struct conn *c, void *arg, const struct fault *why)
{
	(void)why;
	if (conn_input(c).n > 0)
		refuse_header(arg, "the connection ended within the PROXY header");
	else
		admission_free(arg);
}

static bool is_past_deadline(const struct admission *a)
{
	const struct admission_terms *t = &a->terms;
	const uint64_t seconds = t->deadline_config != NULL ? config_number(t->deadline_config, t->deadline_key) : 0;

	return seconds > 0 && conn_time_left(a->conn, seconds * 1000) == 0;
}

static void admission_look(void *arg)
{
	struct admission *a = arg;

	if (atomic_load(&a->terms.count->is_closed)) {
		conn_abort(a->conn);
		admission_free(a);
	} else if (a->header_due_ms != 0 && loop_now_ms(a->loop) >= a->header_due_ms && !conn_has_unread(a->conn)) {
		refuse_header(
			a,
			"no PROXY header in time: have this peer send one, or take it out of proxy_protocol_networks");
	} else if (is_past_deadline(a)) {
		conn_limit_timed_out();
		log_event(LOG_INFO, "net.handshake.timed_out", LOG_STR("peer", conn_peer(a->conn)),
		          LOG_STR("limit", a->terms.deadline_key));
		conn_abort(a->conn);
		admission_free(a);
	}
}

static void continue_admission(struct admission *a)
{
	static const struct conn_events events = { .on_input = on_header_input, .on_closed = on_header_closed };
	const struct admission_terms *t = &a->terms;
	struct conn *c = a->conn;

	if (!c->is_proxied && !check_address(a))
		return;
	if (!c->is_proxied && t->tls == NULL) {
		admit(c, a);
		return;
	}
	a->look = timer_new(a->loop, admission_look, a);
	timer_start(a->look, ADMISSION_LOOK_MS, ADMISSION_LOOK_MS);
	if (c->is_proxied) {
		a->header_due_ms = loop_now_ms(a->loop) + config_number(t->config, "proxy_protocol_timeout_ms");
		conn_set_events(c, &events, a);
	} else {
		begin_tls(a);
	}
}

/* The service's refusal supplies the protocol's form of a temporary error, which ends at its first small letter. */
static void refuse_unlisted_address(struct admission *a)
{
	struct conn *c = a->conn;
	const char *refusal = a->terms.tls == NULL && a->terms.refusal != NULL ? a->terms.refusal : "";
	const struct bytes form = bytes_of(refusal);
	const size_t start = strcspn(refusal, "abcdefghijklmnopqrstuvwxyz");

	if (start < form.n && !bytes_starts(form, BYTES_LIT("HTTP/"))) {
		char *text = must_printf("%.*s%.*s is not in privileged_networks%s\r\n",
		                         BYTES_FMT(bytes_sub(form, 0, start)),
		                         BYTES_FMT(net_address_host(bytes_of(c->peer))),
		                         bytes_find(form, '"') < start ? "\"" : "");

		(void)send(a->fd, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL);
		free(text);
	}
	unlisted_address_note(c, a->terms.key != NULL ? a->terms.key : "sync_listen", a->terms.admit == NULL);
	admission_free(a);
	conn_abort(c);
}

static void leave_input_unread(struct conn *c, void *arg) {}

/* A known address never waits for DNS. An unknown one does, because its host may be new or have moved. */
static void check_inner_network(void *arg)
{
	static const struct conn_events events = { .on_input = leave_input_unread, .on_closed = on_closed_unused };
	struct admission *a = arg;
	struct conn *c = a->conn;
	const bool is_pending = network_list_is_pending(a->terms.inner_config, PRIVILEGED_NETWORKS, c->peer, false);

	if (a->look != NULL && atomic_load(&a->terms.count->is_closed)) {
		conn_abort(c);
		admission_free(a);
	} else if (network_list_has(a->terms.inner_config, PRIVILEGED_NETWORKS, c->peer, false)) {
		if (a->look != NULL)
			conn_kick(c);
		timer_free(&a->look);
		continue_admission(a);
	} else if (!is_pending) {
		refuse_unlisted_address(a);
	} else if (a->look == NULL) {
		conn_set_events(c, &events, a);
		a->look = timer_new(a->loop, check_inner_network, a);
		timer_start(a->look, NETWORK_LIST_POLL_MS, NETWORK_LIST_POLL_MS);
	}
}

static void admission_arrive(void *arg)
{
	struct admission *a = arg;
	const struct admission_terms *t = &a->terms;
	struct conn *c = conn_new(a->loop);

	a->conn = c;
	c->count = t->count;
	if (!conn_adopt(c, a->fd) || c->state != CONN_OPEN) {
		admission_free(a);
		return;
	}
	if (t->socket_peer.n > 0) {
		char peer[NET_ADDRESS_MAX];

		ip_address_write(&t->socket_peer, 0, peer, sizeof(peer));
		conn_mark_member_socket(c, peer);
	}
	c->is_proxied = t->config != NULL && balancers_send_header(t->config, t->key, c->peer);
	if (t->inner_config != NULL && !c->is_proxied && config_switch(t->inner_config, "strict_logins"))
		check_inner_network(a);
	else
		continue_admission(a);
}

void admission_begin(struct loop *loop, int fd, const struct admission_terms *terms)
{
	struct admission *a = must_alloc(sizeof(*a));

	*a = (struct admission){ .terms = *terms, .loop = loop, .fd = fd };
	loop_post(loop, admission_arrive, a);
}
