/* itip_counter.c - stores, sends and declines proposals of other times. */
#include "itip_counter.h"

#define ITIP_PROPOSAL "TO-ALL-PROPOSED-NEW-TIME"

struct itip_proposal itip_proposal_of(const struct itip_attendee *a)
{
	const struct bytes label = BYTES_LIT("DTSTART:");
	struct bytes rest = vproperty_parameter(a == NULL ? NULL : a->line, ITIP_PROPOSAL), item;
	struct itip_proposal proposal = { .start = ITIP_NO_TIME };
	int64_t time;

	rest = bytes_sub(rest, 0, ITIP_MAX_ADDRESS);
	while (rest.n > 0 && vobject_split(&rest, ';', &item)) {
		if (bytes_starts_nocase(item, label) && ical_read_utc(bytes_from(item, label.n), &time))
			proposal.start = time;
		proposal.is_declined |= bytes_equal_nocase_str(item, "STATUS:DECLINED");
	}
	return proposal;
}

void itip_set_proposal(struct itip_context *x, const struct itip_attendee *a, struct itip_proposal proposal)
{
	const struct itip_proposal old = itip_proposal_of(a);
	const char *value = "";

	if (old.start == proposal.start && old.is_declined == proposal.is_declined)
		return;
	if (proposal.start != ITIP_NO_TIME) {
		const struct bytes start = ical_utc(proposal.start, x->arena);

		value = arena_printf(x->arena, "DTSTART:%.*s;STATUS:%s", BYTES_FMT(start),
		                     proposal.is_declined ? "DECLINED" : "NEEDS-ACTION");
	}
	vproperty_set_parameter(a->line, ITIP_PROPOSAL, bytes_of(value), x->arena);
}

bool itip_has_new_proposal(struct itip_context *x, const struct itip_pair *p)
{
	const struct itip_proposal now = itip_proposal_of(itip_attendee_for(&p->new, &x->owner));

	if (now.start == ITIP_NO_TIME || now.is_declined || !itip_is_live(&p->new) || p->new.is_derived ||
	    p->new.start == ITIP_NO_TIME)
		return false;
	return now.start != itip_proposal_of(itip_attendee_for(&p->old, &x->owner)).start;
}

static void set_proposed_time(struct vcomponent *c, const char *name, int64_t time, bool is_date, struct arena *a)
{
	const struct bytes utc = ical_utc(time, a);

	vobject_remove(c, name);
	if (is_date)
		vproperty_set_parameter(vobject_add(c, name, bytes_sub(utc, 0, 8), a), "VALUE", BYTES_LIT("DATE"), a);
	else
		vobject_add(c, name, utc, a);
}

static bool send_proposal_draft(struct itip_context *x, struct itip_draft *m, struct bytes to)
{
	struct bytes *recipient = arena_alloc(x->arena, sizeof(*recipient));

	*recipient = to;
	return itip_draft_send(x, m, recipient, 1);
}

/* Like Outlook's, it also has the current times. */
static bool send_counter(struct itip_context *x, const struct itip_event *e, const struct itip_part *p)
{
	const struct itip_attendee *own = itip_attendee_for(p, &x->owner);
	const struct bytes comment = vobject_value(p->component, "X-CALENDARSERVER-PRIVATE-COMMENT");
	const bool is_date = vobject_value(p->component, "DTSTART").n == 8;
	const int64_t start = itip_proposal_of(own).start;
	struct itip_draft m;
	struct vcomponent *c;

	itip_draft_begin(&m, "COUNTER", NULL, x->stamp, e, e);
	c = itip_draft_add_outline(&m, e, p, p->sequence);
	itip_draft_add_line(&m, c, own->line);
	set_proposed_time(c, "DTSTART", start, is_date, &m.arena);
	set_proposed_time(c, "X-MS-OLK-ORIGINALSTART", p->start, is_date, &m.arena);
	if (p->end != ITIP_NO_TIME) {
		vobject_remove(c, "DURATION");
		set_proposed_time(c, vcomponent_is(c, "VTODO") ? "DUE" : "DTEND", start + (p->end - p->start), is_date,
		                  &m.arena);
		set_proposed_time(c, "X-MS-OLK-ORIGINALEND", p->end, is_date, &m.arena);
	}
	if (comment.n > 0)
		vobject_add(c, "COMMENT", comment, &m.arena);
	return send_proposal_draft(x, &m, e->organizer);
}

bool itip_send_proposals(struct itip_context *x, const struct itip_event *old, const struct itip_event *new)
{
	size_t count;
	const struct itip_pair *pairs = itip_pairs(x, old, new, &count);

	for (size_t i = 0; i < count; i++) {
		if (itip_has_new_proposal(x, &pairs[i]) && !send_counter(x, new, &pairs[i].new))
			return false;
	}
	return true;
}

static bool send_decline(struct itip_context *x, const struct itip_event *e, const struct itip_part *p,
                         const struct itip_attendee *to)
{
	struct itip_draft m;

	itip_draft_begin(&m, "DECLINECOUNTER", NULL, x->stamp, e, e);
	itip_draft_add_line(&m, itip_draft_add_outline(&m, e, p, p->sequence), to->line);
	return send_proposal_draft(x, &m, to->address);
}

/* The stored proposal wins, since the client may have dropped it or may not have seen it. Returns whether the
 * organizer declines it. */
static bool settle_proposal(struct itip_context *x, const struct itip_part *was, const struct itip_part *p,
                            const struct itip_attendee *a)
{
	const struct itip_proposal given = itip_proposal_of(a);
	struct itip_proposal kept = itip_proposal_of(was->is_derived ? NULL : itip_attendee(was, a->key));
	bool declines;

	if (kept.start != ITIP_NO_TIME && itip_is_rescheduled(was, p))
		kept = itip_proposal_of(NULL);
	declines = kept.start != ITIP_NO_TIME && given.start == kept.start && given.is_declined && !kept.is_declined;
	kept.is_declined |= declines;
	itip_set_proposal(x, a, kept);
	return declines;
}

bool itip_settle_proposals(struct itip_context *x, const struct itip_change *c, const struct itip_event *old,
                           const struct itip_event *new)
{
	for (const struct itip_part *p = new->parts; p < new->parts + new->count; p++) {
		const struct itip_part was = itip_part_at(old, p->id);

		for (size_t i = 0; i < p->attendee_count; i++) {
			const struct itip_attendee *a = &p->attendees[i];

			if (a->address.n > 0 && itip_is_served(a->line) && settle_proposal(x, &was, p, a) &&
			    !c->is_silent && !c->is_past && !send_decline(x, new, p, a))
				return false;
		}
	}
	return true;
}

void itip_receive_decline(struct itip_context *x, struct itip_delivery *d, const struct itip_event *message,
                          const struct itip_event *copy)
{
	for (const struct itip_part *p = message->parts; p < message->parts + message->count; p++) {
		const struct itip_part *stored = itip_find(copy, p->id);
		const struct itip_attendee *own = stored == NULL ? NULL : itip_attendee_for(stored, &x->owner);
		const int64_t named = itip_proposal_of(itip_attendee_for(p, &x->owner)).start;
		const struct itip_proposal open = itip_proposal_of(own);

		if (open.start == ITIP_NO_TIME || open.is_declined || (named != ITIP_NO_TIME && named != open.start))
			continue;
		itip_set_proposal(x, own, (struct itip_proposal){ open.start, true });
		d->result = copy->calendar;
	}
}
