/* fuzz_ical.c - the input is an iCalendar file, which is also the zone of floating times; or a TZif file. */
#include "dav_xml.h"
#include "fuzz.h"
#include "ical_cyrus.h"
#include "ical_series.h"
#include "ical_zone_set.h"

#define RANGE " start='20260301T000000Z' end='20260401T000000Z'/>"
#define FILTER(name, content) \
	"<filter><comp-filter name='VCALENDAR'><comp-filter name='" name "'>" content \
	"</comp-filter></comp-filter></filter>"

static const char requests[] = "<x xmlns='" NS_CALDAV "'>" /* */
	FILTER("VEVENT", "<time-range" RANGE)              /* */
	FILTER("VTODO", "<time-range" RANGE)               /* */
	FILTER("VEVENT", "<comp-filter name='VALARM'><time-range" RANGE
                         "</comp-filter>") "<data><expand" RANGE "</data>"
					   "<data><limit-recurrence-set" RANGE "<limit-freebusy-set" RANGE
					   "</data></x>";

static const struct ical_range march = { 1772323200, 1775001600 };

struct run {
	struct bytes floating_zone;
	const struct vcomponent *calendar;
	struct resource_facts facts;
	size_t instances;
	struct arena arena;
};

/* A small budget keeps each input quick. */
static struct ical_context *new_context(struct run *r)
{
	struct ical_context *x = ical_context_new(r->floating_zone, &r->arena);

	x->steps = 30000;
	return x;
}

static bool check_instance(void *arg, const struct ical_instance *i)
{
	struct run *r = arg;

	FUZZ_CHECK(r->facts.first <= i->start && i->start <= i->end && i->end <= r->facts.last);
	if (r->instances == 1)
		ical_override(new_context(r), r->calendar, i->component, i->recurrence_id, &r->arena);
	return ++r->instances < 50;
}

static void check_request(struct run *r, const struct xml_node *n)
{
	struct dav_refusal refusal;
	struct ical_shape *shape;
	struct buffer out = { 0 };

	if (xml_is(n, NS_CALDAV, "filter")) {
		const struct ical_filter *f = ical_filter_read(n, &r->arena, &refusal);
		struct ical_context *x = new_context(r);
		bool is_match = ical_filter_matches(x, f, r->calendar);

		FUZZ_CHECK(is_match || x->steps <= 0 || ical_filter_judge(f, &r->facts) != ICAL_YES);
		return;
	}
	FUZZ_CHECK(ical_shape_read(n, &r->arena, &shape, &refusal));
	if (ical_shape_write(new_context(r), shape, r->calendar, 20000, &out))
		FUZZ_CHECK(out.n <= 20000);
	buffer_fini(&out);
}

static void check_object(struct run *r, struct vcomponent *calendar)
{
	struct ical_periods periods = { 0 };
	struct ical_hours hours = { 0 };
	struct dav_refusal refusal;

	r->calendar = calendar;
	if (!ical_examine(new_context(r), calendar, false, &r->facts, &refusal))
		r->facts = (struct resource_facts){ RESOURCE_OTHER, .first = INT64_MIN, .last = INT64_MAX };
	ical_each_instance(new_context(r), calendar, (struct ical_range){ INT64_MIN, INT64_MAX }, check_instance, r);
	for (const struct xml_node *n = xml_parse(bytes_of(requests), &r->arena, &refusal.why)->first; n != NULL;
	     n = n->next)
		check_request(r, n);
	ical_add_busy(new_context(r), calendar, march, NULL, 0, &periods, &r->arena);
	ical_add_hours(new_context(r), calendar, march, &hours, &r->arena);
	ical_add_unavailable(&hours, &periods, &r->arena);
	ical_free_busy(&periods, march, 0, &r->arena);
	ical_define_zones(new_context(r), calendar, &r->arena);
	ical_mask(calendar, &r->arena);
}

static bool check_resource(void *joiner, const struct vfile_item *item, struct bytes resource)
{
	struct arena a = { 0 };
	const struct vcomponent *calendar = vobject_parse(resource, &a, NULL);

	fuzz_touch(item->uid);
	fuzz_touch(item->title);
	fuzz_touch(resource);
	FUZZ_CHECK(item->problem != NULL ? bytes_starts(bytes_of(item->problem), BYTES_LIT("line ")) : resource.n > 0);
	if (calendar != NULL)
		ical_join_add(joiner, calendar);
	arena_fini(&a);
	return true;
}

/* Import FILE, and export its items again. */
static void check_file(struct bytes file, struct arena *a)
{
	struct buffer joined = { 0 };
	struct ical_joiner *joiner = ical_join_begin(&joined, BYTES_NONE, BYTES_NONE, a);
	struct fault why;

	ical_split(file, check_resource, joiner, &why);
	ical_join_end(joiner);
	buffer_fini(&joined);
}

static bool accept_offset(void *arg, int64_t utc, int64_t offset)
{
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct run r = { .floating_zone = bytes_make(data, size) };
	struct fault why;
	struct vcomponent *calendar = vobject_parse(r.floating_zone, &r.arena, &why);

	if (calendar != NULL) {
		check_object(&r, calendar);
		ical_add_personal_data(calendar, r.floating_zone, &r.arena);
		ical_add_missing_zones(calendar, &r.arena);
	}
	ical_read_tzif(r.floating_zone, accept_offset, NULL);
	check_file(r.floating_zone, &r.arena);
	arena_fini(&r.arena);
	return 0;
}
