/* listener.c - accepts on one loop and hands each socket to the next of the others.
 *
 * When the process is out of descriptors, a spare one is given up for a moment, so that who calls can be told instead
 * of waiting for nothing. */
#include "listener.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "admission.h"
#include "alloc.h"
#include "conn_private.h"
#include "descriptors.h"
#include "local_socket.h"
#include "log.h"
#include "loop_private.h"
#include "member_socket.h"
#include "net_address.h"
#include "resources.h"

#define ACCEPT_BATCH 64
#define REST_MS 100

/* One of the addresses. */
struct door {
	uv_poll_t poll;
	struct listener *listener;
	int fd;
	bool is_member_socket;
};

struct listener {
	struct door doors[NET_LISTEN_MAX];
	size_t door_count, open_doors; /* open: not closed yet, be it that they are about to be */
	bool is_barred, is_stopped, is_closing;
	const struct loops *to;
	size_t next;
	int spare; /* a descriptor to give up when there is no other; -1: none */
	struct admission_terms terms;
	size_t max;
	const atomic_bool *is_held; /* NULL unless the listener is patient */
	struct timer *rest;
	char address[NET_ADDRESS_MAX];
};

static void on_readable(uv_poll_t *poll, int status, int events);

static void begin_accepting(void *arg)
{
	struct listener *l = arg;

	for (size_t i = 0; i < l->door_count; i++)
		(void)uv_poll_start(&l->doors[i].poll, UV_READABLE, on_readable);
}

static void pause_accepting(struct listener *l)
{
	for (size_t i = 0; i < l->door_count; i++)
		(void)uv_poll_stop(&l->doors[i].poll);
}

static void rest_briefly(struct listener *l)
{
	pause_accepting(l);
	timer_start(l->rest, REST_MS, 0);
}

static void turn_away(struct listener *l, int fd, enum conn_limit limit)
{
	log_event(LOG_WARNING, "net.listener.full", LOG_STR("address", l->address), LOG_U64("max", l->max),
	          LOG_U64("open", atomic_load(&l->terms.count->open)), LOG_STR("limit", conn_limit_name(limit)));
	admission_refuse(fd, &l->terms, limit);
	(void)close(fd);
}

static int accept_one(const struct door *d)
{
	return accept4(d->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

static int open_spare(void)
{
	return open("/dev/null", O_RDONLY | O_CLOEXEC);
}

/* There is no descriptor left: tell all who call. False: that, too, cannot be done. */
static bool turn_away_with_spare(const struct door *d)
{
	struct listener *l = d->listener;
	int fd = 0, rc = EAGAIN;

	for (int i = 0; i < ACCEPT_BATCH && fd >= 0; i++) {
		if (l->spare < 0)
			return false;
		(void)close(l->spare);
		fd = accept_one(d);
		rc = errno;
		if (fd >= 0)
			turn_away(l, fd, CONN_LIMIT_DESCRIPTORS);
		l->spare = open_spare();
	}
	return fd >= 0 || rc == EAGAIN || rc == EWOULDBLOCK;
}

/* The client gets an address that it could also have by TCP, so that it passes no further rule on networks. No balancer
 * connects here, and frontends have no limit for their address. */
static struct admission_terms terms_of_member_socket(const struct listener *l)
{
	const struct bytes host = net_address_host(bytes_of(l->address));
	struct admission_terms terms = l->terms;

	if (net_address_is_any(l->address) || !ip_address_parse(host, &terms.socket_peer))
		terms.socket_peer = (struct ip_address){ .bytes = { 127, 0, 0, 1 }, .n = 4 };
	terms.config = NULL;
	terms.admit = NULL;
	return terms;
}

static void hand_over(const struct door *d, int fd)
{
	struct listener *l = d->listener;
	const struct admission_terms terms = d->is_member_socket ? terms_of_member_socket(l) : l->terms;

	if (atomic_load(&l->terms.count->open) >= l->max) {
		turn_away(l, fd, CONN_LIMIT_TOTAL);
		return;
	}
	if (l->is_held == NULL &&
	    descriptor_is_reserved(fd, l->terms.admit != NULL ? DESCRIPTOR_FOR_USER : DESCRIPTOR_FOR_DAEMON)) {
		turn_away(l, fd, CONN_LIMIT_DESCRIPTORS);
		return;
	}
	(void)atomic_fetch_add(&l->terms.count->open, 1);
	(void)atomic_fetch_add(&l->terms.count->refs, 1);
	admission_begin(l->to->at[l->next++ % l->to->count], fd, &terms);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct door *d = poll->data;
	struct listener *l = d->listener;

	(void)status;
	(void)events;
	for (int i = 0; i < ACCEPT_BATCH; i++) {
		int fd, rc;

		if (l->is_held != NULL && (atomic_load(l->is_held) || listener_count(l) >= l->max)) {
			rest_briefly(l);
			return;
		}
		fd = accept_one(d);
		rc = errno;
		if (fd >= 0) {
			hand_over(d, fd);
			continue;
		}
		if (rc == EAGAIN || rc == EWOULDBLOCK)
			return;
		if (rc == EINTR || rc == ECONNABORTED)
			continue;
		log_event(LOG_WARNING, "net.accept.failed", LOG_STR("address", l->address),
		          LOG_STR("why", strerror(rc)));
		if ((rc == EMFILE || rc == ENFILE) && turn_away_with_spare(d))
			return;
		rest_briefly(l);
		return;
	}
}

/* Descriptors are cheap, and the usual limit is an old one. */
static void raise_limit(const struct listener *l)
{
	const uint64_t limit = resources_claim_descriptors();

	if (limit < l->max)
		log_event(LOG_INFO, "net.listener.limited", LOG_STR("address", l->address), LOG_U64("max", l->max),
		          LOG_U64("descriptors", limit));
}

static size_t open_sockets(const char *addresses, int fds_r[NET_LISTEN_MAX], struct fault *why)
{
	if (addresses[0] != '/')
		return net_address_listen(addresses, fds_r, why);
	fds_r[0] = local_listen_for_all(addresses, why);
	return fds_r[0] >= 0 ? 1 : 0;
}

static struct door *add_door(struct listener *l, struct loop *home, int fd)
{
	struct door *d = &l->doors[l->door_count++];

	l->open_doors++;
	d->listener = l;
	d->fd = fd;
	d->poll.data = d;
	(void)uv_poll_init(loop_uv(home), &d->poll, fd);
	return d;
}

static struct listener *new_listener(struct loop *home, const struct loops *to, const int *fds, size_t count,
                                     size_t max, listener_fn *called, void *arg)
{
	struct listener *l = must_calloc(1, sizeof(*l));

	l->to = to;
	l->spare = -1;
	l->max = max;
	l->terms.called = called;
	l->terms.arg = arg;
	l->terms.count = must_calloc(1, sizeof(*l->terms.count));
	atomic_store(&l->terms.count->refs, 1);
	l->rest = timer_new(home, begin_accepting, l);
	for (size_t i = 0; i < count; i++)
		(void)add_door(l, home, fds[i]);
	begin_accepting(l);
	net_address_of(fds[0], l->address);
	return l;
}

struct listener *listener_open(struct loop *home, const struct loops *to, const char *addresses,
                               struct tls_context *tls, size_t max, listener_fn *called, void *arg, struct fault *why)
{
	int fds[NET_LISTEN_MAX];
	size_t count = open_sockets(addresses, fds, why);
	struct listener *l;

	if (count == 0)
		return NULL;
	l = new_listener(home, to, fds, count, max, called, arg);
	l->spare = open_spare();
	l->terms.tls = tls;
	raise_limit(l);
	return l;
}

struct listener *listener_open_patient(const struct loops *to, int fd, size_t max, const atomic_bool *is_held,
                                       listener_fn *called, void *arg)
{
	struct listener *l = new_listener(to->at[0], to, &fd, 1, max, called, arg);

	l->is_held = is_held;
	return l;
}

void listener_add_member_socket(struct listener *l, struct loop *home, const struct config *config, const char *address)
{
	int fd;

	if (l->door_count == NET_LISTEN_MAX || !member_socket_applies(config, address))
		return;
	fd = member_socket_listen(config, address);
	if (fd < 0)
		return;
	add_door(l, home, fd)->is_member_socket = true;
	begin_accepting(l);
}

void listener_set_max(struct listener *l, size_t max)
{
	if (l == NULL || l->max == max)
		return;
	l->max = max;
	raise_limit(l);
}

void listener_set_refusal(struct listener *l, const char *text)
{
	l->terms.refusal = text;
}

void listener_set_deadline(struct listener *l, const struct config *config, const char *key)
{
	l->terms.deadline_config = config;
	l->terms.deadline_key = key;
}

void listener_set_inner(struct listener *l, const struct config *config)
{
	l->terms.inner_config = config;
}

void listener_set_optional_tls(struct listener *l, struct tls_context *tls)
{
	l->terms.tls = tls;
	l->terms.is_tls_optional = true;
}

void listener_offer_http2(struct listener *l)
{
	l->terms.offers_http2 = true;
}

void listener_set_for_users(struct listener *l, listener_admit_fn *admit, void *arg)
{
	l->terms.admit = admit;
	l->terms.admit_arg = arg;
}

void listener_set_balancers(struct listener *l, const struct config *config, const char *key)
{
	l->terms.config = config;
	l->terms.key = key;
}

const char *listener_address(const struct listener *l)
{
	return l->address;
}

size_t listener_count(const struct listener *l)
{
	return atomic_load(&l->terms.count->open);
}

size_t listener_sockets(const struct listener *l, int fds_r[NET_LISTEN_MAX])
{
	for (size_t i = 0; i < l->door_count; i++)
		fds_r[i] = l->doors[i].fd;
	return l->door_count;
}

void listener_pause(struct listener *l)
{
	pause_accepting(l);
}

void listener_resume(struct listener *l)
{
	begin_accepting(l);
}

static void free_listener(struct listener *l)
{
	if (l->spare >= 0)
		(void)close(l->spare);
	if (atomic_fetch_sub(&l->terms.count->refs, 1) == 1)
		free(l->terms.count);
	free(l);
}

static void on_poll_closed(uv_handle_t *h)
{
	const struct door *d = h->data;
	struct listener *l = d->listener;

	(void)close(d->fd);
	if (--l->open_doors == 0 && l->is_closing)
		free_listener(l);
}

/* A socket that is bound to an interface which does not exist matches no SYN, and keeps what it has queued. */
bool listener_bar(struct listener *l)
{
	const int nowhere = INT_MAX;

	if (l->is_stopped)
		return false;
	for (size_t i = 0; i < l->door_count; i++)
		l->is_barred |= setsockopt(l->doors[i].fd, SOL_SOCKET, SO_BINDTOIFINDEX, &nowhere, sizeof(nowhere)) ==
		                0;
	return l->is_barred;
}

void listener_stop(struct listener *l)
{
	if (l->is_stopped)
		return;
	l->is_stopped = true;
	for (size_t i = 0; i < l->door_count && l->is_barred; i++)
		on_readable(&l->doors[i].poll, 0, UV_READABLE);
	timer_free(&l->rest);
	for (size_t i = 0; i < l->door_count; i++)
		uv_close((uv_handle_t *)&l->doors[i].poll, on_poll_closed);
}

void listener_close(struct listener **lp)
{
	struct listener *l = *lp;

	if (l == NULL)
		return;
	*lp = NULL;
	l->is_closing = true;
	atomic_store(&l->terms.count->is_closed, true);
	listener_stop(l);
	if (l->open_doors == 0)
		free_listener(l);
}
