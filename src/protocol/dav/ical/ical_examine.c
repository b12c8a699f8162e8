/* ical_examine.c - checks an object, and finds its facts. It refuses only what would be useless or dangerous. */
#include "ical_series.h"

#include "dav_limits.h"
#include "map.h"

#define ICAL_BAD_DATA "<C:valid-calendar-data/>"
#define ICAL_BAD_RESOURCE "<C:valid-calendar-object-resource/>"
#define ICAL_TOO_MANY "<C:max-instances/>"
#define ICAL_FIRST_YEAR_STEPS 200000 /* of one rule */

/* Returns false. */
#define REFUSE_ICAL(refusal, element, ...) \
	((refusal)->condition = (element), fault_set(&(refusal)->why, FAULT_CLIENT, __VA_ARGS__))

static bool is_ical_property_text(const struct vproperty *p)
{
	if (p->source.n > 0 && vobject_is_text(p->source))
		return true;
	for (const struct vparameter *q = p->parameters; q != NULL; q = q->next)
		if (!vobject_is_text(q->name) || !vobject_is_text(q->value))
			return false;
	return vobject_is_text(p->group) && vobject_is_text(p->name) && vobject_is_text(p->value);
}

static bool check_ical_text(const struct vcomponent *c, struct dav_refusal *refusal_r)
{
	if (!vobject_is_text(c->name) || bytes_find(c->begin, 0) < c->begin.n || bytes_find(c->end, 0) < c->end.n)
		return REFUSE_ICAL(refusal_r, ICAL_BAD_DATA, "the name of a component is not UTF-8, or contains NUL");
	for (const struct vproperty *p = c->properties; p != NULL; p = p->next)
		if (!is_ical_property_text(p))
			return REFUSE_ICAL(refusal_r, ICAL_BAD_DATA, "the property %.*s is not UTF-8, or contains NUL",
			                   BYTES_FMT(bytes_sub(p->name, 0, bytes_is_ascii(p->name) ? 40 : 0)));
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next)
		if (!check_ical_text(child, refusal_r))
			return false;
	return true;
}

static bool check_ical_envelope(const struct vcomponent *calendar, bool is_message, struct dav_refusal *refusal_r)
{
	struct bytes version = bytes_trim(vobject_value(calendar, "VERSION"));
	struct bytes method = bytes_trim(vobject_value(calendar, "METHOD"));

	if (!vcomponent_is(calendar, "VCALENDAR"))
		return REFUSE_ICAL(refusal_r, ICAL_BAD_DATA, "the object is not a VCALENDAR");
	if (version.n > 0 && !bytes_ends(version, BYTES_LIT("2.0")))
		return REFUSE_ICAL(refusal_r, "<C:supported-calendar-data/>", "only iCalendar 2.0 is supported");
	if (is_message && method.n == 0)
		return REFUSE_ICAL(refusal_r, "<C:valid-scheduling-message/>", "the message has no METHOD");
	if (!is_message && method.n > 0 && !bytes_equal_nocase_str(method, "PUBLISH"))
		return REFUSE_ICAL(refusal_r, ICAL_BAD_RESOURCE, "a stored object cannot have a METHOD");
	return check_ical_text(calendar, refusal_r);
}

static bool check_ical_uid(const struct ical_part *part, struct bytes uid, bool is_message,
                           struct dav_refusal *refusal_r)
{
	const struct vproperty *p = vobject_property(part->component, "UID");

	if (p == NULL && is_message && vcomponent_is(part->component, "VFREEBUSY"))
		return true;
	if (p == NULL || p->value.n == 0)
		return REFUSE_ICAL(refusal_r, ICAL_BAD_RESOURCE, "a component has no UID");
	if (p->value.n > DAV_MAX_UID_BYTES)
		return REFUSE_ICAL(refusal_r, ICAL_BAD_RESOURCE, "the UID is longer than %d bytes", DAV_MAX_UID_BYTES);
	for (; p != NULL; p = vproperty_next_like(p))
		if (!bytes_equal(p->value, uid))
			return REFUSE_ICAL(refusal_r, ICAL_BAD_RESOURCE, "the object has several UIDs");
	return true;
}

static bool check_ical_parts(const struct ical_series *s, struct bytes uid, bool is_message,
                             struct dav_refusal *refusal_r)
{
	if (s->part_count == 0)
		return REFUSE_ICAL(refusal_r, ICAL_BAD_RESOURCE, "the object has no event, task or journal entry");
	if (s->part_count > ICAL_MAX_COMPONENTS)
		return REFUSE_ICAL(refusal_r, ICAL_TOO_MANY, "the object has more than %d components",
		                   ICAL_MAX_COMPONENTS);
	if (s->zone_count > ICAL_MAX_ZONES)
		return REFUSE_ICAL(refusal_r, ICAL_BAD_DATA, "the object uses more than %d time zones", ICAL_MAX_ZONES);
	if (s->malformed != NULL)
		return REFUSE_ICAL(refusal_r, ICAL_BAD_DATA, "the property %s is malformed", s->malformed);
	for (const struct ical_part *part = s->parts; part < s->parts + s->part_count; part++) {
		if (!bytes_equal_nocase(part->component->name, s->parts[0].component->name))
			return REFUSE_ICAL(refusal_r, ICAL_BAD_RESOURCE, "the object has components of several types");
		if (!check_ical_uid(part, uid, is_message, refusal_r))
			return false;
		if (!part->is_override && part != s->master)
			return REFUSE_ICAL(refusal_r, ICAL_BAD_RESOURCE, "several components have no RECURRENCE-ID");
	}
	return true;
}

static bool check_ical_attendees(struct ical_series *s, struct dav_refusal *refusal_r)
{
	struct map seen = { 0 };
	size_t count;

	for (size_t i = 0; i < s->part_count; i++) {
		for (const struct vproperty *p = vobject_property(s->parts[i].component, "ATTENDEE");
		     p != NULL && seen.n <= DAV_MAX_ATTENDEES; p = vproperty_next_like(p)) {
			uint8_t *address = arena_alloc(&s->arena, p->value.n + 1);

			bytes_lower(address, p->value);
			map_put(&seen, bytes_make(address, p->value.n), address);
		}
	}
	count = seen.n;
	map_fini(&seen);
	return count <= DAV_MAX_ATTENDEES || REFUSE_ICAL(refusal_r, "<C:max-attendees-per-instance/>",
	                                                 "the object has more than %d attendees", DAV_MAX_ATTENDEES);
}

struct rule_tally {
	int64_t count, last;
};

static bool tally_rule_time(void *arg, int64_t local)
{
	struct rule_tally *t = arg;

	t->last = local;
	return ++t->count <= DAV_MAX_INSTANCES;
}

/* Whether RULE has at most one time in a day. */
static bool is_sparse_rule(const struct ical_rule *rule)
{
	int times = 0;

	for (int by = ICAL_BY_SECOND; by <= ICAL_BY_HOUR; by++)
		for (size_t i = 0; i < sizeof(rule->by[by].bits) / sizeof(rule->by[by].bits[0]); i++)
			times += __builtin_popcountll(rule->by[by].bits[i]);
	return rule->frequency >= ICAL_DAILY && times <= 3;
}

static bool check_ical_density(struct ical_series *s, struct dav_refusal *refusal_r)
{
	for (size_t i = 0; i < s->rule_count; i++) {
		const struct ical_rule *rule = s->rules[i];
		struct rule_tally tally = { 0 };
		int64_t steps = ICAL_FIRST_YEAR_STEPS;
		bool is_expanded;

		if (rule->method != ICAL_PLAIN || is_sparse_rule(rule))
			continue;
		is_expanded = ical_rule_expand(rule, rule->start, rule->start + 366 * ICAL_DAY, &steps, tally_rule_time,
		                               &tally);
		ical_spend(s, ICAL_FIRST_YEAR_STEPS - steps);
		if (!is_expanded)
			return REFUSE_ICAL(refusal_r, ICAL_TOO_MANY, "the instances of the rule take too long to find");
		if (tally.count >= DAV_MAX_INSTANCES)
			return REFUSE_ICAL(refusal_r, ICAL_TOO_MANY,
			                   "the rule has more than %d instances in its first year", DAV_MAX_INSTANCES);
	}
	return true;
}

static void widen_facts(struct resource_facts *facts, int64_t first, int64_t last)
{
	facts->first = ical_min(facts->first, first);
	facts->last = ical_max(facts->last, last);
}

static void widen_facts_to_occurrence(struct resource_facts *facts, struct ical_occurrence o)
{
	struct ical_range reach = ical_reach(&o);

	if (o.part->kind == RESOURCE_TASK)
		widen_facts(facts, reach.start, reach.end);
	else
		widen_facts(facts, o.instance.start, o.instance.end);
}

static void widen_facts_to_rule(struct ical_series *s, const struct ical_rule *rule, struct resource_facts *facts)
{
	const struct ical_part *master = s->master;
	int64_t low = ical_zone_min_offset(master->start.zone), high = ical_zone_max_offset(master->start.zone);
	struct rule_tally tally = { .last = rule->start };
	int64_t last = rule->until;

	if (rule->count > 0 && rule->count <= DAV_MAX_INSTANCES &&
	    ical_rule_expand(rule, rule->start, INT64_MAX, &s->steps, tally_rule_time, &tally))
		last = tally.last;
	if (last != INT64_MAX)
		last += master->length.nominal + master->length.exact - low + 1;
	widen_facts(facts, rule->start - high - 1, last);
}

static void find_ical_bounds(struct ical_series *s, struct resource_facts *facts)
{
	bool is_open = s->part_count == 0 || s->malformed != NULL;

	facts->first = INT64_MAX;
	facts->last = INT64_MIN;
	for (const struct ical_part *part = s->parts; part < s->parts + s->part_count; part++) {
		is_open |= part->changes_future || part->kind == RESOURCE_OTHER ||
		           (part->anchor == ICAL_UNDATED && part->kind != RESOURCE_TASK);
		if (part->start.floats)
			facts->flags |= RESOURCE_FLOATS;
		widen_facts_to_occurrence(facts, ical_own_occurrence(s, part));
	}
	for (size_t i = 0; i < s->added.count; i++)
		widen_facts_to_occurrence(facts, ical_occurrence_at(s, s->master, &s->added.at[i]));
	for (size_t i = 0; i < s->adding_rule_count; i++)
		widen_facts_to_rule(s, s->rules[i], facts);
	/* A task's CREATED and COMPLETED can float too. */
	if (facts->flags & RESOURCE_FLOATS || facts->kind == RESOURCE_TASK)
		widen_facts(facts, facts->first == INT64_MIN ? INT64_MIN : facts->first - ICAL_DAY,
		            facts->last == INT64_MAX ? INT64_MAX : facts->last + ICAL_DAY);
	if (is_open || s->is_incomplete)
		widen_facts(facts, INT64_MIN, INT64_MAX);
}

static void find_ical_facts(struct ical_series *s, struct resource_facts *facts)
{
	*facts = (struct resource_facts){ .kind = s->part_count > 0 ? s->parts[0].kind : RESOURCE_OTHER };
	if (s->recurs || s->part_count > 1)
		facts->flags |= RESOURCE_RECURS;
	for (const struct vcomponent *c = s->calendar->children; c != NULL; c = c->next) {
		if (facts->uid.n == 0 && ical_kind_named(c->name) != 0)
			facts->uid = vobject_value(c, "UID");
		if (vobject_property(c, "ORGANIZER") != NULL)
			facts->flags |= RESOURCE_HAS_ORGANIZER;
		/* An unknown class counts as PRIVATE (RFC 5545 section 3.8.1.3). */
		for (const struct vproperty *p = vobject_property(c, "CLASS"); p != NULL; p = vproperty_next_like(p))
			if (p->value.n > 0 && !bytes_equal_nocase_str(bytes_trim(p->value), "PUBLIC"))
				facts->flags |= RESOURCE_IS_PRIVATE;
	}
	find_ical_bounds(s, facts);
}

bool ical_examine(struct ical_context *x, const struct vcomponent *calendar, bool is_message,
                  struct resource_facts *facts_r, struct dav_refusal *refusal_r)
{
	struct ical_series s;
	bool is_valid;

	ical_series_open(&s, x, calendar);
	s.floating = NULL;
	ical_series_load(&s);
	find_ical_facts(&s, facts_r);
	is_valid = check_ical_envelope(calendar, is_message, refusal_r) &&
	           check_ical_parts(&s, facts_r->uid, is_message, refusal_r) && check_ical_attendees(&s, refusal_r) &&
	           check_ical_density(&s, refusal_r);
	ical_series_close(&s);
	return is_valid;
}
