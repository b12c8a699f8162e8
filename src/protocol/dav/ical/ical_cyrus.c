/* ical_cyrus.c - Cyrus removes known zones if its module tzdist is on, and personal data once a guest has written. */
#include "ical_cyrus.h"

#include "ical_zone.h"
#include "map.h"

#define MAX_ADDED_ZONES 20

static struct vcomponent *system_zone_component(struct bytes id, struct arena *a)
{
	struct buffer text = { 0 };
	struct vcomponent *zone;

	if (ical_is_iana_name(id))
		ical_system_zone(arena_str(a, id), &text);
	zone = vobject_parse(arena_adopt(a, &text), a, NULL);
	if (zone != NULL)
		(void)vobject_set(zone, "TZID", id, a);
	return zone;
}

void ical_add_missing_zones(struct vcomponent *calendar, struct arena *a)
{
	struct map known = { 0 };
	size_t tried = 0;

	for (const struct vcomponent *z = vobject_child(calendar, "VTIMEZONE"); z != NULL; z = vcomponent_next_like(z))
		(void)map_put(&known, vobject_value(z, "TZID"), calendar);
	for (const struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		for (const struct vproperty *p = c->properties; p != NULL && tried < MAX_ADDED_ZONES; p = p->next) {
			const struct bytes id = vproperty_parameter(p, "TZID");
			struct vcomponent *zone;

			if (id.n == 0 || map_put(&known, id, calendar) != NULL)
				continue;
			tried++;
			if ((zone = system_zone_component(id, a)) != NULL)
				vobject_add_child(calendar, zone);
		}
	}
	map_fini(&known);
}

static void add_patch_to(struct vcomponent *target, const struct vcomponent *patch, struct arena *a)
{
	for (const struct vproperty *p = patch->properties; p != NULL; p = p->next) {
		if (!bytes_starts_nocase(p->name, BYTES_LIT("PATCH-")))
			vobject_add_property(target, vproperty_copy(p, a));
	}
	for (const struct vcomponent *c = patch->children; c != NULL; c = c->next)
		vobject_add_child(target, vcomponent_copy(c, a));
}

/* All components have one UID. A target is "/VCALENDAR", or ends with "[RID=TIME]", where "M" stands for the master. */
void ical_add_personal_data(struct vcomponent *calendar, struct bytes personal, struct arena *a)
{
	struct bytes text = bytes_from(personal, bytes_search(personal, BYTES_LIT("BEGIN:VPATCH")));
	const struct vcomponent *vpatch = vobject_next(&text, a, NULL);
	struct map targets = { 0 };

	(void)map_put(&targets, BYTES_LIT("/VCALENDAR"), calendar);
	for (struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		const struct bytes id = vobject_value(c, "RECURRENCE-ID");

		if (vobject_property(c, "UID") != NULL)
			(void)map_put(&targets,
			              bytes_of(arena_printf(a, "RID=%.*s]", BYTES_FMT(id.n > 0 ? id : BYTES_LIT("M")))),
			              c);
	}
	for (const struct vcomponent *p = vobject_child(vpatch, "PATCH"); p != NULL; p = vcomponent_next_like(p)) {
		const struct bytes path = vobject_value(p, "PATCH-TARGET");
		const size_t last = bytes_rfind(path, '[');
		struct vcomponent *target = map_get(&targets, last < path.n ? bytes_from(path, last + 1) : path);

		if (target != NULL)
			add_patch_to(target, p, a);
	}
	map_fini(&targets);
}
