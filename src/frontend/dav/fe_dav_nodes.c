/* fe_dav_nodes.c - finds principals and directories, and lists their members. */
#include "fe_dav_nodes.h"

#include <string.h>

#include "arena_grow.h"
#include "group.h"
#include "http_message.h"
#include "ical.h"
#include "user_name.h"
#include "utf8.h"

#define CALENDAR_HOMES DAV_PREFIX "/calendars/user/"
#define ADDRESSBOOK_HOMES DAV_PREFIX "/addressbooks/user/"
#define USER_PRINCIPALS DAV_PRINCIPALS "user/"
#define GROUP_PRINCIPALS DAV_PRINCIPALS "group/"

static const char *const dav_directories[] = {
	"/",
	DAV_PREFIX "/",
	DAV_PREFIX "/addressbooks/",
	ADDRESSBOOK_HOMES,
	DAV_PREFIX "/calendars/",
	CALENDAR_HOMES,
	DAV_PRINCIPALS,
	GROUP_PRINCIPALS,
	USER_PRINCIPALS,
	NULL,
};

static const char *const proxy_segments[] = {
	[DAV_NODE_READ_PROXIES] = "calendar-proxy-read/",
	[DAV_NODE_WRITE_PROXIES] = "calendar-proxy-write/",
};

/* ---- principals ---- */

bool fe_dav_is_self(const struct fe_dav_request *r, const struct principal *p)
{
	return bytes_equal_str(p->id, r->user.id);
}

static struct principal group_principal_named(struct fe_dav_request *r, struct bytes name)
{
	const struct bytes identifier = bytes_of(
		arena_printf(&r->arena, PRINCIPAL_GROUP_PREFIX "%.*s", BYTES_FMT(name)));

	return (struct principal){ .identifier = identifier,
		                   .name = bytes_from(identifier, identifier.n - name.n),
		                   .is_group = true };
}

bool fe_dav_principal_named(struct fe_dav_request *r, struct bytes identifier, struct principal *p)
{
	const struct config *config = r->fe->config;
	struct account account;

	if (identifier.n > NAMES_MAX || !utf8_is_printable(identifier))
		return false;
	if (!bytes_starts(identifier, BYTES_LIT(PRINCIPAL_GROUP_PREFIX)))
		return account_by_name(r->txn, config, identifier, &account) &&
		       principal_of_account(config, r->names.user, &account, p);
	*p = group_principal_named(r,
	                           group_name(r->txn, config, bytes_from(identifier, strlen(PRINCIPAL_GROUP_PREFIX))));
	return p->name.n > 0 && p->name.n <= GROUP_MAX_NAME &&
	       principal_is_in_domain_of(config, r->names.user, p->name) &&
	       !acl_is_unknown_group(r->names.source->groups, p->identifier);
}

bool fe_dav_principal_at(struct fe_dav_request *r, struct bytes address, struct principal *p)
{
	struct bytes identifier, rest;
	struct account account;

	if (!bytes_starts_nocase(address, BYTES_LIT(MAILTO)))
		return dav_principal_parse(address, &r->arena, &identifier, &rest) && rest.n == 0 &&
		       fe_dav_principal_named(r, identifier, p);
	return account_at_address(r->txn, r->fe->config, bytes_from(address, strlen(MAILTO)), &r->arena, &account) &&
	       principal_of_account(r->fe->config, r->names.user, &account, p);
}

struct bytes fe_dav_address_of(struct fe_dav_request *r, const struct principal *p)
{
	struct account account;

	return account_main_address(r->txn, r->fe->config, p->identifier,
	                            account_by_id(r->txn, p->id, &account) ? account.server : "", &r->arena);
}

struct bytes fe_dav_home_of(struct fe_dav_request *r, const struct principal *p, enum mailbox_type type)
{
	const struct bytes inbox = names_inbox_in(&r->arena, &r->names, p->identifier);

	return dav_href_of(&r->names, dav_home_name(inbox, type, &r->arena), &r->arena);
}

/* ---- the request's user ---- */

/* These are costly to find, and a report can ask for them thousands of times. */
struct fe_dav_self {
	bool has_groups;
	struct principal *groups;
	size_t group_count, group_cap;
	struct bytes *addresses;
	size_t address_count;
};

static struct fe_dav_self *dav_self_of(struct fe_dav_request *r)
{
	if (r->self == NULL)
		r->self = arena_zalloc(&r->arena, sizeof(*r->self));
	return r->self;
}

static bool note_own_group(void *arg, struct bytes name, const json_t *group)
{
	struct fe_dav_request *r = arg;
	struct fe_dav_self *s = r->self;

	if (principal_is_in_domain_of(r->fe->config, r->names.user, name)) {
		s->groups = arena_grow(&r->arena, s->groups, s->group_count, &s->group_cap, sizeof(*s->groups));
		s->groups[s->group_count++] = group_principal_named(r, name);
	}
	return true;
}

void fe_dav_each_own_group(struct fe_dav_request *r, principal_fn *fn, void *arg)
{
	struct fe_dav_self *s = dav_self_of(r);

	if (!s->has_groups)
		group_each_of_account(r->txn, r->user.id, note_own_group, r);
	s->has_groups = true;
	for (size_t i = 0; i < s->group_count; i++)
		fn(arg, &s->groups[i]);
}

size_t fe_dav_own_addresses(struct fe_dav_request *r, struct bytes **list_r)
{
	struct fe_dav_self *s = dav_self_of(r);
	struct account account;

	if (s->addresses == NULL && account_by_id(r->txn, bytes_of(r->user.id), &account))
		s->address_count = account_addresses(r->txn, r->fe->config, &account, &r->arena, &s->addresses);
	*list_r = s->addresses;
	return s->address_count;
}

/* ---- nodes ---- */

struct dav_node fe_dav_node_of(struct fe_dav_request *r, const struct principal *p)
{
	return (struct dav_node){ r, DAV_NODE_PRINCIPAL, dav_principal_href(p->identifier, &r->arena), *p };
}

static struct dav_node proxies_node_of(struct dav_node user, enum dav_node_kind kind)
{
	user.kind = kind;
	user.href = bytes_of(arena_printf(&user.request->arena, "%.*s%s", BYTES_FMT(user.href), proxy_segments[kind]));
	return user;
}

static bool has_proxies(const struct dav_node *node)
{
	return node->kind == DAV_NODE_PRINCIPAL && !node->principal.is_group && ical_is_built();
}

/* Whether PATH is HREF, with or without its last slash. */
static bool is_path_of(struct bytes path, const char *href)
{
	return bytes_starts(bytes_of(href), path) && path.n + 1 >= strlen(href);
}

static bool is_directory_offered(const char *href)
{
	return ical_is_built() || !bytes_starts(bytes_of(href), BYTES_LIT(DAV_PREFIX "/calendars/"));
}

bool fe_dav_find_node(struct fe_dav_request *r, struct bytes path, struct dav_node *node)
{
	struct bytes identifier, rest;
	struct principal p;

	for (const char *const *href = dav_directories; *href != NULL; href++) {
		if (is_path_of(path, *href)) {
			*node = (struct dav_node){ .request = r, .href = bytes_of(*href) };
			return is_directory_offered(*href);
		}
	}
	if (!dav_principal_parse(path, &r->arena, &identifier, &rest) || !fe_dav_principal_named(r, identifier, &p))
		return false;
	*node = fe_dav_node_of(r, &p);
	for (enum dav_node_kind kind = DAV_NODE_READ_PROXIES; kind <= DAV_NODE_WRITE_PROXIES; kind++) {
		if (has_proxies(node) && is_path_of(rest, proxy_segments[kind])) {
			*node = proxies_node_of(*node, kind);
			return true;
		}
	}
	return rest.n == 0;
}

/* ---- listings ---- */

const struct dav_selection *fe_dav_read_selection(struct fe_dav_request *r, const struct xml_node *parent)
{
	struct dav_selection *selection = arena_alloc(&r->arena, sizeof(*selection));
	struct fault why;

	if (!dav_selection_read(parent, selection, &why)) {
		(void)fe_dav_fail(r, 400, NULL, "%s", why.what);
		return NULL;
	}
	selection->omits_absent = http_list_has(fe_dav_field(r, "prefer"), BYTES_LIT("return=minimal")) ||
	                          bytes_equal_nocase_str(fe_dav_field(r, "brief"), "t");
	return selection;
}

bool fe_dav_begin_listing(struct fe_dav_request *r, const struct xml_node *parent, struct dav_listing *l)
{
	static const struct dav_property *const tables[] = { fe_dav_node_properties, NULL };
	const struct dav_selection *selection = fe_dav_read_selection(r, parent);

	if (selection == NULL)
		return false;
	*l = (struct dav_listing){ .request = r,
		                   .writer = dav_writer_new(selection, tables, &r->arena),
		                   .max = DAV_MAX_PRINCIPALS };
	dav_begin_document(&r->out, "D:multistatus");
	return true;
}

static bool has_room_in_listing(struct dav_listing *l)
{
	if (l->request->out.n > FE_DAV_MAX_OWN_RESPONSE)
		l->max = 0;
	return ++l->count <= l->max;
}

void fe_dav_list_node(struct dav_listing *l, struct dav_node *node)
{
	if (has_room_in_listing(l))
		dav_write_response(l->writer, &l->request->out, node->href, BYTES_NONE, node, NULL, 0);
}

void fe_dav_list_principal(void *listing, const struct principal *p)
{
	struct dav_listing *l = listing;
	struct dav_node node;

	if (has_room_in_listing(l)) {
		node = fe_dav_node_of(l->request, p);
		dav_write_response(l->writer, &l->request->out, node.href, BYTES_NONE, &node, NULL, 0);
	}
}

void fe_dav_end_listing(struct dav_listing *l, struct bytes href)
{
	struct fe_dav_request *r = l->request;

	if (l->count > l->max)
		dav_add_truncation(&r->out, href);
	dav_end_tag(&r->out, "D:multistatus");
	r->status = 207;
	r->type = DAV_XML_TYPE;
}

static void list_directory(struct dav_listing *l, struct bytes href)
{
	fe_dav_list_node(l, &(struct dav_node){ .request = l->request, .href = href });
}

static bool is_directly_in(struct bytes href, struct bytes directory)
{
	const struct bytes rest = bytes_from(href, directory.n);

	return bytes_starts(href, directory) && rest.n > 0 && bytes_find(rest, '/') == rest.n - 1;
}

/* Only the user's own principals and homes are members. Others can be searched for. */
static void list_own_members(struct dav_listing *l, struct bytes directory)
{
	struct fe_dav_request *r = l->request;
	struct principal self;

	if (!fe_dav_principal_named(r, r->names.user, &self))
		return;
	if (bytes_equal_str(directory, USER_PRINCIPALS))
		fe_dav_list_principal(l, &self);
	else if (bytes_equal_str(directory, GROUP_PRINCIPALS))
		fe_dav_each_own_group(r, fe_dav_list_principal, l);
	else if (bytes_equal_str(directory, CALENDAR_HOMES))
		list_directory(l, fe_dav_home_of(r, &self, MAILBOX_CALENDAR));
	else if (bytes_equal_str(directory, ADDRESSBOOK_HOMES))
		list_directory(l, fe_dav_home_of(r, &self, MAILBOX_ADDRESSBOOK));
}

void fe_dav_list_members(struct dav_listing *l, const struct dav_node *node)
{
	for (enum dav_node_kind kind = DAV_NODE_READ_PROXIES; has_proxies(node) && kind <= DAV_NODE_WRITE_PROXIES;
	     kind++) {
		struct dav_node proxies = proxies_node_of(*node, kind);

		fe_dav_list_node(l, &proxies);
	}
	for (const char *const *href = dav_directories; *href != NULL; href++) {
		if (is_directly_in(bytes_of(*href), node->href) && is_directory_offered(*href))
			list_directory(l, bytes_of(*href));
	}
	list_own_members(l, node->href);
}
