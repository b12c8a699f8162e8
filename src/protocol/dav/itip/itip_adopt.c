/* itip_adopt.c - enters an answer from a mail into the stored copy. That copy is the starting point, because the mail
 * may be outdated or may have only one instance. */
#include "itip_adopt.h"

#include "itip_counter.h"
#include "itip_delegate.h"
#include "map.h"
#include "words.h"

static enum itip_match match_answers(const struct itip_attendee *stored, const struct itip_attendee *given)
{
	if (given == NULL)
		return ITIP_NO_INVITATION;
	if (itip_has_answer(given, ITIP_NEEDS_ACTION))
		return ITIP_NO_ANSWER;
	if (itip_has_answer(stored, ITIP_NEEDS_ACTION))
		return ITIP_FIRST_ANSWER;
	return itip_has_answer(stored, itip_answer(given)) ? ITIP_SAME_ANSWER : ITIP_OTHER_ANSWER;
}

enum itip_match itip_match(struct itip_context *x, struct vcomponent *stored, struct vcomponent *given)
{
	enum itip_match match = ITIP_NO_INVITATION;
	struct itip_event old, new;

	if (!itip_read(x, stored, &old) || !itip_read_message(x, given, &old, &new) || old.organizer.n == 0 ||
	    new.organizer.n == 0 || itip_is_user(&x->owner, old.organizer) || itip_is_user(&x->owner, new.organizer))
		return ITIP_NO_INVITATION;
	for (const struct itip_part *p = new.parts; p < new.parts + new.count; p++) {
		const struct itip_part was = itip_part_at(&old, p->id);
		const enum itip_match one = match_answers(itip_attendee_for(&was, &x->owner),
		                                          itip_attendee_for(p, &x->owner));

		match = one > match ? one : match;
	}
	if (match == ITIP_NO_INVITATION || bytes_equal_nocase(old.organizer, new.organizer))
		return match;
	return itip_relation(&x->owner, old.organizer) == ITIP_OUTSIDER ? ITIP_OTHER_ORGANIZER : ITIP_NO_INVITATION;
}

static bool is_adopted_line(const struct vproperty *line)
{
	if (bytes_equal_nocase_str(line->name, "CLASS"))
		return !bytes_equal_nocase_str(line->value, "PUBLIC");
	return itip_is_personal(line->name) ||
	       words_have(BYTES_LIT("TRANSP COLOR CATEGORIES X-CALENDARSERVER-PRIVATE-COMMENT"), line->name);
}

/* Unlike itip_replace_alarms(), this keeps what FROM lacks, because a mail does not have the user's settings. */
static void adopt_settings(struct itip_context *x, struct vcomponent *to, const struct vcomponent *from)
{
	const struct vcomponent *alarm = vobject_child(from, "VALARM");
	struct map names = { 0 };

	for (const struct vproperty *line = from->properties; line != NULL; line = line->next) {
		if (is_adopted_line(line))
			map_put_u64(&names, itip_key(line->name), to);
	}
	for (struct vproperty *line = to->properties; line != NULL; line = line->next) {
		if (map_get_u64(&names, itip_key(line->name)) != NULL)
			vobject_remove_property(to, line);
	}
	map_fini(&names);
	for (const struct vproperty *line = from->properties; line != NULL; line = line->next) {
		if (is_adopted_line(line))
			vobject_add_property(to, vproperty_copy(line, x->arena));
	}
	for (struct vcomponent *old = vobject_child(to, "VALARM"); alarm && old; old = vcomponent_next_like(old))
		vobject_remove_child(to, old);
	for (; alarm != NULL; alarm = vcomponent_next_like(alarm))
		vobject_add_child(to, vcomponent_copy(alarm, x->arena));
}

static void adopt_answer(struct itip_context *x, const struct itip_part *to, const struct itip_part *from)
{
	const struct itip_attendee *own = itip_attendee_for(to, &x->owner), *given = itip_attendee_for(from, &x->owner);

	if (itip_has_answer(given, ITIP_NEEDS_ACTION))
		return;
	/* A client adds a user who was invited through a mailing list. */
	if (own == NULL) {
		vobject_add_property(to->component, vproperty_copy(given->line, x->arena));
		return;
	}
	itip_set_answer(x, own->line, itip_answer(given));
	itip_copy_parameter(x, own->line, given->line, "RSVP");
	itip_copy_delegates(x, own->line, given);
	itip_set_proposal(x, own, itip_proposal_of(given));
}

static void adopt_part(struct itip_context *x, const struct itip_event *stored, const struct itip_part *given)
{
	const struct itip_part *known = itip_find(stored, given->id);
	struct itip_part p = itip_part_at(stored, given->id);

	if (p.component == NULL ? known == NULL : given->sequence > p.sequence) {
		if (known != NULL)
			vobject_remove_child(stored->calendar, known->component);
		vobject_add_child(stored->calendar, vcomponent_copy(given->component, x->arena));
		return;
	}
	if (p.is_derived)
		p = itip_add_override(x, stored, p.id);
	if (!itip_is_live(&p))
		return;
	adopt_settings(x, p.component, given->component);
	if (given->sequence == p.sequence ? given->start == p.start : !itip_is_rescheduled(given, &p))
		adopt_answer(x, &p, given);
}

/* Give the later version NEW those of the user's settings in OLD that it lacks. OLD is changed too. */
static void inherit_settings(struct itip_context *x, const struct itip_event *old, const struct itip_event *new)
{
	for (const struct itip_part *p = new->parts; p < new->parts + new->count; p++) {
		const struct itip_part *was = itip_find(old, p->id);

		if (was == NULL || was->component == NULL || p->component == NULL)
			continue;
		adopt_settings(x, was->component, p->component);
		adopt_settings(x, p->component, was->component);
	}
}

struct vcomponent *itip_adopt(struct itip_context *x, struct vcomponent *stored, struct vcomponent *given)
{
	struct itip_event old, new;
	bool have_masters;

	if (!itip_read(x, stored, &old) || !itip_read_message(x, given, &old, &new))
		return given;
	have_masters = old.master != NULL && new.master != NULL;
	if (have_masters && old.master->sequence < new.master->sequence) {
		inherit_settings(x, &old, &new);
		return given;
	}
	itip_add_zones(stored, given, x->arena);
	for (const struct itip_part *p = new.parts; p < new.parts + new.count; p++) {
		if (itip_is_live(p))
			adopt_part(x, &old, p);
		else if (p->component == NULL && have_masters && itip_find(&old, p->id) == NULL &&
		         old.master->sequence == new.master->sequence)
			itip_exclude(x, &old, p->id, p->id_line);
	}
	/* The client may send the reply itself. */
	for (struct vcomponent *c = stored->children; c != NULL; c = c->next)
		itip_copy_parameter(x, vobject_property(c, "ORGANIZER"), new.organizer_line, "SCHEDULE-AGENT");
	return stored;
}
