/* itip_organizer.c - a change by the organizer (RFC 6638 section 3.2.1): answers and SEQUENCE in the new version. */
#include "itip_event.h"

static void copy_attendee_state(struct itip_context *x, const struct itip_attendee *to,
                                const struct itip_attendee *from)
{
	itip_set_answer(x, to->line, itip_answer(from));
	itip_copy_parameter(x, to->line, from->line, "SCHEDULE-STATUS");
}

/* Whether the override P differs from the master of E only in the answers of attendees, as a reply leaves it. */
static bool holds_only_answers(const struct itip_context *x, const struct itip_event *e, const struct itip_part *p)
{
	const struct itip_part plain = itip_derive(e, p->id);

	if (plain.component == NULL || p->content != plain.content || itip_is_rescheduled(&plain, p))
		return false;
	for (size_t i = 0; i < p->attendee_count; i++) {
		const struct itip_attendee *a = &p->attendees[i];

		if (itip_is_invited(x, e, a) && !itip_has_answer(a, itip_answer(itip_attendee(&plain, a->key))))
			return true;
	}
	return false;
}

/* The client may not have seen the overrides that replies have added. Returns whether NEW has got any. */
static bool restore_answered_instances(struct itip_context *x, const struct itip_event *old,
                                       const struct itip_event *new)
{
	size_t count = new->count;

	if (old->master == NULL || new->master == NULL || itip_is_rescheduled(old->master, new->master))
		return false;
	for (size_t i = 1; i < old->count && count <= ITIP_MAX_EXCEPTIONS; i++) {
		const struct itip_part *was = &old->parts[i];
		struct itip_part p;

		if (!itip_is_live(was) || itip_find(new, was->id) != NULL || !holds_only_answers(x, old, was))
			continue;
		p = itip_add_override(x, new, was->id);
		count += p.component != NULL;
		for (size_t k = 0; k < p.attendee_count; k++) {
			const struct itip_attendee *from = itip_attendee(was, p.attendees[k].key);

			if (from != NULL)
				copy_attendee_state(x, &p.attendees[k], from);
		}
	}
	return count > new->count;
}

/* The organizer may enter the answer of an outsider, but a client's older copy must not undo a reply. */
static bool keeps_stored_answer(const struct itip_context *x, const struct itip_change *c,
                                const struct itip_attendee *now, const struct itip_attendee *before)
{
	return itip_relation(&x->owner, now->address) != ITIP_OUTSIDER || itip_has_answer(now, ITIP_NEEDS_ACTION) ||
	       (c->merges_replies && !itip_has_answer(before, ITIP_NEEDS_ACTION));
}

static void settle_answers(struct itip_context *x, const struct itip_change *c, const struct itip_event *new,
                           const struct itip_part *was, const struct itip_part *p, bool asks_again)
{
	for (size_t i = 0; i < p->attendee_count; i++) {
		const struct itip_attendee *now = &p->attendees[i], *before = itip_attendee(was, now->key);

		if (!itip_is_invited(x, new, now))
			continue;
		if (asks_again)
			itip_set_answer(x, now->line, ITIP_NEEDS_ACTION);
		else if (before != NULL && keeps_stored_answer(x, c, now, before))
			copy_attendee_state(x, now, before);
		else if (before != NULL)
			itip_copy_parameter(x, now->line, before->line, "SCHEDULE-STATUS");
	}
}

static bool withdraws_something(const struct itip_part *was, const struct itip_part *p)
{
	for (size_t i = 0; i < was->attendee_count; i++) {
		if (itip_attendee(p, was->attendees[i].key) == NULL)
			return true;
	}
	return p->is_cancelled != was->is_cancelled || itip_is_rescheduled(p, was);
}

static bool excludes_more(const struct itip_event *old, const struct itip_event *new)
{
	for (size_t i = 0; i < new->count; i++) {
		if (new->parts[i].component == NULL && itip_counterpart(old, &new->parts[i]).component != NULL)
			return true;
	}
	return false;
}

static void settle_part(struct itip_context *x, const struct itip_change *c, const struct itip_event *old,
                        const struct itip_event *new, struct itip_part *p)
{
	const struct itip_part was = itip_part_at(old, p->id);
	const bool is_master = p->id == ITIP_MASTER;
	const bool asks_again = !p->is_cancelled && (!itip_is_live(&was) || itip_is_rescheduled(&was, p) ||
	                                             (is_master && itip_reinstates(old, new)));
	uint32_t sequence = was.component == NULL && old->master != NULL ? old->master->sequence : was.sequence;

	settle_answers(x, c, new, &was, p, asks_again);
	sequence += asks_again || withdraws_something(&was, p) || (is_master && excludes_more(old, new));
	if (p->sequence < sequence)
		itip_set_sequence(x, p, sequence);
}

static bool has_invited_attendee(const struct itip_context *x, const struct itip_event *e)
{
	for (size_t i = 0; i < e->count; i++) {
		for (size_t k = 0; k < e->parts[i].attendee_count; k++) {
			if (itip_is_invited(x, e, &e->parts[i].attendees[k]))
				return true;
		}
	}
	return false;
}

bool itip_organizer_change(struct itip_context *x, struct itip_change *c, const struct itip_event *old,
                           struct itip_event *new)
{
	if (has_invited_attendee(x, old)) {
		if (restore_answered_instances(x, old, new) && !itip_read(x, new->calendar, new))
			return itip_refuse_size(c);
		for (size_t i = 0; i < new->count; i++) {
			if (new->parts[i].component != NULL)
				settle_part(x, c, old, new, &new->parts[i]);
		}
	}
	return itip_invite(x, old, new, c->is_past || c->is_silent) || itip_refuse_size(c);
}
