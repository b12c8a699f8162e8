/* conn_relay.c - the other server is treated like a balancer that has ended the client's TLS. */
#include "conn_relay.h"

#include <stdio.h>

#include "conn_private.h"

void conn_relay_for(struct conn *c, const char *client)
{
	(void)snprintf(c->peer, sizeof(c->peer), "%s", client);
	c->has_outer_tls = c->trusts_outer_tls = true;
}
