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
#include "locations_site.h"

bool fe_moved_locate(struct fe_imap *s, struct bytes internal, char server_r[LOCATIONS_SERVER_MAX])
{
	struct arena a = { 0 };
	struct place place;
	bool is_found = internal.n > 0 &&
	                locations_find(fe_imap_locations(s), internal, &a, &place) == LOCATIONS_FOUND &&
	                place.is_active;

	if (is_found)
		(void)snprintf(server_r, LOCATIONS_SERVER_MAX, "%s", place.server);
	arena_fini(&a);
	return is_found;
}

bool fe_moved_locate_near(struct fe_imap *s, struct bytes internal, char server_r[LOCATIONS_SERVER_MAX])
{
	while (internal.n > 0 && !fe_moved_locate(s, internal, server_r))
		internal = names_above(internal);
	return internal.n > 0;
}

/* Whether the mailbox INTERNAL is on another server than SERVER: on SERVER_R. */
static bool is_elsewhere(struct fe_imap *s, struct bytes internal, const char *server,
                         char server_r[LOCATIONS_SERVER_MAX])
{
	return fe_moved_locate(s, internal, server_r) && strcasecmp(server_r, server) != 0;
}

void fe_moved_set_place(struct fe_imap *s, struct bytes internal)
{
	char server[LOCATIONS_SERVER_MAX];

	s->cmd.place = internal;
	s->cmd.is_with_parent = internal.n > 0 && fe_moved_locate_near(s, names_above(internal), server) &&
	                        strcasecmp(server, s->cmd.server) == 0;
}

/* The command's mailbox may have been renamed or deleted, even by its own first attempt. The answer to that attempt
 * moves with the mailbox's ancestors, unless they were on another server. */
static bool locate_command(struct fe_imap *s, char server_r[LOCATIONS_SERVER_MAX])
{
	return s->cmd.is_with_parent ? fe_moved_locate_near(s, s->cmd.place, server_r)
	                             : fe_moved_locate(s, s->cmd.place, server_r);
}

static bool was_tried(const struct fe_imap *s, const char *server)
{
	return bytes_has_word(buffer_bytes(&s->selected.tried), bytes_of(server));
}

/* False: the session is there already, or has been refused there. */
static bool move_selected(struct fe_imap *s, const char *server)
{
	if (strcasecmp(server, s->selected.server) == 0 || was_tried(s, server))
		return false;
	log_event(LOG_DEBUG, "frontend.imap.moved", LOG_U64("conn", s->id), LOG_STR("from", s->selected.server),
	          LOG_STR("to", server));
	free(s->selected.server);
	s->selected.server = must_strdup(server);
	return true;
}

static bool is_for_site_entries(const struct fe_imap *s)
{
	const enum imap_verb verb = s->cmd.c.verb;

	return (verb == IMAP_GETMETADATA || verb == IMAP_SETMETADATA || verb == IMAP_GETANNOTATION ||
	        verb == IMAP_SETANNOTATION) &&
	       s->cmd.c.mailbox.n == 0 && s->cmd.operation == NULL &&
	       locations_share_metadata(fe_imap_locations(s), fe_imap_frontend(s)->config);
}

void fe_moved_follow(struct fe_imap *s)
{
	char server[LOCATIONS_SERVER_MAX];

	if (fe_has_selected(s) && s->selected.link == NULL &&
	    fe_moved_locate(s, buffer_bytes(&s->selected.name), server))
		(void)move_selected(s, server);
	if (s->cmd.is_sent || s->cmd.link != NULL)
		return;
	if (s->cmd.is_for_selected && fe_has_selected(s))
		(void)snprintf(s->cmd.server, sizeof(s->cmd.server), "%s", s->selected.server);
	else if (is_for_site_entries(s))
		(void)locations_site_server(fe_imap_locations(s), SERVICE_IMAP, s->cmd.server);
	else if (locate_command(s, server) && strcasecmp(server, s->cmd.server) != 0)
		(void)snprintf(s->cmd.server, sizeof(s->cmd.server), "%s", server);
}

bool fe_moved_is_settling(struct fe_imap *s, struct bytes internal)
{
	return loop_now_ms(s->base.shard->loop) < s->cmd.deadline_ms &&
	       locations_is_settling(fe_imap_locations(s), internal);
}

bool fe_moved_is_split(struct fe_imap *s)
{
	char server[LOCATIONS_SERVER_MAX];

	for (size_t i = 0; i < s->cmd.other_count; i++) {
		if (is_elsewhere(s, s->cmd.others[i], s->cmd.server, server))
			return true;
	}
	return false;
}

/* The name may be out of date: the mailbox can be renamed while the session has no connection, and earlier versions
 * do not report a rename. Servers find it by its id, so the likely ones are tried in turn. */
bool fe_moved_search(struct fe_imap *s, bool is_missing)
{
	const struct bytes name = buffer_bytes(&s->selected.name);
	char server[LOCATIONS_SERVER_MAX];

	if (is_missing)
		buffer_addf(&s->selected.tried, "%s ", s->selected.server);
	if (fe_moved_locate(s, name, server) && !was_tried(s, server)) {
		(void)move_selected(s, server);
		return true;
	}
	if (fe_moved_locate_near(s, names_above(name), server) && move_selected(s, server))
		return true;
	(void)snprintf(server, sizeof(server), "%.*s", BYTES_FMT(buffer_bytes(&s->selected.home)));
	return move_selected(s, server) || !is_missing;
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
