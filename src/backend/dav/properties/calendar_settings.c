/* calendar_settings.c - reads the component set, the transparency, the time zone and the default calendar. */
#include "calendar_settings.h"

enum {
	COMPONENT_EVENT = 1 << 0,
	COMPONENT_TASK = 1 << 1,
	COMPONENT_JOURNAL = 1 << 2,
	COMPONENT_FREE_BUSY = 1 << 3,
	COMPONENTS_KNOWN = (1 << 4) - 1,
};

const char *const calendar_component_names[] = { "VEVENT", "VTODO", "VJOURNAL", "VFREEBUSY", NULL };

/* The owner's value of a CalDAV property, even if the task's user has one of their own. */
static struct bytes owners_setting(struct mail_task *t, const struct collection *c, const char *name)
{
	const struct attribute_change key = collection_property_change(BYTES_NONE, NS_CALDAV, name, NULL, &t->arena);
	struct mail_error e;
	struct bytes value;

	return collection_attribute(t, c, key.user, key.name, &value, &e) ? value : BYTES_NONE;
}

unsigned calendar_components(struct mail_task *t, const struct collection *c)
{
	uint64_t set;

	if (!bytes_to_u64(owners_setting(t, c, "supported-calendar-component-set"), UINT64_MAX, &set) || set == 0)
		return COMPONENTS_KNOWN;
	return set & COMPONENTS_KNOWN;
}

bool calendar_accepts(struct mail_task *t, const struct collection *c, enum resource_kind kind)
{
	static const unsigned bits[RESOURCE_CARD + 1] = {
		[RESOURCE_EVENT] = COMPONENT_EVENT,
		[RESOURCE_TASK] = COMPONENT_TASK,
		[RESOURCE_JOURNAL] = COMPONENT_JOURNAL,
		[RESOURCE_OTHER] = COMPONENT_FREE_BUSY,
	};

	return (calendar_components(t, c) & bits[kind]) != 0;
}

bool calendar_is_transparent(struct mail_task *t, const struct collection *c)
{
	return bytes_equal_str(owners_setting(t, c, "schedule-calendar-transp"), "transparent");
}

struct bytes calendar_time_zone(struct mail_task *t, const struct collection *c)
{
	const struct bytes text = bytes_trim(collection_property(t, c, NS_CALDAV, "calendar-timezone"));
	struct bytes id;

	if (text.n > 0)
		return text;
	/* A zone without rules is looked up by its name. */
	id = vobject_escape(bytes_trim(collection_property(t, c, NS_CALDAV, "calendar-timezone-id")), &t->arena);
	if (id.n == 0)
		return BYTES_NONE;
	return bytes_of(arena_printf(&t->arena,
	                             "BEGIN:VCALENDAR\nBEGIN:VTIMEZONE\nTZID:%.*s\nEND:VTIMEZONE\nEND:VCALENDAR\n",
	                             BYTES_FMT(id)));
}

bool calendar_is_time_zone(struct bytes text)
{
	struct arena a = { 0 };
	struct fault why;
	const struct vcomponent *calendar = vobject_parse(text, &a, &why);
	const struct vcomponent *zone = vcomponent_is(calendar, "VCALENDAR") ? calendar->children : NULL;
	const bool is_valid = vcomponent_is(zone, "VTIMEZONE") && zone->next == NULL &&
	                      vobject_value(zone, "TZID").n > 0;

	arena_fini(&a);
	return is_valid;
}

static bool can_receive_invitations(struct mail_task *t, const struct collection *c, enum resource_kind kind)
{
	return c->type == MAILBOX_CALENDAR && c->role == COLLECTION_PLAIN && calendar_accepts(t, c, kind);
}

bool calendar_default(struct mail_task *t, struct bytes root, enum resource_kind kind, struct collection *c_r,
                      struct mail_error *e)
{
	const struct collection *best = NULL;
	struct collection home, *all;
	struct bytes chosen;
	unsigned best_rank = 0;
	size_t count;

	if (!collection_find(t, dav_home_name(root, MAILBOX_CALENDAR, &t->arena), &home, e) ||
	    !collection_list(t, root, MAILBOX_CALENDAR, &all, &count, e))
		return false;
	chosen = owners_setting(t, &home, CALENDAR_DEFAULT_PROPERTY);
	for (const struct collection *c = all; c < all + count; c++) {
		const struct bytes segment = dav_segment_of(c->mailbox.name, &t->arena);
		const unsigned rank = bytes_equal(segment, chosen) ? 3 : bytes_equal_str(segment, DAV_DEFAULT) ? 2 : 1;
		const bool is_better = rank > best_rank ||
		                       (rank == best_rank && c->mailbox.uidvalidity < best->mailbox.uidvalidity);

		if (is_better && can_receive_invitations(t, c, kind)) {
			best = c;
			best_rank = rank;
		}
	}
	if (best == NULL)
		return mail_fail(e, MAIL_NO_MAILBOX, "the user has no calendar that accepts this kind of object");
	*c_r = *best;
	return true;
}

bool calendar_check_dispensable(struct mail_task *t, struct bytes root, const struct collection *c,
                                struct mail_error *e)
{
	struct collection *all;
	size_t count;

	if (!names_is_user_root(root) || !can_receive_invitations(t, c, RESOURCE_EVENT))
		return true;
	if (!collection_list(t, root, MAILBOX_CALENDAR, &all, &count, e))
		return false;
	for (size_t i = 0; i < count; i++) {
		if (all[i].mailbox.id != c->mailbox.id && can_receive_invitations(t, &all[i], RESOURCE_EVENT))
			return true;
	}
	return mail_fail(e, MAIL_CANNOT, "the last calendar for events cannot be deleted; create another first");
}
