/* test_ical.c - calendar objects: checks, instances, filters, partial data, busy times and files. */
#include "dav_text.h"

#include <stdlib.h>

#include "dav_limits.h"
#include "ical_series.h"

/* Summer time lasts from 29 March to 25 October 2026. */
#define ZONE \
	"BEGIN:VTIMEZONE\nTZID:Z\nBEGIN:STANDARD\nDTSTART:19701025T030000\nTZOFFSETFROM:+0200\nTZOFFSETTO:+0100\n" \
	"RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=10\nEND:STANDARD\nBEGIN:DAYLIGHT\nDTSTART:19700329T020000\n" \
	"TZOFFSETFROM:+0100\nTZOFFSETTO:+0200\nRRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=3\nEND:DAYLIGHT\nEND:VTIMEZONE\n"
#define EVENT(lines) "BEGIN:VEVENT\nUID:u\n" lines "END:VEVENT\n"
#define TASK(lines) "BEGIN:VTODO\nUID:u\n" lines "END:VTODO\n"
#define ALARM(lines) "BEGIN:VALARM\n" lines "END:VALARM\n"
#define NOON "DTSTART;TZID=Z:20260328T120000\n"
#define THREE_DAYS NOON "DTEND;TZID=Z:20260328T130000\nRRULE:FREQ=DAILY;COUNT=3\n"
#define MOVED EVENT("RECURRENCE-ID:20260329T100000Z\nDTSTART:20260401T080000Z\n")
#define ALWAYS ((struct ical_range){ INT64_MIN, INT64_MAX })

static struct vcomponent *calendar(const char *content)
{
	return parsed(arena_printf(&arena, "BEGIN:VCALENDAR\n%s" ZONE "END:VCALENDAR\n", content));
}

static struct ical_context *context(void)
{
	return ical_context_new(BYTES_NONE, &arena);
}

/* TEXT is "0328T11", which is an hour of 2026 in UTC. */
static int64_t hour(const char *text)
{
	int64_t time;

	assert_true(ical_read_utc(bytes_of(arena_printf(&arena, "2026%s0000Z", text)), &time));
	return time;
}

static const char *time_range(const char *name, struct ical_range r)
{
	return arena_printf(&arena, "<%s start='%.*s' end='%.*s'/>", name, BYTES_FMT(ical_utc(r.start, &arena)),
	                    BYTES_FMT(ical_utc(r.end, &arena)));
}

static const char *verdict_on(const char *content, bool is_message)
{
	struct resource_facts facts;
	struct dav_refusal refusal;

	return ical_examine(context(), calendar(content), is_message, &facts, &refusal) ? "" : refusal.condition;
}

static void test_checks(void **state)
{
	static const char data[] = "<C:valid-calendar-data/>", resource[] = "<C:valid-calendar-object-resource/>";
	static const char *const rows[][2] = {
		{ EVENT(NOON), "" },
		{ "METHOD:PUBLISH\n" EVENT(NOON "RRULE:\nSUMMARY:\xc3\n \xa9\n") "BEGIN:X-A\nEND:X-A\n", "" },
		{ MOVED, "" },
		{ TASK(""), "" },
		{ EVENT(NOON "RRULE:FREQ=HOURLY\n"), "" },
		{ EVENT(NOON "RRULE:FREQ=SECONDLY;BYMONTH=2;BYMONTHDAY=30\n"), "" },
		{ EVENT(NOON "RRULE:FREQ=SECONDLY\n"), "<C:max-instances/>" },
		{ EVENT(NOON "RRULE:FREQ=SECONDLY;INTERVAL=2;BYSECOND=1\n"), "<C:max-instances/>" },
		{ EVENT(THREE_DAYS "EXRULE:FREQ=SECONDLY;COUNT=99999999\n"), "<C:max-instances/>" },
		{ "VERSION:1.0\n" EVENT(NOON), "<C:supported-calendar-data/>" },
		{ EVENT("SUMMARY:\xe9\n"), data },
		{ EVENT(ALARM("A;B=\xff:c\n")), data },
		{ EVENT("DTSTART:20260230\n"), data },
		{ EVENT(NOON "DURATION:long\n"), data },
		{ EVENT(NOON "RRULE:often\n"), data },
		{ "", resource },
		{ "METHOD:REQUEST\n" EVENT(NOON), resource },
		{ "BEGIN:VEVENT\nEND:VEVENT\n", resource },
		{ EVENT("UID:v\n"), resource },
		{ EVENT(NOON) EVENT(NOON), resource },
		{ TASK(NOON) MOVED, resource },
	};
	struct buffer crowd = { 0 };

	for (size_t i = 0; i < ROWS(rows); i++)
		if (strcmp(verdict_on(rows[i][0], false), rows[i][1]) != 0)
			fail_msg("%s", rows[i][0]);
	assert_string_equal(verdict_on("METHOD:REPLY\n" EVENT(""), true), "");
	assert_string_equal(verdict_on(EVENT(""), true), "<C:valid-scheduling-message/>");
	for (int i = 0; i <= DAV_MAX_ATTENDEES; i++)
		buffer_addf(&crowd, "ATTENDEE:mailto:%d@example.org\n", i);
	assert_string_equal(verdict_on(arena_printf(&arena, EVENT("%s"), finish(&crowd)), false),
	                    "<C:max-attendees-per-instance/>");
}

static bool note_instance(void *arg, const struct ical_instance *i)
{
	buffer_addf(arg, "%.7s-%.7s ", ical_utc(i->start, &arena).p + 4, ical_utc(i->end, &arena).p + 4);
	return true;
}

static int compare_instances(const void *a, const void *b)
{
	return memcmp(a, b, 16);
}

static void test_instances(void **state)
{
	static const char *const rows[][2] = {
		{ EVENT(THREE_DAYS), "0328T11-0328T12 0329T10-0329T11 0330T10-0330T11 " },
		{ EVENT(NOON "DURATION:P1D\n"), "0328T11-0329T10 " },
		{ EVENT(NOON "DURATION:PT24H\n"), "0328T11-0329T11 " },
		{ EVENT(NOON "DTEND:20260101T000000Z\n"), "0328T11-0328T11 " },
		{ EVENT("DTSTART;VALUE=DATE:19600328\nRRULE:FREQ=YEARLY\n"), "0328T00-0329T00 " },
		{ EVENT(NOON "RRULE:FREQ=DAILY;UNTIL=20260329\n"), "0328T11-0328T11 0329T10-0329T10 " },
		{ EVENT(NOON "RRULE:FREQ=DAILY;UNTIL=20260329T095959Z\n"), "0328T11-0328T11 " },
		{ EVENT("DTSTART;TZID=Z:20260329T010000\nRRULE:FREQ=HOURLY;COUNT=3\n"),
		  "0329T00-0329T00 0329T01-0329T01 " },
		{ EVENT(THREE_DAYS "EXDATE:20260328T110000Z\nEXDATE;VALUE=DATE:20260330\n"), "0329T10-0329T11 " },
		{ EVENT(THREE_DAYS "EXRULE:FREQ=WEEKLY;BYDAY=SU\nRRULE:FREQ=DAILY;COUNT=4\n"),
		  "0328T11-0328T12 0330T10-0330T11 0331T10-0331T11 " },
		{ EVENT(THREE_DAYS "RDATE;VALUE=PERIOD:20260329T100000Z/PT5H,20260101T000000Z/20260102T000000Z\n"),
		  "0101T00-0102T00 0328T11-0328T12 0329T10-0329T15 0330T10-0330T11 " },
		{ MOVED EVENT(THREE_DAYS), "0328T11-0328T12 0330T10-0330T11 0401T08-0401T08 " },
		{ MOVED, "0401T08-0401T08 " },
		{ EVENT(THREE_DAYS) EVENT("RECURRENCE-ID;RANGE=THISANDFUTURE;TZID=Z:20260329T120000\n"
		                          "DTSTART;TZID=Z:20260329T150000\nDURATION:PT2H\n"),
		  "0328T11-0328T12 0329T13-0329T15 0330T13-0330T15 " },
		{ EVENT("DTSTART:20260328\nRRULE:FREQ=DAILY;COUNT=2\n")
		          EVENT("RECURRENCE-ID;TZID=Z:20260329T000000\nDTSTART:20260401\n"),
		  "0328T00-0329T00 0401T00-0402T00 " },
		{ TASK("DUE:20260328T110000Z\nRRULE:FREQ=WEEKLY;COUNT=2\n"), "0328T11-0328T11 0404T11-0404T11 " },
		{ EVENT(""), "" },
	};

	for (size_t i = 0; i < ROWS(rows); i++) {
		struct buffer b = { 0 };

		assert_true(ical_each_instance(context(), calendar(rows[i][0]),
		                               (struct ical_range){ hour("0101T00"), hour("1231T00") }, note_instance,
		                               &b));
		if (b.n > 0)
			qsort(b.p, b.n / 16, 16, compare_instances);
		assert_string_equal(finish(&b), rows[i][1]);
	}
}

static bool count_instance(void *arg, const struct ical_instance *i)
{
	++*(size_t *)arg;
	return true;
}

static void test_work_is_bounded(void **state)
{
	const struct vcomponent *old = calendar(EVENT("DTSTART;TZID=Z:17000101T120000\nRRULE:FREQ=DAILY\n"));
	struct ical_context *x = context();
	size_t count = 0;

	assert_false(ical_each_instance(x, old, ALWAYS, count_instance, &count));
	assert_int_equal(count, DAV_MAX_INSTANCES);
	/* Without the jump to the range, these would use up the budget. */
	for (int i = 0; i < 200; i++)
		assert_true(ical_each_instance(x, old, (struct ical_range){ hour("0301T00"), hour("0401T00") },
		                               count_instance, &count));
	assert_int_equal(count, DAV_MAX_INSTANCES + 200 * 31);
}

static void test_override(void **state)
{
	const struct vcomponent *c = calendar(EVENT(THREE_DAYS "EXDATE:20260330T100000Z\n"));

	assert_string_equal(written(ical_override(context(), c, c->children, hour("0329T10"), &arena)),
	                    EVENT("DTSTART;TZID=Z:20260329T120000\nDTEND;TZID=Z:20260329T130000\n"
	                          "RECURRENCE-ID;TZID=Z:20260329T120000\n"));
	assert_null(ical_override(context(), c, c->children, hour("0329T11"), &arena));
	assert_null(ical_override(context(), c, c->children, hour("0330T10"), &arena));
	assert_null(ical_override(context(), c, c->children, hour("0331T10"), &arena));
}

static const struct ical_filter *filter(const char *name, const char *content)
{
	const char *text =
		arena_printf(&arena,
	                     "<comp-filter name='VCALENDAR'><comp-filter name='%s'>%s</comp-filter></comp-filter>",
	                     name, content);
	struct dav_refusal refusal;

	return ical_filter_read(element(NS_CALDAV, text), &arena, &refusal);
}

/* Whether C matches F, which its facts must not contradict. */
static bool matches(struct ical_context *x, const struct ical_filter *f, const struct vcomponent *c)
{
	bool is_match = ical_filter_matches(x, f, c);
	struct ical_range range = ical_filter_range(f);
	struct resource_facts facts;
	struct dav_refusal refusal;

	assert_true(ical_examine(x, c, false, &facts, &refusal));
	if (ical_filter_judge(f, &facts) == (is_match ? ICAL_NO : ICAL_YES) ||
	    (is_match && (facts.first >= range.end || facts.last < range.start)))
		fail_msg("%s in %s", time_range("range", range), written(c));
	return is_match;
}

static void test_time_ranges(void **state)
{
#define TEN ":20260101T100000Z\n"
#define TWELVE ":20260101T120000Z\n"
	/* Which of the hours that start from 08:00 to 13:00 match. */
	static const char *const rows[][2] = {
		{ EVENT("DTSTART" TEN), "..x..." },
		{ EVENT("DTSTART" TEN "DTEND" TWELVE), "..xx.." },
		{ EVENT("DTSTART:20260101\n"), "xxxxxx" },
		{ TASK("DTSTART" TEN "DURATION:PT2H\n"), "..xxx." },
		{ TASK("DTSTART" TEN "DUE" TWELVE), "..xx.." },
		{ TASK("DTSTART" TEN "DUE" TEN), ".xx..." },
		{ TASK("DTSTART" TEN), "..x..." },
		{ TASK("DUE" TEN), ".x...." },
		{ TASK("CREATED" TEN "COMPLETED" TWELVE), ".xxxx." },
		{ TASK("COMPLETED" TEN), ".xx..." },
		{ TASK("CREATED" TEN), "..xxxx" },
		{ TASK(""), "xxxxxx" },
		{ "BEGIN:VJOURNAL\nUID:u\nEND:VJOURNAL\n", "......" },
		{ "BEGIN:VFREEBUSY\nUID:u\nDTSTART" TEN "DTEND" TWELVE "END:VFREEBUSY\n", "..xxx." },
		{ "BEGIN:VFREEBUSY\nUID:u\nFREEBUSY:20260101T100000Z/PT1H\nEND:VFREEBUSY\n", "..x..." },
		{ EVENT("DTSTART" TEN ALARM("TRIGGER:-PT1H\n")), ".x...." },
		{ EVENT("DTSTART" TEN ALARM("TRIGGER:-PT2H\nREPEAT:2\nDURATION:PT2H\n")), "x.x.x." },
		{ EVENT("DTSTART" TEN "DTEND" TWELVE ALARM("TRIGGER;RELATED=END:PT1H\n")), ".....x" },
		{ EVENT("DTSTART:20200108T100000Z\nRRULE:FREQ=YEARLY\n" ALARM("TRIGGER:-P1W\n")), "..x..." },
		{ TASK(ALARM("TRIGGER;VALUE=DATE-TIME" TWELVE)), "....x." },
	};

	for (size_t i = 0; i < ROWS(rows); i++) {
		const struct vcomponent *c = calendar(rows[i][0]);
		char found[7] = "";

		for (int k = 0; k < 6; k++) {
			int64_t start = hour("0101T08") + k * 3600;
			const char *test = time_range("time-range", (struct ical_range){ start, start + 3600 });

			if (c->children->children != NULL)
				test = arena_printf(&arena, "<comp-filter name='VALARM'>%s</comp-filter>", test);
			found[k] = matches(context(), filter(arena_str(&arena, c->children->name), test), c) ? 'x'
			                                                                                     : '.';
		}
		if (strcmp(found, rows[i][1]) != 0)
			fail_msg("%s for %s", found, rows[i][0]);
	}
}

static void test_filters(void **state)
{
	const struct vcomponent *c = calendar(EVENT(THREE_DAYS "SUMMARY:a\n") MOVED);

	assert_true(matches(context(), filter("VTODO", "<is-not-defined/>"), c));
	assert_false(matches(context(), filter("VTODO", ""), c));
	assert_true(matches(context(), filter("VTIMEZONE", "<prop-filter name='TZID'/>"), c));
	assert_true(matches(context(), filter("VEVENT", "<time-range start='20260401T000000Z'/>"), c));
	assert_false(matches(context(),
	                     filter("VEVENT", "<time-range start='20260401T000000Z'/><prop-filter name='SUMMARY'/>"),
	                     c));
	assert_false(matches(context(),
	                     filter("VEVENT",
	                            "<prop-filter name='DTEND'><time-range end='20260101T000000Z'/></prop-filter>"),
	                     c));
	assert_true(matches(context(), filter("VEVENT", "<time-range start='20300101T000000Z'/>"),
	                    calendar(EVENT(NOON "RRULE:RSCALE=UNKNOWN;FREQ=YEARLY\n"))));
	assert_null(filter("VEVENT", "<time-range/>"));
	assert_null(filter("VEVENT", "<time-range start='20260101'/>"));
	assert_null(filter("VEVENT", "<comp-filter name='VTODO'/>"));
	assert_null(filter("VTIMEZONE", "<time-range start='20260101T000000Z'/>"));
}

static const char *random_time(const char *name)
{
	static const char *const forms[] = { ";TZID=Z", "", "", ";TZID=Unknown", ";VALUE=DATE" };
	int form = below(ROWS(forms));

	return arena_printf(&arena, "%s%s:%.*s\n", name, forms[form],
	                    form == 4   ? 8
	                    : form == 1 ? 16
	                                : 15,
	                    ical_utc(hour("0326T00") + below(6 * 4) * 6 * 3600, &arena).p);
}

static void test_facts_agree_with_the_instances(void **state)
{
	static const char *const rules[] = { "", "", "RRULE:FREQ=DAILY;COUNT=3\n",
		                             "RRULE:FREQ=HOURLY;INTERVAL=7;UNTIL=20260330\n", "RRULE:FREQ=WEEKLY\n" };
	struct ical_context *contexts[] = {
		context(), ical_context_new(BYTES_LIT("BEGIN:VCALENDAR\n" ZONE "END:VCALENDAR"), &arena)
	};

	for (int i = 0; i < 200; i++) {
		const char *name = below(3) ? "VEVENT" : "VTODO";
		struct buffer b = { 0 };
		const struct vcomponent *c;

		for (int part = 0, parts = 1 + (below(4) == 0); part < parts; part++) {
			buffer_addf(&b, "BEGIN:%s\nUID:u\n%s", name,
			            part > 0 ? random_time("RECURRENCE-ID") : ANY(rules));
			buffer_add_str(&b, below(8) ? random_time("DTSTART") : random_time("COMPLETED"));
			buffer_add_str(&b, below(2)   ? random_time(name[1] == 'E' ? "DTEND" : "DUE")
			                   : below(2) ? "DURATION:P1D\n"
			                              : "");
			buffer_addf(&b, "%sEND:%s\n", below(4) ? "" : random_time(below(2) ? "RDATE" : "EXDATE"), name);
		}
		c = calendar(finish(&b));
		for (int k = 0; k < 10; k++) {
			int64_t start = hour("0323T00") + below(14 * 8) * 3 * 3600;
			struct ical_range range = { start, start + (1 + below(40)) * 3 * 3600 };

			matches(ANY(contexts), filter(name, time_range("time-range", range)), c);
		}
	}
}

static const char *shaped(const char *content, const char *request, size_t max)
{
	struct dav_refusal refusal;
	struct ical_shape *shape;
	struct buffer b = { 0 };

	assert_true(ical_shape_read(element(NS_CALDAV, request), &arena, &shape, &refusal));
	ical_shape_write(context(), shape, calendar(content), max, &b);
	return finish(&b);
}

static void test_shapes(void **state)
{
#define CALENDAR(content) "BEGIN:VCALENDAR\n" content "END:VCALENDAR\n"
#define RANGE " start='20260330T000000Z' end='20260402T000000Z'/>"
	static const char *const rows[][3] = {
		{ EVENT(THREE_DAYS) MOVED, "<expand" RANGE,
		  CALENDAR(EVENT("DTSTART:20260330T100000Z\nDTEND:20260330T110000Z\nRECURRENCE-ID:20260330T100000Z\n")
		                   MOVED) },
		{ EVENT(NOON "DURATION:P3D\n"), "<expand" RANGE,
		  CALENDAR(EVENT("DTSTART:20260328T110000Z\nDTEND:20260331T100000Z\n")) },
		{ EVENT("DTSTART;VALUE=DATE:20200331\nRRULE:FREQ=YEARLY\n"), "<expand" RANGE,
		  CALENDAR(EVENT("DTSTART;VALUE=DATE:20260331\nRECURRENCE-ID;VALUE=DATE:20260331\n")) },
		{ EVENT(NOON "RRULE:FREQ=SECONDLY\n"), "<expand" RANGE, "" },
		{ EVENT(THREE_DAYS) MOVED EVENT("RECURRENCE-ID:20260328T110000Z\n" NOON), "<limit-recurrence-set" RANGE,
		  CALENDAR(EVENT(THREE_DAYS) MOVED ZONE) },
		{ "BEGIN:VFREEBUSY\nFREEBUSY:20260101T000000Z/PT1H,20260331T000000Z/PT1H\nEND:VFREEBUSY\n",
		  "<limit-freebusy-set" RANGE,
		  CALENDAR("BEGIN:VFREEBUSY\nFREEBUSY:20260331T000000Z/PT1H\nEND:VFREEBUSY\n" ZONE) },
		{ "A:b\nVERSION:2.0\n" EVENT(NOON "SUMMARY:s\n" ALARM("")),
		  "<comp name='VCALENDAR'><prop name='VERSION'/><comp name='VEVENT'><prop name='UID'/>"
		  "<prop name='SUMMARY' novalue='yes'/></comp><comp name='VTIMEZONE'/></comp>",
		  CALENDAR("VERSION:2.0\n" EVENT("SUMMARY:\n") ZONE) },
	};
	struct vcomponent *c = calendar("X-WR-CALNAME:s\n" EVENT(
		"DTSTART;X-A=s;TZID=Z:20260328T120000\nSUMMARY:s\nATTENDEE:s\n" ALARM("")) "BEGIN:X-S\nEND:X-S\n");

	for (size_t i = 0; i < ROWS(rows); i++)
		assert_string_equal(shaped(rows[i][0], rows[i][1], 10000), rows[i][2]);
	assert_string_equal(shaped(rows[0][0], rows[0][1], 100), "");
	ical_mask(c, &arena);
	assert_string_equal(written(c), CALENDAR(EVENT(NOON "SUMMARY:Busy\n") ZONE));
}

static void test_busy_times(void **state)
{
	static const char *const objects[] = {
		EVENT(THREE_DAYS) EVENT("RECURRENCE-ID:20260329T100000Z\nATTENDEE;PARTSTAT=DECLINED:MAILTO:a@b\n"),
		EVENT("DTSTART:20260328T120000Z\nDURATION:PT1H\n"),
		EVENT("DTSTART:20260301T000000Z\nDTEND:20260328T120000Z\nSTATUS:TENTATIVE\n"),
		EVENT("DTSTART:20260329\nTRANSP:TRANSPARENT\n"),
		EVENT("DTSTART:20260329\nSTATUS:CANCELLED\n"),
		TASK("DTSTART:20260329\nDURATION:P1D\n"),
	};
	struct ical_range range = { hour("0328T00"), hour("0330T00") };
	struct ical_periods periods = { 0 };

	for (size_t i = 0; i < ROWS(objects); i++)
		assert_true(ical_add_busy(context(), calendar(objects[i]), range, &BYTES_LIT("mailto:a@b"), 1, &periods,
		                          &arena));
	assert_string_equal(
		written(ical_free_busy(&periods, range, 0, &arena)->children),
		"BEGIN:VFREEBUSY\r\nDTSTAMP:19700101T000000Z\r\nDTSTART:20260328T000000Z\r\n"
		"DTEND:20260330T000000Z\r\nFREEBUSY;FBTYPE=BUSY-TENTATIVE:20260328T000000Z/20260328T120000Z\r\n"
		"FREEBUSY;FBTYPE=BUSY:20260328T110000Z/20260328T130000Z\r\nEND:VFREEBUSY\r\n");
}

static void test_an_odd_event_does_not_fail_busy_times(void **state)
{
	const struct vcomponent *unknown = calendar(EVENT(NOON "DURATION:PT1H\nRRULE:RSCALE=UNKNOWN;FREQ=YEARLY\n"));
	const struct vcomponent *dense = calendar(EVENT(NOON "DURATION:PT1S\nRRULE:FREQ=SECONDLY;INTERVAL=2\n"));
	struct ical_range day = { hour("0328T00"), hour("0329T00") };
	struct ical_periods periods = { 0 };

	assert_true(ical_add_busy(context(), unknown, ALWAYS, NULL, 0, &periods, &arena));
	assert_int_equal(periods.count, 1);
	assert_true(ical_add_busy(context(), dense, day, NULL, 0, &periods, &arena));
	assert_int_equal(periods.count, 1 + DAV_MAX_INSTANCES);
	assert_int_equal(periods.at[DAV_MAX_INSTANCES].end, day.end - 1);
	day.start -= ICAL_BUSY_SURE_RANGE;
	assert_false(ical_add_busy(context(), dense, day, NULL, 0, &periods, &arena));
}

static void test_large_objects_cost_steps(void **state)
{
	struct ical_context *x = context();
	struct buffer b = { 0 };
	struct vcomponent *c;
	int64_t time;

	for (int i = 0; i < 8000; i++)
		buffer_add_str(&b, "X:\n");
	c = calendar(arena_printf(&arena, EVENT(NOON) "BEGIN:VTIMEZONE\n%sEND:VTIMEZONE\n", finish(&b)));
	assert_true(ical_time_of(context(), c, c->children->properties->next, &time));
	assert_true(ical_time_of(x, c, c->children->properties->next, &time));
	assert_true(x->steps < ICAL_REQUEST_STEPS - 1000);
	assert_null(vobject_parse(bytes_of(arena_printf(&arena, EVENT("A;%0300d=a,b:c\n"), 0)), &arena, NULL));
}

static struct ical_joiner *joiner;

static bool note_resource(void *arg, const struct vfile_item *item, struct bytes resource)
{
	const struct vcomponent *c = parsed(arena_str(&arena, resource));
	struct resource_facts facts;
	struct dav_refusal refusal;

	assert_true(ical_examine(context(), c, false, &facts, &refusal));
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next)
		buffer_addf(arg, "%.*s ", BYTES_FMT(child->name));
	buffer_addf(arg, "%zu; ", facts.uid.n);
	ical_join_add(joiner, c);
	return true;
}

static void test_files(void **state)
{
#define NO_UID "BEGIN:VTODO\n" NOON "END:VTODO\n"
	static const char *const malformed[] = { "", "text", "BEGIN:VCARD\nEND:VCARD\n",
		                                 CALENDAR("VERSION:1.0\n" MOVED) };
	struct buffer found = { 0 }, joined = { 0 };
	const struct vcomponent *c;
	struct fault why;

	joiner = ical_join_begin(&joined, BYTES_LIT("a,b"), BYTES_NONE, &arena);
	assert_true(ical_split(BYTES_LIT("\xef\xbb\xbf" CALENDAR("METHOD:REQUEST\n" EVENT(THREE_DAYS)
	                                                                 NO_UID NO_UID MOVED ZONE)
	                                         CALENDAR("BEGIN:VJOURNAL\nUID:jj\nEND:VJOURNAL\n")),
	                       note_resource, &found, &why));
	assert_string_equal(finish(&found), "VTIMEZONE VEVENT VEVENT 1; VTIMEZONE VTODO 32; VJOURNAL 2; ");
	ical_join_end(joiner);
	c = parsed(finish(&joined));
	assert_true(bytes_equal_str(vobject_value(c, "NAME"), "a\\,b"));
	assert_null(vcomponent_next_like(vobject_child(c, "VTIMEZONE")));
	assert_non_null(vobject_child(c, "VJOURNAL"));
	for (size_t i = 0; i < ROWS(malformed); i++)
		assert_false(ical_split(bytes_of(malformed[i]), NULL, NULL, &why));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_checks),
		cmocka_unit_test(test_instances),
		cmocka_unit_test(test_work_is_bounded),
		cmocka_unit_test(test_override),
		cmocka_unit_test(test_time_ranges),
		cmocka_unit_test(test_filters),
		cmocka_unit_test(test_facts_agree_with_the_instances),
		cmocka_unit_test(test_shapes),
		cmocka_unit_test(test_busy_times),
		cmocka_unit_test(test_an_odd_event_does_not_fail_busy_times),
		cmocka_unit_test(test_large_objects_cost_steps),
		cmocka_unit_test(test_files),
	};

	return cmocka_run_group_tests(tests, NULL, free_arena);
}
