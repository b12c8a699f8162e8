/* itip_series.c - compares the times of two versions of a series by their instances.
 *
 * Clients write the same series in many ways: COUNT or UNTIL, implied or explicit BY parts, another name for the zone.
 * Versions with the same wording are equal without further work. Otherwise each master is expanded once, without its
 * exceptions, up to a horizon beyond the 28 years after which weekdays and leap years repeat. If a rule cannot be
 * expanded within the limits, only the wording is compared. */
#include "itip_event.h"

#include <stdlib.h>

#include "arena_grow.h"
#include "ical_time.h"
#include "order.h"

#define SERIES_COMPARED_SECONDS (30 * 366 * ICAL_DAY)

struct itip_series {
	struct arena *arena;
	struct itip_event event;
	int64_t horizon;
	bool is_expanded, is_complete;
	struct ical_range *instances; /* sorted by their starts */
	size_t count, cap;
	const struct itip_series *compared; /* the last version that it was compared with; may be NULL */
	bool adds_to_compared;
};

struct itip_series *itip_series_new(const struct itip_context *x, const struct itip_event *e)
{
	struct itip_series *s = arena_zalloc(x->arena, sizeof(*s));

	s->arena = x->arena;
	s->event = *e;
	s->horizon = ical_max(e->master->start, x->stamp / ITIP_SECOND) + SERIES_COMPARED_SECONDS;
	return s;
}

static bool collect_series_instance(void *arg, const struct ical_instance *instance)
{
	struct itip_series *s = arg;

	s->instances = arena_grow(s->arena, s->instances, s->count, &s->cap, sizeof(*s->instances));
	s->instances[s->count++] = (struct ical_range){ instance->start, instance->end };
	return true;
}

static int compare_series_instances(const void *a, const void *b)
{
	const struct ical_range *first = a, *second = b;

	return (first->start > second->start) - (first->start < second->start);
}

static struct vcomponent *series_without_exceptions(const struct itip_event *e, struct arena *a)
{
	struct vcomponent *calendar = vcomponent_new("VCALENDAR", a), *master = vcomponent_copy(e->series, a);

	vobject_remove(master, "EXDATE");
	itip_add_zones(calendar, e->calendar, a);
	vobject_add_child(calendar, master);
	return calendar;
}

/* Returns whether the instances of S, which may be NULL, are known up to its horizon. */
static bool expand_compared_series(struct itip_series *s)
{
	struct arena scratch = { 0 };

	if (s == NULL || s->is_expanded)
		return s != NULL && s->is_complete;
	s->is_expanded = true;
	s->is_complete = ical_each_instance(ical_context_new(BYTES_NONE, &scratch),
	                                    series_without_exceptions(&s->event, &scratch),
	                                    (struct ical_range){ INT64_MIN, s->horizon }, collect_series_instance, s);
	s->is_complete &= s->count > 0;
	order_sort(s->instances, s->count, sizeof(*s->instances), compare_series_instances);
	arena_fini(&scratch);
	return s->is_complete;
}

static const struct ical_range *series_instance_at(const struct itip_series *s, int64_t start)
{
	return bsearch(&(struct ical_range){ .start = start }, s->instances, s->count, sizeof(*s->instances),
	               compare_series_instances);
}

bool itip_lacks_instance(const struct itip_event *e, int64_t id)
{
	struct itip_series *s = e->master != NULL ? e->master->series : NULL;

	return expand_compared_series(s) && id < s->horizon && series_instance_at(s, id) == NULL;
}

static bool series_adds_instance(const struct itip_series *old, const struct itip_series *new)
{
	for (size_t i = 0; i < new->count && (i == 0 || new->instances[i].start < old->horizon); i++) {
		const struct ical_range *now = &new->instances[i], *before = series_instance_at(old, now->start);
		const struct itip_part *exception = itip_find(&new->event, now->start);

		if ((before == NULL || before->end != now->end) && (exception == NULL || exception->component != NULL))
			return true;
	}
	return false;
}

/* One change can repeat the comparison for each attendee. */
static bool series_adds_instance_cached(const struct itip_series *old, struct itip_series *new)
{
	if (new->compared != old)
		new->adds_to_compared = series_adds_instance(old, new);
	new->compared = old;
	return new->adds_to_compared;
}

static bool rule_ends_later(struct bytes old, struct bytes new)
{
	if (old.n == 0 || new.n == 0 || ascii_upper(old.p[0]) != ascii_upper(new.p[0]))
		return old.n > 0;
	if (ascii_upper(old.p[0]) == 'C' && old.n != new.n)
		return new.n > old.n;
	/* Clients write the time of day of UNTIL in different ways. */
	return bytes_compare(bytes_sub(new, 6, 8), bytes_sub(old, 6, 8)) > 0;
}

static struct bytes zone_of_series(const struct itip_part *p)
{
	return vproperty_parameter(vobject_property(p->component, "DTSTART"), "TZID");
}

bool itip_is_rescheduled(const struct itip_part *old, const struct itip_part *new)
{
	const bool differs = old->start != new->start || old->end != new->end || old->rule != new->rule;

	if (old->rule == 0 && new->rule == 0)
		return differs;
	if (!differs && bytes_equal(old->rule_end, new->rule_end) &&
	    bytes_equal(zone_of_series(old), zone_of_series(new)))
		return false;
	if (expand_compared_series(old->series) && expand_compared_series(new->series))
		return series_adds_instance_cached(old->series, new->series);
	return differs || rule_ends_later(old->rule_end, new->rule_end);
}

bool itip_has_other_times(const struct itip_part *old, const struct itip_part *new)
{
	if (itip_is_rescheduled(old, new) || itip_is_rescheduled(new, old))
		return true;
	/* An update that may be needless is better than one that is missing. */
	return old->series != NULL && old->series->is_expanded && !old->series->is_complete &&
	       (!bytes_equal(old->rule_end, new->rule_end) || !bytes_equal(zone_of_series(old), zone_of_series(new)));
}
