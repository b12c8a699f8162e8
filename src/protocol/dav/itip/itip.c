/* itip.c - finds the role of the calendar's owner, and checks the authority of senders. */
#include "itip_event.h"

#include "itip_counter.h"
#include "itip_delegate.h"
#include "ical_zone_set.h"
#include "map.h"
#include "words.h"

enum itip_role { ITIP_NO_ROLE, ITIP_ORGANIZER, ITIP_ATTENDEE };

static bool has_as_attendee(const struct itip_event *e, const struct itip_user *user)
{
	for (size_t i = 0; i < e->count; i++) {
		if (itip_attendee_for(&e->parts[i], user) != NULL)
			return true;
	}
	return false;
}

static enum itip_role role_in(const struct itip_context *x, const struct itip_event *e)
{
	if (e->count == 0 || e->organizer.n == 0)
		return ITIP_NO_ROLE;
	if (itip_is_user(&x->owner, e->organizer))
		return ITIP_ORGANIZER;
	return has_as_attendee(e, &x->owner) ? ITIP_ATTENDEE : ITIP_NO_ROLE;
}

bool itip_refuse(struct itip_change *c, const char *condition, const char *text)
{
	c->refusal.condition = condition;
	return fault_set(&c->refusal.why, FAULT_CLIENT, "%s", text);
}

bool itip_refuse_size(struct itip_change *c)
{
	return itip_refuse(c, "<C:max-resource-size/>", "the messages about this change would be too large to send");
}

/* Only the organizer's copy has the SCHEDULE-STATUS of attendees. */
static bool concerns_others(const struct itip_pair *p)
{
	for (size_t i = 0; i < p->old.attendee_count; i++) {
		const struct itip_attendee *before = &p->old.attendees[i], *now = itip_attendee(&p->new, before->key);

		if (vproperty_parameter(before->line, "SCHEDULE-STATUS").n > 0
		            ? itip_has_changed(p)
		            : now != NULL && !itip_has_answer(now, itip_answer(before)))
			return true;
	}
	return p->new.attendee_count > p->old.attendee_count;
}

/* The owner has lost the address under which they took part, so nobody could be told of a change. */
static bool change_without_address(struct itip_context *x, struct itip_change *c, const struct itip_event *old,
                                   const struct itip_event *new)
{
	size_t count;
	const struct itip_pair *pairs = itip_pairs(x, old, new, &count);

	c->is_scheduling_object = true;
	for (size_t i = 0; i < count && !c->is_past && !c->is_silent; i++) {
		if (concerns_others(&pairs[i]))
			return itip_refuse(
				c, "<C:valid-organizer/>",
				"this meeting names none of your current addresses, so nobody can be told of the "
				"change; have the old address added as an alias, or delete the meeting and "
				"arrange a new one");
	}
	return true;
}

/* Proposals and forwarded invitations accompany a reply, so the same conditions suppress them. */
static bool change_as_attendee(struct itip_context *x, struct itip_change *c, const struct itip_event *old,
                               struct itip_event *new)
{
	if (!itip_attendee_change(x, c, old, new))
		return false;
	return x->message_count == 0 || (itip_send_proposals(x, old, new) && itip_forward_to_delegates(x, old, new)) ||
	       itip_refuse_size(c);
}

/* Some clients name their user as the organizer of an override that they add. False: NEW is beyond the limits. */
static bool restore_organizer(struct itip_context *x, const struct itip_event *old, struct itip_event *new)
{
	const struct bytes uri = bytes_of(arena_printf(x->arena, "mailto:%.*s", BYTES_FMT(old->organizer)));

	for (struct vcomponent *c = new->calendar->children; c != NULL; c = c->next) {
		for (struct vproperty *line = vobject_property(c, "ORGANIZER"); line;
		     line = vproperty_next_like(line)) {
			if (!bytes_equal_nocase(itip_address(line, x->arena), old->organizer))
				vobject_remove_property(c, line);
		}
		if (itip_is_schedulable(c) && vobject_property(c, "ORGANIZER") == NULL)
			itip_copy_parameter(x, vobject_add(c, "ORGANIZER", uri, x->arena), old->organizer_line,
			                    "SCHEDULE-AGENT");
	}
	return itip_read(x, new->calendar, new);
}

bool itip_change(struct itip_context *x, struct itip_change *c)
{
	struct itip_event old, new, none = { 0 };
	enum itip_role was, is;

	itip_read(x, c->old, &old);
	if (!itip_read(x, c->new, &new) && new.organizer.n > 0)
		return itip_refuse(c, "<C:max-instances/>",
		                   "an event with an organizer has too many exceptions, lines or parameters");
	was = role_in(x, &old);
	if (was == ITIP_ATTENDEE && new.has_two_organizers && !restore_organizer(x, &old, &new))
		return itip_refuse_size(c);
	if (was == ITIP_ATTENDEE && itip_oversteps(x, &old, &new) && !itip_keep_allowed(x, &old, &new))
		return itip_refuse_size(c);
	is = role_in(x, &new);
	c->is_scheduling_object = is != ITIP_NO_ROLE;
	if (c->is_scheduling_object && new.has_two_organizers)
		return itip_refuse(c, "<C:same-organizer-in-all-components/>", "the event has more than one organizer");
	if (c->was_scheduled && was == ITIP_NO_ROLE && is == ITIP_NO_ROLE && new.organizer.n > 0)
		return change_without_address(x, c, &old, &new);
	if (was == ITIP_ORGANIZER && is == ITIP_ORGANIZER && !itip_settle_proposals(x, c, &old, &new))
		return itip_refuse_size(c);
	if (was == ITIP_ORGANIZER)
		return itip_organizer_change(x, c, &old, is == ITIP_ORGANIZER ? &new : &none);
	if (was == ITIP_ATTENDEE && bytes_equal_nocase(old.organizer, new.organizer))
		return change_as_attendee(x, c, &old, &new);
	if (was == ITIP_ATTENDEE && !itip_attendee_change(x, c, &old, &none))
		return false;
	if (is == ITIP_ORGANIZER)
		return itip_organizer_change(x, c, &none, &new);
	return is != ITIP_ATTENDEE || change_as_attendee(x, c, &none, &new);
}

struct itip_entry itip_entry_of(const struct itip_context *x, const struct itip_delivery *d, enum itip_entry_kind kind,
                                const struct itip_part *p)
{
	uint64_t microseconds;
	int64_t seconds, stamp;

	if (!ical_read_utc(vobject_value(p->component, "DTSTAMP"), &seconds))
		return (struct itip_entry){ kind, p->id, p->sequence, x->stamp };
	if (!bytes_to_u64(vobject_value(d->message, ITIP_MICROSECONDS), ITIP_SECOND - 1, &microseconds))
		microseconds = 0;
	stamp = seconds * ITIP_SECOND + (int64_t)microseconds;
	/* A mail that is dated in the future would put all later messages out of date. */
	return (struct itip_entry){ kind, p->id, p->sequence,
		                    d->is_from_outside && stamp > x->stamp ? x->stamp : stamp };
}

bool itip_outdates(const struct itip_delivery *d, const struct itip_entry *known, const struct itip_entry *e)
{
	if (known == NULL)
		return false;
	/* A local sender's stamps always rise, even when an event is deleted and created again. */
	if (!d->is_from_outside)
		return known->stamp >= e->stamp;
	/* Each instance has a SEQUENCE of its own. */
	if (known->instance == e->instance && known->sequence != e->sequence)
		return known->sequence > e->sequence;
	if (known->kind == ITIP_CANCELLED)
		return known->stamp >= e->stamp;
	return known->stamp > e->stamp && known->sequence >= e->sequence;
}

static const char *deny_message(struct itip_delivery *d, const char *why)
{
	d->why = why;
	return ITIP_NO_AUTHORITY;
}

static const char *receive_as_organizer(struct itip_context *x, struct itip_delivery *d, struct bytes method,
                                        const struct itip_event *message, const struct itip_event *copy)
{
	if (role_in(x, copy) != ITIP_ORGANIZER)
		return deny_message(d, "the user organizes no meeting with this UID");
	if (!has_as_attendee(copy, &d->sender))
		return deny_message(d, "the sender is neither an attendee nor an attendee's calendar service");
	if (!bytes_equal_nocase_str(method, "REFRESH"))
		return itip_receive_reply(x, d, message, copy);
	d->is_news = true;
	return ITIP_DELIVERED;
}

static const char *receive_as_attendee(struct itip_context *x, struct itip_delivery *d, struct bytes method,
                                       const struct itip_event *message, const struct itip_event *copy)
{
	if (!itip_is_user(&d->sender, message->organizer) || message->has_two_organizers ||
	    (d->copy != NULL && !itip_is_user(&d->sender, copy->organizer)))
		return deny_message(d, "the meeting has another organizer");
	/* Anyone can write a local user's address into a mail. */
	if (d->is_from_outside && itip_relation(&x->owner, message->organizer) != ITIP_OUTSIDER)
		return deny_message(d, "mail cannot act for a local organizer");
	/* The organizer has invited a group that they are in. */
	if (itip_is_user(&x->owner, message->organizer) || itip_is_user(&x->owner, copy->organizer))
		return ITIP_DELIVERED;
	if (bytes_equal_nocase_str(method, "REQUEST"))
		return itip_receive_request(x, d, message, copy);
	if (bytes_equal_nocase_str(method, "CANCEL"))
		return itip_receive_cancel(x, d, message, copy);
	if (bytes_equal_nocase_str(method, "DECLINECOUNTER"))
		itip_receive_decline(x, d, message, copy);
	d->is_news = d->copy != NULL;
	return d->is_news ? ITIP_DELIVERED : deny_message(d, "the user has no meeting with this UID");
}

const char *itip_receive(struct itip_context *x, struct itip_delivery *d)
{
	const struct bytes method = vobject_value(d->message, "METHOD");
	struct itip_event message, copy;

	d->message = ical_separate_zones(x->ical, d->message, d->copy, x->arena);
	if (!itip_read(x, d->copy, &copy) || !itip_read_message(x, d->message, &copy, &message))
		return ITIP_TOO_LARGE;
	if (message.count == 0)
		return ITIP_UNSUPPORTED;
	if (d->copy != NULL &&
	    (copy.count == 0 || !bytes_equal_nocase(copy.parts[0].component->name, message.parts[0].component->name)))
		return deny_message(d, "the UID belongs to another type of item");
	if (words_have(BYTES_LIT("REPLY COUNTER REFRESH"), method))
		return receive_as_organizer(x, d, method, &message, &copy);
	if (words_have(BYTES_LIT("REQUEST CANCEL ADD DECLINECOUNTER"), method))
		return receive_as_attendee(x, d, method, &message, &copy);
	return ITIP_UNSUPPORTED;
}

static bool record_outcome(struct itip_context *x, struct vproperty *line, const struct map *statuses)
{
	const struct bytes *status = map_get_u64(statuses, itip_key(itip_address(line, x->arena)));
	const struct bytes old = vproperty_parameter(line, "SCHEDULE-STATUS");

	if (status == NULL || !itip_is_served(line) || bytes_equal(old, *status) || bytes_equal_str(old, ITIP_ANSWERED))
		return false;
	vproperty_set_parameter(line, "SCHEDULE-STATUS", *status, x->arena);
	return true;
}

bool itip_record(struct itip_context *x, struct vcomponent *calendar, const struct schedule_outcome *outcomes,
                 size_t count)
{
	const struct bytes organizer = itip_organizer(calendar, x->arena);
	const bool is_organizer = bytes_equal_nocase(organizer, x->sender) || itip_is_user(&x->owner, organizer);
	const char *name = is_organizer ? "ATTENDEE" : "ORGANIZER";
	struct bytes *values = arena_array(x->arena, count, sizeof(*values));
	struct map statuses = { 0 };
	bool has_changed = false;

	for (size_t i = 0; i < count; i++) {
		values[i] = bytes_of(outcomes[i].status);
		map_put_u64(&statuses, itip_key(outcomes[i].recipient), &values[i]);
	}
	for (const struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		for (struct vproperty *line = vobject_property(c, name); line != NULL; line = vproperty_next_like(line))
			has_changed |= record_outcome(x, line, &statuses);
	}
	map_fini(&statuses);
	return has_changed;
}
