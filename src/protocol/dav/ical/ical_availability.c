/* ical_availability.c - turns working hours (RFC 7953) into busy times.
 *
 * A VAVAILABILITY makes its range busy, except for the instances of its AVAILABLE components. The start and the end of
 * each range and instance are *edges*. One pass over the sorted edges counts what is open at each priority, and the
 * highest priority with an open range decides the time up to the next edge. */
#include "ical_series.h"

#include <stdlib.h>

#include "arena_grow.h"

#define HOURS_LEVELS 10
#define HOURS_MAX_EDGES 40000
#define HOURS_MAX_COMPONENTS 500 /* in one VAVAILABILITY */

/* Within one priority, the first open state applies. */
enum hours_state { HOURS_FREE, HOURS_BUSY, HOURS_UNAVAILABLE, HOURS_TENTATIVE, HOURS_STATES };
static const char *const hours_busy_types[HOURS_STATES] = { NULL, "BUSY", "BUSY-UNAVAILABLE", "BUSY-TENTATIVE" };

struct ical_hours_edge {
	int64_t time;
	unsigned rank; /* of its priority and state; the lowest one wins */
	int change;
};

struct hours_reader {
	struct ical_context *x;
	struct ical_hours *hours;
	struct arena *a;
	struct arena scratch;
	struct vcomponent *zones; /* a VCALENDAR with those of the object */
	struct ical_range range;  /* of the current VAVAILABILITY */
	unsigned level;
};

static bool add_hours_edges(struct hours_reader *r, int64_t start, int64_t end, enum hours_state state)
{
	const int64_t times[] = { ical_max(start, r->range.start), ical_min(end, r->range.end) };
	struct ical_hours *h = r->hours;

	for (size_t i = 0; i < 2 && times[0] < times[1]; i++) {
		h->at = arena_grow(r->a, h->at, h->count, &h->cap, sizeof(*h->at));
		h->at[h->count++] = (struct ical_hours_edge){ times[i], r->level * HOURS_STATES + state,
			                                      i == 0 ? 1 : -1 };
	}
	return h->count <= HOURS_MAX_EDGES;
}

static bool add_available_instance(void *arg, const struct ical_instance *instance)
{
	return add_hours_edges(arg, instance->start, instance->end, HOURS_FREE);
}

struct available_part {
	struct vcomponent *event; /* NULL once it has been expanded */
	struct bytes uid;
};

/* Expand FIRST and the later parts with its UID as one event. */
static bool add_available_series(struct hours_reader *r, struct available_part *first, const struct available_part *end)
{
	struct vcomponent *added = first->event;
	bool is_complete;

	for (struct available_part *p = first; p < end; p++) {
		if (p == first || (p->event != NULL && p->uid.n > 0 && bytes_equal(p->uid, first->uid))) {
			vobject_add_child(r->zones, p->event);
			p->event = NULL;
		}
	}
	r->x->steps -= end - first;
	is_complete = ical_each_instance(r->x, r->zones, r->range, add_available_instance, r);
	for (; added != NULL; added = added->next)
		vobject_remove_child(r->zones, added);
	return is_complete && r->hours->count <= HOURS_MAX_EDGES && !ical_is_exhausted(r->x);
}

static bool add_available_times(struct hours_reader *r, const struct vcomponent *availability)
{
	struct available_part parts[HOURS_MAX_COMPONENTS], *end = parts;

	for (const struct vcomponent *c = vobject_child(availability, "AVAILABLE"); c != NULL;
	     c = vcomponent_next_like(c), end++) {
		if (end == parts + HOURS_MAX_COMPONENTS)
			return false;
		*end = (struct available_part){ vcomponent_copy(c, &r->scratch), vobject_value(c, "UID") };
		end->event->name = BYTES_LIT("VEVENT");
	}
	for (struct available_part *p = parts; p < end; p++) {
		if (p->event != NULL && !add_available_series(r, p, end))
			return false;
	}
	return true;
}

/* The part of RANGE that C covers. */
static struct ical_range availability_range(struct hours_reader *r, const struct vcomponent *c, struct ical_range range)
{
	struct ical_length length;
	struct ical_moment start;
	struct ical_series s;
	int64_t end;

	ical_series_open(&s, r->x, r->zones);
	if (ical_moment_of(&s, vobject_property(c, "DTSTART"), &start)) {
		range.start = ical_max(range.start, ical_moment_utc(&start));
		if (ical_read_duration(vobject_value(c, "DURATION"), &length))
			range.end = ical_min(range.end, ical_moment_plus(&start, length));
	}
	if (ical_utc_of(&s, vobject_property(c, "DTEND"), &end))
		range.end = ical_min(range.end, end);
	ical_series_close(&s);
	return range;
}

static void add_availability(struct hours_reader *r, const struct vcomponent *c, struct ical_range range)
{
	const struct bytes type = bytes_trim(vobject_value(c, "BUSYTYPE"));
	const size_t before = r->hours->count;
	enum hours_state state = HOURS_UNAVAILABLE;
	uint64_t priority;

	for (enum hours_state s = HOURS_BUSY; s < HOURS_STATES; s++)
		state = bytes_equal_nocase_str(type, hours_busy_types[s]) ? s : state;
	if (!bytes_to_u64(bytes_trim(vobject_value(c, "PRIORITY")), HOURS_LEVELS - 1, &priority) || priority == 0)
		priority = HOURS_LEVELS;
	r->level = (unsigned)priority - 1;
	r->range = availability_range(r, c, range);
	if (r->range.start < r->range.end &&
	    !(add_hours_edges(r, range.start, range.end, state) && add_available_times(r, c)))
		r->hours->count = before;
}

void ical_add_hours(struct ical_context *x, const struct vcomponent *calendar, struct ical_range range,
                    struct ical_hours *hours, struct arena *a)
{
	const struct vcomponent *c = vobject_child(calendar, "VAVAILABILITY");
	struct hours_reader r = { .x = x, .hours = hours, .a = a };

	if (c == NULL)
		return;
	r.zones = vcomponent_new("VCALENDAR", &r.scratch);
	for (const struct vcomponent *z = vobject_child(calendar, "VTIMEZONE"); z != NULL; z = vcomponent_next_like(z))
		vobject_add_child(r.zones, vcomponent_copy(z, &r.scratch));
	for (; c != NULL && !ical_is_exhausted(x); c = vcomponent_next_like(c))
		add_availability(&r, c, range);
	arena_fini(&r.scratch);
}

static int compare_hours_edges(const void *a, const void *b)
{
	const struct ical_hours_edge *first = a, *second = b;

	return (first->time > second->time) - (first->time < second->time);
}

void ical_add_unavailable(struct ical_hours *hours, struct ical_periods *periods, struct arena *a)
{
	int open[HOURS_LEVELS * HOURS_STATES] = { 0 };

	if (hours->count == 0)
		return;
	qsort(hours->at, hours->count, sizeof(*hours->at), compare_hours_edges);
	for (const struct ical_hours_edge *e = hours->at; e + 1 < hours->at + hours->count; e++) {
		size_t rank = 0;

		open[e->rank] += e->change;
		while (rank < HOURS_LEVELS * HOURS_STATES && open[rank] == 0)
			rank++;
		if (e->time == e[1].time || rank % HOURS_STATES == HOURS_FREE) /* also if nothing is open */
			continue;
		periods->at = arena_grow(a, periods->at, periods->count, &periods->cap, sizeof(*periods->at));
		periods->at[periods->count++] = (struct ical_period){ e->time, e[1].time,
			                                              hours_busy_types[rank % HOURS_STATES] };
	}
}
