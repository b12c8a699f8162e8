/* itip_request.c - applies the organizer's REQUEST to an attendee's copy.
 *
 * A local REQUEST is always the attendee's complete view. One from outside may have single instances instead. */
#include "itip_event.h"

#include "itip_counter.h"
#include "itip_delegate.h"
#include "words.h"

/* The attendee's values of the first always win, and those of the second if the message has none. */
#define ATTENDEE_SETTINGS "TRANSP COLOR"
#define ATTENDEE_DEFAULTS "CLASS CATEGORIES PERCENT-COMPLETE COMPLETED"

static bool has_purpose(const struct itip_delivery *d, const char *purpose)
{
	return !d->is_from_outside && bytes_equal_str(vobject_value(d->message, ITIP_PURPOSE), purpose);
}

static bool is_outdated_by(const struct itip_delivery *d, int64_t instance, const struct itip_entry *e)
{
	return itip_outdates(d, itip_history_find(d->history, ITIP_UPDATED, instance), e) ||
	       itip_outdates(d, itip_history_find(d->history, ITIP_CANCELLED, instance), e);
}

bool itip_is_outdated(const struct itip_delivery *d, const struct itip_event *copy, const struct itip_entry *e)
{
	const struct itip_part *stored = itip_find(copy, e->instance);

	return is_outdated_by(d, e->instance, e) || is_outdated_by(d, ITIP_MASTER, e) ||
	       (d->is_from_outside && stored != NULL && stored->sequence > e->sequence);
}

void itip_note_received(struct itip_context *x, struct itip_delivery *d, struct itip_entry e)
{
	itip_history_remove(d->history, e.kind == ITIP_UPDATED ? ITIP_CANCELLED : ITIP_UPDATED, e.instance);
	if (e.kind == ITIP_CANCELLED)
		itip_history_remove(d->history, ITIP_DELETED, e.instance);
	itip_history_add(d->history, e, x->arena);
}

/* ---- changing single instances. E is read again afterwards ---- */

bool itip_replace_instance(struct itip_context *x, const struct itip_event *e, const struct itip_part *with)
{
	struct itip_part *p = itip_find(e, with->id);
	struct vcomponent *c = vcomponent_copy(with->component, x->arena);
	const bool was_excluded = p != NULL && p->component == NULL;

	if (p != NULL && !was_excluded)
		vobject_remove_child(e->calendar, p->component);
	if (p != NULL)
		p->component = c;
	vobject_add_child(e->calendar, c);
	return was_excluded;
}

void itip_rewrite_exclusions(struct itip_context *x, const struct itip_event *e)
{
	vobject_remove(e->master->component, "EXDATE");
	for (size_t i = 0; i < e->count; i++) {
		if (e->parts[i].component == NULL)
			itip_add_renamed(e->master->component, "EXDATE", e->parts[i].id_line, x->arena);
	}
}

/* ---- REQUEST ---- */

static bool has_declined(struct itip_context *x, const struct itip_part *p)
{
	return itip_has_answer(itip_attendee_for(p, &x->owner), ITIP_DECLINED);
}

/* Whether the user has deleted the event, and MESSAGE is no reason to ask them again. */
static bool stays_deleted(struct itip_context *x, const struct itip_delivery *d, const struct itip_event *message,
                          int64_t stamp)
{
	const struct itip_entry *deleted = itip_history_find(d->history, ITIP_DELETED, ITIP_MASTER);
	const bool is_deliberate = d->is_from_outside || has_purpose(d, ITIP_FORCED);
	bool is_declined = !has_purpose(d, ITIP_FORCED), is_known = deleted != NULL;

	for (const struct itip_part *p = message->parts; p < message->parts + message->count; p++) {
		if (p->component == NULL)
			continue;
		is_declined &= has_declined(x, p);
		is_known = is_known && p->sequence <= deleted->sequence;
	}
	return is_declined || (is_known && (!is_deliberate || deleted->stamp >= stamp));
}

static bool instance_stays_deleted(struct itip_context *x, const struct itip_delivery *d, const struct itip_part *p)
{
	const struct itip_entry *deleted = itip_history_find(d->history, ITIP_DELETED, p->id);

	return has_declined(x, p) || (deleted != NULL && p->sequence <= deleted->sequence);
}

static bool is_personalized(struct itip_context *x, const struct itip_event *copy, const struct itip_part *p)
{
	const struct itip_part plain = itip_derive(copy, p->id);

	return !itip_is_rescheduled(&plain, p) &&
	       (p->alarms != plain.alarms ||
	        !itip_has_answer(itip_attendee_for(p, &x->owner), itip_answer(itip_attendee_for(&plain, &x->owner))));
}

/* Carry the instances of COPY into the complete view E, if the user has changed them or a later message has. */
static void keep_instances(struct itip_context *x, const struct itip_delivery *d, const struct itip_event *copy,
                           const struct itip_event *e, const struct itip_entry *version)
{
	const bool has_same_times = copy->master && e->master && !itip_is_rescheduled(copy->master, e->master);

	for (size_t i = 0; i < copy->count; i++) {
		const struct itip_part *was = &copy->parts[i], p = itip_part_at(e, was->id);
		const struct itip_entry *update = itip_history_find(d->history, ITIP_UPDATED, was->id);
		struct itip_entry offered = *version;

		if (was->id == ITIP_MASTER || p.component == NULL)
			continue;
		offered.instance = p.is_derived ? ITIP_MASTER : p.id;
		offered.sequence = p.sequence;
		if (!itip_is_live(was)) {
			if (has_same_times && !copy->master->is_cancelled && instance_stays_deleted(x, d, &p))
				itip_exclude(x, e, was->id, was->id_line);
		} else if (itip_outdates(d, update, &offered) || (update != NULL && p.is_derived && has_same_times)) {
			itip_replace_instance(x, e, was);
		} else if (p.is_derived && has_same_times && is_personalized(x, copy, was)) {
			itip_add_override(x, e, was->id);
		}
	}
}

static void repeat_later_cancellations(struct itip_context *x, const struct itip_delivery *d,
                                       const struct itip_event *e, const struct itip_entry *version)
{
	for (size_t i = 0; i < d->history->count; i++) {
		const struct itip_entry *known = &d->history->at[i];

		if (known->kind == ITIP_CANCELLED && known->instance != ITIP_MASTER && known->stamp >= version->stamp)
			itip_exclude(x, e, known->instance, NULL);
	}
}

static bool is_kept_line(const struct vproperty *line, const struct itip_part *p)
{
	if (bytes_equal_nocase_str(line->name, "STATUS"))
		return !p->is_cancelled && bytes_equal_nocase_str(line->value, "COMPLETED");
	/* The organizer must not show the event to the user's guests. */
	if (bytes_equal_nocase_str(line->name, "CLASS"))
		return line->value.n > 0 && !bytes_equal_nocase_str(bytes_trim(line->value), "PUBLIC");
	return words_have(BYTES_LIT(ATTENDEE_SETTINGS), line->name);
}

static void keep_settings(struct itip_context *x, const struct itip_part *was, const struct itip_part *p)
{
	struct vproperty *organizer = vobject_property(p->component, "ORGANIZER");
	struct bytes names = BYTES_LIT(ATTENDEE_DEFAULTS " " ATTENDEE_SETTINGS " STATUS"), name;

	while (words_next(&names, &name)) {
		const char *wanted = arena_str(x->arena, name);
		const struct vproperty *line = vobject_property(was->component, wanted);

		if (line != NULL && is_kept_line(line, p))
			vobject_remove(p->component, wanted);
		else if (!words_have(BYTES_LIT(ATTENDEE_DEFAULTS), name) || vobject_property(p->component, wanted))
			continue;
		for (; line != NULL; line = vproperty_next_like(line))
			vobject_add_property(p->component, vproperty_copy(line, x->arena));
	}
	for (const struct vproperty *line = was->component->properties; line != NULL; line = line->next) {
		if (itip_is_personal(line->name))
			vobject_add_property(p->component, vproperty_copy(line, x->arena));
	}
	for (const struct vcomponent *alarm = vobject_child(was->component, "VALARM"); alarm != NULL;
	     alarm = vcomponent_next_like(alarm))
		vobject_add_child(p->component, vcomponent_copy(alarm, x->arena));
	itip_copy_parameter(x, organizer, vobject_property(was->component, "ORGANIZER"), "SCHEDULE-AGENT");
	itip_copy_parameter(x, organizer, vobject_property(was->component, "ORGANIZER"), "SCHEDULE-STATUS");
}

/* Only the user answers for themselves. Returns whether P has times that COPY has not offered to them. */
static bool keep_own_answer(struct itip_context *x, const struct itip_event *copy, const struct itip_event *e,
                            const struct itip_part *was, const struct itip_part *p)
{
	const bool is_moved = was->component == NULL || itip_is_rescheduled(was, p);
	const bool is_revived = was->is_cancelled || (p->id == ITIP_MASTER && itip_reinstates(copy, e));

	for (size_t i = 0; i < p->attendee_count; i++) {
		const struct itip_attendee *a = &p->attendees[i], *before = itip_attendee(was, a->key);
		const bool is_asked = is_revived && itip_has_answer(a, ITIP_NEEDS_ACTION) &&
		                      (was->is_cancelled || p->sequence > was->sequence);

		if (!itip_is_user(&x->owner, a->address))
			continue;
		if (before == NULL)
			before = itip_attendee_for(was, &x->owner);
		if (is_moved || is_asked)
			before = NULL;
		itip_set_answer(x, a->line, itip_answer(before));
		itip_copy_delegates(x, a->line, before);
		if (itip_proposal_of(a).start != itip_proposal_of(before).start || !itip_proposal_of(a).is_declined)
			itip_set_proposal(x, a, itip_proposal_of(before));
	}
	return !p->is_cancelled && (is_moved || is_revived);
}

static const char *personalize(struct itip_context *x, struct itip_delivery *d, const struct itip_event *copy,
                               struct vcomponent *result)
{
	bool has_new_times = false, is_live = false;
	size_t size = 0;
	struct itip_event e;

	itip_add_zones(result, d->message, x->arena);
	for (struct vcomponent *c = result->children; c != NULL; c = c->next)
		itip_strip(c, x->arena);
	if (!itip_read(x, result, &e))
		return ITIP_TOO_LARGE;
	for (const struct itip_part *p = e.parts; p < e.parts + e.count; p++) {
		const struct itip_part was = itip_part_at(copy, p->id);

		if (p->component == NULL)
			continue;
		if (was.component != NULL)
			keep_settings(x, &was, p);
		size += itip_size(p->component);
		if (size > DAV_MAX_RESOURCE_BYTES)
			return ITIP_TOO_LARGE;
		has_new_times |= keep_own_answer(x, copy, &e, &was, p);
		is_live |= !p->is_cancelled;
	}
	if (is_live || copy->count > 0) {
		d->result = result;
		d->is_news = has_new_times || !has_purpose(d, ITIP_FOR_ANSWERS);
		d->keeps_tag = !d->is_news;
		itip_history_remove(d->history, ITIP_DELETED, ITIP_MASTER);
	}
	return ITIP_DELIVERED;
}

static struct vcomponent *resource_of_message(struct itip_context *x, const struct itip_delivery *d)
{
	struct vcomponent *result = vcomponent_copy(d->message, x->arena);

	vobject_remove(result, "METHOD");
	vobject_remove(result, ITIP_MICROSECONDS);
	vobject_remove(result, ITIP_PURPOSE);
	return result;
}

static const char *receive_view(struct itip_context *x, struct itip_delivery *d, const struct itip_event *message,
                                const struct itip_event *copy)
{
	struct itip_entry version = itip_entry_of(x, d, ITIP_UPDATED, &message->parts[0]);
	struct vcomponent *result = resource_of_message(x, d);
	struct itip_event e;

	version.instance = ITIP_MASTER;
	if (itip_is_outdated(d, copy, &version))
		return ITIP_DELIVERED;
	itip_add_zones(result, copy->calendar, x->arena);
	itip_read(x, result, &e);
	keep_instances(x, d, copy, &e, &version);
	if (!itip_read(x, result, &e))
		return ITIP_TOO_LARGE;
	repeat_later_cancellations(x, d, &e, &version);
	itip_note_received(x, d, version);
	return personalize(x, d, copy, result);
}

static const char *receive_instances(struct itip_context *x, struct itip_delivery *d, const struct itip_event *message,
                                     const struct itip_event *copy)
{
	struct vcomponent *result = copy->count > 0 ? vcomponent_copy(copy->calendar, x->arena)
	                                            : resource_of_message(x, d);
	bool has_changed = false, has_reinstated = false;
	struct itip_event e;

	for (struct vcomponent *c = result->children; copy->count == 0 && c != NULL; c = c->next) {
		if (!vcomponent_is(c, "VTIMEZONE"))
			vobject_remove_child(result, c);
	}
	itip_read(x, result, &e);
	for (const struct itip_part *p = message->parts; p < message->parts + message->count; p++) {
		const struct itip_entry version = itip_entry_of(x, d, ITIP_UPDATED, p);
		const struct itip_part *was = itip_find(copy, p->id);

		if (itip_is_outdated(d, copy, &version) ||
		    (was && !itip_is_live(was) && instance_stays_deleted(x, d, p)))
			continue;
		has_reinstated |= itip_replace_instance(x, &e, p);
		has_changed = true;
		itip_note_received(x, d, version);
	}
	if (has_reinstated)
		itip_rewrite_exclusions(x, &e);
	return has_changed ? personalize(x, d, copy, result) : ITIP_DELIVERED;
}

const char *itip_receive_request(struct itip_context *x, struct itip_delivery *d, const struct itip_event *message,
                                 const struct itip_event *copy)
{
	const int64_t stamp = itip_entry_of(x, d, ITIP_UPDATED, &message->parts[0]).stamp;

	if (copy->count == 0 && (has_purpose(d, ITIP_FOR_ANSWERS) || stays_deleted(x, d, message, stamp)))
		return ITIP_DELIVERED;
	if (message->master == NULL && d->is_from_outside)
		return receive_instances(x, d, message, copy);
	return receive_view(x, d, message, copy);
}
