/* fe_dav_properties.c - the properties of principals and directories. */
#include <string.h>

#include "fe_dav_nodes.h"
#include "group.h"
#include "ical.h"

static bool is_user_node(const struct dav_node *n)
{
	return n->kind == DAV_NODE_PRINCIPAL && !n->principal.is_group;
}

static bool is_calendar_user(const struct dav_node *n)
{
	return is_user_node(n) && ical_is_built();
}

static bool is_proxy_group(const struct dav_node *n)
{
	return n->kind == DAV_NODE_READ_PROXIES || n->kind == DAV_NODE_WRITE_PROXIES;
}

static unsigned found_href(struct buffer *to, struct bytes href)
{
	dav_add_href(to, href, BYTES_NONE);
	return DAV_FOUND;
}

static unsigned found_xml(struct buffer *to, const char *xml)
{
	buffer_add_str(to, xml);
	return DAV_FOUND;
}

/* ---- of every node ---- */

static unsigned get_node_type(void *subject, const struct xml_node *asked, struct buffer *to)
{
	static const char *const types[] = {
		[DAV_NODE_DIRECTORY] = "<D:collection/>",
		[DAV_NODE_PRINCIPAL] = "<D:collection/><D:principal/>",
		[DAV_NODE_READ_PROXIES] = "<D:collection/><D:principal/><CS:calendar-proxy-read/>",
		[DAV_NODE_WRITE_PROXIES] = "<D:collection/><D:principal/><CS:calendar-proxy-write/>",
	};

	return found_xml(to, types[((const struct dav_node *)subject)->kind]);
}

static unsigned get_node_name(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_node *n = subject;
	const struct bytes path = bytes_sub(n->href, 0, n->href.n - 1);

	xml_add_text(to,
	             n->kind == DAV_NODE_PRINCIPAL ? n->principal.name : bytes_from(path, bytes_rfind(path, '/') + 1));
	return DAV_FOUND;
}

static unsigned get_current_principal(void *subject, const struct xml_node *asked, struct buffer *to)
{
	struct fe_dav_request *r = ((const struct dav_node *)subject)->request;

	return found_href(to, dav_principal_href(r->names.user, &r->arena));
}

static unsigned get_principal_collections(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return found_href(to, BYTES_LIT(DAV_PRINCIPALS));
}

static unsigned get_node_privileges(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return found_xml(
		to,
		"<D:privilege><D:read/></D:privilege><D:privilege><D:read-current-user-privilege-set/></D:privilege>");
}

static unsigned get_node_reports(void *subject, const struct xml_node *asked, struct buffer *to)
{
	static const char *const reports[] = { "D:expand-property", "D:principal-match", "D:principal-property-search",
		                               "D:principal-search-property-set",
		                               "CS:calendarserver-principal-search" };

	for (size_t i = 0; i < sizeof(reports) / sizeof(reports[0]); i++)
		buffer_addf(to, "<D:supported-report><D:report><%s/></D:report></D:supported-report>", reports[i]);
	return DAV_FOUND;
}

/* ---- of principals (RFC 3744 section 4) ---- */

static unsigned get_principal_url(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_node *n = subject;

	return n->kind != DAV_NODE_DIRECTORY ? found_href(to, n->href) : DAV_ABSENT;
}

static unsigned get_alternate_uris(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return ((const struct dav_node *)subject)->kind != DAV_NODE_DIRECTORY ? DAV_FOUND : DAV_ABSENT;
}

struct href_list {
	struct fe_dav_request *request;
	struct buffer *to;
	size_t count;
};

static void add_principal_to_list(void *arg, const struct principal *p)
{
	struct href_list *l = arg;

	if (++l->count <= DAV_MAX_PRINCIPALS)
		dav_add_href(l->to, dav_principal_href(p->identifier, &l->request->arena), BYTES_NONE);
}

/* Finding a user's groups reads all groups, so it is done only for oneself. */
static unsigned get_group_membership(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_node *n = subject;
	struct href_list l = { .request = n->request, .to = to };

	if (n->kind == DAV_NODE_DIRECTORY)
		return DAV_ABSENT;
	if (!is_user_node(n))
		return DAV_FOUND;
	if (!fe_dav_is_self(n->request, &n->principal))
		return 403;
	fe_dav_each_own_group(n->request, add_principal_to_list, &l);
	return l.count <= DAV_MAX_PRINCIPALS ? DAV_FOUND : 507;
}

static bool add_group_member(void *arg, struct bytes name, struct bytes record)
{
	struct href_list *l = arg;
	struct fe_dav_request *r = l->request;
	struct account account;
	struct principal p;

	if (account_by_id(r->txn, bytes_from(name, bytes_find(name, '/') + 1), &account) &&
	    principal_of_account(r->fe->config, r->names.user, &account, &p))
		add_principal_to_list(l, &p);
	return l->count <= DAV_MAX_PRINCIPALS;
}

/* The members of a group from a file or from LDAP cannot be listed. */
static unsigned get_group_members(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_node *n = subject;
	struct fe_dav_request *r = n->request;
	struct href_list l = { .request = r, .to = to };
	const json_t *group;

	if (is_proxy_group(n))
		return DAV_FOUND;
	if (!n->principal.is_group)
		return DAV_ABSENT;
	if (!principals_are_listed(r->fe->config) ||
	    (group = registry_peek(r->txn, GROUP_RECORDS, n->principal.name)) == NULL)
		return 403;
	if (json_get_number(group, "members") <= DAV_MAX_PRINCIPALS)
		registry_list_raw(r->txn, MEMBER_RECORDS, group_member_name(r->txn, group, ""), BYTES_NONE,
		                  add_group_member, &l);
	return json_get_number(group, "members") <= DAV_MAX_PRINCIPALS && l.count <= DAV_MAX_PRINCIPALS ? DAV_FOUND
	                                                                                                : 507;
}

/* ---- homes ---- */

static unsigned get_addressbook_home(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_node *n = subject;

	return is_user_node(n) ? found_href(to, fe_dav_home_of(n->request, &n->principal, MAILBOX_ADDRESSBOOK))
	                       : DAV_ABSENT;
}

static unsigned found_in_calendar_home(const struct dav_node *n, const char *rest, struct buffer *to)
{
	struct bytes home;

	if (!is_calendar_user(n))
		return DAV_ABSENT;
	home = fe_dav_home_of(n->request, &n->principal, MAILBOX_CALENDAR);
	return found_href(to, bytes_of(arena_printf(&n->request->arena, "%.*s%s", BYTES_FMT(home), rest)));
}

static unsigned get_calendar_home(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return found_in_calendar_home(subject, "", to);
}

static unsigned get_inbox_url(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return found_in_calendar_home(subject, DAV_INBOX "/", to);
}

static unsigned get_outbox_url(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return found_in_calendar_home(subject, DAV_OUTBOX "/", to);
}

/* Shared calendars are in the guest's own home. With a delegation, clients would show them twice. */
static unsigned get_delegations(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return is_calendar_user(subject) ? DAV_FOUND : DAV_ABSENT;
}

/* ---- addresses ---- */

/* Others see only the main address. */
static size_t addresses_of_node(const struct dav_node *n, struct bytes **list_r)
{
	struct fe_dav_request *r = n->request;

	if (fe_dav_is_self(r, &n->principal))
		return fe_dav_own_addresses(r, list_r);
	*list_r = arena_alloc(&r->arena, sizeof(**list_r));
	**list_r = fe_dav_address_of(r, &n->principal);
	return 1;
}

/* Apple's clients use the preferred address as the organizer. */
static unsigned get_user_addresses(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_node *n = subject;
	struct bytes *addresses;

	if (n->kind != DAV_NODE_PRINCIPAL || !ical_is_built())
		return DAV_ABSENT;
	if (n->principal.is_group)
		return found_href(to, n->href);
	for (size_t i = 0, count = addresses_of_node(n, &addresses); i < count; i++) {
		buffer_add_str(to, i == 0 ? "<D:href preferred=\"1\">" MAILTO : "<D:href>" MAILTO);
		xml_add_text(to, addresses[i]);
		buffer_add_str(to, "</D:href>");
	}
	return DAV_FOUND;
}

static unsigned get_email_addresses(void *subject, const struct xml_node *asked, struct buffer *to)
{
	struct bytes *addresses;

	if (!is_user_node(subject))
		return DAV_ABSENT;
	for (size_t i = 0, count = addresses_of_node(subject, &addresses); i < count; i++)
		dav_add_element(to, "CS:email-address", addresses[i]);
	return DAV_FOUND;
}

const char *fe_dav_user_type(const struct principal *p)
{
	return p->is_group ? "GROUP" : p->is_room ? "ROOM" : "INDIVIDUAL";
}

static unsigned get_user_type(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_node *n = subject;

	return n->kind == DAV_NODE_PRINCIPAL ? found_xml(to, fe_dav_user_type(&n->principal)) : DAV_ABSENT;
}

static unsigned get_record_type(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_node *n = subject;

	if (n->kind != DAV_NODE_PRINCIPAL)
		return DAV_ABSENT;
	return found_xml(to, n->principal.is_group ? "groups" : n->principal.is_room ? "locations" : "users");
}

const struct dav_property fe_dav_node_properties[] = {
	{ NS_DAV, "resourcetype", get_node_type, DAV_IN_ALLPROP },
	{ NS_DAV, "displayname", get_node_name, DAV_IN_ALLPROP },
	{ NS_DAV, "current-user-principal", get_current_principal, 0 },
	{ NS_DAV, "current-user-privilege-set", get_node_privileges, 0 },
	{ NS_DAV, "principal-collection-set", get_principal_collections, 0 },
	{ NS_DAV, "supported-report-set", get_node_reports, 0 },
	{ NS_DAV, "principal-URL", get_principal_url, 0 },
	{ NS_DAV, "alternate-URI-set", get_alternate_uris, 0 },
	{ NS_DAV, "group-membership", get_group_membership, 0 },
	{ NS_DAV, "group-member-set", get_group_members, 0 },
	{ NS_CARDDAV, "addressbook-home-set", get_addressbook_home, 0 },
	{ NS_CALDAV, "calendar-home-set", get_calendar_home, 0 },
	{ NS_CALDAV, "schedule-inbox-URL", get_inbox_url, 0 },
	{ NS_CALDAV, "schedule-outbox-URL", get_outbox_url, 0 },
	{ NS_CALDAV, "calendar-user-address-set", get_user_addresses, 0 },
	{ NS_CALDAV, "calendar-user-type", get_user_type, 0 },
	{ NS_SERVER, "email-address-set", get_email_addresses, 0 },
	{ NS_SERVER, "record-type", get_record_type, 0 },
	{ NS_SERVER, "calendar-proxy-read-for", get_delegations, 0 },
	{ NS_SERVER, "calendar-proxy-write-for", get_delegations, 0 },
	{ 0 },
};
