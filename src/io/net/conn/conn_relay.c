/* conn_relay.c - the other server is treated like a balancer that has ended the client's TLS. */
#include "conn_relay.h"

#include <stdio.h>

#include "conn_private.h"

void conn_relay_for(struct conn *c, const char *client)
{
	(void)snprintf(c->peer, sizeof(c->peer), "%s", client);
	c->has_outer_tls = c->trusts_outer_tls = true;
}

struct conn_client conn_client_of(const struct conn *c)
{
	struct conn_client client = { .is_tls = conn_is_tls(c),
		                      .is_loopback = c->is_loopback,
		                      .is_proxied = c->is_proxied };

	(void)snprintf(client.peer, sizeof(client.peer), "%s", c->peer);
	return client;
}

void conn_set_client(struct conn *c, const struct conn_client *client)
{
	(void)snprintf(c->peer, sizeof(c->peer), "%s", client->peer);
	c->is_loopback = client->is_loopback;
	c->is_proxied = client->is_proxied;
	if (c->ssl == NULL)
		c->has_outer_tls = c->trusts_outer_tls = client->is_tls;
}
