/* itip_compare.c - pairs the instances of two versions of an event, and compares them. */
#include "itip_event.h"

struct itip_part itip_derive(const struct itip_event *e, int64_t id)
{
	struct itip_part p;

	if (e->master == NULL || e->master->rule == 0 || e->master->start == ITIP_NO_TIME)
		return (struct itip_part){ .id = id };
	p = *e->master;
	p.id = p.start = id;
	if (p.end != ITIP_NO_TIME)
		p.end += id - e->master->start;
	p.is_derived = true;
	p.rule = 0;
	p.rule_end = BYTES_NONE;
	return p;
}

struct itip_part itip_part_at(const struct itip_event *e, int64_t id)
{
	const struct itip_part *p = itip_find(e, id);

	return p != NULL ? *p : itip_derive(e, id);
}

struct itip_pair *itip_pairs(struct itip_context *x, const struct itip_event *old, const struct itip_event *new,
                             size_t *count_r)
{
	struct itip_pair *pairs = arena_array(x->arena, old->count + new->count, sizeof(*pairs)), *pair = pairs;

	for (size_t i = 0, k = 0; i < old->count || k < new->count; pair++) {
		const bool is_old = k == new->count || (i < old->count && old->parts[i].id < new->parts[k].id);
		const struct itip_part *p = is_old ? &old->parts[i] : &new->parts[k];

		*pair = (struct itip_pair){ itip_part_at(old, p->id), itip_part_at(new, p->id) };
		i += itip_find(old, p->id) != NULL;
		k += !is_old;
		pair->old.id_line = pair->new.id_line = p->id_line;
	}
	*count_r = (size_t)(pair - pairs);
	return pairs;
}

bool itip_is_live(const struct itip_part *p)
{
	return p->component != NULL && !p->is_cancelled;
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

bool itip_is_rescheduled(const struct itip_part *old, const struct itip_part *new)
{
	return old->start != new->start || old->end != new->end || old->rule != new->rule ||
	       rule_ends_later(old->rule_end, new->rule_end);
}

static struct bytes zone_of_series(const struct itip_part *p)
{
	return p->rule == 0 ? BYTES_NONE : vproperty_parameter(vobject_property(p->component, "DTSTART"), "TZID");
}

bool itip_has_changed(const struct itip_pair *p)
{
	return p->old.content != p->new.content || itip_is_rescheduled(&p->old, &p->new) ||
	       !bytes_equal(p->old.rule_end, p->new.rule_end) ||
	       !bytes_equal(zone_of_series(&p->old), zone_of_series(&p->new));
}

bool itip_reinstates(const struct itip_event *old, const struct itip_event *new)
{
	for (size_t i = 0; i < old->count; i++) {
		if (!itip_is_live(&old->parts[i]) && itip_part_at(new, old->parts[i].id).is_derived)
			return true;
	}
	return false;
}
