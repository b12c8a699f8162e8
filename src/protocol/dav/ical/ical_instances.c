/* ical_instances.c - the instances of an object within a range (RFC 4791 section 9.9). */
#include "ical_series.h"

#include "dav_limits.h"

struct instance_walk {
	struct ical_series *s;
	const struct ical_part *part;
	struct ical_range range;
	ical_occurrence_fn *fn;
	void *arg;
	size_t rule; /* the one that is being expanded */
	bool has_stopped;
};

static struct ical_occurrence occurrence_from(const struct ical_part *part, const struct ical_moment *start, int64_t id)
{
	int64_t utc = ical_moment_utc(start);
	int64_t end = part->length.nominal == 0 ? utc + part->length.exact : ical_moment_plus(start, part->length);

	return (struct ical_occurrence){ { part->component, utc, ical_max(utc, end), id }, .part = part };
}

/* A task without a start or a due time lasts from its creation to its completion. */
static struct ical_occurrence undated_occurrence(struct ical_series *s, const struct ical_part *part)
{
	struct ical_instance i = { part->component, INT64_MIN, INT64_MAX, part->recurrence_id };
	int64_t created, completed;
	bool has_created = ical_utc_of(s, vobject_property(part->component, "CREATED"), &created);

	if (ical_utc_of(s, vobject_property(part->component, "COMPLETED"), &completed)) {
		i.start = has_created ? ical_min(created, completed) : completed;
		i.end = has_created ? ical_max(created, completed) : completed;
	} else if (has_created) {
		i.start = created;
	}
	return (struct ical_occurrence){ i, .part = part };
}

struct ical_occurrence ical_own_occurrence(struct ical_series *s, const struct ical_part *part)
{
	if (part->anchor == ICAL_UNDATED)
		return undated_occurrence(s, part);
	return occurrence_from(part, &part->start,
	                       part->is_override ? part->recurrence_id : ical_moment_utc(&part->start));
}

/* How far PART moves the instances that it owns, from the master's local time to its own. */
static int64_t local_shift_of(const struct ical_series *s, const struct ical_part *part)
{
	return part == s->master ? 0
	                         : part->start.local - ical_zone_to_local(s->master->start.zone, part->recurrence_id);
}

struct ical_occurrence ical_occurrence_at(const struct ical_series *s, const struct ical_part *part,
                                          const struct ical_date *d)
{
	struct ical_moment start = part->start;
	struct ical_occurrence o;

	start.local = d->local + local_shift_of(s, part);
	o = occurrence_from(part, &start, d->utc);
	if (part == s->master) {
		/* An RDATE in UTC can name the second of two equal local times. */
		o.is_period = d->end != INT64_MIN;
		o.instance.end = o.is_period ? d->end : o.instance.end + d->utc - o.instance.start;
		o.instance.start = d->utc;
	}
	return o;
}

struct ical_range ical_reach(const struct ical_occurrence *o)
{
	const struct ical_part *part = o->part;
	int64_t start = o->instance.start, end = o->instance.end;

	if (part->anchor == ICAL_UNDATED && part->kind != RESOURCE_TASK)
		return (struct ical_range){ INT64_MAX, INT64_MIN };
	if (part->anchor == ICAL_UNDATED)
		return end == INT64_MAX ? (struct ical_range){ start, end } : (struct ical_range){ start - 1, end + 1 };
	if (part->anchor == ICAL_FROM_DUE)
		return (struct ical_range){ start - 1, start };
	if (part->kind == RESOURCE_OTHER)
		return (struct ical_range){ start, end + 1 };
	if (part->kind != RESOURCE_TASK || part->ending == ICAL_NO_END)
		return (struct ical_range){ start, ical_max(end, start + 1) };
	return (struct ical_range){ ical_min(start, end - 1),
		                    part->ending == ICAL_BY_DURATION ? end + 1 : ical_max(end, start + 1) };
}

static bool has_series_date(const struct ical_dates *dates, int64_t utc)
{
	size_t i = ical_dates_from(dates, utc);

	return i < dates->count && dates->at[i].utc == utc;
}

static bool note_rule_match(void *arg, int64_t local)
{
	*(bool *)arg = true;
	return false;
}

/* Whether one of the rules from FIRST to before END produces LOCAL. */
static bool is_in_series_rules(struct ical_series *s, size_t first, size_t end, int64_t local)
{
	bool is_found = false;

	for (size_t i = first; i < end && !is_found; i++)
		s->is_incomplete |= !ical_rule_expand(s->rules[i], local, local, &s->steps, note_rule_match, &is_found);
	return is_found;
}

static bool is_excluded_date(struct ical_series *s, const struct ical_date *d)
{
	return has_series_date(&s->excluded, d->utc) ||
	       is_in_series_rules(s, s->adding_rule_count, s->rule_count, d->local);
}

static bool visit_occurrence(struct instance_walk *w, const struct ical_occurrence *o)
{
	w->has_stopped = ical_overlap(ical_reach(o), w->range) && !w->fn(w->arg, o);
	return !w->has_stopped;
}

static bool visit_series_date(struct instance_walk *w, const struct ical_date *d)
{
	struct ical_occurrence o;

	if (!ical_spend(w->s, ICAL_TIME_STEPS)) {
		w->has_stopped = true;
		return false;
	}
	if (d->utc < w->part->owns_from || d->utc >= w->part->owns_until ||
	    has_series_date(&w->s->overridden, d->utc) || is_excluded_date(w->s, d))
		return true;
	o = ical_occurrence_at(w->s, w->part, d);
	return visit_occurrence(w, &o);
}

static bool visit_rule_time(void *arg, int64_t local)
{
	struct instance_walk *w = arg;
	struct ical_series *s = w->s;
	const struct ical_zone *zone = s->master->start.zone;
	struct ical_date d = { ical_zone_to_utc(zone, local), local, INT64_MIN };

	/* In an hourly rule, a time that daylight saving skips would repeat the next one. */
	if (s->rules[w->rule]->frequency < ICAL_DAILY && ical_zone_to_local(zone, d.utc) != local)
		return true;
	return has_series_date(&s->added, d.utc) || is_in_series_rules(s, 0, w->rule, local) ||
	       visit_series_date(w, &d);
}

static void walk_series_rules(struct instance_walk *w)
{
	struct ical_series *s = w->s;
	const struct ical_part *part = w->part;
	const struct ical_zone *zone = part->start.zone;
	int64_t shift = local_shift_of(s, part), spread = ical_zone_max_offset(zone) - ical_zone_min_offset(zone);
	int64_t from = ical_finite(w->range.start) + ical_zone_min_offset(zone) - shift - part->length.nominal -
	               part->length.exact - (part->length.nominal > 0 ? spread : 0);
	int64_t to = ical_finite(w->range.end) + ical_zone_max_offset(zone) - shift;

	from = ical_max(from, ical_finite(part->owns_from) - ICAL_DAY);
	to = ical_min(to, ical_finite(part->owns_until) + ICAL_DAY);
	for (w->rule = 0; w->rule < s->adding_rule_count && !w->has_stopped; w->rule++) {
		if (!ical_rule_expand(s->rules[w->rule], from, to, &s->steps, visit_rule_time, w))
			s->is_incomplete = true;
	}
}

bool ical_part_each(struct ical_series *s, const struct ical_part *part, struct ical_range range,
                    ical_occurrence_fn *fn, void *arg)
{
	struct instance_walk w = { .s = s, .part = part, .range = range, .fn = fn, .arg = arg };
	bool owns_instances = part->owns_from < part->owns_until;

	if (part->is_superseded)
		return true;
	if (part != s->master || !owns_instances) {
		struct ical_occurrence o = ical_own_occurrence(s, part);

		visit_occurrence(&w, &o);
	}
	if (!owns_instances)
		return !w.has_stopped;
	for (size_t i = ical_dates_from(&s->added, part->owns_from);
	     i < s->added.count && s->added.at[i].utc < part->owns_until && !w.has_stopped; i++)
		visit_series_date(&w, &s->added.at[i]);
	walk_series_rules(&w);
	return !w.has_stopped;
}

struct instance_relay {
	struct ical_series *s;
	ical_instance_fn *fn;
	void *arg;
	size_t count;
	bool is_satisfied;
};

static bool relay_instance(void *arg, const struct ical_occurrence *o)
{
	struct instance_relay *r = arg;

	if (++r->count > DAV_MAX_INSTANCES) {
		r->s->is_incomplete = true;
		return false;
	}
	r->is_satisfied = !r->fn(r->arg, &o->instance);
	return !r->is_satisfied;
}

bool ical_each_instance(struct ical_context *x, const struct vcomponent *calendar, struct ical_range range,
                        ical_instance_fn *fn, void *arg)
{
	struct ical_series s;
	struct instance_relay relay = { .s = &s, .fn = fn, .arg = arg };

	ical_series_open(&s, x, calendar);
	ical_series_load(&s);
	for (size_t i = 0; i < s.part_count && ical_part_each(&s, &s.parts[i], range, relay_instance, &relay);)
		i++;
	return ical_series_close(&s) || relay.is_satisfied;
}

/* Give P the time UTC, in the form and the zone of LIKE, whose property is MODEL. */
static void set_property_time(struct vproperty *p, int64_t utc, const struct ical_moment *like,
                              const struct vproperty *model, bool in_utc, struct arena *a)
{
	enum ical_form form = in_utc && !like->floats ? ICAL_UTC : like->form;
	struct bytes zone = form == ICAL_LOCAL && !in_utc ? vproperty_parameter(model, "TZID") : BYTES_NONE;

	vproperty_set_value(p, ical_time_text(form == ICAL_UTC ? utc : ical_zone_to_local(like->zone, utc), form, a));
	vproperty_set_parameter(p, "VALUE", form == ICAL_DATE ? BYTES_LIT("DATE") : BYTES_NONE, a);
	vproperty_set_parameter(p, "TZID", zone, a);
}

static void set_occurrence_times(struct ical_series *s, struct vcomponent *c, const struct ical_occurrence *o,
                                 bool in_utc, struct arena *a)
{
	const struct ical_part *part = o->part;
	const char *end_name = part->kind == RESOURCE_TASK ? "DUE" : "DTEND";
	const struct vproperty *model = vobject_property(part->component, ical_anchor_name(part));
	const struct vproperty *end_model = vobject_property(part->component, end_name);
	struct ical_moment end;
	/* In UTC, a day is always 24 hours. */
	bool is_stretched = in_utc && !part->start.floats &&
	                    o->instance.end - o->instance.start != part->length.nominal + part->length.exact;

	if (model == NULL)
		model = vobject_property(part->component, "RECURRENCE-ID");
	set_property_time(vobject_set(c, ical_anchor_name(part), BYTES_NONE, a), o->instance.start, &part->start, model,
	                  in_utc, a);
	if (part->anchor == ICAL_FROM_DUE || (part->ending != ICAL_BY_END && !o->is_period && !is_stretched))
		return;
	if (!ical_moment_of(s, end_model, &end) || end.floats || part->start.floats) {
		end = part->start;
		end_model = model;
	}
	vobject_remove(c, "DURATION");
	set_property_time(vobject_set(c, end_name, BYTES_NONE, a), o->instance.end, &end, end_model, in_utc, a);
}

struct vcomponent *ical_occurrence_component(struct ical_series *s, const struct ical_occurrence *o, bool in_utc,
                                             struct arena *a)
{
	static const char *const rule_properties[] = { "RRULE", "RDATE", "EXRULE", "EXDATE" };
	const struct vproperty *model = s->master_start != NULL ? s->master_start
	                                                        : vobject_property(o->part->component, "RECURRENCE-ID");
	struct vcomponent *c = vcomponent_copy(o->part->component, a);
	struct ical_moment like;

	for (size_t i = 0; i < sizeof(rule_properties) / sizeof(rule_properties[0]); i++)
		vobject_remove(c, rule_properties[i]);
	if (o->part->anchor != ICAL_UNDATED)
		set_occurrence_times(s, c, o, in_utc, a);
	if (s->recurs && ical_moment_of(s, model, &like)) {
		struct vproperty *id = vobject_set(c, "RECURRENCE-ID", BYTES_NONE, a);

		set_property_time(id, o->instance.recurrence_id, &like, model, in_utc, a);
		vproperty_set_parameter(id, "RANGE", BYTES_NONE, a);
	}
	return c;
}

static bool find_series_date(struct ical_series *s, int64_t utc, struct ical_date *d_r)
{
	const struct ical_zone *zone = s->master->start.zone;

	if (has_series_date(&s->added, utc)) {
		*d_r = s->added.at[ical_dates_from(&s->added, utc)];
		return true;
	}
	/* The offset of the day before finds a local time that daylight saving skips. */
	for (int64_t back = 0; back <= ICAL_DAY; back += ICAL_DAY) {
		*d_r = (struct ical_date){ utc, ical_zone_to_local(zone, utc - back) + back, INT64_MIN };
		if (ical_zone_to_utc(zone, d_r->local) == utc &&
		    is_in_series_rules(s, 0, s->adding_rule_count, d_r->local))
			return true;
	}
	return false;
}

struct vcomponent *ical_override(struct ical_context *x, const struct vcomponent *calendar,
                                 const struct vcomponent *master, int64_t recurrence_id, struct arena *a)
{
	struct vcomponent *c = NULL;
	struct ical_series s;
	struct ical_date d;

	if (master == NULL || recurrence_id != ical_finite(recurrence_id))
		return NULL;
	ical_series_open(&s, x, calendar);
	ical_series_load_master(&s, master);
	s.recurs = true;
	if (s.added.count > 0 && find_series_date(&s, recurrence_id, &d) && !is_excluded_date(&s, &d)) {
		for (const struct ical_part *part = s.parts; c == NULL && part < s.parts + s.part_count; part++) {
			if (d.utc >= part->owns_from && d.utc < part->owns_until) {
				struct ical_occurrence o = ical_occurrence_at(&s, part, &d);

				c = ical_occurrence_component(&s, &o, false, a);
			}
		}
	}
	ical_series_close(&s);
	return c;
}
