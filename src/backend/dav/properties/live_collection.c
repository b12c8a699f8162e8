/* live_collection.c - the live properties of homes and collections, except for those of access control. */
#include <string.h>

#include "calendar_settings.h"
#include "dav_report.h"

/* Append the stored content of a property. */
static unsigned add_stored_content(const struct dav_subject *s, const char *ns, const char *name, struct buffer *to)
{
	for (size_t i = 0; i < s->stored_count; i++) {
		const struct dav_stored_property *p = &s->stored[i];

		if (strcmp(p->name, name) == 0 && strcmp(p->ns, ns) == 0) {
			buffer_add(to, p->content);
			return DAV_FOUND;
		}
	}
	return DAV_ABSENT;
}

static unsigned add_xml_if(bool applies, struct buffer *to, const char *xml)
{
	if (applies)
		buffer_add_str(to, xml);
	return applies ? DAV_FOUND : DAV_ABSENT;
}

static unsigned add_limit_if(bool applies, struct buffer *to, uint64_t limit)
{
	if (applies)
		buffer_add_u64(to, limit);
	return applies ? DAV_FOUND : DAV_ABSENT;
}

static bool is_among_calendars(const struct dav_subject *s)
{
	return s->collection->type == MAILBOX_CALENDAR;
}

static bool is_plain_calendar(const struct dav_subject *s)
{
	return is_among_calendars(s) && s->collection->role == COLLECTION_PLAIN;
}

static uint64_t largest_resource(const struct dav_subject *s)
{
	const uint64_t max_message = config_number(s->request->task->user.server->cfg, "maxmessagesize");

	return max_message < DAV_MAX_RESOURCE_BYTES ? max_message : DAV_MAX_RESOURCE_BYTES;
}

/* ---- all collections ---- */

static unsigned get_collection_type(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;

	buffer_add_str(to, "<D:collection/>");
	if (s->collection->role == COLLECTION_INBOX)
		buffer_add_str(to, "<C:schedule-inbox/>");
	else if (s->collection->role == COLLECTION_OUTBOX)
		buffer_add_str(to, "<C:schedule-outbox/>");
	else if (s->collection->role == COLLECTION_PLAIN)
		buffer_add_str(to, is_among_calendars(s) ? "<C:calendar/>" : "<A:addressbook/>");
	dav_add_sharing_type(s, to);
	return DAV_FOUND;
}

/* Without a stored name, a guest also gets the owner's name, because everybody has a default collection. */
static unsigned get_collection_name(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	const struct collection *c = s->collection;
	struct bytes name;
	const size_t start = to->n;

	if (add_stored_content(s, NS_DAV, "displayname", to) == DAV_FOUND && to->n > start)
		return DAV_FOUND;
	if (c->role == COLLECTION_HOME) {
		xml_add_text(to, dav_owner_of(s));
		return DAV_FOUND;
	}
	name = dav_segment_of(c->mailbox.name, s->request->arena);
	if (bytes_equal_str(name, DAV_DEFAULT))
		name = bytes_of(is_among_calendars(s) ? "Calendar" : "Contacts");
	xml_add_text(to, name);
	if (!c->is_own && dav_owner_of(s).n > 0) {
		buffer_add_str(to, " (");
		xml_add_text(to, dav_owner_of(s));
		buffer_add_str(to, ")");
	}
	return DAV_FOUND;
}

/* A home has no tokens, because they would not change with its members. */
static unsigned add_change_token(const struct dav_subject *s, struct bytes token, struct buffer *to)
{
	if (s->collection->role == COLLECTION_HOME)
		return DAV_ABSENT;
	xml_add_text(to, token);
	return DAV_FOUND;
}

static unsigned get_ctag(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;

	return add_change_token(s, s->collection->ctag, to);
}

static unsigned get_sync_token(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;

	return add_change_token(s, s->collection->sync_token, to);
}

/* Q_R->root is empty if there is no quota root. */
static bool find_collection_quota(const struct dav_subject *s, struct quota *q_r)
{
	struct store_view *v = mail_view(&s->request->task->user, NULL);
	enum store_result result = STORE_FAILED;

	if (v != NULL)
		result = store_view_quota_of(v, s->collection->mailbox.name, q_r, NULL);
	if (result != STORE_OK)
		*q_r = (struct quota){ 0 };
	store_view_close(&v);
	return result != STORE_FAILED;
}

/* The root includes the owner's mail, so guests do not see it. */
static unsigned get_quota_used(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	struct quota q;

	if (!s->collection->is_own || s->collection->colleagues != NULL)
		return DAV_ABSENT;
	if (!find_collection_quota(s, &q))
		return 500;
	if (q.root.n == 0)
		return add_limit_if(s->collection->role != COLLECTION_HOME, to, s->collection->mailbox.bytes);
	buffer_add_u64(to, q.used[QUOTA_STORAGE]);
	return DAV_FOUND;
}

static unsigned get_quota_available(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	uint64_t limit;
	struct quota q;

	if (!s->collection->is_own || s->collection->colleagues != NULL)
		return DAV_ABSENT;
	if (!find_collection_quota(s, &q))
		return 500;
	limit = q.limits.limit[QUOTA_STORAGE] > INT64_MAX / 1024 ? INT64_MAX : q.limits.limit[QUOTA_STORAGE] * 1024;
	return add_limit_if(q.limits.is_limited[QUOTA_STORAGE], to,
	                    limit > q.used[QUOTA_STORAGE] ? limit - q.used[QUOTA_STORAGE] : 0);
}

/* ---- calendars ---- */

static unsigned get_calendar_description(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_stored_content(subject, NS_CALDAV, "calendar-description", to);
}

static unsigned get_calendar_zone(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_stored_content(subject, NS_CALDAV, "calendar-timezone", to);
}

static unsigned get_component_set(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	unsigned set;

	if (!is_among_calendars(s) || s->collection->role == COLLECTION_HOME)
		return DAV_ABSENT;
	set = calendar_components(s->request->task, s->collection);
	for (unsigned i = 0; calendar_component_names[i] != NULL; i++)
		if (set & 1u << i)
			buffer_addf(to, "<C:comp name=\"%s\"/>", calendar_component_names[i]);
	return DAV_FOUND;
}

/* The combinations that Apple's clients offer for a new calendar. */
static unsigned get_component_sets(void *subject, const struct xml_node *asked, struct buffer *to)
{
	static const char *const sets[] = { "<C:comp name=\"VEVENT\"/>", "<C:comp name=\"VTODO\"/>",
		                            "<C:comp name=\"VEVENT\"/><C:comp name=\"VTODO\"/>" };
	const struct dav_subject *s = subject;

	if (!is_among_calendars(s) || s->collection->role != COLLECTION_HOME)
		return DAV_ABSENT;
	for (size_t i = 0; i < sizeof(sets) / sizeof(*sets); i++)
		dav_add_named(to, NS_CALDAV, "supported-calendar-component-set", bytes_of(sets[i]));
	return DAV_FOUND;
}

static unsigned get_transparency(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	const struct bytes value = collection_property(s->request->task, s->collection, NS_CALDAV,
	                                               "schedule-calendar-transp");

	return add_xml_if(is_plain_calendar(s), to,
	                  bytes_equal_str(value, "transparent") ? "<C:transparent/>" : "<C:opaque/>");
}

static unsigned get_default_calendar(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	struct dav_request *r = s->request;
	struct collection c;
	struct mail_error e;

	if (s->collection->role != COLLECTION_INBOX)
		return DAV_ABSENT;
	if (!calendar_default(r->task, r->call->root, RESOURCE_EVENT, &c, &e))
		return e.code == MAIL_NO_MAILBOX ? DAV_ABSENT : 500;
	dav_add_href(to, dav_href_of(&r->task->user.names, c.mailbox.name, r->arena), BYTES_NONE);
	return DAV_FOUND;
}

static unsigned get_calendar_formats(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_xml_if(is_among_calendars(subject), to,
	                  "<C:calendar-data content-type=\"text/calendar\" version=\"2.0\"/>");
}

static unsigned get_calendar_collations(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_xml_if(is_among_calendars(subject), to,
	                  "<C:supported-collation>i;ascii-casemap</C:supported-collation>"
	                  "<C:supported-collation>i;octet</C:supported-collation>"
	                  "<C:supported-collation>i;unicode-casemap</C:supported-collation>");
}

static unsigned get_max_event_size(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_limit_if(is_among_calendars(subject), to, largest_resource(subject));
}

static unsigned get_max_instances(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_limit_if(is_among_calendars(subject), to, DAV_MAX_INSTANCES);
}

static unsigned get_max_attendees(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_limit_if(is_among_calendars(subject), to, DAV_MAX_ATTENDEES);
}

/* ---- address books ---- */

static unsigned get_book_description(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_stored_content(subject, NS_CARDDAV, "addressbook-description", to);
}

static unsigned get_card_formats(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_xml_if(!is_among_calendars(subject), to,
	                  "<A:address-data-type content-type=\"text/vcard\" version=\"3.0\"/>"
	                  "<A:address-data-type content-type=\"text/vcard\" version=\"4.0\"/>");
}

static unsigned get_card_collations(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_xml_if(!is_among_calendars(subject), to,
	                  "<A:supported-collation>i;ascii-casemap</A:supported-collation>"
	                  "<A:supported-collation>i;octet</A:supported-collation>"
	                  "<A:supported-collation>i;unicode-casemap</A:supported-collation>");
}

static unsigned get_max_card_size(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_limit_if(!is_among_calendars(subject), to, largest_resource(subject));
}

/* A photo grows by base64 and folding, and has to fit into its card. */
static unsigned get_max_image_size(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_limit_if(!is_among_calendars(subject), to, largest_resource(subject) / 2);
}

const struct dav_property dav_collection_properties[] = {
	{ NS_DAV, "resourcetype", get_collection_type, DAV_IN_ALLPROP },
	{ NS_DAV, "displayname", get_collection_name, DAV_IN_ALLPROP },
	{ NS_DAV, "supported-report-set", dav_get_supported_reports, 0 },
	{ NS_DAV, "sync-token", get_sync_token, 0 },
	{ NS_SERVER, "getctag", get_ctag, DAV_IN_ALLPROP },
	{ NS_DAV, "quota-used-bytes", get_quota_used, 0 },
	{ NS_DAV, "quota-available-bytes", get_quota_available, 0 },
	{ NS_CALDAV, "calendar-description", get_calendar_description, 0 },
	{ NS_CALDAV, "calendar-timezone", get_calendar_zone, 0 },
	{ NS_CALDAV, "supported-calendar-component-set", get_component_set, 0 },
	{ NS_CALDAV, "supported-calendar-component-sets", get_component_sets, 0 },
	{ NS_CALDAV, "schedule-calendar-transp", get_transparency, 0 },
	{ NS_CALDAV, "schedule-default-calendar-URL", get_default_calendar, 0 },
	{ NS_CALDAV, "supported-calendar-data", get_calendar_formats, 0 },
	{ NS_CALDAV, "supported-collation-set", get_calendar_collations, 0 },
	{ NS_CALDAV, "max-resource-size", get_max_event_size, 0 },
	{ NS_CALDAV, "max-instances", get_max_instances, 0 },
	{ NS_CALDAV, "max-attendees-per-instance", get_max_attendees, 0 },
	{ NS_CARDDAV, "addressbook-description", get_book_description, 0 },
	{ NS_CARDDAV, "supported-address-data", get_card_formats, 0 },
	{ NS_CARDDAV, "supported-collation-set", get_card_collations, 0 },
	{ NS_CARDDAV, "max-resource-size", get_max_card_size, 0 },
	{ NS_CARDDAV, "max-image-size", get_max_image_size, 0 },
	{ 0 },
};
