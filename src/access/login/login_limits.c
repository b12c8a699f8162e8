/* login_limits.c - two tallies (conn_limits.h) and a timer. The keys are read at each use, so they follow a reload. */
#include "login_limits.h"

#include "clock.h"
#include "conn_limits.h"
#include "descriptors.h"
#include "ip_address.h"
#include "log.h"
#include "login_private.h"
#include "net_address.h"
#include "permit_watch.h"
#include "policy.h"
#include "ticket_store.h"

#define IPV6_PREFIX_BYTES 8
#define SMALL_SHARE 32

/* The default is a quarter of the connections that the daemon can have, or up to half where those are very few. */
static uint64_t connection_share(const struct config *c, const char *key)
{
	uint64_t all, descriptors;

	if (config_is_set(c, key))
		return config_number(c, key);
	all = config_number(c, "max_connections");
	descriptors = descriptors_capacity(DESCRIPTOR_FOR_USER);
	if (descriptors < all)
		all = descriptors;
	if (all / 4 >= SMALL_SHARE)
		return all / 4;
	return all / 2 < SMALL_SHARE ? all / 2 : SMALL_SHARE;
}

static bool count_for_address(struct login_service *s, struct conn *c, uint64_t max)
{
	struct ip_address ip;

	if (ip_address_parse(net_address_host(bytes_of(conn_peer(c))), &ip))
		return conn_tally_add(s->by_address, c, bytes_make(ip.bytes, ip.n == 4 ? 4 : IPV6_PREFIX_BYTES), max);
	conn_tally_remove(c);
	return true;
}

static struct throttle_address throttle_address_of_conn(const struct login_service *s, const struct conn *c)
{
	return (conn_is_proxied(c) ? throttle_address_told : throttle_address_of)(s->throttle, conn_peer(c));
}

static bool has_trusted_address(struct login_service *s, const struct conn *c)
{
	const struct throttle_address a = throttle_address_of_conn(s, c);

	return throttle_is_trusted(s->throttle, &a, clock_mono_ms());
}

bool login_limits_admit(struct login_service *s, struct conn *c, login_exempt_fn *is_exempt, void *arg)
{
	const uint64_t max = connection_share(s->config, "max_connections_per_address");

	if (count_for_address(s, c, max) || has_trusted_address(s, c) || (is_exempt != NULL && is_exempt(c, arg)))
		return true;
	log_event(LOG_WARNING, "login.address.full", LOG_BYTES("address", net_address_host(bytes_of(conn_peer(c)))),
	          LOG_U64("max_connections_per_address", max));
	return false;
}

static void on_deadline(void *arg)
{
	struct login *l = arg;

	/* The client has sent its credentials in time, so the check may finish. This is granted once. */
	if (l->phase == LOGIN_CHECKING && !l->is_overdue) {
		l->is_overdue = true;
		timer_start(l->deadline, l->service->timeout_ms, 0);
		return;
	}
	timer_free(&l->deadline);
	conn_limit_timed_out();
	log_event(LOG_INFO, "login.deadline.passed", LOG_STR("protocol", l->class->protocol),
	          LOG_U64("conn", conn_id(l->conn)), LOG_STR("peer", conn_peer(l->conn)),
	          LOG_STR("limit", l->class->timeout_key));
	l->class->timed_out(l->arg);
}

static void start_deadline(struct login *l, bool is_first)
{
	const char *key = l->class->timeout_key; /* NULL: the session has a deadline of its own */
	const uint64_t ms = key == NULL ? 0 : config_number(l->service->config, key) * 1000;

	l->is_overdue = false;
	if (ms == 0 || (l->class->is_for_delivery && conn_is_loopback(l->conn)))
		return;
	l->deadline = timer_new(conn_loop(l->conn), on_deadline, l);
	timer_start(l->deadline, is_first ? conn_time_left(l->conn, ms) : ms, 0);
}

void login_follow_client(struct login *l)
{
	l->address = (login_is_proxied(l) ? throttle_address_told : throttle_address_of)(l->service->throttle,
	                                                                                 login_peer(l));
}

void login_limits_begin(struct login *l)
{
	login_follow_client(l);
	start_deadline(l, true);
}

bool login_limits_count_user(struct login_service *s, struct conn *c, const char *protocol, const char *user)
{
	const uint64_t max = connection_share(s->config, "max_connections_per_user");

	if (conn_tally_add(s->by_user, c, bytes_of(user), max)) {
		s->user_logins++;
		return true;
	}
	conn_limit_refused(CONN_LIMIT_USER);
	log_event(LOG_WARNING, "login.user.full", LOG_STR("protocol", protocol), LOG_STR("user", user),
	          LOG_STR("peer", conn_peer(c)), LOG_U64("max_connections_per_user", max));
	return false;
}

bool login_limits_accept(struct login *l)
{
	struct login_service *s = l->service;

	/* A backend's LMTP port accepts any account's password, but such a client must not keep the connection. */
	if (l->class->is_for_delivery && !auth_may_deliver(s->config, bytes_of(l->identity->authcid)))
		return true;
	if (!l->class->has_mailboxes || auth_is_privileged(s->config, bytes_of(l->identity->authcid)))
		conn_tally_remove(l->conn);
	else if (!login_limits_count_user(s, l->conn, l->class->protocol, l->identity->user))
		return false;
	timer_free(&l->deadline);
	return true;
}

void login_logged_out(struct login *l)
{
	permit_watch_stop(&l->watch);
	ticket_store_hold(&l->ticket, 0);
	if (l->class->has_mailboxes)
		(void)count_for_address(l->service, l->conn, 0);
	if (l->deadline == NULL)
		start_deadline(l, false);
}
