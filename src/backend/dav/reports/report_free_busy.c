/* report_free_busy.c - free-busy-query on one calendar (RFC 4791 section 7.10). */
#include "calendar_settings.h"
#include "clock.h"
#include "dav_report.h"

struct busy_report {
	struct dav_request *request;
	struct ical_range range;
	struct ical_context *context;
	struct ical_periods periods;
	struct buffer data;
};

/* An event that cannot be read fails the report, because its time would appear to be free. */
static bool add_busy_resource(struct busy_report *b, const struct resource *resource)
{
	struct dav_request *r = b->request;
	const struct vcomponent *calendar;
	struct arena scratch = { 0 };
	struct mail_error e;
	bool ok;

	if (resource->facts.kind == RESOURCE_TASK || resource->facts.kind == RESOURCE_JOURNAL)
		return true;
	if (!report_read(r, &resource, &b->data, &e))
		return e.code == MAIL_EXPUNGED || dav_fail_with(r, &e);
	calendar = vobject_parse(buffer_bytes(&b->data), &scratch, &e.why);
	if (calendar == NULL)
		ok = dav_fail(r, 500, NULL, "an event in this time range is malformed");
	else
		ok = ical_add_busy(b->context, calendar, b->range, NULL, 0, &b->periods, r->arena) ||
		     dav_fail(r, 507, "<D:number-of-matches-within-limits/>",
		              "there are too many instances; ask for a shorter time range");
	arena_fini(&scratch);
	return ok;
}

bool report_free_busy(struct dav_request *r, const struct xml_node *root)
{
	const struct xml_node *range = xml_child(root, NS_CALDAV, "time-range");
	struct busy_report b = { .request = r };
	struct resource_list candidates;
	struct mail_error e;
	bool ok = true;

	if (!dav_may_read(&r->collection) && (r->collection.rights & COLLECTION_FREE_BUSY) == 0)
		return dav_fail(r, 404, NULL, "there is no such collection");
	if (!ical_read_utc(bytes_of(xml_attribute(range, "start")), &b.range.start) ||
	    !ical_read_utc(bytes_of(xml_attribute(range, "end")), &b.range.end) || b.range.start >= b.range.end)
		return dav_fail(r, 400, NULL, "the query needs a time range with a start and a later end, in UTC");
	if (!collection_resources(r->task, &r->collection, &b.range, &candidates, &e))
		return dav_fail_with(r, &e);
	b.context = ical_context_new(calendar_time_zone(r->task, &r->collection), r->arena);
	for (size_t i = 0; ok && i < candidates.count; i++)
		ok = add_busy_resource(&b, &candidates.at[i]);
	buffer_fini(&b.data);
	if (ok)
		vobject_write(r->out, ical_free_busy(&b.periods, b.range, clock_wall_s(), r->arena));
	return ok && dav_respond(r, 200, ICAL_TYPE);
}
