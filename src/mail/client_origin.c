/* client_origin.c - who has asked for a change, for the lines that tell of it (docs/reference/trace.md). */
#include <stdio.h>

#include "clock.h"
#include "mail_client.h"
#include "trace.h"

void client_set_peer(struct client *c, struct bytes address)
{
	c->peer[0] = '\0';
	if (address.n > 0)
		(void)snprintf(c->peer, sizeof(c->peer), "%.*s", BYTES_FMT(address));
}

struct intent_origin *client_origin(const struct client *c, struct arena *a)
{
	struct intent_origin *o = arena_zalloc(a, sizeof(*o));

	o->began_ns = clock_mono_ns();
	if (c->class->describe != NULL)
		c->class->describe(c, o);
	o->id = arena_copy(a, o->id);
	o->user = arena_copy(a, o->user);
	o->authcid = arena_copy(a, o->authcid);
	o->client = arena_copy(a, bytes_of(c->peer[0] != '\0' || c->conn == NULL ? c->peer : conn_peer(c->conn)));
	if (c->has_operation) {
		char session[TRACE_ID_SIZE];

		trace_id_write(c->operation.session, session);
		o->id = bytes_of(arena_printf(a, "%s.%u", session, c->operation.number));
	}
	return o;
}
