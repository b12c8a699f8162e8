/* live_resource.c - the live properties of events, tasks and cards. Resources have no dead properties. */
#include "dav_report.h"
#include "guest_alarms.h"
#include "utc.h"
#include "vcard.h"

static unsigned get_resource_type(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return DAV_FOUND;
}

static unsigned get_resource_etag(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	struct resource seen = *s->resource;
	struct mail_error e;

	if (!guest_alarms_load(s->request, &e))
		return 503;
	guest_alarms_set_etag(s->request, &seen, 0);
	buffer_add_u8(to, '"');
	buffer_add_str(to, seen.etag);
	buffer_add_u8(to, '"');
	return DAV_FOUND;
}

static unsigned get_content_type(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;

	buffer_add_str(to, s->collection->type == MAILBOX_CALENDAR ? ICAL_TYPE : VCARD_TYPE);
	return DAV_FOUND;
}

static unsigned get_content_length(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	struct mail_error e;

	if (dav_is_masked(s->collection, s->resource) || !guest_alarms_load(s->request, &e) ||
	    guest_alarms_exist(s->request, s->resource))
		return DAV_ABSENT;
	buffer_add_u64(to, s->resource->size);
	return DAV_FOUND;
}

static unsigned get_last_modified(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	char date[UTC_TEXT];

	if (s->resource->text != NULL)
		return DAV_ABSENT;
	utc_text(s->resource->message.internaldate, "%a, %d %b %Y %H:%M:%S GMT", date);
	buffer_add_str(to, date);
	return DAV_FOUND;
}

static unsigned get_schedule_tag(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;

	if (s->resource->schedule_tag.n == 0 || dav_is_masked(s->collection, s->resource))
		return DAV_ABSENT;
	buffer_add_u8(to, '"');
	xml_add_text(to, s->resource->schedule_tag);
	buffer_add_u8(to, '"');
	return DAV_FOUND;
}

/* Only reports have data. */
static unsigned add_subject_data(const struct dav_subject *s, enum mailbox_type type, struct buffer *to)
{
	if (s->collection->type != type || s->data_status == 0)
		return DAV_ABSENT;
	if (s->data_status == DAV_FOUND)
		xml_add_text(to, s->data);
	return s->data_status;
}

static unsigned get_calendar_data(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_subject_data(subject, MAILBOX_CALENDAR, to);
}

static unsigned get_address_data(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return add_subject_data(subject, MAILBOX_ADDRESSBOOK, to);
}

const struct dav_property dav_resource_properties[] = {
	{ NS_DAV, "resourcetype", get_resource_type, DAV_IN_ALLPROP },
	{ NS_DAV, "getetag", get_resource_etag, DAV_IN_ALLPROP },
	{ NS_DAV, "getcontenttype", get_content_type, DAV_IN_ALLPROP },
	{ NS_DAV, "getcontentlength", get_content_length, DAV_IN_ALLPROP },
	{ NS_DAV, "getlastmodified", get_last_modified, DAV_IN_ALLPROP },
	{ NS_DAV, "supported-report-set", dav_get_supported_reports, 0 },
	{ NS_CALDAV, "schedule-tag", get_schedule_tag, 0 },
	{ NS_CALDAV, "calendar-data", get_calendar_data, 0 },
	{ NS_CARDDAV, "address-data", get_address_data, 0 },
	{ 0 },
};
