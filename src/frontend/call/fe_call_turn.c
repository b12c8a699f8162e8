/* fe_call_turn.c - a server's queue exists while it has calls. */
#include "fe_call_turn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"

#define CALL_LINKS_PER_USER 32

/* The shared links of a single loop can keep all task threads of a master busy. */
static const struct fair_limits call_link_limits = { .shared = 128, .reserve = 64, .for_operator = 4 };

struct server_turns {
	struct fair_queue calls;
	char name[LOCATIONS_SERVER_MAX];
};

static thread_local struct map turns_by_server;

static struct server_turns *turns_of_server(const char *name)
{
	struct server_turns *s = map_get(&turns_by_server, bytes_of(name));

	if (s == NULL) {
		s = must_alloc(sizeof(*s));
		fair_queue_init(&s->calls, CALL_LINKS_PER_USER);
		s->calls.limits = call_link_limits;
		(void)snprintf(s->name, sizeof(s->name), "%s", name);
		(void)map_put(&turns_by_server, bytes_of(s->name), s);
	}
	return s;
}

/* The call with the pause ASKING, which may be NULL, needs no notification. */
static void grant_call_turns(struct server_turns *s, const struct fe_pause *asking)
{
	for (struct fair_item *item; (item = fair_queue_take(&s->calls)) != NULL;) {
		struct fe_call_turn *t = LIST_OBJECT(item, struct fe_call_turn, item);

		if (t->waiting != asking)
			fe_pause_for(t->waiting, 0);
		t->waiting = NULL;
	}
}

bool fe_call_turn_ask(struct fe_call_turn *t, const struct fe_caller *user, const char *server, struct fe_pause *pause)
{
	if (t->server == NULL || strcmp(t->server->name, server) != 0) {
		fe_call_turn_end(t);
		t->server = turns_of_server(server);
		t->waiting = pause;
		fair_queue_push(&t->server->calls, fair_key(bytes_of(user->name)), &t->item);
		grant_call_turns(t->server, pause);
	}
	return t->waiting == NULL;
}

void fe_call_turn_end(struct fe_call_turn *t)
{
	struct server_turns *s = t->server;

	if (s == NULL)
		return;
	fair_queue_remove(&s->calls, &t->item);
	*t = (struct fe_call_turn){ 0 };
	grant_call_turns(s, NULL);
	if (s->calls.owners.n > 0)
		return;
	fair_queue_fini(&s->calls);
	free(map_take(&turns_by_server, bytes_of(s->name)));
	if (turns_by_server.n == 0)
		map_fini(&turns_by_server);
}
