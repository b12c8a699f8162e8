/* itip_message.c - composes iTIP messages from the parts of an event. */
#include "itip_event.h"

#include "arena_grow.h"
#include "ical_zone_set.h"
#include "mime_syntax.h"
#include "words.h"

#define ITIP_OUTLINE "UID SUMMARY LOCATION CLASS PERCENT-COMPLETE COMPLETED"
#define ITIP_OUTLINE_TIMES "DTSTART DTEND DUE DURATION RRULE RDATE"

static void strip_scheduling_parameters(struct vproperty *line, struct arena *a)
{
	vproperty_set_parameter(line, "SCHEDULE-AGENT", BYTES_NONE, a);
	vproperty_set_parameter(line, "SCHEDULE-STATUS", BYTES_NONE, a);
	vproperty_set_parameter(line, "SCHEDULE-FORCE-SEND", BYTES_NONE, a);
}

void itip_strip(struct vcomponent *c, struct arena *a)
{
	for (struct vcomponent *alarm = vobject_child(c, "VALARM"); alarm != NULL; alarm = vcomponent_next_like(alarm))
		vobject_remove_child(c, alarm);
	for (struct vproperty *line = c->properties; line != NULL; line = line->next) {
		if (itip_is_personal(line->name))
			vobject_remove_property(c, line);
		else
			strip_scheduling_parameters(line, a);
	}
}

void itip_draft_begin(struct itip_draft *m, const char *method, const char *purpose, int64_t stamp,
                      const struct itip_event *first, const struct itip_event *second)
{
	struct arena *a = &m->arena;

	*m = (struct itip_draft){ .stamp = stamp };
	m->calendar = vcomponent_new("VCALENDAR", a);
	vobject_add(m->calendar, "VERSION", BYTES_LIT("2.0"), a);
	vobject_add(m->calendar, "PRODID", BYTES_LIT(ICAL_PRODUCT), a);
	vobject_add(m->calendar, "METHOD", bytes_of(method), a);
	vobject_add(m->calendar, ITIP_MICROSECONDS, bytes_of(arena_printf(a, "%d", (int)(stamp % ITIP_SECOND))), a);
	if (purpose != NULL)
		vobject_add(m->calendar, ITIP_PURPOSE, bytes_of(purpose), a);
	itip_add_zones(m->calendar, first->calendar, a);
	itip_add_zones(m->calendar, second->calendar, a);
}

struct vproperty *itip_draft_add_line(struct itip_draft *m, struct vcomponent *c, const struct vproperty *line)
{
	struct vproperty *copy = vproperty_copy(line, &m->arena);

	strip_scheduling_parameters(copy, &m->arena);
	vobject_add_property(c, copy);
	m->size += line->name.n + line->value.n + 3;
	for (const struct vparameter *q = copy->parameters; q != NULL; q = q->next)
		m->size += q->name.n + q->value.n + 2;
	return copy;
}

bool itip_draft_has_room(const struct itip_draft *m)
{
	return m->size <= DAV_MAX_RESOURCE_BYTES;
}

static struct vcomponent *add_draft_component(struct itip_draft *m, const struct itip_part *p)
{
	struct vcomponent *c = vcomponent_new(vcomponent_is(p->component, "VTODO") ? "VTODO" : "VEVENT", &m->arena);

	vobject_add(c, "DTSTAMP", ical_utc(m->stamp / ITIP_SECOND, &m->arena), &m->arena);
	vobject_add_child(m->calendar, c);
	return c;
}

struct vcomponent *itip_draft_add(struct itip_draft *m, const struct itip_part *p)
{
	struct vcomponent *c = add_draft_component(m, p);

	for (const struct vproperty *line = p->component->properties; line != NULL; line = line->next) {
		if (!itip_is_personal(line->name) && !bytes_equal_nocase_str(line->name, "DTSTAMP"))
			itip_draft_add_line(m, c, line);
	}
	for (const struct vcomponent *child = p->component->children; child != NULL; child = child->next) {
		if (!vcomponent_is(child, "VALARM"))
			vobject_add_child(c, vcomponent_copy(child, &m->arena));
	}
	return c;
}

static void add_derived_times(struct vcomponent *c, const struct itip_part *p, struct arena *a)
{
	const long long seconds = p->end == ITIP_NO_TIME ? 0 : p->end - p->start;

	itip_add_renamed(c, "DTSTART", p->id_line, a);
	if (seconds > 0 && p->id_line->value.n == 8)
		vobject_add(c, "DURATION", bytes_of(arena_printf(a, "P%lldD", seconds / 86400)), a);
	else if (seconds > 0)
		vobject_add(c, "DURATION", bytes_of(arena_printf(a, "PT%lldS", seconds)), a);
}

struct vcomponent *itip_draft_add_outline(struct itip_draft *m, const struct itip_event *e, const struct itip_part *p,
                                          uint32_t sequence)
{
	struct vcomponent *c = add_draft_component(m, p);

	for (const struct vproperty *line = p->component->properties; line != NULL; line = line->next) {
		m->size++;
		if (words_have(BYTES_LIT(ITIP_OUTLINE), line->name) ||
		    (!p->is_derived && words_have(BYTES_LIT(ITIP_OUTLINE_TIMES), line->name)))
			itip_draft_add_line(m, c, line);
	}
	if (p->id_line != NULL)
		itip_add_renamed(c, "RECURRENCE-ID", p->id_line, &m->arena);
	if (p->id_line != NULL && p->is_derived)
		add_derived_times(c, p, &m->arena);
	vobject_add(c, "SEQUENCE", bytes_of(arena_printf(&m->arena, "%u", sequence)), &m->arena);
	itip_draft_add_line(m, c, e->organizer_line);
	return c;
}

/* Copied lines still have the ends that the client gave them. */
static struct bytes draft_text(struct itip_context *x, struct itip_draft *m)
{
	struct buffer written = { 0 }, text = { 0 };
	struct bytes rest;

	ical_define_zones(x->ical, m->calendar, &m->arena);
	vobject_write(&written, m->calendar);
	for (rest = buffer_bytes(&written); rest.n > 0;) {
		const struct bytes line = mime_take_line(&rest, NULL);

		buffer_add(&text, line);
		buffer_add_str(&text, line.n > 0 ? "\r\n" : "");
	}
	buffer_fini(&written);
	return arena_adopt(x->arena, &text);
}

bool itip_draft_send(struct itip_context *x, struct itip_draft *m, const struct bytes *recipients, size_t count)
{
	const struct bytes text = itip_draft_has_room(m) ? draft_text(x, m) : BYTES_NONE;

	arena_fini(&m->arena);
	if (text.n == 0)
		return false;
	x->messages = arena_grow(x->arena, x->messages, x->message_count, &x->message_cap, sizeof(*x->messages));
	x->messages[x->message_count++] = (struct schedule_message){ text, recipients, count, m->is_local_only,
		                                                     m->news };
	x->job_bytes += text.n > m->size ? text.n : m->size;
	return x->job_bytes <= ITIP_MAX_JOB_BYTES;
}
