/* itip_reply.c - applies an attendee's REPLY or COUNTER to the organizer's event. */
#include "itip_event.h"

#include "itip_counter.h"
#include "itip_delegate.h"
#include "words.h"

#define ITIP_ANSWERS "NEEDS-ACTION ACCEPTED DECLINED TENTATIVE DELEGATED COMPLETED IN-PROCESS"

struct reply_reading {
	struct itip_context *x;
	struct itip_delivery *d;
	const struct itip_event *message, *event;
	size_t part_count;
	bool is_counter, is_invited, has_changed_answer, has_added_delegates, lacks_room;
};

/* A local user may reply under another of their addresses than the one that was invited. */
static const struct itip_attendee *invited_as(const struct reply_reading *r, const struct itip_part *p,
                                              const struct itip_attendee *replier)
{
	const struct itip_attendee *a = itip_attendee(p, replier->key);

	return a != NULL ? a : itip_attendee_for(p, &r->d->sender);
}

/* SEQUENCE also rises for changes that ask nobody again, so an older reply counts if it names the current times. */
static bool answers_other_times(const struct itip_part *reply, const struct itip_part *p)
{
	return reply->sequence < p->sequence && itip_is_rescheduled(reply, p);
}

static struct itip_proposal proposal_in_reply(const struct reply_reading *r, const struct itip_part *reply,
                                              const struct itip_attendee *replier, const struct itip_part *p)
{
	const int64_t start = r->is_counter ? reply->start : itip_proposal_of(replier).start;

	return (struct itip_proposal){ .start = start == p->start ? ITIP_NO_TIME : start };
}

/* The program that mails a delegation also forwards the invitation. A mail must not invite local users, groups or
 * rooms with the organizer's authority. */
static void enter_answer(struct reply_reading *r, const struct itip_part *p, const struct itip_attendee *to,
                         const struct itip_attendee *replier)
{
	const enum itip_invitees invitees = r->d->is_from_outside ? ITIP_LIST_OUTSIDERS : ITIP_INVITE_ALL;

	if (r->is_counter && itip_has_answer(replier, ITIP_NEEDS_ACTION))
		return;
	r->has_changed_answer |= !itip_has_answer(to, itip_answer(replier));
	itip_set_answer(r->x, to->line, itip_answer(replier));
	itip_copy_delegates(r->x, to->line, replier);
	r->has_added_delegates |= itip_add_delegates(r->x, p->component, to, invitees);
	vproperty_set_parameter(to->line, "SCHEDULE-STATUS", BYTES_LIT(ITIP_ANSWERED), r->x->arena);
}

/* The attendee may not know of overrides, since the replies of others add them. */
static void spread_answer(struct reply_reading *r, const struct itip_attendee *in_master,
                          const struct itip_attendee *replier)
{
	for (size_t i = 1; i < r->event->count; i++) {
		const struct itip_part *p = &r->event->parts[i], plain = itip_derive(r->event, p->id);
		const struct itip_attendee *a = itip_attendee(p, in_master->key);

		if (a != NULL && itip_has_answer(a, itip_answer(in_master)) && !itip_is_rescheduled(&plain, p) &&
		    itip_find(r->message, p->id) == NULL && !itip_history_find(r->d->history, ITIP_UPDATED, p->id))
			enter_answer(r, p, a, replier);
	}
}

static void read_reply_part(struct reply_reading *r, const struct itip_part *reply)
{
	const struct itip_attendee *replier = itip_attendee_for(reply, &r->d->sender), *a;
	struct itip_part p = itip_part_at(r->event, reply->id);
	struct itip_proposal proposal;
	struct itip_entry version;

	if (replier == NULL || !words_have(BYTES_LIT(ITIP_ANSWERS), itip_answer(replier)) ||
	    (a = invited_as(r, &p, replier)) == NULL)
		return;
	r->is_invited = true;
	/* Clients raise or omit SEQUENCE in replies, so only their stamps order them. */
	version = itip_entry_of(r->x, r->d, ITIP_UPDATED, reply);
	version.sequence = 0;
	if (answers_other_times(reply, &p) ||
	    itip_outdates(r->d, itip_history_find(r->d->history, ITIP_UPDATED, p.id), &version))
		return;
	proposal = proposal_in_reply(r, reply, replier, &p);
	if (p.is_derived && (!itip_has_answer(a, itip_answer(replier)) || proposal.start != ITIP_NO_TIME ||
	                     itip_has_answer(replier, BYTES_LIT("DELEGATED")))) {
		r->lacks_room |= r->part_count++ > ITIP_MAX_EXCEPTIONS || r->x->derived_bytes > DAV_MAX_RESOURCE_BYTES;
		if (r->lacks_room)
			return;
		p = itip_add_override(r->x, r->event, p.id);
		if ((a = invited_as(r, &p, replier)) == NULL)
			return;
	}
	if (p.id == ITIP_MASTER)
		spread_answer(r, a, replier);
	if (!p.is_derived)
		enter_answer(r, &p, a, replier);
	if (!p.is_derived && proposal.start != itip_proposal_of(a).start)
		itip_set_proposal(r->x, a, proposal);
	itip_history_add(r->d->history, version, r->x->arena);
	r->d->is_news = true;
}

static bool send_consequences(const struct reply_reading *r, const struct itip_event *result)
{
	size_t invitations;

	if (r->has_added_delegates && !itip_invite(r->x, &(struct itip_event){ 0 }, result, true))
		return false;
	invitations = r->x->message_count;
	if (r->has_changed_answer || r->has_added_delegates)
		itip_pass_on_answers(r->x, result, &r->d->sender);
	/* Beyond its limits, that drops all messages. */
	if (r->x->message_count == 0)
		r->x->message_count = invitations;
	return true;
}

const char *itip_receive_reply(struct itip_context *x, struct itip_delivery *d, const struct itip_event *message,
                               const struct itip_event *copy)
{
	struct reply_reading r = { .x = x, .d = d, .message = message, .event = copy, .part_count = copy->count };
	struct itip_event result;

	r.is_counter = bytes_equal_nocase_str(vobject_value(d->message, "METHOD"), "COUNTER");
	for (size_t i = 0; i < message->count; i++)
		read_reply_part(&r, &message->parts[i]);
	if (!r.is_invited && !r.is_counter) {
		d->why = "the reply has no answer of its sender to an instance to which they are invited";
		return ITIP_NO_AUTHORITY;
	}
	if (r.lacks_room || !itip_read(x, copy->calendar, &result))
		return ITIP_TOO_LARGE;
	d->result = d->is_news ? copy->calendar : NULL;
	/* The inbox also shows proposals that the event cannot hold. */
	d->is_news |= r.is_counter;
	/* A client that has not seen the delegates would remove them. */
	d->keeps_tag = !r.has_added_delegates;
	return send_consequences(&r, &result) ? ITIP_DELIVERED : ITIP_TOO_LARGE;
}
