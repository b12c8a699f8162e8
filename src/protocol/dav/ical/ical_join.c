/* ical_join.c - joins resources into one file. Its zones depend on all resources, so they are inserted last. */
#include <string.h>

#include "ical_zone_set.h"

#define JOINED_FILE_END "END:VCALENDAR\r\n"

struct ical_joiner {
	struct buffer *to;
	struct buffer component;
	struct ical_zone_set *zones;
	size_t zones_at; /* their place in TO */
};

static void free_ical_joiner(void *arg)
{
	struct ical_joiner *j = arg;

	buffer_fini(&j->component);
}

struct ical_joiner *ical_join_begin(struct buffer *to, struct bytes name, struct bytes color, struct arena *a)
{
	struct ical_joiner *j = arena_zalloc(a, sizeof(*j));
	struct vcomponent *head = vcomponent_new("VCALENDAR", a);

	j->to = to;
	arena_on_free(a, free_ical_joiner, j);
	vobject_add(head, "VERSION", BYTES_LIT("2.0"), a);
	vobject_add(head, "PRODID", BYTES_LIT(ICAL_PRODUCT), a);
	if (name.n > 0) {
		vobject_add(head, "NAME", vobject_escape(name, a), a);
		vobject_add(head, "X-WR-CALNAME", vobject_escape(name, a), a);
	}
	/* RFC 7986 allows only the names of colors. */
	if (color.n > 0)
		vobject_add(head, color.p[0] == '#' ? "X-APPLE-CALENDAR-COLOR" : "COLOR", vobject_escape(color, a), a);
	vobject_write(to, head);
	to->n -= sizeof(JOINED_FILE_END) - 1;
	j->zones = ical_zone_set_new(a);
	j->zones_at = to->n;
	return j;
}

void ical_join_add(struct ical_joiner *j, const struct vcomponent *calendar)
{
	struct arena a = { 0 };

	calendar = ical_zone_set_add(j->zones, calendar, &a);
	buffer_clear(&j->component);
	for (const struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		if (!vcomponent_is(c, "VTIMEZONE"))
			vobject_write(&j->component, c);
	}
	vobject_add_lines(j->to, buffer_bytes(&j->component), "\r\n");
	arena_fini(&a);
}

void ical_join_end(struct ical_joiner *j)
{
	const size_t moved = j->to->n - j->zones_at;
	struct buffer zones = { 0 };

	buffer_clear(&j->component);
	ical_zone_set_write(j->zones, &j->component);
	vobject_add_lines(&zones, buffer_bytes(&j->component), "\r\n");
	if (zones.n > 0) {
		buffer_add(j->to, buffer_bytes(&zones));
		memmove(j->to->p + j->zones_at + zones.n, j->to->p + j->zones_at, moved);
		memcpy(j->to->p + j->zones_at, zones.p, zones.n);
	}
	buffer_add_str(j->to, JOINED_FILE_END);
	buffer_fini(&zones);
}
