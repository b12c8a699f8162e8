/* test_itip_series.c - scheduling depends on the instances of a series, and not on its wording. Seeded pairs of series
 * are written in random ways, and the outcome is compared with their sets of days, which the test finds itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "ical_time.h"
#include "itip.h"

#define FIRST_MONDAY INT64_C(1898845200) /* 4 March 2030, 9:00; daylight saving begins four weeks later */
#define DAYS 63
#define SEEDS 300

struct plan {
	unsigned weekdays, interval; /* bit 0 is Monday, and is always set */
	unsigned last_day;           /* DAYS: it is endless */
};

static struct arena arena;
static uint64_t random_state;

static unsigned pick(unsigned count)
{
	random_state = random_state * 6364136223846793005u + 1442695040888963407u;
	return (unsigned)(random_state >> 33) % count;
}

/* Bit DAYS stands for all later instances. */
static uint64_t days_of(struct plan p)
{
	uint64_t days = (uint64_t)(p.last_day == DAYS) << DAYS;

	for (unsigned day = 0; day <= p.last_day && day < DAYS; day++)
		days |= (uint64_t)((p.weekdays >> day % 7 & 1) && day / 7 % p.interval == 0) << day;
	return days;
}

static const char *time_line(const char *name, const char *zone, unsigned day, unsigned hours)
{
	const struct bytes time = ical_time_text(FIRST_MONDAY + day * ICAL_DAY + hours * 3600, ICAL_LOCAL, &arena);

	return arena_printf(&arena, "%s;TZID=%s:%.*s\n", name, zone, BYTES_FMT(time));
}

static const char *rule_of(struct plan p, const char *zone)
{
	const struct bytes until = ical_utc(FIRST_MONDAY + p.last_day * ICAL_DAY + pick(12) * 3600, &arena);
	const char *text = "";

	if (p.last_day < DAYS && pick(4) == 0) {
		for (unsigned day = 0; day < DAYS; day++) {
			if (days_of(p) >> day & 1)
				text = arena_printf(&arena, "%s%s", text, time_line("RDATE", zone, day, 0));
		}
		return text;
	}
	text = p.interval == 1 && pick(2) ? "FREQ=DAILY" : arena_printf(&arena, "FREQ=WEEKLY;INTERVAL=%u", p.interval);
	for (unsigned day = 0; day < 7; day++) {
		if (p.weekdays >> day & 1)
			text = arena_printf(&arena, "%s%s%.2s", text, day == 0 ? ";BYDAY=" : ",",
			                    &"MOTUWETHFRSASU"[2 * day]);
	}
	if (p.last_day == DAYS)
		return arena_printf(&arena, "RRULE:%s\n", text);
	if (pick(2))
		return arena_printf(&arena, "RRULE:%s;COUNT=%d\n", text, __builtin_popcountll(days_of(p)));
	return arena_printf(&arena, "RRULE:UNTIL=%.*s;%s\n", BYTES_FMT(until), text);
}

static const char *component_of(const char *zone, const char *lines)
{
	return arena_printf(&arena,
	                    "BEGIN:VEVENT\nUID:u\nORGANIZER:mailto:ann@e\nATTENDEE;PARTSTAT=ACCEPTED:mailto:bob@e\n"
	                    "%s%s%sEND:VEVENT\n",
	                    time_line("DTSTART", zone, 0, 0),
	                    pick(2) ? "DURATION:PT1H\n" : time_line("DTEND", zone, 0, 1), lines);
}

static const char *wording_of(struct plan p)
{
	const char *zone = pick(2) ? "Europe/Berlin" : "W. Europe Standard Time";
	const char *stray = pick(3) == 0 ? time_line("EXDATE", zone, pick(DAYS), 3) : "";
	const char *master = component_of(zone, arena_printf(&arena, "%s%s", rule_of(p, zone), stray));
	const char *override = pick(3) == 0 ? component_of(zone, time_line("RECURRENCE-ID", zone, 0, 0)) : "";

	return arena_printf(&arena, "BEGIN:VCALENDAR\n%s%sEND:VCALENDAR\n", master, override);
}

static enum itip_relation relation_by_initial(void *initial, struct bytes address)
{
	return address.p[0] == *(const char *)initial ? ITIP_OWN : ITIP_LOCAL;
}

/* Returns what is stored after the user with INITIAL has replaced OLD with NEW. */
static const char *stored_after(char initial, const char *old, const char *new, size_t *sent_r)
{
	struct itip_context x = { .arena = &arena,
		                  .ical = ical_context_new(BYTES_NONE, &arena),
		                  .owner = { relation_by_initial, &initial },
		                  .stamp = FIRST_MONDAY * 1000000 };
	struct itip_change c = { .old = vobject_parse(bytes_of(old), &arena, NULL),
		                 .new = vobject_parse(bytes_of(new), &arena, NULL) };
	struct buffer text = { 0 };

	assert_true(itip_change(&x, &c));
	*sent_r = x.message_count;
	vobject_write(&text, c.new);
	return arena_adopt_str(&arena, &text);
}

static void check_pair(unsigned seed, struct plan before, struct plan after)
{
	const char *old = wording_of(before), *new = wording_of(after);
	const bool is_same = days_of(before) == days_of(after), has_more = (days_of(after) & ~days_of(before)) != 0;
	size_t sent;
	const char *stored = stored_after('a', old, new, &sent);

	if ((strstr(stored, "NEEDS-ACTION") != NULL) != has_more || (sent == 0) != is_same ||
	    (strcmp(stored, new) == 0) != is_same)
		fail_msg("seed %u, organizer: %zu messages for\n%s%s", seed, sent, old, stored);
	stored = stored_after('b', old, new, &sent);
	if (sent != 0 || strcmp(stored, is_same ? new : old) != 0)
		fail_msg("seed %u, attendee: %zu messages for\n%s%s%s", seed, sent, old, new, stored);
}

static void only_the_instances_count(void **state)
{
	if (!ical_is_built())
		skip();
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		struct plan before, after;

		random_state = seed;
		before.weekdays = pick(128) | 1;
		before.interval = 1 + pick(3);
		before.last_day = pick(5) == 0 ? DAYS : pick(DAYS);
		after = before;
		if (seed % 5 == 0)
			after.weekdays ^= 2u << pick(6);
		else if (seed % 5 == 1)
			after.interval = 1 + pick(3);
		else if (seed % 5 == 2)
			after.last_day = pick(5) == 0 ? DAYS : pick(DAYS);
		check_pair(seed, before, after);
		arena_fini(&arena);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(only_the_instances_count) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
