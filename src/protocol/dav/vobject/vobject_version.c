/* vobject_version.c - orders versions by their SEQUENCE, and then by the time of their last change. That is the REV of
 * a card. An event's LAST-MODIFIED is preferred to its DTSTAMP, which many programs set to the time of the export. */
#include "vobject_version.h"

#include "civil_date.h"
#include "ical_time.h"
#include "map.h"

static int64_t read_change_offset(struct cursor *c)
{
	const int sign = cursor_take(c, '-') ? -1 : cursor_take(c, '+');
	int hours, minutes;

	(void)civil_read_digits(c, 2, 2, &hours);
	(void)cursor_take(c, ':');
	(void)civil_read_digits(c, 2, 2, &minutes);
	return sign * (hours * 3600 + minutes * 60);
}

/* Cards use the basic and the extended form of ISO 8601, with or without a time, a fraction and an offset. */
static int64_t read_change_time(struct bytes text)
{
	struct cursor c = cursor_of(bytes_trim(text));
	int fields[7] = { 0 };

	for (size_t i = 0; i < 6 && civil_read_digits(&c, 2, i == 0 ? 4 : 2, &fields[i]); i++)
		(void)cursor_take(&c, (uint8_t) "--T::."[i]);
	(void)civil_read_digits(&c, 0, 9, &fields[6]);
	if (fields[1] < 1 || fields[1] > 12 || fields[2] < 1)
		return INT64_MIN;
	return civil_days(fields[0], fields[1], fields[2]) * ICAL_DAY + fields[3] * 3600 + fields[4] * 60 + fields[5] -
	       read_change_offset(&c);
}

struct vversion vversion_of(const struct vcomponent *c)
{
	struct vversion v = { 0,
		              read_change_time(vobject_value(c, vcomponent_is(c, "VCARD") ? "REV" : "LAST-MODIFIED")) };

	if (v.changed == INT64_MIN)
		v.changed = read_change_time(vobject_value(c, "DTSTAMP"));
	if (!bytes_to_u64(bytes_trim(vobject_value(c, "SEQUENCE")), UINT64_MAX, &v.sequence))
		v.sequence = 0;
	return v;
}

int vversion_compare(struct vversion a, struct vversion b)
{
	if (a.sequence != b.sequence)
		return a.sequence > b.sequence ? 1 : -1;
	return a.changed == INT64_MIN || b.changed == INT64_MIN ? 0 : (a.changed > b.changed) - (a.changed < b.changed);
}

/* Map each RECURRENCE-ID of CALENDAR to its component. Returns the time of the latest change. */
static int64_t index_versions(const struct vcomponent *calendar, struct map *by_instance)
{
	int64_t changed = INT64_MIN;

	for (struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		const struct bytes id = vobject_value(c, "RECURRENCE-ID");

		if (vcomponent_is(c, "VTIMEZONE"))
			continue;
		(void)map_put(by_instance, id.n > 0 ? id : BYTES_LIT("master"), c);
		changed = ical_max(changed, vversion_of(c).changed);
	}
	return changed;
}

/* Each instance has its own SEQUENCE, so only those that both series have are compared. If each series is ahead in
 * some instance, or neither is, the latest change decides. */
int vversion_compare_objects(const struct vcomponent *a, const struct vcomponent *b)
{
	struct map in_a = { 0 }, in_b = { 0 };
	struct vversion of_a = { 0 }, of_b = { 0 };

	if (vcomponent_is(a, "VCARD"))
		return vversion_compare(vversion_of(a), vversion_of(b));
	of_a.changed = index_versions(a, &in_a);
	of_b.changed = index_versions(b, &in_b);
	MAP_EACH (e, &in_a) {
		const struct vcomponent *other = map_get(&in_b, e.key);
		const uint64_t first = vversion_of(e.value).sequence;
		const uint64_t second = other != NULL ? vversion_of(other).sequence : first;

		of_a.sequence |= first > second;
		of_b.sequence |= second > first;
	}
	map_fini(&in_a);
	map_fini(&in_b);
	return vversion_compare(of_a, of_b);
}
