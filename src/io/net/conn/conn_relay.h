/* conn_relay.h - a connection on which another server, such as an MTA, makes requests for its own clients. */
#ifndef ROOST_NET_CONN_RELAY_H
#define ROOST_NET_CONN_RELAY_H

#include "conn.h"

/* From now on conn_peer() is CLIENT ("192.0.2.1:0"), which is copied. conn_is_tls() is true, because the other server
 * decides whether its client needs TLS. On C's loop. */
void conn_relay_for(struct conn *c, const char *client);

/* The client of a connection, as the functions of conn.h with these names report it. */
struct conn_client {
	char peer[64];
	bool is_tls, is_loopback, is_proxied;
};

struct conn_client conn_client_of(const struct conn *c);
/* From now on C reports CLIENT, except that TLS which ends in this process still counts. On C's loop. */
void conn_set_client(struct conn *c, const struct conn_client *client);

#endif
