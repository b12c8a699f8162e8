/* ical_busy.c - busy times (RFC 4791 section 7.10). */
#include "ical_series.h"

#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "dav_limits.h"

#define ICAL_MAX_PERIODS 200000 /* before they are merged */

struct busy_collector {
	struct ical_series *s;
	struct ical_range range;
	struct ical_periods *periods;
	size_t max_count; /* further periods of the object are joined to its last one */
	bool is_joined;
	const char *type;
	struct arena *a;
};

static void add_busy_period(struct busy_collector *b, struct ical_range period)
{
	struct ical_period clipped = { ical_max(period.start, b->range.start), ical_min(period.end, b->range.end),
		                       b->type };
	struct ical_periods *all = b->periods;

	if (clipped.start >= clipped.end)
		return;
	if (all->count >= b->max_count) {
		struct ical_period *last = &all->at[all->count - 1];

		*last = (struct ical_period){ ical_min(last->start, clipped.start), ical_max(last->end, clipped.end),
			                      strcmp(last->type, b->type) == 0 ? b->type : "BUSY" };
		b->is_joined = true;
		return;
	}
	all->at = arena_grow(b->a, all->at, all->count, &all->cap, sizeof(clipped));
	all->at[all->count++] = clipped;
}

static bool add_busy_occurrence(void *arg, const struct ical_occurrence *o)
{
	add_busy_period(arg, (struct ical_range){ o->instance.start, o->instance.end });
	return true;
}

static bool is_own_busy_address(struct bytes address, const struct bytes *own, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (bytes_equal_nocase(address, own[i]))
			return true;
	return false;
}

/* If a user is invited under several addresses, the answer with the highest value counts. */
enum busy_answer { BUSY_NOT_ASKED, BUSY_UNANSWERED, BUSY_DECLINED, BUSY_PERHAPS, BUSY_ACCEPTED };

static enum busy_answer busy_answer_named(struct bytes status)
{
	if (status.n == 0 || bytes_equal_nocase_str(status, "NEEDS-ACTION"))
		return BUSY_UNANSWERED;
	if (bytes_equal_nocase_str(status, "DECLINED") || bytes_equal_nocase_str(status, "DELEGATED"))
		return BUSY_DECLINED;
	return bytes_equal_nocase_str(status, "TENTATIVE") ? BUSY_PERHAPS : BUSY_ACCEPTED;
}

/* Organizers do not answer their own invitations. */
static enum busy_answer own_busy_answer(const struct vcomponent *c, const struct bytes *own, size_t count)
{
	const struct bytes organizer = vobject_value(c, "ORGANIZER");
	enum busy_answer best = BUSY_NOT_ASKED;

	for (const struct vproperty *p = vobject_property(c, "ATTENDEE"); p != NULL; p = vproperty_next_like(p))
		if (is_own_busy_address(p->value, own, count))
			best = (enum busy_answer)ical_max(best, busy_answer_named(vproperty_parameter(p, "PARTSTAT")));
	return best == BUSY_UNANSWERED && (organizer.n == 0 || is_own_busy_address(organizer, own, count))
	               ? BUSY_NOT_ASKED
	               : best;
}

/* NULL: the event leaves its time free. */
static const char *event_busy_type(const struct vcomponent *c, const struct bytes *own, size_t count)
{
	const enum busy_answer answer = count > 0 ? own_busy_answer(c, own, count) : BUSY_NOT_ASKED;
	struct bytes status = vobject_value(c, "STATUS");

	if (bytes_equal_nocase_str(vobject_value(c, "TRANSP"), "TRANSPARENT") ||
	    bytes_equal_nocase_str(status, "CANCELLED") || answer == BUSY_DECLINED)
		return NULL;
	return bytes_equal_nocase_str(status, "TENTATIVE") || answer == BUSY_UNANSWERED || answer == BUSY_PERHAPS
	               ? "BUSY-TENTATIVE"
	               : "BUSY";
}

static const char *stored_busy_type(struct bytes type)
{
	if (bytes_equal_nocase_str(type, "FREE"))
		return NULL;
	if (bytes_equal_nocase_str(type, "BUSY-TENTATIVE"))
		return "BUSY-TENTATIVE";
	return bytes_equal_nocase_str(type, "BUSY-UNAVAILABLE") ? "BUSY-UNAVAILABLE" : "BUSY";
}

bool ical_read_busy_period(struct ical_series *s, const struct vproperty *p, struct bytes text,
                           struct ical_range *period_r)
{
	struct ical_moment start;

	if (!ical_spend(s, 1) || !ical_read_period(s, p, text, &start, &period_r->end))
		return false;
	period_r->start = ical_moment_utc(&start);
	return period_r->start < period_r->end;
}

static void add_stored_busy_periods(struct busy_collector *b, const struct vcomponent *c)
{
	struct ical_range period;

	for (const struct vproperty *p = vobject_property(c, "FREEBUSY"); p != NULL; p = vproperty_next_like(p)) {
		b->type = stored_busy_type(vproperty_parameter(p, "FBTYPE"));
		for (struct bytes rest = p->value, item; b->type != NULL && vobject_split(&rest, ',', &item);)
			if (ical_read_busy_period(b->s, p, item, &period))
				add_busy_period(b, period);
	}
}

bool ical_add_busy(struct ical_context *x, const struct vcomponent *calendar, struct ical_range range,
                   const struct bytes *own, size_t count, struct ical_periods *periods, struct arena *a)
{
	struct ical_series s;
	struct busy_collector b = {
		.s = &s, .range = range, .periods = periods, .max_count = periods->count + DAV_MAX_INSTANCES, .a = a
	};
	/* Within this range, only an odd object reaches a limit, and it must not hide all the others. */
	bool is_tolerant = x->steps >= ICAL_OBJECT_STEPS &&
	                   ical_finite(range.end) - ical_finite(range.start) <= ICAL_BUSY_SURE_RANGE;

	if (periods->count >= ICAL_MAX_PERIODS)
		return false;
	ical_series_open(&s, x, calendar);
	ical_series_load(&s);
	for (size_t i = 0; i < s.rule_count; i++)
		if (s.rules[i]->method == ICAL_UNSUPPORTED)
			s.rules[i]->until = INT64_MIN;
	for (const struct ical_part *part = s.parts; part < s.parts + s.part_count; part++) {
		if (vcomponent_is(part->component, "VFREEBUSY"))
			add_stored_busy_periods(&b, part->component);
		else if (part->kind == RESOURCE_EVENT &&
		         (b.type = event_busy_type(part->component, own, count)) != NULL)
			ical_part_each(&s, part, range, add_busy_occurrence, &b);
	}
	return (ical_series_close(&s) && !b.is_joined) || is_tolerant;
}

static int compare_period_starts(const void *a, const void *b)
{
	const struct ical_period *p = a, *q = b;

	return p->start != q->start ? (p->start > q->start ? 1 : -1) : strcmp(p->type, q->type);
}

static int compare_period_types(const void *a, const void *b)
{
	int order = strcmp(((const struct ical_period *)a)->type, ((const struct ical_period *)b)->type);

	return order != 0 ? order : compare_period_starts(a, b);
}

static void merge_busy_periods(struct ical_periods *periods)
{
	struct ical_period *last = periods->at;

	if (periods->count == 0)
		return;
	qsort(periods->at, periods->count, sizeof(*last), compare_period_types);
	for (const struct ical_period *p = last + 1; p < periods->at + periods->count; p++) {
		if (p->start <= last->end && strcmp(p->type, last->type) == 0)
			last->end = ical_max(last->end, p->end);
		else
			*++last = *p;
	}
	periods->count = (size_t)(last - periods->at) + 1;
	qsort(periods->at, periods->count, sizeof(*last), compare_period_starts);
}

struct vcomponent *ical_free_busy(struct ical_periods *periods, struct ical_range range, int64_t now, struct arena *a)
{
	struct vcomponent *calendar = vcomponent_new("VCALENDAR", a), *c = vcomponent_new("VFREEBUSY", a);

	vobject_add(calendar, "VERSION", BYTES_LIT("2.0"), a);
	vobject_add(calendar, "PRODID", BYTES_LIT(ICAL_PRODUCT), a);
	vobject_add_child(calendar, c);
	vobject_add(c, "DTSTAMP", ical_utc(now, a), a);
	if (range.start != INT64_MIN)
		vobject_add(c, "DTSTART", ical_utc(range.start, a), a);
	if (range.end != INT64_MAX)
		vobject_add(c, "DTEND", ical_utc(range.end, a), a);
	merge_busy_periods(periods);
	for (size_t i = 0; i < periods->count; i++) {
		struct bytes start = ical_utc(periods->at[i].start, a), end = ical_utc(periods->at[i].end, a);
		const char *value = arena_printf(a, "%.*s/%.*s", BYTES_FMT(start), BYTES_FMT(end));

		vproperty_add_parameter(vobject_add(c, "FREEBUSY", bytes_of(value), a), "FBTYPE",
		                        bytes_of(periods->at[i].type), a);
	}
	return calendar;
}
