/* conn.c - a connection's life: made, open, closed. conn_input.c and conn_output.c have what goes through it. Closing
 * counts handles: the last closed one calls on_closed and frees. */
#include "conn.h"

#include <arpa/inet.h>
#include <assert.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "conn_limits.h"
#include "conn_private.h"
#include "loop_private.h"

static const struct conn_events no_events;
static atomic_uint_fast64_t next_id = 1;

static void free_conn(struct conn *c);

static void on_handle_closed(uv_handle_t *h)
{
	struct conn *c = h->data;

	if (--c->handles > 0)
		return;
	assert(c->state == CONN_CLOSED && !c->is_delivering);
	loop_step_cancel(&c->turn);
	conn_stage_free(&c->stage);
	out_drop(&c->plain, c->plain.n);
	out_drop(&c->wire, c->wire.n);
	if (c->events->on_closed != NULL)
		c->events->on_closed(c, c->arg, c->why);
	assert(list_is_empty(&c->kicked) && list_is_empty(&c->timer.expired)); /* no event follows */
	if (c->handles == 0)
		free_conn(c);
}

void conn_retain(struct conn *c)
{
	c->handles++;
}

void conn_release(struct conn *c)
{
	if (--c->handles == 0)
		free_conn(c);
}

static void free_conn(struct conn *c)
{
	conn_tally_remove(c);
	if (c->count != NULL) {
		(void)atomic_fetch_sub(&c->count->open, 1);
		if (atomic_fetch_sub(&c->count->refs, 1) == 1)
			free(c->count);
	}
	conn_leave_budget(c);
	SSL_free(c->ssl);
	conn_tls_end_handshake(c);
	buffer_fini(&c->in);
	free(c->why);
	free(c->host);
	free(c);
}

struct conn *conn_new(struct loop *l)
{
	struct conn *c = must_calloc(1, sizeof(*c));
	int rc = uv_tcp_init(loop_uv(l), &c->tcp);

	assert(rc == 0);
	timer_init(&c->timer, l, conn_timer_fired, c);
	c->tcp.data = c;
	c->handles = 2;
	c->loop = l;
	c->id = atomic_fetch_add(&next_id, 1);
	c->events = &no_events;
	list_init(&c->dirty);
	list_init(&c->kicked);
	list_init(&c->unacked);
	return c;
}

/* The first reason is the one that counts. */
void conn_note_why(struct conn *c, const struct fault *why)
{
	if (c->why != NULL)
		return;
	c->why = must_alloc(sizeof(*c->why));
	*c->why = *why;
}

/* After an ordinary close, the system keeps sending for minutes. A request that was given up could then still run. */
static bool has_request_in_transit(const struct conn *c)
{
	return c->host != NULL && conn_arrived(c) < c->life.handed;
}

static void reset_at_close(struct conn *c)
{
	const struct linger no_linger = { .l_onoff = 1 };
	int fd;

	if (uv_fileno((uv_handle_t *)&c->tcp, &fd) == 0)
		(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &no_linger, sizeof(no_linger));
}

void conn_finish(struct conn *c, const struct fault *why)
{
	if (c->state == CONN_CLOSED)
		return;
	c->state = CONN_CLOSED;
	if (why != NULL)
		conn_note_why(c, why);
	if (c->why != NULL && has_request_in_transit(c))
		reset_at_close(c);
	list_remove(&c->dirty);
	list_remove(&c->kicked);
	list_remove(&c->unacked);
	conn_dial_detach(c);
	timer_stop(&c->timer);
	uv_close((uv_handle_t *)&c->tcp, on_handle_closed);
	uv_close((uv_handle_t *)&c->timer.uv, on_handle_closed);
}

void conn_fail(struct conn *c, const struct fault *why)
{
	if (c->state != CONN_OPEN || c->is_handshaking) {
		conn_finish(c, why);
		return;
	}
	conn_note_why(c, why);
	c->has_failed = true;
	timer_expire(&c->timer);
}

void conn_fail_uv(struct conn *c, const char *doing, int rc)
{
	struct fault why;

	(void)fault_set(&why, FAULT_TRANSIENT, "%s: %s: %s", c->peer, doing, uv_strerror(rc));
	conn_fail(c, &why);
}

static void describe_peer(struct conn *c)
{
	struct sockaddr_storage addr;
	int len = sizeof(addr);
	char host[INET6_ADDRSTRLEN] = "?";

	c->has_peer_address = uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&addr, &len) == 0;
	if (!c->has_peer_address)
		return;
	if (addr.ss_family == AF_INET) {
		const struct sockaddr_in *in = (const struct sockaddr_in *)&addr;

		(void)uv_ip4_name(in, host, sizeof(host));
		c->is_loopback = ntohl(in->sin_addr.s_addr) >> 24 == 127;
		(void)snprintf(c->peer, sizeof(c->peer), "%s:%u", host, ntohs(in->sin_port));
	} else if (addr.ss_family == AF_UNIX) {
		/* Received fields and the login throttle need an address. */
		c->is_unix = c->is_loopback = true;
		(void)snprintf(c->peer, sizeof(c->peer), "127.0.0.1:0");
	} else if (addr.ss_family == AF_INET6) {
		const struct sockaddr_in6 *in = (const struct sockaddr_in6 *)&addr;

		(void)uv_ip6_name(in, host, sizeof(host));
		c->is_loopback = IN6_IS_ADDR_LOOPBACK(&in->sin6_addr) ||
		                 (IN6_IS_ADDR_V4MAPPED(&in->sin6_addr) && in->sin6_addr.s6_addr[12] == 127);
		(void)snprintf(c->peer, sizeof(c->peer), "[%s]:%u", host, ntohs(in->sin6_port));
	}
}

bool conn_adopt(struct conn *c, int fd)
{
	int rc = uv_tcp_open(&c->tcp, fd);

	if (rc != 0) {
		(void)close(fd);
		conn_fail_uv(c, "accept", rc);
		return false;
	}
	conn_opened(c);
	return true;
}

void conn_opened(struct conn *c)
{
	c->state = CONN_OPEN;
	describe_peer(c);
	if (!c->is_unix)
		(void)uv_tcp_nodelay(&c->tcp, 1);
	conn_life_begin(c);
	c->opened_ms = c->last_ms = uv_now(loop_uv(c->loop));
	conn_update_reading(c);
	conn_mark_dirty(c);
}

void conn_mark_member_socket(struct conn *c, const char *peer)
{
	(void)snprintf(c->peer, sizeof(c->peer), "%s", peer);
	c->is_loopback = false;
	c->has_outer_tls = c->trusts_outer_tls = true;
}

void conn_set_events(struct conn *c, const struct conn_events *events, void *arg)
{
	c->events = events == NULL ? &no_events : events;
	c->arg = arg;
}

void *conn_arg(const struct conn *c)
{
	return c->arg;
}

struct loop *conn_loop(const struct conn *c)
{
	return c->loop;
}

uint64_t conn_id(const struct conn *c)
{
	return c->id;
}

const char *conn_peer(const struct conn *c)
{
	return c->peer;
}

bool conn_is_loopback(const struct conn *c)
{
	return c->is_loopback;
}

bool conn_is_tls(const struct conn *c)
{
	return c->ssl != NULL ? !c->is_handshaking : c->trusts_outer_tls;
}

bool conn_ends_tls(const struct conn *c)
{
	return conn_is_tls(c) && !c->has_outer_tls;
}

bool conn_is_proxied(const struct conn *c)
{
	return c->is_proxied;
}

void conn_close(struct conn *c)
{
	if (c->state == CONN_DIALING || (c->state == CONN_OPEN && (c->is_handshaking || c->has_failed))) {
		conn_finish(c, NULL);
		return;
	}
	if (c->state != CONN_OPEN)
		return;
	c->state = CONN_FLUSHING;
	c->closed_ms = uv_now(loop_uv(c->loop));
	conn_keep_view(c);
	conn_update_reading(c);
	conn_timer_start(c);
	conn_mark_dirty(c);
}

void conn_abort(struct conn *c)
{
	/* A peer that does not take what it is sent would have the system keep megabytes for it, and hear of the end
	 * last. */
	if (c->state != CONN_CLOSED && (conn_pending(c) > 0 || has_request_in_transit(c)))
		reset_at_close(c);
	conn_finish(c, NULL);
}
