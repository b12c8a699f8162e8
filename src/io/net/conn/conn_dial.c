/* conn_dial.c - connecting: resolve the name on the pool, try its addresses in turn, then TLS if asked for.
 *
 * Each address gets its share of the time that is left, so that one which does not answer leaves some for the others.
 * The connection has its socket only once one of them has answered; until then an attempt holds it.
 *
 * A request of the pool outlives a connection that ends meanwhile: conn_finish() cuts the two apart and the request's
 * own callback frees it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "conn_private.h"
#include "descriptors.h"
#include "loop_private.h"
#include "net_address.h"
#include "net_cure.h"

/* A socket that connects. */
struct attempt {
	uv_poll_t poll;
	struct dial *dial;
	int fd;
};

struct dial {
	uv_getaddrinfo_t resolve;
	struct conn *conn; /* NULL once the connection has ended while the name was resolved */
	struct tls_context *tls;
	struct addrinfo *found, *next; /* owned; the next to be tried */
	unsigned left;                 /* from NEXT on */
	struct attempt *attempt;       /* NULL: none */
	struct timer *patience;        /* with the attempt */
	uint64_t timeout_ms, until_ms;
	struct buffer reasons; /* of those that failed */
	char host[NET_HOST_MAX];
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
	if (d->found != NULL)
		uv_freeaddrinfo(d->found);
	buffer_fini(&d->reasons);
	free(d);
}

void conn_dial_detach(struct conn *c)
{
	struct dial *d = c->dial;

	c->dial = NULL;
	if (d == NULL)
		return;
	d->conn = NULL;
	if (d->found != NULL)
		free_dial(d);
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
	conn_set_timeout(c, 0);
	if (c->events->on_ready != NULL)
		c->events->on_ready(c, c->arg);
}

static void try_next(struct dial *d);

/* The address before NEXT is not to be had. */
static void failed(struct dial *d, const struct addrinfo *a, const char *reason)
{
	char host[INET6_ADDRSTRLEN] = "?";

	/* With one address its name says it all. */
	if (d->found->ai_next != NULL) {
		(void)getnameinfo(a->ai_addr, a->ai_addrlen, host, sizeof(host), NULL, 0, NI_NUMERICHOST);
		buffer_addf(&d->reasons, "%s%s: ", d->reasons.n > 0 ? "; " : "", host);
	}
	buffer_add_str(&d->reasons, reason);
}

static const struct addrinfo *present(const struct dial *d)
{
	const struct addrinfo *a = d->found;

	while (a->ai_next != d->next)
		a = a->ai_next;
	return a;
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
	failed(d, present(d), uv_strerror(rc != 0 ? uv_translate_sys_error(rc) : status));
	(void)close(end_attempt(d));
	try_next(d);
}

static void on_late(void *arg)
{
	struct dial *d = arg;

	failed(d, present(d), "no answer");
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
	if (d->left > 0)
		timer_start(d->patience, d->until_ms > now ? (d->until_ms - now) / (d->left + 1) : 0, 0);
	return true;
}

static void try_next(struct dial *d)
{
	while (d->next != NULL) {
		const struct addrinfo *a = d->next;
		int err;

		d->next = a->ai_next;
		d->left--;
		if (begin_attempt(d, a))
			return;
		err = errno;
		failed(d, a, uv_strerror(uv_translate_sys_error(err)));
		if (d->found->ai_next == NULL) /* of several addresses this one may not matter */
			buffer_add_str(&d->reasons, net_cure_dial(a->ai_family, err));
	}
	buffer_add_u8(&d->reasons, '\0');
	refuse(d, (const char *)d->reasons.p);
}

static void on_resolved(uv_getaddrinfo_t *req, int status, struct addrinfo *found)
{
	struct dial *d = req->data;

	d->found = d->next = found;
	if (d->conn == NULL) {
		free_dial(d);
		return;
	}
	if (status != 0 || found == NULL) {
		buffer_addf(&d->reasons, "the name cannot be resolved: %s" NET_CURE_NAME,
		            status != 0 ? uv_strerror(status) : "no address");
		buffer_add_u8(&d->reasons, '\0');
		refuse(d, (const char *)d->reasons.p);
		return;
	}
	for (const struct addrinfo *a = found; a != NULL; a = a->ai_next)
		d->left++;
	d->patience = timer_new(d->conn->loop, on_late, d);
	try_next(d);
}

static void try_first(void *arg)
{
	try_next(arg);
}

/* A numeric address needs no thread. The attempt begins from a timer, so that it never fails inside conn_dial(). */
static int resolve_host(struct dial *d, unsigned port)
{
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | AI_NUMERICHOST };
	char service[8];

	(void)snprintf(service, sizeof(service), "%u", port);
	if (getaddrinfo(d->host, service, &hints, &d->found) == 0) {
		d->next = d->found;
		d->left = 1;
		d->patience = timer_new(d->conn->loop, try_first, d);
		timer_expire(d->patience);
		return 0;
	}
	hints.ai_flags = AI_NUMERICSERV;
	return uv_getaddrinfo(loop_uv(d->conn->loop), &d->resolve, on_resolved, d->host, service, &hints);
}

struct conn *conn_dial(struct loop *l, const char *address, struct tls_context *tls, uint64_t timeout_ms,
                       const struct conn_events *events, void *arg)
{
	struct conn *c = conn_new(l);
	struct dial *d = must_calloc(1, sizeof(*d));
	struct fault why;
	unsigned port;
	int rc;

	c->is_daemon = true;
	conn_set_events(c, events, arg);
	(void)snprintf(c->peer, sizeof(c->peer), "%s", address);
	d->conn = c;
	d->tls = tls;
	d->timeout_ms = timeout_ms;
	d->until_ms = loop_now_ms(l) + timeout_ms;
	d->resolve.data = d;
	c->dial = d;
	conn_set_timeout(c, timeout_ms);
	if (!net_address_split(address, d->host, &port, &why)) {
		rc = UV_EINVAL;
	} else {
		c->host = must_strdup(d->host);
		rc = resolve_host(d, port);
		if (rc != 0)
			(void)fault_set(&why, FAULT_TRANSIENT, "%s: %s", address, uv_strerror(rc));
	}
	if (rc != 0) {
		/* conn_finish() calls nobody before the loop's next turn. */
		c->dial = NULL;
		free_dial(d);
		conn_finish(c, &why);
	}
	return c;
}
