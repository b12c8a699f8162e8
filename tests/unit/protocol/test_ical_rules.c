/* test_ical_rules.c - recurrence rules and time zones. */
#include "dav_text.h"

#include <pthread.h>

#include "ical.h"
#include "ical_rule.h"
#include "ical_zone.h"

static int64_t local(const char *text)
{
	enum ical_form form;
	int64_t time;

	assert_true(ical_read_time(bytes_of(text), &time, &form));
	return time;
}

struct times {
	int64_t at[40];
	size_t count, max;
};

static bool note_time(void *arg, int64_t time)
{
	struct times *t = arg;

	t->at[t->count++] = time;
	return t->count < t->max;
}

static void test_rules(void **state)
{
	/* The start, the rule, and up to four further times. */
	static const char *const rows[][3] = {
		{ "20260131", "FREQ=MONTHLY", "20260331 20260531 20260731 20260831" },
		{ "20240229", "FREQ=YEARLY", "20280229 20320229 20360229 20400229" },
		{ "20260101", "freq=daily;count=3;X-A=b;", "20260102 20260103" },
		{ "20260101", "FREQ=DAILY;INTERVAL=10;UNTIL=20260121;COUNT=9", "20260111 20260121" },
		{ "20260101", "FREQ=WEEKLY;BYDAY=MO, FR;COUNT=3", "20260102 20260105" },
		{ "20260106", "FREQ=WEEKLY;INTERVAL=2;BYDAY=TU,SU;WKST=MO", "20260111 20260120 20260125 20260203" },
		{ "20260106", "FREQ=WEEKLY;INTERVAL=2;BYDAY=TU,SU;WKST=SU", "20260118 20260120 20260201 20260203" },
		{ "20260130", "FREQ=MONTHLY;BYDAY=MO,TU,WE,TH,FR;BYSETPOS=-1", "20260227 20260331 20260430 20260529" },
		{ "20260108", "FREQ=MONTHLY;BYDAY=2TH,-1MO", "20260126 20260212 20260223 20260312" },
		{ "20260213", "FREQ=MONTHLY;BYDAY=FR;BYMONTHDAY=13", "20260313 20261113 20270813 20281013" },
		{ "20260101", "FREQ=YEARLY;BYYEARDAY=60,-1", "20260301 20261231 20270301 20271231" },
		{ "20250101", "FREQ=YEARLY;BYWEEKNO=1;BYDAY=MO", "20251229 20270104 20280103 20290101" },
		{ "20260101", "FREQ=YEARLY;BYDAY=10MO;COUNT=2", "20260309" },
		{ "20260101", "FREQ=HOURLY;INTERVAL=12;BYHOUR=5", "20260102 20260103 20260104 20260105" },
		{ "20260101T090000", "FREQ=DAILY;BYHOUR=9,17;UNTIL=20260102",
		  "20260101T170000 20260102T090000 20260102T170000" },
		{ "20260101T233000", "FREQ=MINUTELY;INTERVAL=45;BYHOUR=0,2;COUNT=3",
		  "20260102T001500 20260102T023000" },
		{ "20260101T000000", "FREQ=SECONDLY;BYMONTH=2;BYMONTHDAY=30", "..." },
		{ "20260101T000000", "FREQ=SECONDLY;INTERVAL=2;BYSECOND=1", "..." },
		{ "20260101T000000", "FREQ=MONTHLY;BYMONTHDAY=1;BYSETPOS=2", "..." },
		{ "20260101", "FREQ=YEARLY;INTERVAL=2000000000", "" },
		{ "20260101", "RSCALE=CHINESE;FREQ=YEARLY;BYDAY=MO", "..." },
		{ "20260101", "RSCALE=UNKNOWN;FREQ=YEARLY", "..." },
		{ "20260101", "RSCALE=HEBREW;FREQ=WEEKLY;COUNT=2", "20260108" },
		{ "20260101", "RSCALE=GREGORIAN;FREQ=MONTHLY;BYDAY=1TH;SKIP=FORWARD;COUNT=2", "20260205" },
		{ "20260101", "FREQ=YEARLY;BYMONTH=5L", NULL },
		{ "20260101", "COUNT=2", NULL },
		{ "20260101", "FREQ=DAILY;BYMONTH=13", NULL },
		{ "20260101", "FREQ=DAILY;BYMONTHDAY=0", NULL },
		{ "20260101", "FREQ=DAILY;BYDAY=XX", NULL },
		{ "20260101", "FREQ=DAILY;UNTIL=20260230", NULL },
		/* These need libical. */
		{ "20240229", "RSCALE=GREGORIAN;FREQ=YEARLY;SKIP=FORWARD", "20250301 20260301 20270301 20280229" },
		{ "20260131T093000", "RSCALE=GREGORIAN;FREQ=MONTHLY;SKIP=BACKWARD;COUNT=3",
		  "20260228T093000 20260331T093000" },
		{ "20220201", "RSCALE=CHINESE;FREQ=YEARLY;UNTIL=20260101", "20230122 20240210 20250129" },
		{ "20140208", "RSCALE=HEBREW;FREQ=YEARLY;BYMONTH=5L;BYMONTHDAY=8;SKIP=FORWARD",
		  "20150227 20160217 20170306 20180223" },
		{ "20140208", "RSCALE=HEBREW;FREQ=YEARLY", "20160217 20190213 20220209 20240217" },
	};

	for (size_t i = 0; i < ROWS(rows); i++) {
		enum ical_form form = strlen(rows[i][0]) == 8 ? ICAL_DATE : ICAL_LOCAL;
		struct times times = { .max = 4 };
		struct buffer b = { 0 };
		struct ical_rule rule;
		int64_t steps = 100000;

		assert_int_equal(ical_rule_read(bytes_of(rows[i][1]), local(rows[i][0]), form == ICAL_DATE, &rule),
		                 rows[i][2] != NULL);
		if (rows[i][2] == NULL || (rule.method == ICAL_SCALED && !ical_is_built()))
			continue;
		if (!ical_rule_expand(&rule, INT64_MIN, INT64_MAX, &steps, note_time, &times))
			buffer_add_str(&b, "...");
		for (size_t k = 0; k < times.count; k++)
			buffer_addf(&b, "%s%.*s", k > 0 ? " " : "",
			            BYTES_FMT(ical_time_text(times.at[k], form, &arena)));
		assert_string_equal(finish(&b), rows[i][2]);
	}
}

static void test_a_jump_finds_the_same_times(void **state)
{
	static const char *const frequencies[] = { "MINUTELY", "HOURLY", "DAILY", "WEEKLY", "MONTHLY", "YEARLY" };
	static const char *const parts[] = {
		"",        "BYDAY=MO,SA", "BYMONTHDAY=3,-2", "BYMONTH=2,11", "BYHOUR=1,13", "BYSETPOS=-1",
		"WKST=TH", "COUNT=30"
	};

	for (int i = 0; i < 300; i++) {
		const char *text = arena_printf(&arena, "FREQ=%s;INTERVAL=%d;%s;%s", ANY(frequencies), 1 + below(5),
		                                ANY(parts), ANY(parts));
		struct times all = { .max = 40 }, later = { 0 };
		struct ical_rule rule;
		int64_t steps = 5000;
		size_t first;

		assert_true(ical_rule_read(bytes_of(text), below(2000000000) - 1000000000, false, &rule));
		ical_rule_expand(&rule, INT64_MIN, INT64_MAX, &steps, note_time, &all);
		if (all.count == 0)
			continue;
		first = (size_t)below(all.count);
		later.max = 40;
		steps = 10000;
		assert_true(ical_rule_expand(&rule, all.at[first], all.at[all.count - 1], &steps, note_time, &later));
		assert_int_equal(later.count, all.count - first);
		assert_memory_equal(later.at, all.at + first, later.count * sizeof(later.at[0]));
	}
}

static void test_durations(void **state)
{
	static const char *const malformed[] = { "", "P", "1H", "PT1", "P1Y", "PTH", "P99999999999999999999W" };
	struct ical_length length;

	assert_true(ical_read_duration(BYTES_LIT("-P1W2DT3H4M5S"), &length));
	assert_int_equal(length.nominal, -9 * ICAL_DAY);
	assert_int_equal(length.exact, -11045);
	for (size_t i = 0; i < ROWS(malformed); i++)
		assert_false(ical_read_duration(bytes_of(malformed[i]), &length));
}

#define OUTLOOK_ZONE(id, rule) \
	"BEGIN:VTIMEZONE\nTZID:" id \
	"\nBEGIN:STANDARD\nDTSTART:16010101T030000\nTZOFFSETFROM:+0200\nTZOFFSETTO:+0100\n" \
	"RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=10\nEND:STANDARD\nBEGIN:DAYLIGHT\nDTSTART:16010101T020000\n" \
	"TZOFFSETFROM:+0100\nTZOFFSETTO:+0200\nRRULE:" rule "\nEND:DAYLIGHT\nEND:VTIMEZONE\n"
#define EUROPE(id) OUTLOOK_ZONE(id, "FREQ=YEARLY;BYDAY=-1SU;BYMONTH=3")

static void test_zones(void **state)
{
	/* The VTIMEZONE, the TZID, a local time, and its UTC. Floating times are at -0030. */
	static const char *const rows[][4] = {
		{ EUROPE("Z"), "Z", "20260329T015959", "20260329T005959Z" },
		{ EUROPE("Z"), "Z", "20260329T023000", "20260329T013000Z" },
		{ EUROPE("Z"), "Z", "20260329T030000", "20260329T010000Z" },
		{ EUROPE("Z"), "Z", "20261025T023000", "20261025T003000Z" },
		{ EUROPE("Z"), "Z", "20261025T030000", "20261025T020000Z" },
		{ EUROPE("Z"), "Z", "90000701T120000", "90000701T100000Z" },
		{ EUROPE("Asia/Tokyo"), "Asia/Tokyo", "20260701T120000", "20260701T100000Z" },
		{ EUROPE("(UTC+01:00) A\\, B"), "\"(UTC+01:00) A, B\"", "20260701T120000", "20260701T100000Z" },
		{ OUTLOOK_ZONE("Z", "FREQ=SECONDLY"), "Z", "20260701T120000", "20260701T123000Z" },
		{ OUTLOOK_ZONE("Z", "FREQ=SECONDLY;INTERVAL=2;BYSECOND=1"), "Z", "20260701T120000",
		  "20260701T123000Z" },
		{ "", "Nowhere/Land", "20260701T120000", "20260701T123000Z" },
		{ "", "Europe", "20260701T120000", "20260701T123000Z" },
		{ "", "../zoneinfo/zone.tab", "20260701T120000", "20260701T123000Z" },
		/* These need the system's database. */
		{ "", "Asia/Jerusalem", "20140328T120000", "20140328T090000Z" },
		{ "", "America/St_Johns", "20400701T120000", "20400701T143000Z" },
		{ "", "America/Nuuk", "20400325T003000", "20400325T013000Z" },
		{ "", "UTC", "20260701T120000", "20260701T120000Z" },
		{ "", "Etc/GMT+5", "20260701T120000", "20260701T170000Z" },
		{ "", "America/New_York", "20060320T120000", "20060320T170000Z" },
		{ "", "America/New_York", "20260320T120000", "20260320T160000Z" },
		{ "", "/mozilla.org/20050126_1/Australia/Sydney", "20260101T120000", "20260101T010000Z" },
		{ "", "W. Europe Standard Time", "20260701T120000", "20260701T100000Z" },
		{ "", "\"(UTC+01:00) Amsterdam, Berlin, Bern\"", "20260701T120000", "20260701T100000Z" },
		{ "BEGIN:VTIMEZONE\nTZID:Asia/Tokyo\nEND:VTIMEZONE\n", "Asia/Tokyo", "20260701T120000",
		  "20260701T030000Z" },
	};
	struct ical_context *x = ical_context_new(
		BYTES_LIT("BEGIN:VCALENDAR\nBEGIN:VTIMEZONE\nTZID:F\nBEGIN:STANDARD\nDTSTART:19700101T000000\n"
	                  "TZOFFSETFROM:-0030\nTZOFFSETTO:-0030\nEND:STANDARD\nEND:VTIMEZONE\nEND:VCALENDAR\n"),
		&arena);

	for (size_t i = 0; i < ROWS(rows); i++) {
		const struct vcomponent *c = parsed(arena_printf(&arena,
		                                                 "BEGIN:VCALENDAR\nT;TZID=%s:%s\n%sEND:VCALENDAR",
		                                                 rows[i][1], rows[i][2], rows[i][0]));
		int64_t time;

		assert_true(ical_time_of(x, c, c->properties, &time));
		assert_string_equal(arena_str(&arena, ical_utc(time, &arena)), rows[i][3]);
	}
}

static void test_a_zone_is_expanded_once(void **state)
{
	const struct vcomponent *c = parsed(OUTLOOK_ZONE("Z", "FREQ=YEARLY;BYDAY=1SU;BYMONTH=4"));
	int64_t steps = 0;
	const struct ical_zone *zone;

	assert_null(ical_zone_defined(c, &steps, &arena));
	steps = 1;
	assert_non_null(zone = ical_zone_defined(c, &steps, &arena));
	assert_true(steps < 0);
	assert_ptr_equal(ical_zone_defined(c, &steps, &arena), zone);
}

/* Each large zone is new, so that the cache is emptied while others use it. Returns NULL if a time was wrong. */
static void *use_many_zones(void *arg)
{
	bool is_right = true;

	for (int i = 0; i < 150 && is_right; i++) {
		struct arena a = { 0 };
		int64_t steps = 1000000;
		const struct ical_zone *named = ical_zone_named(BYTES_LIT("Asia/Tokyo"), &steps, &a);
		const char *text = arena_printf(&a,
		                                "BEGIN:VTIMEZONE\nBEGIN:STANDARD\nDTSTART:19700101T000000\n"
		                                "TZOFFSETTO:+0100\nX:%p %60000d\nEND:STANDARD\nEND:VTIMEZONE\n",
		                                arg, i);
		const struct ical_zone *own = ical_zone_defined(vobject_parse(bytes_of(text), &a, NULL), &steps, &a);

		is_right = ical_zone_to_local(named, 0) == 9 * 3600 && ical_zone_to_local(own, 0) == 3600;
		arena_fini(&a);
	}
	return is_right ? arg : NULL;
}

static void test_threads_share_the_zones(void **state)
{
	pthread_t threads[4];
	char marks[ROWS(threads)];
	void *result;

	for (size_t i = 0; i < ROWS(threads); i++)
		assert_int_equal(pthread_create(&threads[i], NULL, use_many_zones, &marks[i]), 0);
	for (size_t i = 0; i < ROWS(threads); i++) {
		assert_int_equal(pthread_join(threads[i], &result), 0);
		assert_non_null(result);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rules),
		cmocka_unit_test(test_a_jump_finds_the_same_times),
		cmocka_unit_test(test_durations),
		cmocka_unit_test(test_zones),
		cmocka_unit_test(test_a_zone_is_expanded_once),
		cmocka_unit_test(test_threads_share_the_zones),
	};

	return cmocka_run_group_tests(tests, NULL, free_arena);
}
