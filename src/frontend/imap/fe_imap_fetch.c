/* fe_imap_fetch.c - a command at a frontend that is still loading its copies (on_demand.h). A handler cannot be undone,
 * so everything that it will read is read beforehand. Each of these reads requests what is missing. */
#include "domain.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "lister.h"
#include "metadata_pattern.h"

/* Whether the command walks the mailboxes that the user can look up. */
static bool needs_scope(const struct imap_command *c)
{
	return (c->verb == IMAP_LIST && !lister_wants_separator(c)) || c->verb == IMAP_LSUB || c->verb == IMAP_NOTIFY ||
	       c->filter_count > 0 || (c->metadata != NULL && metadata_has_wildcard(c->mailbox));
}

static bool has_urls_only(const struct imap_command *c)
{
	return c->verb == IMAP_URLFETCH || c->verb == IMAP_GENURLAUTH;
}

static bool is_for_quota(const struct imap_command *c)
{
	return c->verb == IMAP_GETQUOTA || c->verb == IMAP_GETQUOTAROOT || c->verb == IMAP_SETQUOTA;
}

/* The mailbox, those above it, and the user's membership in the groups of their ACLs. */
static void read_path(struct fe_imap *s, struct bytes internal, struct arena *a)
{
	struct place place;

	for (; internal.n > 0; internal = names_above(internal)) {
		if (locations_find(fe_imap_locations(s), internal, a, &place) == LOCATIONS_FOUND)
			(void)fe_imap_rights(s, internal, place.acl);
	}
}

/* Returns the internal name, in A; empty: there is none. */
static struct bytes read_named(struct fe_imap *s, struct bytes external, struct arena *a)
{
	const struct bytes name = fe_internal_name(&s->names, external, a);

	read_path(s, name, a);
	return name;
}

static void read_filter(struct fe_imap *s, const struct mailbox_filter *f, struct arena *a)
{
	for (size_t i = 0; i < f->name_count; i++)
		(void)read_named(s, f->names[i], a);
}

/* The spelling of the users that LIST's patterns name. */
static void read_patterns(struct fe_imap *s)
{
	struct lister l;

	lister_init(&l, &s->names, &s->cmd.c, NULL);
	lister_fini(&l);
}

static bool has_plain_owner(struct bytes name)
{
	size_t at;
	const struct bytes owner = names_owner_level(name, &at);

	for (size_t i = 0; i < owner.n; i++) {
		if (owner.p[i] == '&' || owner.p[i] != ascii_lower(owner.p[i]))
			return false;
	}
	return true;
}

/* The groups of the ACL, and the owner's spelling, which a subscription needs. */
static bool read_visited(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct fe_imap *s = arg;
	struct buffer spelled = { 0 };

	(void)fe_imap_rights(s, name, acl);
	if (!has_plain_owner(name)) {
		buffer_add(&spelled, name);
		names_spell_internal(&s->names, &spelled, 0);
		buffer_fini(&spelled);
	}
	return true;
}

static const struct grants_scope *read_scope(struct fe_imap *s, struct arena *a)
{
	const uint64_t mark = on_demand_mark();
	const struct grants_scope *scope = locations_scope_of(fe_imap_locations(s), &s->names, a);

	if (locations_has_scope(fe_imap_locations(s), scope) && scope != NULL && mark == on_demand_mark())
		locations_each_within(fe_imap_locations(s), scope, BYTES_NONE, BYTES_NONE, read_visited, s);
	return scope;
}

static bool note_any(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	*(bool *)arg = true;
	return false;
}

static bool skip_mailbox(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	return true;
}

static struct bytes prefix_below(struct bytes name, const char *level, struct arena *a)
{
	return bytes_of(arena_printf(a, "%.*s%s.", BYTES_FMT(name), level));
}

/* DELETE and RENAME check that the complete tree is on one server. RENAME also accepts a level that LIST shows. */
static void read_tree(struct fe_imap *s, struct bytes root, struct arena *a)
{
	const struct bytes below = prefix_below(root, "", a);
	struct place place;
	const enum locations_result found = locations_find(fe_imap_locations(s), root, a, &place);
	bool is_needed = found == LOCATIONS_FOUND;

	if (found == LOCATIONS_NONE && s->cmd.c.verb == IMAP_RENAME)
		locations_each_within(fe_imap_locations(s), read_scope(s, a), below, BYTES_NONE, note_any, &is_needed);
	if (is_needed)
		locations_each(fe_imap_locations(s), below, skip_mailbox, NULL);
}

/* A quota root is on the server of the first mailbox below it. */
static void read_quota_root(struct fe_imap *s, struct bytes root, struct arena *a)
{
	struct buffer domain = { 0 };
	bool has_any;

	if (domain_of_quota_root(&s->names, s->cmd.c.mailbox, &domain))
		locations_each(fe_imap_locations(s), prefix_below(buffer_bytes(&domain), "!user", a), note_any,
		               &has_any);
	if (root.n > 0)
		locations_each(fe_imap_locations(s), prefix_below(root, "", a), note_any, &has_any);
	buffer_fini(&domain);
}

static void read_for_command(struct fe_imap *s)
{
	const struct imap_command *c = &s->cmd.c;
	struct arena a = { 0 };
	const struct bytes name = read_named(s, c->mailbox, &a);

	read_path(s, names_inbox_in(&a, &s->names, bytes_of(s->user)), &a);
	(void)fe_imap_awaits_inbox(s);
	if (read_named(s, c->target, &a).n > 0 || c->verb == IMAP_REPLACE)
		read_path(s, buffer_bytes(&s->selected.name), &a);
	for (size_t i = 0; i < c->filter_count; i++)
		read_filter(s, &c->filters[i], &a);
	for (size_t i = 0; i < c->group_count; i++)
		read_filter(s, &c->groups[i].filter, &a);
	if (c->verb == IMAP_LIST)
		read_patterns(s);
	if (needs_scope(c))
		(void)read_scope(s, &a);
	else if (is_for_quota(c))
		read_quota_root(s, name, &a);
	else if ((c->verb == IMAP_DELETE || c->verb == IMAP_RENAME) && name.n > 0)
		read_tree(s, name, &a);
	else if (has_urls_only(c) || c->message_count > 0)
		fe_urls_read_places(s);
	arena_fini(&a);
}

/* Commands for the selected mailbox need no list, and must not fail with the directory. */
static bool uses_list(const struct imap_command *c)
{
	return c->mailbox.n > 0 || c->target.n > 0 || has_urls_only(c) || needs_scope(c);
}

enum fe_step fe_imap_fetch_then(struct fe_imap *s, fe_handler *handler)
{
	const uint64_t mark = on_demand_mark();

	if (s->user == NULL || !uses_list(&s->cmd.c))
		return handler(s);
	if (on_demand_is_active())
		read_for_command(s);
	switch (on_demand_check(&s->cmd.fetch, mark)) {
	case ON_DEMAND_RETRY:
		return FE_FETCH;
	case ON_DEMAND_LATE:
		if (!locations_has_copy(fe_imap_locations(s)))
			return fe_imap_reply(s, "NO", FE_LIST_INCOMPLETE);
		break;
	case ON_DEMAND_COMPLETE:
		if (!locations_is_ready(fe_imap_locations(s)))
			return fe_imap_missing(s, FE_LIST_INCOMPLETE);
		break;
	}
	return handler(s);
}

bool fe_imap_has_scope(struct fe_imap *s)
{
	struct arena a = { 0 };
	const bool has = locations_has_scope(fe_imap_locations(s),
	                                     locations_scope_of(fe_imap_locations(s), &s->names, &a));

	arena_fini(&a);
	return has;
}
