/* itip_allowed.c - keeps the allowed parts of an attendee's edit that also changes what only the organizer may change.
 *
 * Phones upload several edits as one, so a refusal would also lose the attendee's answer. The result therefore starts
 * as a copy of the stored event, and takes the answers, alarms, settings and deleted instances from the edit. */
#include "itip_event.h"

#include "words.h"

#define ITIP_ALLOWED_LINES "TRANSP COLOR CLASS CATEGORIES PERCENT-COMPLETE COMPLETED"

static bool is_allowed_line(const struct vproperty *line)
{
	return itip_is_personal(line->name) || words_have(BYTES_LIT(ITIP_ALLOWED_LINES), line->name);
}

static void take_allowed_answer(struct itip_context *x, const struct itip_part *to, const struct itip_part *from)
{
	const struct itip_attendee *stored = itip_attendee_for(to, &x->owner),
				   *given = itip_attendee_for(from, &x->owner);

	if (stored == NULL || given == NULL)
		return;
	itip_set_answer(x, stored->line, itip_answer(given));
	itip_copy_parameter(x, stored->line, given->line, "DELEGATED-TO");
}

static void take_allowed_changes(struct itip_context *x, const struct itip_part *to, const struct itip_part *from)
{
	const struct bytes status = vobject_value(from->component, "STATUS");

	if (to->component == NULL)
		return;
	take_allowed_answer(x, to, from);
	itip_replace_alarms(to->component, from->component, is_allowed_line, x->arena);
	if (!to->is_cancelled && words_have(BYTES_LIT("CANCELLED COMPLETED IN-PROCESS"), status))
		vobject_set(to->component, "STATUS", status, x->arena);
}

static bool needs_own_override(struct itip_context *x, const struct itip_event *edit, const struct itip_part *p)
{
	const struct itip_part plain = itip_derive(edit, p->id);

	return p->is_cancelled != plain.is_cancelled || p->alarms != plain.alarms ||
	       !itip_has_answer(itip_attendee_for(p, &x->owner), itip_answer(itip_attendee_for(&plain, &x->owner)));
}

static void take_allowed_exception(struct itip_context *x, const struct itip_event *result,
                                   const struct itip_event *edit, const struct itip_part *p)
{
	struct itip_part added;

	if (itip_lacks_instance(result, p->id))
		return;
	if (p->component == NULL) {
		itip_exclude(x, result, p->id, NULL);
	} else if (needs_own_override(x, edit, p)) {
		added = itip_add_override(x, result, p->id);
		take_allowed_changes(x, &added, p);
	}
}

bool itip_keep_allowed(struct itip_context *x, const struct itip_event *old, struct itip_event *edit)
{
	/* A client that moves a series moves its exceptions too, so they would name the wrong instances. */
	const bool is_moved = old->master != NULL && edit->master != NULL && old->master->start != edit->master->start;
	struct itip_event result;

	if (!itip_read(x, vcomponent_copy(old->calendar, x->arena), &result))
		return false;
	for (size_t i = 0; i < edit->count; i++) {
		const struct itip_part *p = &edit->parts[i], *stored = itip_find(&result, p->id);

		if (stored != NULL && p->component != NULL)
			take_allowed_changes(x, stored, p);
		else if (p->id != ITIP_MASTER && !is_moved)
			take_allowed_exception(x, &result, edit, p);
	}
	while (edit->calendar->children != NULL)
		vobject_remove_child(edit->calendar, edit->calendar->children);
	for (const struct vcomponent *c = result.calendar->children; c != NULL; c = c->next)
		vobject_add_child(edit->calendar, vcomponent_copy(c, x->arena));
	return itip_read(x, edit->calendar, edit);
}
