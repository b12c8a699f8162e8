/* fe_imap_follow.c - brings a user's subscriptions up to date before a command reads or changes them (follow_plan.h).
 *
 * The frontend asks each server that has shared folders of the user for their identities, and passes the lists to the
 * server of the INBOX. A server that does not answer is left out, and its folders stay as they are. */
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_operation.h"
#include "follow_plan.h"
#include "imap_lex.h"
#include "location.h"
#include "outcomes.h"

/* In the command's arena. */
struct followed_server {
	struct followed_server *next;
	const char *name;
};

struct fe_following {
	struct fe_operation operation;
	struct fe_imap *session;
	struct names names; /* without the rights of a domain's administrator, which subscribe them to nothing */
	struct bytes inbox;
	const char *home;
	struct follow_request request;
	struct followed_server *servers; /* still to be asked */
	bool is_at_home;
	struct buffer list;
};

static struct fe_following *following_of(const struct fe_imap *s)
{
	return LIST_OBJECT(s->cmd.operation, struct fe_following, operation);
}

static void following_fini(struct fe_operation *op)
{
	buffer_fini(&LIST_OBJECT(op, struct fe_following, operation)->list);
}

/* ---- the folders ---- */

static void note_followed_server(struct fe_following *f, struct bytes server)
{
	struct arena *a = &f->session->cmd.arena;
	struct followed_server *known = f->servers;

	if (bytes_equal_nocase_str(server, f->home))
		return;
	while (known != NULL && !bytes_equal_nocase_str(server, known->name))
		known = known->next;
	if (known != NULL)
		return;
	known = arena_alloc(a, sizeof(*known));
	*known = (struct followed_server){ f->servers, arena_str(a, server) };
	f->servers = known;
}

static bool note_followed_folder(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct fe_following *f = arg;

	if (!names_is_visible(&f->names, name) || (names_rights(&f->names, name, acl) & ACL_LOOKUP) == 0)
		return true;
	if (!names_is_in_tree(name, f->inbox))
		f->request.expected++;
	note_followed_server(f, location_of(location).server);
	return true;
}

static void find_followed_folders(struct fe_imap *s, struct fe_following *f)
{
	struct locations *locations = fe_imap_locations(s);
	bool is_complete = locations_is_complete(locations);
	struct place place;

	if (f->request.scope == FOLLOW_ALL) {
		const struct grants_scope *scope = locations_scope_of(locations, &f->names, &s->cmd.arena);

		locations_each_within(locations, scope, BYTES_NONE, BYTES_NONE, note_followed_folder, f);
		is_complete = is_complete && locations_has_scope(locations, scope);
	} else if (locations_find(locations, f->request.name, &s->cmd.arena, &place) == LOCATIONS_FOUND) {
		(void)note_followed_folder(f, f->request.name, place.location, place.acl);
	}
	if (!is_complete)
		f->request.expected = FOLLOW_COUNT_UNKNOWN;
}

/* ---- the servers ---- */

/* Nobody's list of folders should wait for another user's server that is down. */
static bool can_ask_about_folders(struct fe_imap *s, const char *server)
{
	if (!locations_is_roost_server(fe_imap_locations(s), bytes_of(server)))
		return false;
	if (locations_is_down(fe_imap_locations(s), server))
		return false;
	return !outcomes_is_hopeless(fe_imap_frontend(s)->outcomes, server, TRAFFIC_IMAP);
}

static void ask_next_followed_server(struct fe_imap *s)
{
	struct fe_following *f = following_of(s);

	while (f->servers != NULL) {
		const char *server = f->servers->name;

		f->servers = f->servers->next;
		if (can_ask_about_folders(s, server)) {
			fe_operation_ask(s, BYTES_NONE, server);
			return;
		}
	}
	f->is_at_home = true;
	fe_operation_ask(s, f->inbox, f->home);
}

static void add_follow_literal(struct buffer *out, struct bytes text)
{
	buffer_addf(out, " {%zu+}\r\n", text.n);
	buffer_add(out, text);
}

static void following_write(struct fe_imap *s, struct buffer *out)
{
	static const char *const scopes[] = {
		[FOLLOW_ALL] = "all", [FOLLOW_SUBSCRIBE] = "subscribe", [FOLLOW_UNSUBSCRIBE] = "unsubscribe"
	};
	const struct fe_following *f = following_of(s);

	if (!s->cmd.link->can_follow) {
		buffer_add_str(out, FE_TAG " NOOP\r\n");
		return;
	}
	buffer_addf(out, FE_TAG " XFOLLOW \"%s\"", f->is_at_home ? scopes[f->request.scope] : "find");
	add_follow_literal(out, f->request.name);
	if (f->is_at_home) {
		buffer_addf(out, " \"%u\"", (unsigned)f->request.expected);
		add_follow_literal(out, buffer_bytes(&f->list));
	}
	buffer_add_str(out, "\r\n");
}

static bool following_untagged(struct fe_imap *s, struct bytes response)
{
	struct fe_following *f = following_of(s);
	struct cursor c = cursor_of(response);
	struct bytes list;
	struct fault why;

	if (!cursor_take_nocase(&c, BYTES_LIT("* XFOLLOW ")))
		return false;
	if (imap_take_string(&c, &s->cmd.arena, &list, &why) && f->list.n + list.n <= FOLLOW_MAX_LIST_BYTES)
		buffer_add(&f->list, list);
	f->operation.held = f->list.n;
	return true;
}

/* If the home has refused, as on a full disk, the command uses the subscriptions as they are. */
static void following_tagged(struct fe_imap *s, const struct imap_response *r)
{
	if (following_of(s)->is_at_home)
		fe_imap_reroute(s);
	else
		ask_next_followed_server(s);
}

static void following_lost(struct fe_imap *s, const char *why)
{
	if (following_of(s)->is_at_home)
		fe_imap_end(s, "NO", "[UNAVAILABLE] the subscriptions cannot be read now");
	else
		ask_next_followed_server(s);
}

/* ---- the command ---- */

static enum follow_scope follow_scope_of(enum imap_verb verb)
{
	if (verb == IMAP_SUBSCRIBE)
		return FOLLOW_SUBSCRIBE;
	return verb == IMAP_UNSUBSCRIBE ? FOLLOW_UNSUBSCRIBE : FOLLOW_ALL;
}

static enum fe_step begin_fe_following(struct fe_imap *s)
{
	static const struct fe_operation_kind kind = { .size = sizeof(struct fe_following),
		                                       .write = following_write,
		                                       .untagged = following_untagged,
		                                       .tagged = following_tagged,
		                                       .lost = following_lost,
		                                       .fini = following_fini };
	struct fe_following *f;
	struct place home;

	s->cmd.has_followed = true;
	if (fe_imap_find_inbox(s, &home) != LOCATIONS_FOUND ||
	    !locations_is_roost_server(fe_imap_locations(s), bytes_of(home.server))) {
		fe_imap_reroute(s);
		return FE_WAITS;
	}
	f = fe_operation_begin(s, &kind);
	f->session = s;
	f->names = s->names;
	f->names.is_domain_admin = false;
	f->inbox = fe_imap_inbox(s);
	f->home = arena_str(&s->cmd.arena, bytes_of(home.server));
	f->request.scope = follow_scope_of(s->cmd.c.verb);
	if (f->request.scope != FOLLOW_ALL)
		f->request.name = fe_internal_name(&s->names, s->cmd.c.mailbox, &s->cmd.arena);
	find_followed_folders(s, f);
	ask_next_followed_server(s);
	return FE_WAITS;
}

/* Whether the command's mailbox can be a followed one. The user's own are, if they are not stored with their INBOX. */
static bool may_name_followed_folder(struct fe_imap *s)
{
	const struct bytes name = fe_internal_name(&s->names, s->cmd.c.mailbox, &s->cmd.arena);
	struct place place, home;

	if (name.n == 0)
		return false;
	if (!names_is_in_tree(name, fe_imap_inbox(s)))
		return true;
	if (locations_find(fe_imap_locations(s), name, &s->cmd.arena, &place) != LOCATIONS_FOUND)
		return false;
	return fe_imap_find_inbox(s, &home) == LOCATIONS_FOUND && !bytes_equal(place.location, home.location);
}

bool fe_follow_is_due(struct fe_imap *s)
{
	const bool is_change = follow_scope_of(s->cmd.c.verb) != FOLLOW_ALL;

	if (!is_change && !imap_command_reads_subscriptions(&s->cmd.c))
		return false;
	if (s->cmd.has_followed || s->is_admin || config_switch(fe_imap_frontend(s)->config, "cyrus_behaviour"))
		return false;
	return !is_change || may_name_followed_folder(s);
}

enum fe_step fe_follow_begin(struct fe_imap *s)
{
	return fe_imap_refresh_then(s, begin_fe_following);
}
