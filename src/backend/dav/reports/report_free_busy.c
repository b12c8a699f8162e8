/* report_free_busy.c - free-busy-query on one calendar (RFC 4791 section 7.10). */
#include "clock.h"
#include "dav_report.h"
#include "scheduling.h"

bool report_free_busy(struct dav_request *r, const struct xml_node *root)
{
	const struct xml_node *element = xml_child(root, NS_CALDAV, "time-range");
	struct ical_periods periods;
	struct ical_range range;
	struct mail_error e;

	if ((r->collection.rights & (ACL_READ | COLLECTION_FREE_BUSY)) == 0)
		return dav_fail(r, 404, NULL, "there is no such collection");
	if (!ical_read_utc(bytes_of(xml_attribute(element, "start")), &range.start) ||
	    !ical_read_utc(bytes_of(xml_attribute(element, "end")), &range.end) || range.start >= range.end)
		return dav_fail(r, 400, NULL, "the query needs a time range with a start and a later end, in UTC");
	if (!schedule_busy_times_in(r->call->backend, r->task, &r->collection, range, &periods, &e))
		return e.code == MAIL_LIMIT ? dav_fail(r, 507, "<D:number-of-matches-within-limits/>", "%s", e.why.what)
		                            : dav_fail_with(r, &e);
	vobject_write(r->out, ical_free_busy(&periods, range, clock_wall_s(), r->arena));
	return dav_respond(r, 200, ICAL_TYPE);
}
