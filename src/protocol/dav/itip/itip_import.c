/* itip_import.c - the file of an invitation often has only the instances that have changed. Each replaces the stored
 * instance with the same recurrence id, however that is written, and the rest of the series stays. */
#include "itip_import.h"

#include "ical_zone_set.h"
#include "itip_event.h"

bool itip_has_only_instances(const struct vcomponent *object)
{
	for (const struct vcomponent *c = object->children; c != NULL; c = c->next) {
		if (vobject_property(c, "UID") != NULL && vobject_value(c, "RECURRENCE-ID").n == 0)
			return false;
	}
	return vcomponent_is(object, "VCALENDAR");
}

static bool has_identical_instance(const struct itip_event *e, const struct itip_part *p)
{
	const struct itip_part *was = itip_find(e, p->id);
	struct buffer old = { 0 }, new = { 0 };
	bool is_identical;

	if (was == NULL || was->component == NULL)
		return false;
	vobject_write(&old, was->component);
	vobject_write(&new, p->component);
	is_identical = bytes_equal(buffer_bytes(&old), buffer_bytes(&new));
	buffer_fini(&old);
	buffer_fini(&new);
	return is_identical;
}

/* An excluded date has the version of the master. For an ordinary instance, only the master's SEQUENCE counts, because
 * even a new alarm makes the master later. */
static bool has_newer_instance(const struct itip_event *e, const struct itip_part *p)
{
	const struct itip_part *was = itip_find(e, p->id);

	if (was == NULL)
		return e->master != NULL && e->master->sequence > p->sequence;
	return vversion_compare(vversion_of(was->component != NULL ? was->component : e->series),
	                        vversion_of(p->component)) > 0;
}

enum itip_merge itip_merge_instances(struct vcomponent *stored, const struct vcomponent *imported, bool keeps_newer,
                                     struct arena *a)
{
	struct itip_context x = { .arena = a, .ical = ical_context_new(BYTES_NONE, a) };
	struct vcomponent *request = vcomponent_copy(imported, a);
	bool has_changed = false, has_skipped = false, has_reinstated = false;
	struct itip_event e, file;

	(void)vobject_set(request, "METHOD", BYTES_LIT("REQUEST"), a);
	request = ical_separate_zones(x.ical, request, stored, a);
	if (!itip_read(&x, stored, &e) || !itip_read_message(&x, request, &e, &file) || file.count == 0 ||
	    (file.organizer.n > 0 && e.organizer.n > 0 && !bytes_equal_nocase(file.organizer, e.organizer)))
		return ITIP_MERGE_REFUSED;
	for (const struct itip_part *p = file.parts; p < file.parts + file.count; p++) {
		if (p->component == NULL || has_identical_instance(&e, p))
			continue;
		if (keeps_newer && has_newer_instance(&e, p)) {
			has_skipped = true;
			continue;
		}
		has_reinstated |= itip_replace_instance(&x, &e, p);
		has_changed = true;
	}
	if (has_reinstated)
		itip_rewrite_exclusions(&x, &e);
	itip_add_zones(stored, request, a);
	return has_changed ? ITIP_MERGED : has_skipped ? ITIP_MERGE_OUTDATED : ITIP_MERGE_UNCHANGED;
}
