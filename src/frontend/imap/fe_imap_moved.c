/* fe_imap_moved.c - mailboxes that have moved to another server since a session went to where they were.
 *
 * The former server says that it has done nothing (XNOTMASTER), or ends the session, as a former master does. What
 * waits then goes to where the mailbox is by now, as soon as the mailbox list shows it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "log.h"

/* Whether the mailbox INTERNAL is on another server than SERVER: on SERVER_R. */
static bool is_elsewhere(struct fe_imap *s, struct bytes internal, const char *server,
                         char server_r[LOCATIONS_SERVER_MAX])
{
	struct arena a = { 0 };
	struct place place;
	bool is = internal.n > 0 && locations_find(fe_imap_locations(s), internal, &a, &place) == LOCATIONS_FOUND &&
	          place.is_active && strcasecmp(place.server, server) != 0;

	if (is)
		(void)snprintf(server_r, LOCATIONS_SERVER_MAX, "%s", place.server);
	arena_fini(&a);
	return is;
}

void fe_moved_follow(struct fe_imap *s)
{
	char server[LOCATIONS_SERVER_MAX];

	if (fe_has_selected(s) && s->selected.link == NULL &&
	    is_elsewhere(s, buffer_bytes(&s->selected.name), s->selected.server, server)) {
		log_event(LOG_DEBUG, "frontend.imap.moved", LOG_U64("conn", s->id), LOG_STR("from", s->selected.server),
		          LOG_STR("to", server));
		free(s->selected.server);
		s->selected.server = must_strdup(server);
	}
	if (!s->cmd.is_sent && is_elsewhere(s, s->cmd.place, s->cmd.server, server))
		(void)snprintf(s->cmd.server, sizeof(s->cmd.server), "%s", server);
}

struct gone {
	struct fe_shard *shard;
	uint64_t session;
	char server[LOCATIONS_SERVER_MAX]; /* that said so; the session may follow the mailbox meanwhile */
};

static void looked(void *arg)
{
	struct gone g = *(struct gone *)arg;
	struct fe_imap *s = map_get_u64(&g.shard->imap_sessions, g.session);
	char server[LOCATIONS_SERVER_MAX];

	free(arg);
	if (s != NULL && !s->is_leaving && fe_has_selected(s) && s->selected.link == NULL &&
	    !is_elsewhere(s, buffer_bytes(&s->selected.name), g.server, server))
		fe_imap_bye(s, "[NONEXISTENT] the selected mailbox was deleted");
}

void fe_moved_ask(struct fe_imap *s)
{
	struct gone *g = must_alloc(sizeof(*g));

	*g = (struct gone){ .shard = s->base.shard, .session = s->id };
	(void)snprintf(g->server, sizeof(g->server), "%s", s->selected.server);
	locations_sync(fe_imap_locations(s), looked, g);
}
