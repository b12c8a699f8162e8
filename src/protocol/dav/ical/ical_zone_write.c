/* ical_zone_write.c - writes a table of transitions as a VTIMEZONE. libical's definitions are not used for this,
 * because their offsets differ from the system's in some years.
 *
 * Changes of the offset that repeat in successive years, on one weekday within the same seven days of a month, form a
 * *run*. Each run becomes an observance with a rule, so a zone's present has the two observances that clients expect.
 */
#include "ical_zone.h"

#include <stdlib.h>

#include "civil_date.h"
#include "ical_rule.h"

/* A transition in the local time before it. */
struct zone_change {
	struct zone_transition at;
	int year, month, day;
	int64_t time_of_week;
	bool is_in_last_week, is_written;
};

struct zone_run {
	const struct zone_change *first, *last;
	int min_day, max_day;
	bool is_in_last_week;
};

static struct zone_change zone_change_of(struct zone_transition t)
{
	const int64_t local = t.utc + t.before, days = ical_floor(local, ICAL_DAY);
	struct zone_change c = { .at = t,
		                 .time_of_week = ical_weekday(days) * ICAL_DAY + ical_modulo(local, ICAL_DAY) };

	civil_date(days + 7, &c.year, &c.month, &c.day);
	c.is_in_last_week = c.day <= 7;
	civil_date(days, &c.year, &c.month, &c.day);
	return c;
}

static bool continues_zone_run(const struct zone_run *run, const struct zone_change *c)
{
	const struct zone_change *last = run->last;

	return !c->is_written && c->year == last->year + 1 && c->month == last->month &&
	       c->time_of_week == last->time_of_week && c->at.before == last->at.before &&
	       c->at.after == last->at.after && c->day - run->min_day < 7 && run->max_day - c->day < 7;
}

static struct zone_run find_zone_run(struct zone_change *first, const struct zone_change *end)
{
	struct zone_run run = { first, first, first->day, first->day, first->is_in_last_week };

	for (struct zone_change *c = first + 1; c < end && c->year <= run.last->year + 1; c++) {
		if (!continues_zone_run(&run, c))
			continue;
		run = (struct zone_run){ first, c, (int)ical_min(run.min_day, c->day),
			                 (int)ical_max(run.max_day, c->day),
			                 run.is_in_last_week && c->is_in_last_week };
		c->is_written = true;
	}
	return run;
}

static struct bytes rule_of_zone_run(const struct zone_run *run, struct arena *a)
{
	static const char *const weekdays[] = { "MO", "TU", "WE", "TH", "FR", "SA", "SU" };
	const char *weekday = weekdays[run->first->time_of_week / ICAL_DAY];
	const int week = (run->min_day + 6) / 7;
	struct buffer rule = { 0 };

	buffer_addf(&rule, "FREQ=YEARLY;BYMONTH=%d;BYDAY=", run->first->month);
	if (run->is_in_last_week || run->max_day <= 7 * week) {
		buffer_addf(&rule, "%d%s", run->is_in_last_week ? -1 : week, weekday);
	} else {
		buffer_addf(&rule, "%s;BYMONTHDAY=%d", weekday, run->min_day);
		for (int day = run->min_day + 1; day <= run->max_day; day++)
			buffer_addf(&rule, ",%d", day);
	}
	if (run->last->year < ICAL_ZONE_LAST_YEAR) {
		buffer_add_str(&rule, ";UNTIL=");
		buffer_add(&rule, ical_time_text(run->last->at.utc, ICAL_UTC, a));
	}
	return arena_adopt(a, &rule);
}

static struct bytes zone_offset_text(int offset, struct arena *a)
{
	const int n = abs(offset);

	return bytes_make(arena_printf(a, "%c%02d%02d%02d", offset < 0 ? '-' : '+', n / 3600, n / 60 % 60, n % 60),
	                  n % 60 == 0 ? 5 : 7);
}

static struct vcomponent *add_written_observance(struct vcomponent *zone, struct zone_transition t, bool is_daylight,
                                                 struct arena *a)
{
	struct vcomponent *c = vcomponent_new(is_daylight ? "DAYLIGHT" : "STANDARD", a);

	vobject_add(c, "DTSTART", ical_time_text(t.utc + t.before, ICAL_LOCAL, a), a);
	vobject_add(c, "TZOFFSETFROM", zone_offset_text(t.before, a), a);
	vobject_add(c, "TZOFFSETTO", zone_offset_text(t.after, a), a);
	vobject_add_child(zone, c);
	return c;
}

struct vcomponent *ical_zone_component(const struct ical_zone *zone, struct bytes name, int64_t from, struct arena *a)
{
	const int64_t needed = ical_min(from, civil_days(ICAL_ZONE_LAST_YEAR - 30, 1, 1) * ICAL_DAY);
	const int64_t start = ical_max(ical_floor(needed, ICAL_DAY) * ICAL_DAY - 366 * ICAL_DAY,
	                               ICAL_MIN_TIME + ICAL_DAY);
	const int32_t offset = (int32_t)(ical_zone_to_local(zone, start) - start);
	struct zone_change *changes = arena_array(a, zone->count, sizeof(*changes)), *end = changes;
	struct vcomponent *c = vcomponent_new("VTIMEZONE", a);

	vobject_add(c, "TZID", vobject_escape(name, a), a);
	for (const struct zone_transition *t = zone->transitions; t < zone->transitions + zone->count; t++) {
		if (t->utc > start && t->before != t->after)
			*end++ = zone_change_of(*t);
	}
	if (end == changes || changes->at.utc > needed)
		add_written_observance(c, (struct zone_transition){ start, offset, offset }, false, a);
	for (struct zone_change *first = changes; first < end; first++) {
		struct vcomponent *observance;
		struct zone_run run;

		if (first->is_written)
			continue;
		run = find_zone_run(first, end);
		observance = add_written_observance(c, first->at, first->at.after > first->at.before && first + 1 < end,
		                                    a);
		if (run.last != first)
			vobject_add(observance, "RRULE", rule_of_zone_run(&run, a), a);
	}
	return c;
}
