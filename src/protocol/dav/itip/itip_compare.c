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
	p.series = NULL;
	p.rule = 0;
	p.rule_end = BYTES_NONE;
	return p;
}

struct itip_part itip_part_at(const struct itip_event *e, int64_t id)
{
	const struct itip_part *p = itip_find(e, id);

	return p != NULL ? *p : itip_derive(e, id);
}

struct itip_part itip_counterpart(const struct itip_event *e, const struct itip_part *p)
{
	const struct itip_part found = itip_part_at(e, p->id);

	if (found.is_derived && !itip_is_live(p) && itip_lacks_instance(e, p->id))
		return (struct itip_part){ .id = p->id };
	return found;
}

struct itip_pair *itip_pairs(struct itip_context *x, const struct itip_event *old, const struct itip_event *new,
                             size_t *count_r)
{
	struct itip_pair *pairs = arena_array(x->arena, old->count + new->count, sizeof(*pairs)), *pair = pairs;

	for (size_t i = 0, k = 0; i < old->count || k < new->count; pair++) {
		const bool is_old = k == new->count || (i < old->count && old->parts[i].id < new->parts[k].id);
		const struct itip_part *p = is_old ? &old->parts[i] : &new->parts[k];

		*pair = (struct itip_pair){ itip_counterpart(old, p), itip_counterpart(new, p) };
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

bool itip_has_changed(const struct itip_pair *p)
{
	return p->old.content != p->new.content || itip_has_other_times(&p->old, &p->new);
}

bool itip_reinstates(const struct itip_event *old, const struct itip_event *new)
{
	for (size_t i = 0; i < old->count; i++) {
		if (!itip_is_live(&old->parts[i]) && itip_counterpart(new, &old->parts[i]).is_derived)
			return true;
	}
	return false;
}
