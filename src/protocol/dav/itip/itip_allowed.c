/* itip_allowed.c - keeps the allowed parts of an attendee's edit that also changes what only the organizer may change.
 *
 * Phones upload several edits as one, so a refusal would also lose the attendee's answer. The result therefore starts
 * as a copy of the stored event, and takes the answers, alarms, deleted instances and unreserved lines from the edit.
 */
#include "itip_event.h"

#include "itip_counter.h"
#include "itip_delegate.h"
#include "map.h"
#include "words.h"

#define ITIP_SETTING_LINES "TRANSP COLOR CLASS CATEGORIES PERCENT-COMPLETE COMPLETED"
#define ITIP_RESERVED_LINES \
	"UID RECURRENCE-ID SEQUENCE DTSTAMP CREATED LAST-MODIFIED DTSTART DTEND DUE DURATION RRULE EXRULE RDATE EXDATE " \
	"ORGANIZER ATTENDEE STATUS SUMMARY LOCATION GEO X-APPLE-STRUCTURED-LOCATION"

static bool is_setting_line(const struct vproperty *line)
{
	return itip_is_personal(line->name) || words_have(BYTES_LIT(ITIP_SETTING_LINES), line->name);
}

static bool is_allowed_line(const struct vproperty *line)
{
	return !words_have(BYTES_LIT(ITIP_RESERVED_LINES), line->name);
}

static void take_allowed_answer(struct itip_context *x, const struct itip_part *to, const struct itip_part *from)
{
	const struct itip_attendee *stored = itip_attendee_for(to, &x->owner),
				   *given = itip_attendee_for(from, &x->owner);

	if (stored == NULL || given == NULL)
		return;
	itip_set_answer(x, stored->line, itip_answer(given));
	itip_copy_delegates(x, stored->line, given);
	itip_set_proposal(x, stored, itip_proposal_of(given));
}

/* An edit of an earlier version has outdated texts, and may answer for times that the meeting has left. */
static void take_allowed_changes(struct itip_context *x, const struct itip_part *to, const struct itip_part *from)
{
	const struct bytes status = vobject_value(from->component, "STATUS");
	const bool is_outdated = from->sequence < to->sequence;

	if (to->component == NULL)
		return;
	if (!is_outdated || !itip_is_rescheduled(from, to))
		take_allowed_answer(x, to, from);
	itip_replace_alarms(to->component, from->component, is_outdated ? is_setting_line : is_allowed_line, x->arena);
	if (!to->is_cancelled && words_have(BYTES_LIT("CANCELLED COMPLETED IN-PROCESS NEEDS-ACTION"), status))
		vobject_set(to->component, "STATUS", status, x->arena);
	if (!is_outdated && to->location == 0 && from->location != 0)
		vobject_set(to->component, "LOCATION", vobject_value(from->component, "LOCATION"), x->arena);
	itip_copy_parameter(x, vobject_property(to->component, "ORGANIZER"),
	                    vobject_property(from->component, "ORGANIZER"), "SCHEDULE-AGENT");
}

static uint64_t hash_allowed_lines(const struct vcomponent *c)
{
	uint64_t hash = 0;

	for (const struct vproperty *line = c == NULL ? NULL : c->properties; line != NULL; line = line->next) {
		if (is_allowed_line(line))
			hash += itip_key(line->name) ^ map_hash(line->value);
	}
	return hash;
}

/* USUAL is the hash of the allowed lines of EDIT's master. */
static bool needs_own_override(struct itip_context *x, const struct itip_event *edit, const struct itip_part *p,
                               uint64_t usual)
{
	const struct itip_pair pair = { itip_derive(edit, p->id), *p };

	return p->is_cancelled != pair.old.is_cancelled || p->alarms != pair.old.alarms ||
	       hash_allowed_lines(p->component) != usual || itip_has_new_delegate(x, &pair) ||
	       itip_has_new_proposal(x, &pair) ||
	       !itip_has_answer(itip_attendee_for(p, &x->owner), itip_answer(itip_attendee_for(&pair.old, &x->owner)));
}

static void take_allowed_exception(struct itip_context *x, const struct itip_event *result,
                                   const struct itip_event *edit, const struct itip_part *p, uint64_t usual)
{
	struct itip_part added;

	if (itip_lacks_instance(result, p->id))
		return;
	if (p->component == NULL) {
		itip_exclude(x, result, p->id, NULL);
	} else if (needs_own_override(x, edit, p, usual)) {
		added = itip_add_override(x, result, p->id);
		take_allowed_changes(x, &added, p);
	}
}

bool itip_keep_allowed(struct itip_context *x, const struct itip_event *old, struct itip_event *edit)
{
	/* A client that moves a series moves its exceptions too, so they would name the wrong instances. */
	const bool is_moved = old->master != NULL && edit->master != NULL && old->master->start != edit->master->start;
	const uint64_t usual = hash_allowed_lines(edit->series);
	struct itip_event result;

	if (!itip_read(x, vcomponent_copy(old->calendar, x->arena), &result))
		return false;
	for (size_t i = 0; i < edit->count; i++) {
		const struct itip_part *p = &edit->parts[i], *stored = itip_find(&result, p->id);

		if (stored != NULL && p->component != NULL)
			take_allowed_changes(x, stored, p);
		else if (p->id != ITIP_MASTER && !is_moved)
			take_allowed_exception(x, &result, edit, p, usual);
	}
	while (edit->calendar->children != NULL)
		vobject_remove_child(edit->calendar, edit->calendar->children);
	for (const struct vcomponent *c = result.calendar->children; c != NULL; c = c->next)
		vobject_add_child(edit->calendar, vcomponent_copy(c, x->arena));
	return itip_read(x, edit->calendar, edit);
}
