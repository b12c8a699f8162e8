/* itip_alarms.c - separates the alarms from an event, and puts them into another version of it.
 *
 * The text is a component ALARMS with one PART for the master, and one for each override whose alarms differ from the
 * master's. An override is identified by the time of its instance, so the form of its RECURRENCE-ID may change. */
#include "itip_event.h"
#include "itip_guest.h"
#include "map.h"

/* Thunderbird notes in the event itself that an alarm was dismissed or postponed. */
static bool is_alarm_note(const struct vproperty *line)
{
	return bytes_equal_nocase_str(line->name, "X-MOZ-LASTACK") ||
	       bytes_starts_nocase(line->name, BYTES_LIT("X-MOZ-SNOOZE-TIME"));
}

static struct bytes alarm_tree_text(const struct vcomponent *c, struct arena *a)
{
	struct buffer text = { 0 };

	vobject_write(&text, c);
	return arena_adopt(a, &text);
}

static struct vcomponent *alarm_part_of(const struct vcomponent *c, struct arena *a)
{
	struct vcomponent *part = vcomponent_new("PART", a);

	if (c != NULL)
		itip_replace_alarms(part, c, is_alarm_note, a);
	return part;
}

static struct bytes alarm_part_id(struct ical_context *x, const struct vcomponent *c, const struct vcomponent *master,
                                  struct arena *a)
{
	int64_t id;

	if (c == master || ical_is_exhausted(x) ||
	    !ical_instance_id(x, c->parent, vobject_property(c, "RECURRENCE-ID"), master, &id))
		return BYTES_LIT("none");
	return ical_utc(id, a);
}

struct bytes itip_alarms_of(const struct vcomponent *calendar, struct arena *a)
{
	struct ical_context *x = ical_context_new(BYTES_NONE, a);
	const struct vcomponent *master = itip_master_component(calendar);
	struct vcomponent *all = vcomponent_new("ALARMS", a), *part = alarm_part_of(master, a);
	const struct bytes usual = alarm_tree_text(part, a);

	vobject_add_child(all, part);
	for (const struct vcomponent *c = calendar == NULL ? NULL : calendar->children; c != NULL; c = c->next) {
		if (c == master || !itip_is_schedulable(c))
			continue;
		part = alarm_part_of(c, a);
		if (bytes_equal(alarm_tree_text(part, a), usual))
			continue;
		vobject_add(part, "ID", alarm_part_id(x, c, master, a), a);
		vobject_add_child(all, part);
	}
	return alarm_tree_text(all, a);
}

bool itip_set_alarms(struct vcomponent *calendar, struct bytes alarms, struct arena *a)
{
	struct ical_context *x = ical_context_new(BYTES_NONE, a);
	const struct vcomponent *master = itip_master_component(calendar), *all = vobject_parse(alarms, a, NULL);
	struct map parts = { 0 };
	size_t size = 0;

	if (all == NULL || all->children == NULL)
		return false;
	for (struct vcomponent *part = all->children->next; part != NULL; part = part->next)
		map_put(&parts, vobject_value(part, "ID"), part);
	for (struct vcomponent *c = calendar->children; c != NULL && size <= DAV_MAX_RESOURCE_BYTES; c = c->next) {
		const struct vcomponent *part;

		if (!itip_is_schedulable(c))
			continue;
		part = c == master ? NULL : map_get(&parts, alarm_part_id(x, c, master, a));
		if (part == NULL)
			part = all->children;
		itip_replace_alarms(c, part, is_alarm_note, a);
		size += itip_size(part);
	}
	map_fini(&parts);
	return size <= DAV_MAX_RESOURCE_BYTES;
}
