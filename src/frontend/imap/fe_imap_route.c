/* fe_imap_route.c - the handlers of commands that one server does as they stand: which server that is, by the mailboxes
 * that the command names, and what is refused before anything goes there: who has no right to a mailbox on another
 * server than the selected one, and what no one server could do completely. */
#include <stdio.h>
#include <string.h>

#include "domain.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_operation.h"
#include "imap_refusal.h"
#include "imap_writer.h"
#include "location.h"
#include "locations_site.h"
#include "metadata_pattern.h"
#include "missing.h"

acl_rights_t fe_imap_rights(const struct fe_imap *s, struct bytes internal, struct bytes acl)
{
	return names_rights(&s->names, internal, acl);
}

struct locations *fe_imap_locations(const struct fe_imap *s)
{
	return fe_imap_frontend(s)->locations;
}

/* A mailbox that the client named, as the list has it. */
struct found {
	bool is_there;
	struct bytes internal; /* its name; in the command's arena */
	struct place place;    /* if it is there */
};

bool fe_imap_has_unknown_groups(const struct fe_imap *s, struct bytes acl)
{
	acl_rights_t rights;
	struct bytes who;

	if (bytes_search(acl, BYTES_LIT("group:")) == acl.n)
		return false;
	while (acl_next(&acl, &who, &rights)) {
		if (acl_is_unknown_group(s->names.source->groups, who))
			return true;
	}
	return false;
}

/* Whether the command must be answered as if the mailbox were missing. */
static bool is_hidden(const struct fe_imap *s, struct bytes internal, struct bytes acl)
{
	return access_hides(s->cmd.c.verb, fe_imap_rights(s, internal, acl)) && !fe_imap_has_unknown_groups(s, acl);
}

/* Find the mailbox that the client calls EXTERNAL; a hidden one is not there. False: *STEP_R is what the handler
 * returns. */
static bool find(struct fe_imap *s, struct bytes external, struct found *f_r, enum fe_step *step_r)
{
	struct buffer internal = { 0 };
	enum locations_result result;
	struct fault why;
	bool is_awaited;

	*f_r = (struct found){ 0 };
	if (!names_to_internal(&s->names, external, &internal, &why)) {
		*step_r = fe_imap_reply(s, "NO",
		                        arena_printf(&s->cmd.arena, "[CANNOT] " IMAP_INVALID_NAME "%.150s", why.what));
		buffer_fini(&internal);
		return false;
	}
	f_r->internal = arena_adopt(&s->cmd.arena, &internal);
	/* This comes first, because the INBOX can appear between the two reads. */
	is_awaited = s->cmd.has_synced && names_is_owner(&s->names, f_r->internal, bytes_of(s->user)) &&
	             fe_imap_awaits_inbox(s);
	result = locations_find(fe_imap_locations(s), f_r->internal, &s->cmd.arena, &f_r->place);
	if (result == LOCATIONS_FOUND && f_r->place.is_active && is_hidden(s, f_r->internal, f_r->place.acl))
		result = locations_is_complete(fe_imap_locations(s)) ? LOCATIONS_NONE : LOCATIONS_UNKNOWN;
	f_r->is_there = result == LOCATIONS_FOUND && f_r->place.is_active;
	if (result == LOCATIONS_FAILED)
		*step_r = fe_imap_reply(s, "NO", "[UNAVAILABLE] the mailbox list cannot be read now");
	else if (result == LOCATIONS_UNKNOWN && s->cmd.c.verb != IMAP_CREATE)
		*step_r = fe_imap_missing(s, "[UNAVAILABLE] that mailbox is not known now: the directory is away, or a "
		                             "server has yet to tell it what it has");
	else if (is_awaited && !f_r->is_there)
		*step_r = fe_imap_reply(s, "NO", FE_INBOX_AWAITED);
	else
		return true;
	return false;
}

static acl_rights_t rights_in(const struct fe_imap *s, const struct found *f)
{
	return f->is_there ? fe_imap_rights(s, f->internal, f->place.acl) : 0;
}

static const char *refusal(struct fe_imap *s, struct access_answer no)
{
	return arena_printf(&s->cmd.arena, "[%s] %s", no.code, no.text);
}

enum fe_step fe_to_mailbox(struct fe_imap *s)
{
	enum fe_step step;
	struct found f;

	if (!find(s, s->cmd.c.mailbox, &f, &step))
		return step;
	if (f.is_there)
		return fe_imap_choose_for(s, f.internal, f.place.server);
	return fe_imap_missing(s, s->cmd.c.verb == IMAP_APPEND ? "[TRYCREATE] no such mailbox"
	                                                       : "[NONEXISTENT] no such mailbox");
}

enum fe_step fe_to_selected(struct fe_imap *s)
{
	fe_moved_follow(s);
	(void)fe_imap_choose(s, s->selected.server);
	s->cmd.is_for_selected = true;
	return FE_FORWARD;
}

struct bytes fe_imap_inbox(struct fe_imap *s)
{
	return names_inbox_in(&s->cmd.arena, &s->names, bytes_of(s->user));
}

enum locations_result fe_imap_find_inbox(struct fe_imap *s, struct place *place_r)
{
	return locations_find(fe_imap_locations(s), fe_imap_inbox(s), &s->cmd.arena, place_r);
}

bool fe_imap_awaits_inbox(struct fe_imap *s)
{
	struct place place;

	return !s->is_admin && (fe_imap_find_inbox(s, &place) != LOCATIONS_FOUND || !place.is_active) &&
	       account_awaits_inbox(fe_imap_frontend(s)->config, bytes_of(s->user));
}

enum fe_step fe_to_inbox(struct fe_imap *s)
{
	const bool is_awaited = s->cmd.has_synced && fe_imap_awaits_inbox(s);
	struct place place;
	enum locations_result result = fe_imap_find_inbox(s, &place);

	if (result == LOCATIONS_FOUND)
		return fe_imap_choose_for(s, fe_imap_inbox(s), place.server);
	if (result != LOCATIONS_NONE)
		return fe_imap_missing(s, "[UNAVAILABLE] where your INBOX is is not known now");
	if (is_awaited)
		return fe_imap_reply(s, "NO", FE_INBOX_AWAITED);
	if (s->cmd.c.verb == IMAP_LSUB && s->cmd.has_synced)
		return fe_imap_reply(s, "OK", "done");
	return fe_imap_missing(s, "[CANNOT] a user without INBOX has no subscriptions: act as the user");
}

/* The server of the mailbox. Every server has the site's entries once they are migrated; until then one keeps them. */
enum fe_step fe_to_metadata(struct fe_imap *s)
{
	const char *home = config_string(fe_imap_frontend(s)->config, "metadata_server");
	char server[LOCATIONS_SERVER_MAX];

	if (metadata_has_wildcard(s->cmd.c.mailbox))
		return fe_imap_refresh_then(s, fe_cmd_metadata_pattern);
	if (s->cmd.c.mailbox.n > 0)
		return fe_to_mailbox(s);
	if (home == NULL && locations_first_server(fe_imap_locations(s), server))
		home = server;
	if (locations_share_metadata(fe_imap_locations(s), fe_imap_frontend(s)->config) &&
	    locations_site_server(fe_imap_locations(s), SERVICE_IMAP, server))
		return fe_imap_choose(s, server);
	if (home == NULL)
		return fe_imap_reply(s, "NO", "[UNAVAILABLE] no server is known");
	if (metadata_is_change(&s->cmd.c) && metadata_event_script(&s->cmd.c) != NULL)
		return fe_event_script_begin(s, home);
	return fe_imap_choose(s, home);
}

/* Send the command with PARTITION, which may be empty, as its last argument: "server!" before it is for frontends. */
static void rewrite_with_partition(struct fe_imap *s, struct bytes partition)
{
	struct buffer out = { 0 };

	buffer_add(&out, s->cmd.c.tag);
	buffer_addf(&out, " %s ", imap_command_name(&s->cmd.c));
	imap_write_astring(&out, s->cmd.c.mailbox, true);
	if (s->cmd.c.verb == IMAP_RENAME) {
		buffer_add_u8(&out, ' ');
		imap_write_astring(&out, s->cmd.c.target, true);
	}
	if (s->cmd.c.verb == IMAP_CREATE && s->cmd.c.is_private)
		buffer_add_str(&out, " (XPRIVATE)");
	if (partition.n > 0) {
		buffer_add_u8(&out, ' ');
		imap_write_astring(&out, partition, true);
	}
	buffer_add_str(&out, "\r\n");
	fe_imap_replace_raw(s, &out);
}

/* The nearest mailbox above *INTERNAL in which the user has one of RIGHTS (0: any), into *INTERNAL: its server. */
static bool find_above(struct fe_imap *s, struct bytes *internal, acl_rights_t rights,
                       char server_r[LOCATIONS_SERVER_MAX])
{
	struct place place;

	while ((*internal = names_above(*internal)).n > 0) {
		if (locations_find(fe_imap_locations(s), *internal, &s->cmd.arena, &place) == LOCATIONS_FOUND &&
		    (rights == 0 || (fe_imap_rights(s, *internal, place.acl) & rights) != 0)) {
			(void)snprintf(server_r, LOCATIONS_SERVER_MAX, "%s", place.server);
			return true;
		}
	}
	return false;
}

/* The server that CREATE names, for who may choose one; ABOVE is that of the mailbox above. */
static enum fe_step choose_named(struct fe_imap *s, const char *above)
{
	struct bytes named = location_of(s->cmd.c.partition).server;
	char server[LOCATIONS_SERVER_MAX], address[LOCATIONS_ADDRESS_MAX];
	uint64_t epoch;

	(void)snprintf(server, sizeof(server), "%.*s", BYTES_FMT(named));
	if (!locations_master(fe_imap_locations(s), server, SERVICE_IMAP, address, &epoch) || epoch == 0)
		return fe_imap_reply(s, "NO",
		                     locations_awaits_server(fe_imap_locations(s), named)
		                             ? "[UNAVAILABLE] that server has no master yet"
		                             : "[CANNOT] no such server");
	if (!s->is_admin && strcmp(server, above) != 0)
		return fe_imap_reply(s, "NO", "[NOPERM] only administrators choose a server");
	return fe_imap_choose(s, server);
}

/* A server for a new name that has no mailbox above it. */
static enum fe_step choose_any(struct fe_imap *s, struct bytes internal)
{
	bool has_awaited = locations_has_awaited(fe_imap_locations(s));
	char server[LOCATIONS_SERVER_MAX];

	if (!s->cmd.has_synced)
		return FE_SYNC;
	/* It may be the INBOX of a user whose server has yet to tell the directory what it has. */
	if (has_awaited && loop_now_ms(s->base.shard->loop) < s->cmd.deadline_ms)
		return FE_LATER;
	if (has_awaited)
		return fe_imap_reply(s, "NO",
		                     "[UNAVAILABLE] whether there is such a mailbox is not known: a server has yet to "
		                     "tell the directory what it has");
	if (!locations_any_server(fe_imap_locations(s), internal, server))
		return fe_imap_reply(s, "NO",
		                     "[UNAVAILABLE] no server is known, or none of serverlist that is not drained");
	return fe_imap_choose(s, server);
}

static bool is_server(struct fe_imap *s, struct bytes name)
{
	char server[LOCATIONS_SERVER_MAX];

	for (bool has = locations_first_server(fe_imap_locations(s), server); has;
	     has = locations_next_server(fe_imap_locations(s), server, server)) {
		if (bytes_equal_nocase_str(name, server))
			return true;
	}
	return false;
}

/* Whether the user may be able to create INTERNAL. Otherwise no answer may depend on the mailboxes above it. */
static bool may_create(struct fe_imap *s, struct bytes internal)
{
	char server[LOCATIONS_SERVER_MAX];
	struct place place;

	if (names_administers(&s->names, internal) || names_is_owner(&s->names, internal, bytes_of(s->user)))
		return true;
	return find_above(s, &internal, 0, server) &&
	       locations_find(fe_imap_locations(s), internal, &s->cmd.arena, &place) == LOCATIONS_FOUND &&
	       (access_allows(IMAP_CREATE, ACCESS_PARENT, fe_imap_rights(s, internal, place.acl), NULL) ||
	        fe_imap_has_unknown_groups(s, place.acl));
}

/* CREATE: where asked, else with its nearest parent, else anywhere. */
enum fe_step fe_to_new_mailbox(struct fe_imap *s)
{
	struct bytes partition = s->cmd.c.partition;
	char server[LOCATIONS_SERVER_MAX] = "";
	enum fe_step step;
	struct bytes above;
	struct found f;
	const bool names_server = bytes_find(partition, '!') < partition.n ||
	                          (partition.n > 0 && is_server(s, partition));
	bool has_above;

	if (!find(s, s->cmd.c.mailbox, &f, &step))
		return step;
	if (!f.is_there && !may_create(s, f.internal))
		return fe_imap_missing(s, "[NOPERM] you may not create it");
	above = f.internal;
	has_above = !f.is_there && find_above(s, &above, 0, server);
	if (f.is_there) /* whether he may be told so its server knows */
		step = fe_imap_choose_for(s, f.internal, f.place.server);
	else if (names_server)
		step = choose_named(s, server);
	else
		step = has_above ? fe_imap_choose_for(s, above, server) : choose_any(s, f.internal);
	/* The server is ours to choose; it gets what it knows itself. */
	if (step == FE_FORWARD && names_server)
		rewrite_with_partition(s, bytes_from(partition, bytes_find(partition, '!') + 1));
	return step;
}

static bool take_first(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	(void)name;
	(void)acl;
	(void)snprintf(arg, LOCATIONS_SERVER_MAX, "%.*s", BYTES_FMT(location_of(location).server));
	return false;
}

/* The server of the first mailbox below INTERNAL. */
static bool find_below(struct fe_imap *s, struct bytes internal, char server_r[LOCATIONS_SERVER_MAX])
{
	const char *prefix = arena_printf(&s->cmd.arena, "%.*s.", BYTES_FMT(internal));

	server_r[0] = '\0';
	locations_each(fe_imap_locations(s), bytes_of(prefix), take_first, server_r);
	return server_r[0] != '\0';
}

/* Every server knows a domain's quota. One with users of the domain can also create its record. */
static bool find_domain_server(struct fe_imap *s, char server_r[LOCATIONS_SERVER_MAX])
{
	struct buffer name = { 0 };
	bool is_found = domain_of_quota_root(&s->names, s->cmd.c.mailbox, &name);

	buffer_add_str(&name, "!user");
	is_found = is_found && ((find_below(s, buffer_bytes(&name), server_r) &&
	                         locations_is_worth_trying(fe_imap_locations(s), server_r)) ||
	                        locations_any_server(fe_imap_locations(s), buffer_bytes(&name), server_r));
	buffer_fini(&name);
	return is_found;
}

/* A root is with the mailbox of its name, or with what is below; each server counts what it has itself. GETQUOTAROOT of
 * a mailbox that is not there is of one that would be made: what the user may not know of is as good as missing. */
enum fe_step fe_to_quota_root(struct fe_imap *s)
{
	const acl_rights_t knows = ACL_LOOKUP | ACL_READ;
	bool is_mailbox = s->cmd.c.verb == IMAP_GETQUOTAROOT, is_admin;
	char server[LOCATIONS_SERVER_MAX];
	enum fe_step step;
	struct bytes above;
	struct found f;

	if (!is_mailbox && find_domain_server(s, server))
		return fe_imap_choose(s, server);
	if (!find(s, s->cmd.c.mailbox, &f, &step))
		return step;
	is_admin = names_administers(&s->names, f.internal);
	if (s->cmd.c.verb == IMAP_SETQUOTA && !is_admin)
		return fe_imap_reply(s, "NO", "[NOPERM] only administrators set limits");
	above = f.internal;
	if (f.is_there && (!is_mailbox || (rights_in(s, &f) & knows) != 0))
		return fe_imap_choose_for(s, f.internal, f.place.server);
	if (!s->cmd.has_synced)
		return FE_SYNC;
	if (is_mailbox && find_above(s, &above, knows, server))
		return fe_imap_choose_for(s, above, server);
	if (is_mailbox ? is_admin && locations_any_server(fe_imap_locations(s), f.internal, server)
	               : (is_admin || names_is_owner(&s->names, f.internal, bytes_of(s->user))) &&
	                         find_below(s, f.internal, server))
		return fe_imap_choose(s, server);
	return fe_imap_reply(s, "NO",
	                     is_mailbox || s->cmd.c.verb == IMAP_SETQUOTA ? "[NONEXISTENT] no such mailbox"
	                                                                  : "[NONEXISTENT] no such quota root");
}

/* Before anything is copied to another server: why messages may not be taken from the selected mailbox; NULL: they may.
 */
static const char *may_not_take(struct fe_imap *s)
{
	struct bytes name = buffer_bytes(&s->selected.name);
	struct access_answer no;
	struct place place;

	if (s->selected.is_readonly)
		return "[READ-ONLY] the mailbox was opened read-only";
	if (locations_find(fe_imap_locations(s), name, &s->cmd.arena, &place) == LOCATIONS_FOUND &&
	    !access_allows(s->cmd.c.verb, ACCESS_SELECTED, fe_imap_rights(s, name, place.acl), &no))
		return refusal(s, no);
	return NULL;
}

/* COPY, MOVE, REPLACE: messages go from the selected mailbox to another. */
enum fe_step fe_to_target(struct fe_imap *s)
{
	bool is_replace = s->cmd.c.verb == IMAP_REPLACE;
	struct access_answer no;
	const char *why_not;
	enum fe_step step;
	struct found f;

	if (!find(s, is_replace ? s->cmd.c.mailbox : s->cmd.c.target, &f, &step))
		return step;
	/* The selected mailbox's server decides itself, by the ACL of now. */
	if (f.is_there && strcmp(f.place.server, s->selected.server) == 0) {
		struct bytes *target = arena_alloc(&s->cmd.arena, sizeof(*target));

		*target = f.internal;
		step = fe_to_selected(s);
		fe_imap_choose_with(s, target, 1);
		return step;
	}
	if (fe_moved_is_settling(s, f.internal) || fe_moved_is_settling(s, buffer_bytes(&s->selected.name)))
		return FE_LATER;
	if (!access_allows(s->cmd.c.verb, ACCESS_TARGET, rights_in(s, &f), &no))
		return fe_imap_missing(s, refusal(s, no));
	why_not = s->cmd.c.verb == IMAP_COPY ? NULL : may_not_take(s);
	if (why_not != NULL)
		return fe_imap_reply(s, "NO", why_not);
	if (is_replace)
		fe_replace_begin(s, f.internal, f.place.server);
	else
		fe_copy_begin(s, f.internal, f.place.server);
	return FE_WAITS;
}

enum fe_step fe_to_message_target(struct fe_imap *s)
{
	return s->cmd.c.verb == IMAP_REPLACE ? fe_to_target(s) : fe_to_mailbox(s);
}

struct elsewhere {
	struct fe_imap *s;
	struct bytes parent;
	const char *server;
	struct buffer why; /* empty: nothing is on another one */
};

static bool look_elsewhere(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct elsewhere *e = arg;
	struct bytes server = location_of(location).server;
	struct buffer external = { 0 };

	if (bytes_equal_nocase_str(server, e->server) || !names_is_below(name, e->parent))
		return true;
	if (access_allows(IMAP_LIST, ACCESS_FOUND, fe_imap_rights(e->s, name, acl), NULL))
		names_to_external(&e->s->names, name, &external);
	access_write_elsewhere(&e->why, buffer_bytes(&external), server);
	buffer_fini(&external);
	return false;
}

/* An administrator renames or deletes a user: all servers do it, and whichever is asked sees to it. */
static bool is_of_user(struct fe_imap *s, const struct found *f)
{
	if (!names_administers(&s->names, f->internal) || !names_is_user_root(f->internal) ||
	    !locations_has_user_jobs(fe_imap_locations(s)))
		return false;
	return s->cmd.c.verb != IMAP_RENAME ||
	       names_is_user_root(fe_internal_name(&s->names, s->cmd.c.target, &s->cmd.arena));
}

/* Why not all that the command changes is on one server, which does it: a mailbox is renamed with all below it, and a
 * user deleted with all that he has. NULL: it is. */
static const char *is_split(struct fe_imap *s, const struct found *f)
{
	struct elsewhere e = { .s = s, .parent = f->internal, .server = f->place.server };
	const char *below, *text = NULL;

	if (is_of_user(s, f))
		return NULL;
	if (s->cmd.c.verb == IMAP_DELETE
	            ? !names_is_user_root(f->internal) || !names_administers(&s->names, f->internal)
	            : names_is_inbox(&s->names, f->internal, bytes_of(s->user)))
		return NULL;
	below = arena_printf(&s->cmd.arena, "%.*s.", BYTES_FMT(f->internal));
	locations_each(fe_imap_locations(s), bytes_of(below), look_elsewhere, &e);
	if (e.why.n > 0)
		text = arena_printf(&s->cmd.arena, "[CANNOT] %.*s", BYTES_FMT(buffer_bytes(&e.why)));
	buffer_fini(&e.why);
	return text;
}

/* RENAME with a server or partition behind it, as Cyrus has it: mailboxes stay on their server, SERVER, which knows its
 * partitions. False: it would move them. */
static bool stays(struct fe_imap *s, const char *server)
{
	size_t mark = bytes_find(s->cmd.c.partition, '!');
	struct bytes named = bytes_sub(s->cmd.c.partition, 0, mark);

	if (named.n == 0 || (mark == s->cmd.c.partition.n && !is_server(s, named)))
		return true;
	if (!bytes_equal_nocase_str(named, server))
		return false;
	rewrite_with_partition(s, bytes_from(s->cmd.c.partition, mark + 1));
	return true;
}

struct level_search {
	struct fe_imap *s;
	struct bytes level, child; /* internal; CHILD is in the command's arena, and empty until one is found */
};

static bool find_listed_child(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct level_search *l = arg;

	(void)location;
	if (names_is_below(name, l->level) &&
	    access_allows(IMAP_LIST, ACCESS_FOUND, fe_imap_rights(l->s, name, acl), NULL))
		l->child = arena_copy(&l->s->cmd.arena, name);
	return l->child.n == 0;
}

/* RENAME of F, which is no mailbox. If LIST shows it as a level, the server that has everything below it decides. */
static enum fe_step rename_level(struct fe_imap *s, struct found *f)
{
	struct level_search l = { .s = s, .level = f->internal };
	const char *split;

	locations_each_within(fe_imap_locations(s), locations_scope_of(fe_imap_locations(s), &s->names, &s->cmd.arena),
	                      bytes_of(arena_printf(&s->cmd.arena, "%.*s.", BYTES_FMT(f->internal))), BYTES_NONE,
	                      find_listed_child, &l);
	if (l.child.n == 0 ||
	    locations_find(fe_imap_locations(s), l.child, &s->cmd.arena, &f->place) != LOCATIONS_FOUND)
		return fe_imap_reply(s, "NO", "[NONEXISTENT] no such mailbox");
	split = is_split(s, f);
	if (split != NULL)
		return fe_moved_is_settling(s, l.child) ? FE_LATER : fe_imap_reply(s, "NO", split);
	if (!stays(s, f->place.server))
		return fe_imap_reply(s, "NO", "[CANNOT] a level that is no mailbox cannot be moved to another server");
	return fe_imap_choose_for(s, l.child, f->place.server);
}

/* DELETE or RENAME. */
enum fe_step fe_to_tree(struct fe_imap *s)
{
	const char *split;
	enum fe_step step;
	struct found f;

	if (!find(s, s->cmd.c.mailbox, &f, &step))
		return step;
	if (!s->cmd.has_synced) /* what is elsewhere has to be known */
		return FE_SYNC;
	if (!f.is_there && s->cmd.c.verb == IMAP_RENAME)
		return rename_level(s, &f);
	if (!f.is_there)
		return fe_imap_reply(s, "NO", "[NONEXISTENT] no such mailbox");
	if (!access_allows(s->cmd.c.verb, ACCESS_NAMED, rights_in(s, &f), NULL))
		return fe_imap_choose_for(s, f.internal, f.place.server); /* which refuses it */
	/* The same name with another server: it moves there, as by XFER. */
	if (s->cmd.c.verb == IMAP_RENAME && bytes_equal(s->cmd.c.mailbox, s->cmd.c.target) && !stays(s, f.place.server))
		return fe_imap_choose_for(s, f.internal, f.place.server);
	split = is_split(s, &f);
	if (split != NULL)
		return fe_moved_is_settling(s, f.internal) ? FE_LATER : fe_imap_reply(s, "NO", split);
	if (!stays(s, f.place.server))
		return fe_imap_reply(s, "NO",
		                     "[CANNOT] a mailbox gets another name or another server, not both at once");
	return fe_imap_choose_for(s, f.internal, f.place.server);
}
