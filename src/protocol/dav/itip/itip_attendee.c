/* itip_attendee.c - a change by an attendee (RFC 6638 section 3.2.2), and their replies. */
#include "itip_event.h"

#include "itip_counter.h"
#include "itip_delegate.h"

static bool is_other_text(uint64_t old, uint64_t new)
{
	return old != 0 && new != 0 && old != new;
}

static bool adds_attendee(struct itip_context *x, const struct itip_event *old, const struct itip_pair *p)
{
	const struct itip_attendee *own = itip_attendee_for(&p->new, &x->owner);

	for (size_t i = 0; i < p->new.attendee_count; i++) {
		const struct itip_attendee *a = &p->new.attendees[i];

		if (a->address.n > 0 && itip_attendee(&p->old, a->key) == NULL &&
		    !itip_delegates_to(x, own, a->address) && !itip_is_user(&x->owner, a->address) &&
		    !bytes_equal_nocase(a->address, old->organizer))
			return true;
	}
	return false;
}

/* Clients rewrite and drop much, so only changes that a user must have intended count. */
static bool is_forbidden_change(struct itip_context *x, const struct itip_event *old, struct itip_pair p)
{
	if (!itip_is_live(&p.new))
		return false;
	/* The attendee may take back the deletion of an instance. */
	if (p.old.component == NULL)
		p.old = itip_derive(old, p.old.id);
	return p.old.component == NULL || itip_has_other_times(&p.old, &p.new) ||
	       is_other_text(p.old.title, p.new.title) || is_other_text(p.old.location, p.new.location) ||
	       adds_attendee(x, old, &p);
}

/* Updates from an outsider may arrive by mail, and be entered by the attendee's client. */
static bool is_managed_copy(struct itip_context *x, const struct itip_event *e)
{
	return e->count > 0 && itip_is_served(e->organizer_line) &&
	       itip_relation(&x->owner, e->organizer) != ITIP_OUTSIDER;
}

bool itip_oversteps(struct itip_context *x, const struct itip_event *old, const struct itip_event *new)
{
	const struct itip_pair *pairs;
	size_t count;

	if (new->calendar == NULL || !is_managed_copy(x, old))
		return false;
	pairs = itip_pairs(x, old, new, &count);
	for (size_t i = 0; i < count; i++) {
		if (is_forbidden_change(x, old, pairs[i]))
			return true;
	}
	return !bytes_equal_nocase(old->organizer, new->organizer);
}

static void keep_answers_of_others(struct itip_context *x, const struct itip_pair *p)
{
	for (size_t i = 0; i < p->new.attendee_count; i++) {
		const struct itip_attendee *now = &p->new.attendees[i], *before = itip_attendee(&p->old, now->key);

		if (before != NULL && !itip_is_user(&x->owner, now->address))
			itip_set_answer(x, now->line, itip_answer(before));
	}
}

/* A part that the attendee has deleted or cancelled is declined. */
static struct bytes own_answer(struct itip_context *x, const struct itip_part *p)
{
	return itip_is_live(p) ? itip_answer(itip_attendee_for(p, &x->owner)) : ITIP_DECLINED;
}

static bool has_new_answer(struct itip_context *x, const struct itip_event *old, const struct itip_pair *p)
{
	if (!itip_is_live(&p->new))
		return itip_is_live(&p->old) && !bytes_equal_nocase(own_answer(x, &p->old), ITIP_DECLINED);
	if (itip_attendee_for(&p->new, &x->owner) == NULL || (old->master != NULL && old->master->is_cancelled))
		return false;
	if (itip_has_new_delegate(x, p) || itip_has_new_proposal(x, p))
		return true;
	if (old->count == 0 || (itip_is_live(&p->old) && itip_is_rescheduled(&p->old, &p->new)))
		return !bytes_equal_nocase(own_answer(x, &p->new), ITIP_NEEDS_ACTION);
	return !bytes_equal_nocase(own_answer(x, &p->old), own_answer(x, &p->new));
}

static void add_reply_part(struct itip_context *x, struct itip_draft *m, const struct itip_event *e,
                           const struct itip_pair *p)
{
	const struct itip_part *source = itip_is_live(&p->new) ? &p->new : &p->old;
	const struct itip_attendee *own = itip_attendee_for(source, &x->owner);
	struct vcomponent *c;
	struct vproperty *line;

	if (own == NULL || !itip_is_live(source))
		return;
	c = itip_draft_add_outline(m, e, source, source->sequence);
	line = itip_draft_add_line(m, c, own->line);
	vproperty_set_parameter(line, "PARTSTAT", own_answer(x, &p->new), &m->arena);
	vproperty_set_parameter(line, "RSVP", BYTES_NONE, &m->arena);
	if (source == &p->new)
		itip_add_delegates(x, c, own, ITIP_LIST_ALL);
	if (x->sender.n == 0)
		x->sender = own->address;
}

static void set_organizer_parameter(struct itip_context *x, const struct itip_event *e, const char *name,
                                    struct bytes value)
{
	for (size_t i = 0; i < e->count; i++) {
		struct vproperty *line = vobject_property(e->parts[i].component, "ORGANIZER");

		if (line != NULL)
			vproperty_set_parameter(line, name, value, x->arena);
	}
}

/* An answer for the master would also apply to overrides, so they are then all named. */
static bool send_reply(struct itip_context *x, const struct itip_event *old, const struct itip_event *new,
                       bool is_forced)
{
	const struct itip_event *e = new->count > 0 ? new : old;
	size_t count;
	const struct itip_pair *pairs = itip_pairs(x, old, new, &count);
	const bool names_all = is_forced || (pairs[0].new.id == ITIP_MASTER &&has_new_answer(x, old, &pairs[0]));
	struct bytes *organizer = arena_alloc(x->arena, sizeof(*organizer));
	struct itip_draft m;

	itip_draft_begin(&m, "REPLY", NULL, x->stamp, new, old);
	for (size_t i = 0; i < count && itip_draft_has_room(&m); i++) {
		if (names_all || has_new_answer(x, old, &pairs[i]))
			add_reply_part(x, &m, e, &pairs[i]);
	}
	if (x->sender.n == 0) {
		arena_fini(&m.arena);
		return true;
	}
	*organizer = e->organizer;
	set_organizer_parameter(x, new, "SCHEDULE-STATUS", BYTES_LIT(ITIP_PENDING));
	return itip_draft_send(x, &m, organizer, 1);
}

static void note_deletions(struct itip_context *x, struct itip_change *c, const struct itip_pair *pairs, size_t count)
{
	uint32_t highest = 0;
	bool has_lost = false;

	for (const struct itip_pair *p = pairs; p < pairs + count; p++) {
		if (!itip_is_live(&p->old) || itip_is_live(&p->new))
			continue;
		has_lost = true;
		highest = p->old.sequence > highest ? p->old.sequence : highest;
		if (c->new != NULL && p->old.id != ITIP_MASTER)
			itip_history_add(&c->deletions,
			                 (struct itip_entry){ ITIP_DELETED, p->old.id, p->old.sequence, x->stamp },
			                 x->arena);
	}
	if (has_lost && c->new == NULL)
		itip_history_add(&c->deletions, (struct itip_entry){ ITIP_DELETED, ITIP_MASTER, highest, x->stamp },
		                 x->arena);
}

bool itip_attendee_change(struct itip_context *x, struct itip_change *c, const struct itip_event *old,
                          struct itip_event *new)
{
	const struct itip_event *e = new->count > 0 ? new : old;
	const bool is_managed = is_managed_copy(x, old);
	const bool is_forced = bytes_equal_nocase_str(vproperty_parameter(new->organizer_line, "SCHEDULE-FORCE-SEND"),
	                                              "REPLY");
	size_t count;
	struct itip_pair *pairs = itip_pairs(x, old, new, &count);

	for (struct itip_pair *p = pairs; p < pairs + count; p++) {
		if (p->old.component == NULL || p->new.component == NULL || p->new.is_derived)
			continue;
		if (is_managed || c->merges_replies)
			keep_answers_of_others(x, p);
		if (is_managed)
			itip_set_sequence(x, itip_find(new, p->new.id), p->old.sequence);
	}
	note_deletions(x, c, pairs, count);
	set_organizer_parameter(x, new, "SCHEDULE-FORCE-SEND", BYTES_NONE);
	if (!itip_is_served(e->organizer_line) || (c->new != NULL &&new->count == 0))
		return true;
	if (!is_forced && (c->is_silent || (c->is_past && (c->old == NULL || c->new == NULL))))
		return true;
	return send_reply(x, old, new, is_forced) || itip_refuse_size(c);
}

/* Only the organizer can book a room, because an attendee may belong to another domain. */
static bool is_invited_as_delegate(struct itip_context *x, const struct itip_event *e)
{
	for (size_t i = 0; i < e->count; i++) {
		const struct itip_attendee *own = itip_attendee_for(&e->parts[i], &x->owner);

		if (own != NULL && vproperty_parameter(own->line, "DELEGATED-FROM").n > 0)
			return true;
	}
	return false;
}

bool itip_answer_as_room(struct itip_context *x, struct vcomponent *calendar, bool accepts)
{
	const struct itip_event none = { 0 };
	struct itip_event e;

	if (!itip_read(x, calendar, &e) || e.count == 0)
		return false;
	accepts = accepts && !is_invited_as_delegate(x, &e);
	for (const struct itip_part *p = e.parts; p < e.parts + e.count; p++) {
		for (size_t i = 0; i < p->attendee_count; i++) {
			if (itip_is_user(&x->owner, p->attendees[i].address))
				itip_set_answer(x, p->attendees[i].line,
				                accepts ? BYTES_LIT("ACCEPTED") : ITIP_DECLINED);
		}
		/* The room is taken even if the organizer counts as free. */
		if (vcomponent_is(p->component, "VEVENT"))
			vobject_set(p->component, "TRANSP", accepts ? BYTES_LIT("OPAQUE") : BYTES_LIT("TRANSPARENT"),
			            x->arena);
	}
	return send_reply(x, &none, &e, true) && x->message_count > 0;
}

bool itip_is_declined(struct itip_context *x, struct vcomponent *calendar)
{
	bool is_live = false;
	struct itip_event e;

	(void)itip_read(x, calendar, &e);
	for (size_t i = 0; i < e.count; i++) {
		if (!itip_is_live(&e.parts[i]))
			continue;
		if (!itip_has_answer(itip_attendee_for(&e.parts[i], &x->owner), ITIP_DECLINED))
			return false;
		is_live = true;
	}
	return is_live;
}
