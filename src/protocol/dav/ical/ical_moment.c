/* ical_moment.c - the times of properties, with their zones, and the budget for that work. */
#include "ical_series.h"

struct ical_known_zone {
	struct bytes id;
	const struct ical_zone *zone; /* NULL: it is unknown */
	struct ical_known_zone *next;
};

struct ical_context *ical_context_new(struct bytes floating_zone, struct arena *a)
{
	struct ical_context *x = arena_zalloc(a, sizeof(*x));
	struct arena scratch = { 0 };
	const struct vcomponent *zone = vobject_child(vobject_next(&floating_zone, &scratch, NULL), "VTIMEZONE");

	x->steps = ICAL_REQUEST_STEPS;
	if (zone != NULL)
		x->floating = ical_zone_of(zone, vobject_value(zone, "TZID"), &x->steps, a);
	arena_fini(&scratch);
	return x;
}

bool ical_is_exhausted(const struct ical_context *x)
{
	return x->steps <= 0;
}

/* An ordinary object can still be read after others have used up the budget of the request. */
#define ICAL_MIN_OBJECT_STEPS 2000

void ical_series_open(struct ical_series *s, struct ical_context *x, const struct vcomponent *calendar)
{
	*s = (struct ical_series){ .x = x, .calendar = calendar, .floating = x->floating };
	s->steps = s->granted_steps = ical_max(ICAL_MIN_OBJECT_STEPS, ical_min(x->steps, ICAL_OBJECT_STEPS));
}

bool ical_series_close(struct ical_series *s)
{
	s->x->steps -= s->granted_steps - s->steps;
	arena_fini(&s->arena);
	return !s->is_incomplete;
}

bool ical_spend(struct ical_series *s, int64_t steps)
{
	s->steps -= steps;
	s->is_incomplete |= s->steps <= 0;
	return s->steps > 0;
}

/* Spend a step on every eighth item of a search. */
static bool pass_search_item(struct ical_series *s, size_t *count)
{
	return ++*count % 8 != 0 || ical_spend(s, 1);
}

static const struct vcomponent *find_vtimezone(struct ical_series *s, struct bytes id)
{
	size_t count = 0;

	for (const struct vcomponent *c = s->calendar->children; c != NULL && pass_search_item(s, &count);
	     c = c->next) {
		const struct vproperty *p = vcomponent_is(c, "VTIMEZONE") ? c->properties : NULL;
		struct bytes own;

		while (p != NULL && !bytes_equal_nocase(p->name, BYTES_LIT("TZID")) && pass_search_item(s, &count))
			p = p->next;
		if (p == NULL)
			continue;
		if (!ical_spend(s, 1 + (int64_t)p->value.n / 4))
			break;
		own = bytes_trim(p->value);
		if (bytes_equal_nocase(own, id) || bytes_equal_nocase(vobject_unescape(own, &s->arena), id))
			return c;
	}
	return NULL;
}

/* After the budget of the request is used up, only zones in the cache are available. */
static const struct ical_zone *load_series_zone(struct ical_series *s, struct bytes id)
{
	const struct vcomponent *vtimezone = find_vtimezone(s, id);
	int64_t granted = s->x->steps > 0 ? s->steps : 0, steps = granted;
	const struct ical_zone *zone = ical_zone_of(vtimezone, id, &steps, &s->arena);

	ical_spend(s, granted - steps);
	s->is_incomplete |= zone == NULL && granted <= 0;
	return zone;
}

static const struct ical_zone *series_zone(struct ical_series *s, struct bytes id)
{
	struct ical_known_zone *known = s->zones;

	while (known != NULL && !bytes_equal(known->id, id))
		known = known->next;
	if (known != NULL)
		return known->zone;
	if (++s->zone_count > ICAL_MAX_ZONES) {
		s->is_incomplete = true;
		return NULL;
	}
	known = arena_alloc(&s->arena, sizeof(*known));
	*known = (struct ical_known_zone){ id, load_series_zone(s, id), s->zones };
	s->zones = known;
	return known->zone;
}

bool ical_read_moment(struct ical_series *s, const struct vproperty *p, struct bytes text, struct ical_moment *m_r)
{
	struct bytes id = BYTES_NONE;
	int64_t parameters = 0;

	*m_r = (struct ical_moment){ 0 };
	if (!ical_read_time(text, &m_r->local, &m_r->form))
		return false;
	for (const struct vparameter *q = p->parameters; q != NULL && id.n == 0; q = q->next, parameters++)
		if (bytes_equal_nocase(q->name, BYTES_LIT("TZID")))
			id = bytes_trim(q->value);
	ical_spend(s, ICAL_TIME_STEPS + parameters + (int64_t)(text.n + id.n) / 32);
	if (m_r->form == ICAL_LOCAL && id.n > 0)
		m_r->zone = series_zone(s, id);
	m_r->floats = m_r->form != ICAL_UTC && m_r->zone == NULL;
	if (m_r->floats)
		m_r->zone = s->floating;
	return true;
}

bool ical_moment_of(struct ical_series *s, const struct vproperty *p, struct ical_moment *m_r)
{
	return p != NULL && ical_read_moment(s, p, p->value, m_r);
}

bool ical_utc_of(struct ical_series *s, const struct vproperty *p, int64_t *time_r)
{
	struct ical_moment m;

	if (!ical_moment_of(s, p, &m))
		return false;
	*time_r = ical_moment_utc(&m);
	return true;
}

int64_t ical_moment_plus(const struct ical_moment *m, struct ical_length length)
{
	return ical_zone_to_utc(m->zone, m->local + length.nominal) + length.exact;
}

bool ical_read_period(struct ical_series *s, const struct vproperty *p, struct bytes text, struct ical_moment *start_r,
                      int64_t *end_r)
{
	size_t slash = bytes_find(text, '/');
	struct ical_length length;
	struct ical_moment end;

	*end_r = INT64_MIN;
	if (!ical_read_moment(s, p, bytes_sub(text, 0, slash), start_r))
		return false;
	if (slash == text.n)
		return true;
	if (ical_read_duration(bytes_from(text, slash + 1), &length))
		*end_r = ical_moment_plus(start_r, length);
	else if (ical_read_moment(s, p, bytes_from(text, slash + 1), &end))
		*end_r = end.floats || start_r->floats ? ical_zone_to_utc(start_r->zone, end.local)
		                                       : ical_moment_utc(&end);
	return *end_r != INT64_MIN;
}

bool ical_time_of(struct ical_context *x, const struct vcomponent *calendar, const struct vproperty *p, int64_t *time_r)
{
	struct ical_series s;
	bool is_valid;

	ical_series_open(&s, x, calendar);
	is_valid = ical_utc_of(&s, p, time_r);
	return ical_series_close(&s) && is_valid;
}
