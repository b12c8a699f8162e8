/* test_ical_files.c - imported files, and the zones of files and messages. */
#include "dav_text.h"
#include "ical_zone.h"
#include "ical.h"
#include "vcard.h"

#define CALENDAR(content) "BEGIN:VCALENDAR\n" content "END:VCALENDAR\n"
#define EVENT(uid, lines) "BEGIN:VEVENT\nUID:" uid "\n" lines "END:VEVENT\n"
#define CARD(uid, lines) "BEGIN:VCARD\nUID:" uid "\n" lines "END:VCARD"
#define ZONE(name, start, offset) \
	"BEGIN:VTIMEZONE\nTZID:" name "\nBEGIN:STANDARD\nDTSTART:" start "T000000\nTZOFFSETTO:" offset \
	"\nEND:STANDARD\nEND:VTIMEZONE\n"
#define AT(zone, day) "DTSTART;TZID=" zone ":" day "T120000\n"
#define OVERRIDE "RECURRENCE-ID:20400101T000000Z\n"

static struct ical_context *context(void)
{
	return ical_context_new(BYTES_NONE, &arena);
}

/* The hours in UTC at which the events start. */
static const char *hours_of(const struct vcomponent *calendar)
{
	struct buffer hours = { 0 };
	int64_t time;

	for (const struct vcomponent *c = vobject_child(calendar, "VEVENT"); c != NULL; c = vcomponent_next_like(c))
		if (ical_time_of(context(), calendar, vobject_property(c, "DTSTART"), &time))
			buffer_addf(&hours, " %d", (int)(time / 3600 % 24));
	return finish(&hours);
}

static bool describe_item(void *to, const struct vfile_item *item, struct bytes resource)
{
	const struct vcomponent *c = item->problem == NULL ? parsed(arena_str(&arena, resource)) : NULL;
	struct bytes problem = bytes_of(item->problem);

	buffer_add(to, item->uid);
	buffer_add_str(to, c == NULL ? "!" : hours_of(c));
	buffer_add(to, c == NULL ? bytes_cut(&problem, ':') : vobject_value(c, "FN"));
	buffer_add_u8(to, ';');
	return true;
}

static void test_items_of_files(void **state)
{
	static const char *const rows[][2] = {
		{ CALENDAR(EVENT("a", "broken\n") EVENT("b", "")), "a!line 4;b;" },
		{ CALENDAR("BEGIN:VEVENT\nUID:a\n" EVENT("b", "")), "a!line 3;b;" },
		{ CALENDAR("UID:a\nEND:VEVENT\n" EVENT("b", "")), "!line 3;b;" },
		{ CALENDAR(EVENT("ab", "") EVENT("a\n b", OVERRIDE "broken\n")), "ab!line 9;" },
		{ "BEGIN:VCALENDAR\n" EVENT("a", ""), "a;!line 5;" },
		{ "Saved on Monday\n" CALENDAR(EVENT("a", "")) "\x1a", "a;" },
		{ CALENDAR(ZONE("Z", "\n", "") EVENT("a", AT("Z", "20400101"))), "a!line 6;" },
		{ CALENDAR(ZONE("Asia/Tokyo", "\n", "") EVENT("a", AT("Asia/Tokyo", "20400101"))), "a 3;" },
		{ CALENDAR(EVENT("a", AT("UTC", "20400101")) EVENT("a", "SEQUENCE:1\n" AT("Asia/Tokyo", "20400101"))),
		  "a 3;" },
		{ CALENDAR(ZONE("Z", "19700101", "+0100") EVENT("a", AT("Z", "20400101")))
		          CALENDAR(ZONE("Z", "19700101", "+0200") EVENT("a", OVERRIDE AT("Z", "20400101"))),
		  "a 11 10;" },
		{ CARD("a", "broken\n") "\n" CARD("b", "") CARD("c", ""), "a!line 3;b;c;" },
		{ CARD("a", "AGENT:\n" CARD("b", "") "\n"), "a;" },
		{ CARD("a", "FN:1\nREV:2026-01-01T10:00:00.5+02:00\n") CARD("a", "FN:2\nREV:20260101T090000Z\n"),
		  "a2;" },
		{ CARD("a", "FN:1\n") "\n" CARD("a", "FN:2\n"), "a1;a!line 5;" },
	};

	for (size_t i = 0; i < ROWS(rows); i++) {
		struct buffer found = { 0 };
		struct fault why;

		assert_true((strstr(rows[i][0], "VCARD") ? vcard_split : ical_split)(bytes_of(rows[i][0]),
		                                                                     describe_item, &found, &why));
		assert_string_equal(finish(&found), rows[i][1]);
	}
}

static void test_written_zones_have_the_offsets_of_the_system(void **state)
{
	static const char *const names[] = { "Europe/Berlin",     "Asia/Jerusalem",      "Africa/Cairo",
		                             "Africa/Casablanca", "America/Nuuk",        "America/Santiago",
		                             "America/St_Johns",  "Australia/Lord_Howe", "Europe/Dublin",
		                             "Europe/Moscow",     "Pacific/Apia",        "UTC" };

	for (size_t i = 0; i < ROWS(names); i++) {
		for (int64_t from = -2000000000; from < 3000000000; from += 950000000) {
			int64_t steps = 10000000;
			const struct ical_zone *system = ical_zone_named(bytes_of(names[i]), &steps, &arena);
			const char *text = written(ical_zone_component(system, BYTES_LIT("Z"), from, &arena));
			const struct ical_zone *read = ical_zone_defined(parsed(text), &steps, &arena);

			if (read == NULL || !ical_zones_agree(system, read, from, INT64_MAX))
				fail_msg("%s differs: %s", names[i], text);
		}
	}
}

static void test_a_file_keeps_the_times_and_most_names(void **state)
{
	static const char *const objects[] = {
		CALENDAR(ZONE("Europe/Berlin", "20391201", "+0100") EVENT("a", AT("Europe/Berlin", "20400701"))),
		CALENDAR(EVENT("b", AT("Europe/Berlin", "20200701"))),
		CALENDAR(ZONE("Z", "19700101", "+0100") EVENT("c", AT("Z", "20400101"))),
		CALENDAR(ZONE("z", "16010101", "+0100") EVENT("d", AT("z", "20400101"))),
		CALENDAR(ZONE("Z", "19700101", "+0900") EVENT("e", AT("Z", "20400101"))),
		CALENDAR(ZONE("Z", "19700101", "+0900") EVENT("f", AT("Z", "20400101"))),
		CALENDAR(EVENT("g", AT("Z", "20400101"))),
	};
	struct buffer file = { 0 };
	struct ical_joiner *j = ical_join_begin(&file, BYTES_NONE, BYTES_NONE, &arena);
	const struct vcomponent *c;
	size_t zones = 0;

	for (size_t i = 0; i < ROWS(objects); i++)
		ical_join_add(j, parsed(objects[i]));
	ical_join_end(j);
	c = parsed(finish(&file));
	assert_string_equal(hours_of(c), " 10 10 11 11 3 3 12");
	assert_non_null(strstr(written(c->children), "RRULE:FREQ=YEARLY;BYMONTH=3;BYDAY=-1SU\r\n"));
	for (c = c->children; vcomponent_is(c, "VTIMEZONE"); c = c->next)
		zones++;
	assert_int_equal(zones, 3);
}

static void test_a_shared_definition_begins_before_its_first_event(void **state)
{
	struct buffer file = { 0 };
	struct ical_joiner *j = ical_join_begin(&file, BYTES_NONE, BYTES_NONE, &arena);

	ical_join_add(j, parsed(CALENDAR(ZONE("Asia/Tokyo", "20400101", "+0900")
	                                         EVENT("a", AT("Asia/Tokyo", "20400701")))));
	ical_join_add(j, parsed(CALENDAR(EVENT("b", AT("Asia/Tokyo", "20200701")))));
	ical_join_end(j);
	assert_non_null(strstr(finish(&file), "TZID:Asia/Tokyo\r\nBEGIN:STANDARD\r\nDTSTART:2019"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_items_of_files),
		cmocka_unit_test(test_written_zones_have_the_offsets_of_the_system),
		cmocka_unit_test(test_a_file_keeps_the_times_and_most_names),
		cmocka_unit_test(test_a_shared_definition_begins_before_its_first_event),
	};

	return cmocka_run_group_tests(tests, NULL, free_arena);
}
