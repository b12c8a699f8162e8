/* conn_dial.c - connecting: resolve the name (host_lookup.h), try its addresses in turn, then TLS if asked for.
 *
 * Each address gets its share of the time that is left, so that one which does not answer leaves some for the others.
 * The connection has its socket only once one of them has answered; until then an attempt holds it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "conn_private.h"
#include "descriptors.h"
#include "host_lookup.h"
#include "loop_private.h"
#include "member_socket.h"
#include "net_address.h"
#include "net_cure.h"

/* A socket that connects. */
struct attempt {
	uv_poll_t poll;
	struct dial *dial;
	int fd;
};

struct dial {
	struct conn *conn;
	struct tls_context *tls;
	const struct config *config; /* only for conn_dial_member() */
	struct host_watch *lookup;   /* NULL: the dial is not waiting for DNS */
	struct host_addresses found;
	size_t tried;            /* of these, including the current attempt */
	struct attempt *attempt; /* NULL: none */
	struct timer *patience;  /* with the attempt */
	uint64_t timeout_ms, until_ms;
	struct buffer reasons; /* of those that failed */
	char *address;
	char service[8];
};

static void free_attempt(uv_handle_t *h)
{
	free(h->data);
}

/* The socket is the caller's. */
static int end_attempt(struct dial *d)
{
	struct attempt *a = d->attempt;
	int fd = a->fd;

	d->attempt = NULL;
	timer_stop(d->patience);
	uv_close((uv_handle_t *)&a->poll, free_attempt);
	return fd;
}

static void free_dial(struct dial *d)
{
	if (d->attempt != NULL)
		(void)close(end_attempt(d));
	timer_free(&d->patience);
	host_watch_cancel(&d->lookup);
	free(d->address);
	buffer_fini(&d->reasons);
	free(d);
}

void conn_dial_detach(struct conn *c)
{
	struct dial *d = c->dial;

	c->dial = NULL;
	if (d != NULL)
		free_dial(d);
}

void conn_dial_expire(struct conn *c)
{
	struct dial *d = c->dial;
	struct fault why;

	if (d == NULL || d->lookup == NULL || host_lookup_result(d->address, &d->found, &why))
		(void)fault_set(&why, FAULT_TRANSIENT, "%s: no connection in time", c->peer);
	conn_finish(c, &why);
}

static void refuse(struct dial *d, const char *reason)
{
	struct conn *c = d->conn;
	struct fault why;

	(void)fault_set(&why, FAULT_TRANSIENT, "%s: cannot connect: %s", c->peer, reason);
	c->dial = NULL;
	free_dial(d);
	conn_finish(c, &why);
}

static void report_ready(struct conn *c)
{
	conn_set_timeout(c, 0);
	if (c->events->on_ready != NULL)
		c->events->on_ready(c, c->arg);
}

static void connected(struct dial *d)
{
	struct conn *c = d->conn;
	struct tls_context *tls = d->tls;
	uint64_t timeout_ms = d->timeout_ms;
	int fd = end_attempt(d);

	c->dial = NULL;
	free_dial(d);
	if (!conn_adopt(c, fd))
		return;
	/* A peer on the loopback address would otherwise be taken for a remote one without TLS. */
	if (!c->has_peer_address) {
		struct fault why;

		(void)fault_set(&why, FAULT_TRANSIENT, "%s: cannot connect: %s", c->peer, uv_strerror(UV_ECONNRESET));
		conn_finish(c, &why);
		return;
	}
	if (tls != NULL) {
		conn_set_timeout(c, timeout_ms);
		conn_start_tls_client(c, tls);
		return;
	}
	report_ready(c);
}

static void try_next(struct dial *d);

/* The current attempt has failed. */
static void failed(struct dial *d, const char *reason)
{
	if (d->found.count > 1)
		buffer_addf(&d->reasons, "%s%s: ", d->reasons.n > 0 ? "; " : "", d->found.text[d->tried - 1]);
	buffer_add_str(&d->reasons, reason);
}

static void on_writable(uv_poll_t *poll, int status, int events)
{
	const struct attempt *a = poll->data;
	struct dial *d = a->dial;
	int rc = 0;
	socklen_t n = sizeof(rc);

	(void)events;
	if (getsockopt(a->fd, SOL_SOCKET, SO_ERROR, &rc, &n) != 0)
		rc = errno;
	if (status == 0 && rc == 0) {
		connected(d);
		return;
	}
	failed(d, uv_strerror(rc != 0 ? uv_translate_sys_error(rc) : status));
	(void)close(end_attempt(d));
	try_next(d);
}

static void on_late(void *arg)
{
	struct dial *d = arg;

	failed(d, "no answer");
	(void)close(end_attempt(d));
	try_next(d);
}

/* False with errno: it failed at once. */
static bool begin_attempt(struct dial *d, const struct addrinfo *to)
{
	struct loop *l = d->conn->loop;
	uint64_t now = loop_now_ms(l);
	struct attempt *a;
	int fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return false;
	if (descriptor_is_reserved(fd, DESCRIPTOR_FOR_DAEMON)) {
		(void)close(fd);
		errno = EMFILE;
		return false;
	}
	/* A signal leaves the connection under way, like a socket that does not block. */
	if (connect(fd, to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS && errno != EINTR) {
		int rc = errno;

		(void)close(fd);
		errno = rc;
		return false;
	}
	a = must_calloc(1, sizeof(*a));
	a->dial = d;
	a->fd = fd;
	a->poll.data = a;
	d->attempt = a;
	(void)uv_poll_init(loop_uv(l), &a->poll, fd);
	(void)uv_poll_start(&a->poll, UV_WRITABLE, on_writable);
	/* The last has until the connection's own time is over. */
	if (d->tried < d->found.count)
		timer_start(d->patience, d->until_ms > now ? (d->until_ms - now) / (d->found.count - d->tried + 1) : 0,
		            0);
	return true;
}

static void try_next(struct dial *d)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | AI_NUMERICHOST };

	while (d->tried < d->found.count) {
		struct addrinfo *a;
		int family, err = getaddrinfo(d->found.text[d->tried++], d->service, &hints, &a);

		if (err != 0) {
			failed(d, gai_strerror(err));
			continue;
		}
		family = a->ai_family;
		err = begin_attempt(d, a) ? 0 : errno;
		freeaddrinfo(a);
		if (err == 0)
			return;
		failed(d, uv_strerror(uv_translate_sys_error(err)));
		if (d->found.count == 1) /* of several addresses this one may not matter */
			buffer_add_str(&d->reasons, net_cure_dial(family, err));
	}
	buffer_add_u8(&d->reasons, '\0');
	refuse(d, (const char *)d->reasons.p);
}

static void on_resolved(void *arg)
{
	struct dial *d = arg;
	struct fault why;

	d->lookup = NULL;
	if (!host_lookup_result(d->address, &d->found, &why)) {
		conn_finish(d->conn, &why);
		return;
	}
	d->patience = timer_new(d->conn->loop, on_late, d);
	try_next(d);
}

static void try_first(void *arg)
{
	try_next(arg);
}

/* A numeric address needs no thread. The attempt begins from a timer, so that it never fails inside conn_dial(). */
static void resolve_host(struct dial *d)
{
	if (host_needs_lookup(d->address)) {
		d->lookup = host_lookup_watch(d->conn->loop, d->address, on_resolved, d);
		return;
	}
	d->found.count = 1;
	(void)snprintf(d->found.text[0], sizeof(d->found.text[0]), "%s", d->conn->host);
	d->patience = timer_new(d->conn->loop, try_first, d);
	timer_expire(d->patience);
}

static void try_member_socket(void *arg)
{
	struct dial *d = arg;
	struct conn *c = d->conn;
	const int fd = member_socket_connect(d->config, d->address);
	bool is_open;

	if (fd < 0) {
		timer_free(&d->patience);
		resolve_host(d);
		return;
	}
	c->dial = NULL;
	is_open = conn_adopt(c, fd);
	conn_mark_member_socket(c, d->address);
	free_dial(d);
	if (is_open)
		report_ready(c);
}

/* The dial is NULL if the address is malformed. The connection is then ending. */
static struct conn *prepare_dial(struct loop *l, const char *address, struct tls_context *tls, uint64_t timeout_ms,
                                 const struct conn_events *events, void *arg)
{
	struct conn *c = conn_new(l);
	struct dial *d = must_calloc(1, sizeof(*d));
	struct fault why;
	char host[NET_HOST_MAX];
	unsigned port;

	c->is_daemon = true;
	conn_set_events(c, events, arg);
	(void)snprintf(c->peer, sizeof(c->peer), "%s", address);
	d->conn = c;
	d->tls = tls;
	d->timeout_ms = timeout_ms;
	d->until_ms = loop_now_ms(l) + timeout_ms;
	d->address = must_strdup(address);
	c->dial = d;
	conn_set_timeout(c, timeout_ms);
	if (!net_address_split(address, host, &port, &why)) {
		conn_finish(c, &why); /* it calls nobody before the loop's next turn */
		return c;
	}
	c->host = must_strdup(host);
	(void)snprintf(d->service, sizeof(d->service), "%u", port);
	return c;
}

struct conn *conn_dial(struct loop *l, const char *address, struct tls_context *tls, uint64_t timeout_ms,
                       const struct conn_events *events, void *arg)
{
	struct conn *c = prepare_dial(l, address, tls, timeout_ms, events, arg);

	if (c->dial != NULL)
		resolve_host(c->dial);
	return c;
}

struct conn *conn_dial_member(struct loop *l, const char *address, const struct config *config, uint64_t timeout_ms,
                              const struct conn_events *events, void *arg)
{
	struct conn *c;

	if (!member_socket_applies(config, address))
		return conn_dial(l, address, NULL, timeout_ms, events, arg);
	c = prepare_dial(l, address, NULL, timeout_ms, events, arg);
	if (c->dial == NULL)
		return c;
	c->dial->config = config;
	c->dial->patience = timer_new(l, try_member_socket, c->dial);
	timer_expire(c->dial->patience);
	return c;
}
