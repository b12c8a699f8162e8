/* ical_filter.c - the filter of a calendar-query (RFC 4791 sections 9.7 and 9.9). */
#include "ical_series.h"

#include "dav_xml.h"
#include "text_match.h"

#define ICAL_MAX_ALARM_REPEATS 1000

struct ical_property_test {
	struct property_filter *filter;
	bool has_range;
	struct ical_range range;
	struct ical_property_test *next;
};

/* A comp-filter. */
struct ical_filter {
	struct bytes name;
	bool wants_absence, has_range;
	struct ical_range range;
	struct ical_property_test *properties;
	struct ical_filter *children, *next;
};

bool ical_read_range(const struct xml_node *n, struct ical_range *range_r)
{
	const char *start = xml_attribute(n, "start"), *end = xml_attribute(n, "end");

	*range_r = (struct ical_range){ INT64_MIN, INT64_MAX };
	return (start != NULL || end != NULL) && (start == NULL || ical_read_utc(bytes_of(start), &range_r->start)) &&
	       (end == NULL || ical_read_utc(bytes_of(end), &range_r->end)) && range_r->start <= range_r->end;
}

static bool refuse_ical_filter(const char *problem, struct dav_refusal *refusal_r)
{
	refusal_r->condition = "<C:valid-filter/>";
	return fault_set(&refusal_r->why, FAULT_CLIENT, "%s", problem);
}

static bool read_filter_range(const struct xml_node *parent, bool *has_range_r, struct ical_range *range_r,
                              struct dav_refusal *refusal_r)
{
	const struct xml_node *n = xml_child(parent, NS_CALDAV, "time-range");

	*has_range_r = n != NULL;
	return n == NULL || ical_read_range(n, range_r) ||
	       refuse_ical_filter("time-range needs a start or a later end, such as 20260102T030405Z", refusal_r);
}

static bool read_filter_properties(const struct xml_node *element, struct ical_filter *f, struct arena *a,
                                   struct dav_refusal *refusal_r)
{
	for (const struct xml_node *n = xml_child(element, NS_CALDAV, "prop-filter"); n != NULL; n = xml_next_like(n)) {
		struct ical_property_test *t = arena_zalloc(a, sizeof(*t));

		t->next = f->properties;
		f->properties = t;
		t->filter = property_filter_read(n, a, refusal_r);
		if (t->filter == NULL || !read_filter_range(n, &t->has_range, &t->range, refusal_r))
			return false;
	}
	return true;
}

static bool read_component_filter(const struct xml_node *element, unsigned depth, struct ical_filter *f,
                                  struct arena *a, struct dav_refusal *refusal_r)
{
	f->name = arena_copy(a, bytes_of(xml_attribute(element, "name")));
	f->wants_absence = xml_child(element, NS_CALDAV, "is-not-defined") != NULL;
	if (f->name.n == 0)
		return refuse_ical_filter("comp-filter has no name", refusal_r);
	if ((depth == 0) != bytes_equal_nocase_str(f->name, "VCALENDAR") ||
	    (depth > 1 && ical_kind_named(f->name) != 0))
		return refuse_ical_filter("the comp-filters are not nested as the components of a VCALENDAR are",
		                          refusal_r);
	if (!read_filter_range(element, &f->has_range, &f->range, refusal_r) ||
	    !read_filter_properties(element, f, a, refusal_r))
		return false;
	if (f->has_range && ical_kind_named(f->name) == 0 && !(depth == 2 && bytes_equal_nocase_str(f->name, "VALARM")))
		return refuse_ical_filter("time-range does not apply to this component", refusal_r);
	for (const struct xml_node *n = xml_child(element, NS_CALDAV, "comp-filter"); n != NULL; n = xml_next_like(n)) {
		struct ical_filter *child = arena_zalloc(a, sizeof(*child));

		child->next = f->children;
		f->children = child;
		if (!read_component_filter(n, depth + 1, child, a, refusal_r))
			return false;
	}
	return true;
}

struct ical_filter *ical_filter_read(const struct xml_node *filter, struct arena *a, struct dav_refusal *refusal_r)
{
	const struct xml_node *top = xml_child(filter, NS_CALDAV, "comp-filter");
	struct ical_filter *f = arena_zalloc(a, sizeof(*f));

	if (top == NULL || xml_next_like(top) != NULL) {
		refuse_ical_filter("the filter must have one comp-filter, for VCALENDAR", refusal_r);
		return NULL;
	}
	if (dav_filter_size(top) > DAV_MAX_FILTER_NODES) {
		refusal_r->condition = "<C:supported-filter/>";
		fault_set(&refusal_r->why, FAULT_CLIENT, "the filter has more than %d elements", DAV_MAX_FILTER_NODES);
		return NULL;
	}
	return read_component_filter(top, 0, f, a, refusal_r) ? f : NULL;
}

static enum ical_verdict judge_component_filter(const struct ical_filter *f, const struct resource_facts *facts)
{
	enum resource_kind kind = ical_kind_named(f->name);
	bool is_single = kind == RESOURCE_EVENT && !(facts->flags & RESOURCE_RECURS) && facts->first != INT64_MIN;
	bool is_decided = !f->has_range;

	if (kind == 0 || facts->kind == RESOURCE_OTHER)
		return ICAL_MUST_READ;
	if (kind != facts->kind || f->wants_absence)
		return (kind != facts->kind) == f->wants_absence ? ICAL_YES : ICAL_NO;
	if (f->has_range && is_single && !(facts->flags & RESOURCE_FLOATS)) {
		if (!ical_overlap((struct ical_range){ facts->first, ical_max(facts->last, facts->first + 1) },
		                  f->range))
			return ICAL_NO;
		is_decided = true;
	} else if (f->has_range) {
		if (facts->last < f->range.start || facts->first >= f->range.end)
			return ICAL_NO;
		is_decided = is_single && facts->first >= f->range.start && facts->last < f->range.end;
	}
	return is_decided && f->properties == NULL && f->children == NULL ? ICAL_YES : ICAL_MUST_READ;
}

enum ical_verdict ical_filter_judge(const struct ical_filter *f, const struct resource_facts *facts)
{
	enum ical_verdict verdict = f->properties == NULL ? ICAL_YES : ICAL_MUST_READ;

	if (f->wants_absence)
		return ICAL_NO;
	for (const struct ical_filter *child = f->children; child != NULL && verdict != ICAL_NO; child = child->next) {
		enum ical_verdict own = judge_component_filter(child, facts);

		if (own != ICAL_YES)
			verdict = own;
	}
	return verdict;
}

struct ical_range ical_filter_range(const struct ical_filter *f)
{
	for (const struct ical_filter *child = f->children; child != NULL; child = child->next)
		if (child->has_range && !child->wants_absence)
			return child->range;
	return (struct ical_range){ INT64_MIN, INT64_MAX };
}

struct range_probe {
	struct ical_series *s;
	struct ical_range range;
	bool is_found;
	/* For an alarm. */
	struct ical_length offset;
	bool is_from_end;
	int64_t repeats, pause;
};

static bool is_time_in_range(void *arg, const struct vproperty *p)
{
	struct range_probe *probe = arg;
	int64_t time;

	return ical_utc_of(probe->s, p, &time) && time >= probe->range.start && time < probe->range.end;
}

static bool note_any_occurrence(void *arg, const struct ical_occurrence *o)
{
	((struct range_probe *)arg)->is_found = true;
	return false;
}

static bool has_busy_period_in(struct ical_series *s, const struct vcomponent *c, struct ical_range range)
{
	struct ical_range period;

	for (const struct vproperty *p = vobject_property(c, "FREEBUSY"); p != NULL; p = vproperty_next_like(p))
		for (struct bytes rest = p->value, item; vobject_split(&rest, ',', &item);)
			if (ical_read_busy_period(s, p, item, &period) && ical_overlap(period, range))
				return true;
	return false;
}

static bool is_part_in_range(struct ical_series *s, const struct ical_part *part, struct ical_range range)
{
	struct range_probe probe = { .s = s };

	if (part->kind == RESOURCE_OTHER && part->ending == ICAL_NO_END)
		return !vcomponent_is(part->component, "VFREEBUSY") || has_busy_period_in(s, part->component, range);
	ical_part_each(s, part, range, note_any_occurrence, &probe);
	return probe.is_found || s->is_incomplete;
}

/* Whether an alarm that first rings at TIME does so in the range. */
static bool rings_in_range(const struct range_probe *probe, int64_t time)
{
	int64_t start = ical_finite(probe->range.start);

	if (time < start && probe->pause > 0)
		time += ical_min(probe->repeats, (start - time + probe->pause - 1) / probe->pause) * probe->pause;
	return time >= start && time < probe->range.end;
}

static bool note_ringing_occurrence(void *arg, const struct ical_occurrence *o)
{
	struct range_probe *probe = arg;
	struct ical_moment from = o->part->start;

	from.local = ical_zone_to_local(from.zone, probe->is_from_end ? o->instance.end : o->instance.start);
	probe->is_found = rings_in_range(probe, ical_moment_plus(&from, probe->offset));
	return !probe->is_found;
}

static bool is_alarm_in_range(struct ical_series *s, const struct ical_part *part, const struct vcomponent *alarm,
                              struct ical_range range)
{
	const struct vproperty *trigger = vobject_property(alarm, "TRIGGER");
	struct range_probe probe = { .s = s, .range = range };
	struct ical_length pause;
	uint64_t repeats;
	int64_t time, lead;

	if (bytes_to_u64(vobject_value(alarm, "REPEAT"), UINT64_MAX, &repeats) &&
	    ical_read_duration(vobject_value(alarm, "DURATION"), &pause)) {
		probe.repeats = repeats < ICAL_MAX_ALARM_REPEATS ? (int64_t)repeats : ICAL_MAX_ALARM_REPEATS;
		probe.pause = ical_max(pause.nominal + pause.exact, 0);
	}
	if (ical_utc_of(s, trigger, &time))
		return rings_in_range(&probe, time);
	if (trigger == NULL || part == NULL || part->anchor == ICAL_UNDATED ||
	    !ical_read_duration(trigger->value, &probe.offset))
		return false;
	probe.is_from_end = bytes_equal_nocase_str(vproperty_parameter(trigger, "RELATED"), "END");
	lead = probe.offset.nominal + probe.offset.exact;
	range.start = ical_finite(range.start) - lead - probe.repeats * probe.pause - ICAL_DAY;
	range.end = ical_finite(range.end) - lead + ICAL_DAY;
	ical_part_each(s, part, range, note_ringing_occurrence, &probe);
	return probe.is_found || s->is_incomplete;
}

static bool has_matching_child(struct ical_series *s, const struct ical_filter *f, const struct vcomponent *parent,
                               const struct ical_part *part);

/* PART is that of C, or of the component that contains C, or NULL. */
static bool matches_component_filter(struct ical_series *s, const struct ical_filter *f, const struct vcomponent *c,
                                     const struct ical_part *part)
{
	for (const struct ical_property_test *t = f->properties; t != NULL; t = t->next) {
		struct range_probe probe = { .s = s, .range = t->range };

		if (!property_filter_matches(t->filter, c, t->has_range ? is_time_in_range : NULL, &probe))
			return false;
	}
	for (const struct ical_filter *child = f->children; child != NULL; child = child->next)
		if (has_matching_child(s, child, c, part) == child->wants_absence)
			return false;
	if (!f->has_range)
		return true;
	if (vcomponent_is(c, "VALARM"))
		return is_alarm_in_range(s, part, c, f->range);
	return part == NULL || is_part_in_range(s, part, f->range);
}

static bool has_matching_child(struct ical_series *s, const struct ical_filter *f, const struct vcomponent *parent,
                               const struct ical_part *part)
{
	size_t next_part = 0;

	for (const struct vcomponent *c = parent->children; c != NULL; c = c->next) {
		if (parent == s->calendar)
			part = next_part < s->part_count && s->parts[next_part].component == c ? &s->parts[next_part++]
			                                                                       : NULL;
		if (bytes_equal_nocase(c->name, f->name) &&
		    (f->wants_absence || matches_component_filter(s, f, c, part)))
			return true;
	}
	return false;
}

static bool needs_instances(const struct ical_filter *f)
{
	for (const struct ical_filter *child = f->children; child != NULL; child = child->next)
		if (needs_instances(child))
			return true;
	return f->has_range;
}

bool ical_filter_matches(struct ical_context *x, const struct ical_filter *f, const struct vcomponent *calendar)
{
	struct ical_series s;
	bool is_match;

	ical_series_open(&s, x, calendar);
	if (needs_instances(f))
		ical_series_load(&s);
	is_match = !f->wants_absence && matches_component_filter(&s, f, calendar, NULL);
	ical_series_close(&s);
	return is_match;
}
