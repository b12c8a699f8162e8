/* itip_edit.c - small changes of an event's tree. */
#include "itip_event.h"

#include "map.h"

void itip_set_answer(struct itip_context *x, struct vproperty *line, struct bytes answer)
{
	if (!itip_has_answer(&(struct itip_attendee){ .line = line }, answer))
		vproperty_set_parameter(line, "PARTSTAT", answer, x->arena);
}

void itip_copy_parameter(struct itip_context *x, struct vproperty *to, const struct vproperty *from, const char *name)
{
	const struct bytes value = vproperty_parameter(from, name);

	if (to != NULL && !bytes_equal(value, vproperty_parameter(to, name)))
		vproperty_set_parameter(to, name, value, x->arena);
}

void itip_set_sequence(struct itip_context *x, struct itip_part *p, uint32_t sequence)
{
	if (p->sequence == sequence || sequence > INT32_MAX)
		return;
	vobject_set(p->component, "SEQUENCE", bytes_of(arena_printf(x->arena, "%u", sequence)), x->arena);
	p->sequence = sequence;
}

void itip_add_renamed(struct vcomponent *c, const char *name, const struct vproperty *line, struct arena *a)
{
	struct vproperty *copy = vobject_add(c, name, line->value, a);

	vproperty_set_parameter(copy, "VALUE", vproperty_parameter(line, "VALUE"), a);
	vproperty_set_parameter(copy, "TZID", vproperty_parameter(line, "TZID"), a);
}

void itip_add_zones(struct vcomponent *to, const struct vcomponent *from, struct arena *a)
{
	struct map known = { 0 };

	for (struct vcomponent *z = vobject_child(to, "VTIMEZONE"); z != NULL; z = vcomponent_next_like(z))
		map_put(&known, vobject_value(z, "TZID"), z);
	for (struct vcomponent *z = vobject_child(from, "VTIMEZONE"); z != NULL; z = vcomponent_next_like(z)) {
		if (map_put(&known, vobject_value(z, "TZID"), z) == NULL)
			vobject_add_child(to, vcomponent_copy(z, a));
	}
	map_fini(&known);
}

void itip_replace_alarms(struct vcomponent *to, const struct vcomponent *from,
                         bool (*with_line)(const struct vproperty *line), struct arena *a)
{
	for (struct vcomponent *alarm = vobject_child(to, "VALARM"); alarm; alarm = vcomponent_next_like(alarm))
		vobject_remove_child(to, alarm);
	for (struct vproperty *line = to->properties; line != NULL; line = line->next) {
		if (with_line(line))
			vobject_remove_property(to, line);
	}
	for (const struct vproperty *line = from->properties; line != NULL; line = line->next) {
		if (with_line(line))
			vobject_add_property(to, vproperty_copy(line, a));
	}
	for (const struct vcomponent *alarm = vobject_child(from, "VALARM"); alarm; alarm = vcomponent_next_like(alarm))
		vobject_add_child(to, vcomponent_copy(alarm, a));
}

size_t itip_size(const struct vcomponent *c)
{
	struct buffer text = { 0 };
	size_t size;

	vobject_write(&text, c);
	size = text.n;
	buffer_fini(&text);
	return size;
}

struct itip_part itip_add_override(struct itip_context *x, const struct itip_event *e, int64_t id)
{
	struct vcomponent *c = NULL;
	struct itip_part p;

	if (e->master != NULL && x->derived_bytes <= DAV_MAX_RESOURCE_BYTES)
		c = ical_override(x->ical, e->calendar, e->master->component, id, x->arena);
	if (c == NULL || !itip_read_part(x, e, c, &p))
		return (struct itip_part){ .id = id };
	x->derived_bytes += itip_size(c);
	vobject_add_child(e->calendar, c);
	return p;
}

void itip_mark_cancelled(struct itip_context *x, struct vcomponent *c)
{
	if (c != NULL)
		vobject_set(c, "STATUS", BYTES_LIT("CANCELLED"), x->arena);
}

/* Dates and floating times are shorter than times in UTC, and have been read as such. */
struct bytes itip_series_time(struct itip_context *x, const struct itip_event *e, int64_t time)
{
	const struct vproperty *start = vobject_property(e->master->component, "DTSTART");
	const struct bytes utc = ical_utc(time, x->arena);

	if (start == NULL || (start->value.n > 8 && vproperty_parameter(start, "TZID").n > 0))
		return utc;
	return bytes_sub(utc, 0, start->value.n);
}

void itip_exclude(struct itip_context *x, const struct itip_event *e, int64_t id, const struct vproperty *id_line)
{
	struct itip_part *p = itip_find(e, id);
	struct vproperty *line;
	struct bytes time;

	if (e->master == NULL || (p != NULL && p->component == NULL)) {
		itip_mark_cancelled(x, p == NULL ? NULL : p->component);
		return;
	}
	if (p != NULL) {
		vobject_remove_child(e->calendar, p->component);
		p->component = NULL;
	}
	time = itip_series_time(x, e, id);
	/* Outlook names a day by its midnight, which other clients do not match with a date. */
	if (id_line != NULL && (id_line->value.n == 8) == (time.n == 8)) {
		itip_add_renamed(e->master->component, "EXDATE", id_line, x->arena);
		return;
	}
	line = vobject_add(e->master->component, "EXDATE", time, x->arena);
	if (time.n == 8)
		vproperty_set_parameter(line, "VALUE", BYTES_LIT("DATE"), x->arena);
}
