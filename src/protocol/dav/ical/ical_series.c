/* ical_series.c - reads the times, dates and rules of the components of an object. */
#include "ical_series.h"

#include <stdlib.h>

#include "arena_grow.h"

enum resource_kind ical_kind_named(struct bytes name)
{
	static const struct {
		const char *name;
		enum resource_kind kind;
	} kinds[] = {
		{ "VEVENT", RESOURCE_EVENT },    { "VTODO", RESOURCE_TASK },          { "VJOURNAL", RESOURCE_JOURNAL },
		{ "VFREEBUSY", RESOURCE_OTHER }, { "VAVAILABILITY", RESOURCE_OTHER }, { "VPOLL", RESOURCE_OTHER },
	};

	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
		if (bytes_equal_nocase_str(name, kinds[i].name))
			return kinds[i].kind;
	return 0;
}

/* False: C has no such property, or it is empty or malformed. */
static bool read_part_moment(struct ical_series *s, const struct vcomponent *c, const char *name,
                             struct ical_moment *m_r)
{
	const struct vproperty *p = vobject_property(c, name);

	if (ical_moment_of(s, p, m_r))
		return true;
	if (p != NULL && p->value.n > 0)
		s->malformed = name;
	return false;
}

static void read_part_length(struct ical_series *s, struct ical_part *part)
{
	struct bytes duration = vobject_value(part->component, "DURATION");
	struct ical_moment end;

	if (read_part_moment(s, part->component, part->kind == RESOURCE_TASK ? "DUE" : "DTEND", &end)) {
		part->ending = ICAL_BY_END;
		if (end.floats || part->start.floats)
			part->length.nominal = end.local - part->start.local;
		else
			part->length.exact = ical_moment_utc(&end) - ical_moment_utc(&part->start);
	} else if (ical_read_duration(duration, &part->length)) {
		part->ending = ICAL_BY_DURATION;
	} else if (duration.n > 0) {
		s->malformed = "DURATION";
	}
	if (part->length.nominal < 0 || part->length.exact < 0)
		part->length = (struct ical_length){ 0 };
}

static void read_part_start(struct ical_series *s, struct ical_part *part)
{
	if (read_part_moment(s, part->component, "DTSTART", &part->start)) {
		part->anchor = ICAL_FROM_START;
		if (part->kind != RESOURCE_JOURNAL)
			read_part_length(s, part);
		/* Some clients end an event of one day on that day. */
		if (part->start.form == ICAL_DATE && part->kind != RESOURCE_TASK &&
		    part->length.nominal + part->length.exact == 0)
			part->length.nominal = ICAL_DAY;
	} else if (part->kind == RESOURCE_TASK && read_part_moment(s, part->component, "DUE", &part->start)) {
		part->anchor = ICAL_FROM_DUE;
	}
}

/* The instance of the master that M names. Clients mix dates, floating times and zones here. */
static struct ical_date as_master_date(const struct ical_series *s, const struct ical_moment *m)
{
	const struct ical_moment *start = s->master != NULL && s->master->anchor != ICAL_UNDATED ? &s->master->start
	                                                                                         : m;
	int64_t local = m->local;

	if (start->form == ICAL_DATE) /* In UTC, it is the midnight of some zone. */
		local = ical_floor(local + (m->form == ICAL_UTC ? ICAL_DAY / 2 - 1 : 0), ICAL_DAY) * ICAL_DAY;
	else if (m->form == ICAL_DATE)
		local += ical_modulo(start->local, ICAL_DAY);
	else if (!m->floats && !start->floats && m->zone != start->zone)
		return (struct ical_date){ ical_moment_utc(m), ical_zone_to_local(start->zone, ical_moment_utc(m)),
			                   INT64_MIN };
	return (struct ical_date){ ical_zone_to_utc(start->zone, local), local, INT64_MIN };
}

bool ical_instance_id(struct ical_context *x, const struct vcomponent *calendar, const struct vproperty *p,
                      const struct vcomponent *master, int64_t *id_r)
{
	struct ical_part first = { .anchor = ICAL_FROM_START };
	struct ical_series own, series;
	struct ical_moment m;
	bool is_valid;

	ical_series_open(&own, x, calendar);
	ical_series_open(&series, x, master != NULL ? master->parent : calendar);
	if (ical_moment_of(&series, vobject_property(master, "DTSTART"), &first.start))
		series.master = &first;
	is_valid = ical_moment_of(&own, p, &m);
	if (is_valid)
		*id_r = as_master_date(&series, &m).utc;
	is_valid &= ical_series_close(&series);
	return ical_series_close(&own) && is_valid;
}

static void add_series_date(struct ical_series *s, struct ical_dates *dates, struct ical_date d)
{
	dates->at = arena_grow(&s->arena, dates->at, dates->count, &dates->cap, sizeof(d));
	dates->at[dates->count++] = d;
}

/* Of equal dates, the longest period comes first. */
static int compare_series_dates(const void *a, const void *b)
{
	const struct ical_date *d = a, *e = b;

	return d->utc != e->utc ? (d->utc > e->utc ? 1 : -1) : (d->end < e->end) - (d->end > e->end);
}

static void sort_series_dates(struct ical_dates *dates)
{
	size_t kept = 1;

	if (dates->count < 2)
		return;
	qsort(dates->at, dates->count, sizeof(dates->at[0]), compare_series_dates);
	for (size_t i = 1; i < dates->count; i++)
		if (dates->at[i].utc != dates->at[kept - 1].utc)
			dates->at[kept++] = dates->at[i];
	dates->count = kept;
}

size_t ical_dates_from(const struct ical_dates *dates, int64_t utc)
{
	size_t low = 0, high = dates->count;

	while (low < high) {
		if (dates->at[(low + high) / 2].utc < utc)
			low = (low + high) / 2 + 1;
		else
			high = (low + high) / 2;
	}
	return low;
}

static void read_series_dates(struct ical_series *s, const char *name, struct ical_dates *dates)
{
	for (const struct vproperty *p = vobject_property(s->master->component, name); p != NULL;
	     p = vproperty_next_like(p)) {
		s->recurs = true;
		for (struct bytes rest = p->value, item; vobject_split(&rest, ',', &item) && ical_spend(s, 1);) {
			struct ical_moment m;
			struct ical_date d;
			int64_t end;

			if (!ical_read_period(s, p, item, &m, &end))
				continue;
			d = as_master_date(s, &m);
			if (end != INT64_MIN)
				d.end = d.utc + ical_max(end - ical_moment_utc(&m), 0);
			add_series_date(s, dates, d);
		}
	}
	sort_series_dates(dates);
}

static void read_series_rules(struct ical_series *s, const char *name)
{
	const struct ical_moment *start = &s->master->start;

	for (const struct vproperty *p = vobject_property(s->master->component, name); p != NULL;
	     p = vproperty_next_like(p)) {
		struct ical_rule *rule;

		if (p->value.n == 0)
			continue;
		s->recurs = true;
		rule = arena_alloc(&s->arena, sizeof(*rule));
		if (s->rule_count == ICAL_MAX_RULES ||
		    !ical_rule_read(p->value, start->local, start->form == ICAL_DATE, rule)) {
			s->malformed = name;
			s->is_incomplete = true;
			return;
		}
		if (rule->until_form == ICAL_UTC && !start->floats)
			rule->until = ical_zone_to_local(start->zone, rule->until);
		s->rules[s->rule_count++] = rule;
	}
}

static void read_series_recurrence(struct ical_series *s)
{
	if (s->master == NULL || s->master->anchor == ICAL_UNDATED)
		return;
	s->master_start = vobject_property(s->master->component, ical_anchor_name(s->master));
	add_series_date(s, &s->added, as_master_date(s, &s->master->start));
	read_series_dates(s, "RDATE", &s->added);
	read_series_dates(s, "EXDATE", &s->excluded);
	read_series_rules(s, "RRULE");
	s->adding_rule_count = s->rule_count;
	read_series_rules(s, "EXRULE");
}

static bool changes_future(const struct vcomponent *c)
{
	return bytes_equal_nocase_str(vproperty_parameter(vobject_property(c, "RECURRENCE-ID"), "RANGE"),
	                              "THISANDFUTURE");
}

static void read_part_override(struct ical_series *s, struct ical_part *part)
{
	struct ical_moment id;

	part->is_override = read_part_moment(s, part->component, "RECURRENCE-ID", &id);
	if (!part->is_override)
		return;
	s->recurs = true;
	add_series_date(s, &s->overridden, as_master_date(s, &id));
	part->recurrence_id = s->overridden.at[s->overridden.count - 1].utc;
	part->changes_future = changes_future(part->component);
	if (part->anchor == ICAL_UNDATED && part->kind != RESOURCE_TASK) {
		/* A reply or a cancellation need not repeat the times. */
		part->anchor = ICAL_FROM_START;
		part->start = id;
		part->length = s->master != NULL ? s->master->length
		                                 : (struct ical_length){ id.form == ICAL_DATE ? ICAL_DAY : 0, 0 };
	}
}

/* Of several overrides of one instance, the latest version counts, or else the first. */
static void supersede_repeated_overrides(struct ical_series *s)
{
	const size_t count = s->overridden.count;
	struct override_choice {
		struct ical_part *part;
		struct vversion version;
	} * choices;

	sort_series_dates(&s->overridden);
	if (s->overridden.count == count)
		return;
	choices = arena_array(&s->arena, count, sizeof(*choices));
	for (struct ical_part *part = s->parts; part < s->parts + s->part_count; part++) {
		struct override_choice *best = &choices[ical_dates_from(&s->overridden, part->recurrence_id)];
		const struct vversion version = vversion_of(part->component);
		struct ical_part *loser = part;

		if (!part->is_override)
			continue;
		if (best->part == NULL || vversion_compare(version, best->version) > 0) {
			loser = best->part;
			*best = (struct override_choice){ part, version };
		}
		if (loser != NULL) {
			loser->is_superseded = true;
			loser->changes_future = false;
		}
	}
}

/* The master owns its instances up to the first override that changes the future, and so on. */
static void divide_series(struct ical_series *s)
{
	struct ical_dates cuts = { 0 };

	for (size_t i = 0; i < s->part_count; i++)
		if (s->parts[i].changes_future)
			add_series_date(s, &cuts, (struct ical_date){ .utc = s->parts[i].recurrence_id });
	sort_series_dates(&cuts);
	for (struct ical_part *part = s->parts; part < s->parts + s->part_count && s->added.count > 0; part++) {
		size_t next;

		if (part != s->master && (!part->changes_future || part->anchor == ICAL_UNDATED))
			continue;
		part->owns_from = part == s->master ? INT64_MIN : part->recurrence_id;
		next = ical_dates_from(&cuts, part->owns_from + 1);
		part->owns_until = next < cuts.count ? cuts.at[next].utc : INT64_MAX;
	}
}

static void load_series_parts(struct ical_series *s, const struct vcomponent *only_master)
{
	size_t cap = 1;

	for (const struct vcomponent *c = s->calendar->children; c != NULL && cap <= ICAL_MAX_COMPONENTS; c = c->next)
		cap++;
	s->parts = arena_alloc(&s->arena, cap * sizeof(s->parts[0]));
	if (only_master != NULL)
		s->parts[s->part_count++] = (struct ical_part){ only_master,
			                                        .kind = ical_kind_named(only_master->name) };
	for (const struct vcomponent *c = s->calendar->children; c != NULL; c = c->next) {
		enum resource_kind kind = ical_kind_named(c->name);

		ical_spend(s, 4);
		if (kind == 0 || (only_master != NULL && !changes_future(c)))
			continue;
		if (s->part_count == cap) {
			s->is_incomplete = true;
			break;
		}
		s->parts[s->part_count++] = (struct ical_part){ c, .kind = kind };
	}
	for (struct ical_part *part = s->parts; part < s->parts + s->part_count; part++) {
		read_part_start(s, part);
		if (s->master == NULL && vobject_value(part->component, "RECURRENCE-ID").n == 0)
			s->master = part;
	}
	read_series_recurrence(s);
	for (size_t i = 0; i < s->part_count; i++)
		read_part_override(s, &s->parts[i]);
	supersede_repeated_overrides(s);
	divide_series(s);
}

void ical_series_load(struct ical_series *s)
{
	load_series_parts(s, NULL);
}

void ical_series_load_master(struct ical_series *s, const struct vcomponent *master)
{
	load_series_parts(s, master);
}
