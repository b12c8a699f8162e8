/* schedule_restore.c - stores an earlier version of a resource as a new change by its owner.
 *
 * Other participants have seen later versions of a meeting, and perhaps its cancellation. An organizer's version
 * therefore gets a SEQUENCE above all of these before it passes through the usual rules. An attendee can take back only
 * their own changes, and never those of the organizer. */
#include "schedule_restore.h"

#include "clock.h"
#include "dav_request.h"
#include "schedule_import.h"
#include "scheduler.h"

/* A cancellation has the SEQUENCE after that of the last stored version. */
#define RESTORED_SEQUENCE_STEP 2

static bool is_coming_meeting(const struct resource *r)
{
	return r != NULL && (r->facts.flags & RESOURCE_HAS_ORGANIZER) != 0 && r->facts.last >= clock_wall_s();
}

bool schedule_is_active(const struct resource *r)
{
	return is_coming_meeting(r) && !schedule_is_dormant(r);
}

static bool is_organized_by_owner(struct scheduler *s, const struct vcomponent *event)
{
	return itip_is_user(&s->itip.owner, itip_organizer(event, s->arena));
}

/* EVENT may be NULL. */
static uint64_t highest_sequence_of(const struct vcomponent *event)
{
	uint64_t highest = 0, n;

	for (const struct vcomponent *c = event != NULL ? event->children : NULL; c != NULL; c = c->next) {
		if (bytes_to_u64(bytes_trim(vobject_value(c, "SEQUENCE")), INT32_MAX, &n) && n > highest)
			highest = n;
	}
	return highest;
}

static void reset_invited_answers(struct scheduler *s, const struct vcomponent *part)
{
	for (struct vproperty *p = vobject_property(part, "ATTENDEE"); p != NULL; p = vproperty_next_like(p)) {
		const struct bytes agent = vproperty_parameter(p, "SCHEDULE-AGENT");

		if ((agent.n == 0 || bytes_equal_nocase_str(agent, "SERVER")) &&
		    !itip_is_user(&s->itip.owner, itip_address(p, s->arena)))
			vproperty_set_parameter(p, "PARTSTAT", BYTES_LIT("NEEDS-ACTION"), s->arena);
	}
}

static void renew_as_organizer(struct scheduler *s, struct vcomponent *event, const struct vcomponent *last,
                               bool was_cancelled)
{
	const uint64_t own = highest_sequence_of(event), known = highest_sequence_of(last);
	const uint64_t next = (own > known ? own : known) + RESTORED_SEQUENCE_STEP;
	const char *sequence = arena_printf(s->arena, "%d", next < INT32_MAX ? (int)next : INT32_MAX);

	for (struct vcomponent *c = event->children; c != NULL; c = c->next) {
		if (vcomponent_is(c, "VTIMEZONE"))
			continue;
		vobject_set(c, "SEQUENCE", bytes_of(sequence), s->arena);
		if (was_cancelled)
			reset_invited_answers(s, c);
	}
}

void schedule_force_reply(struct vcomponent *event, struct arena *a)
{
	for (const struct vcomponent *c = event->children; c != NULL; c = c->next) {
		struct vproperty *organizer = vobject_property(c, "ORGANIZER");

		if (organizer != NULL)
			vproperty_set_parameter(organizer, "SCHEDULE-FORCE-SEND", BYTES_LIT("REPLY"), a);
	}
}

static bool is_owner_invited(struct scheduler *s, const struct vcomponent *event)
{
	for (const struct vcomponent *c = event->children; c != NULL; c = c->next) {
		for (const struct vproperty *p = vobject_property(c, "ATTENDEE"); p != NULL;
		     p = vproperty_next_like(p)) {
			if (itip_is_user(&s->itip.owner, itip_address(p, s->arena)))
				return !is_organized_by_owner(s, event);
		}
	}
	return false;
}

/* The room may have been given to another meeting meanwhile. */
static bool decide_booking_again(struct scheduler *s, const struct collection *c, struct vcomponent *event,
                                 struct mail_error *e)
{
	bool is_free = false;

	if (!s->is_closed && !schedule_room_is_free(s, c, event, &is_free, e))
		return false;
	if (!is_free)
		(void)itip_answer_as_room(&s->itip, event, false);
	return true;
}

/* Mail has a history for each sender (schedule_sender_history()), which the copy's binding names. */
static bool find_cancellation(struct scheduler *s, const struct restored_version *r, struct bytes organizer,
                              bool *is_cancelled_r, struct mail_error *e)
{
	struct bytes parties[2] = { organizer };
	struct schedule_history h;

	scheduler_follow(s, r->current != NULL ? r->current : r->latest != NULL ? r->latest : r->version);
	parties[1] = s->binding;
	*is_cancelled_r = false;
	for (size_t i = 0; i < 2 && parties[i].n > 0; i++) {
		if (!schedule_history_load(s, r->version->facts.uid, parties[i], &h, e))
			return false;
		*is_cancelled_r |= itip_history_find(&h.entries, ITIP_CANCELLED, ITIP_MASTER) != NULL;
	}
	return true;
}

static bool renew_as_attendee(struct scheduler *s, const struct restored_version *r, struct vcomponent *event,
                              const struct vcomponent *last, struct mail_error *e)
{
	bool is_cancelled;

	if (!find_cancellation(s, r, itip_organizer(event, s->arena), &is_cancelled, e))
		return false;
	if (highest_sequence_of(last) > highest_sequence_of(event) || (is_cancelled && r->current != NULL))
		return mail_fail(e, MAIL_CANNOT, "the organizer has changed or cancelled the meeting since then");
	for (struct vcomponent *c = event->children; is_cancelled && c != NULL; c = c->next) {
		if (!vcomponent_is(c, "VTIMEZONE"))
			vobject_set(c, "STATUS", BYTES_LIT("CANCELLED"), s->arena);
	}
	if (is_cancelled)
		return true;
	if (s->is_room && !decide_booking_again(s, r->put.collection, event, e))
		return false;
	if (r->current == NULL)
		schedule_force_reply(event, s->arena);
	return true;
}

static bool renew_meeting(struct scheduler *s, const struct restored_version *r, struct vcomponent *event,
                          struct mail_error *e)
{
	const struct resource *known = r->current != NULL ? r->current : r->latest;
	struct vcomponent *last = NULL;

	if (!is_coming_meeting(r->version) && !is_coming_meeting(known))
		return true;
	if (known != NULL && !scheduler_read(s, known, s->arena, &last, e) && e->code != MAIL_DAMAGED)
		return false;
	if (is_organized_by_owner(s, event))
		renew_as_organizer(s, event, last, !is_coming_meeting(r->current));
	return !is_owner_invited(s, event) || renew_as_attendee(s, r, event, last, e);
}

static bool prepare_owners_change(struct scheduler *s, struct schedule_change *c, struct mail_error *e)
{
	c->now = clock_wall_s();
	return schedule_prepare(s->backend, s->task, c, e) ||
	       (c->refusal.condition != NULL && mail_fail(e, MAIL_CANNOT, "%s", c->refusal.why.what));
}

/* Complete the put of R, which has the version's data and facts. */
static bool schedule_restored_event(struct scheduler *s, struct restored_version *r, struct mail_error *e)
{
	struct resource_put *put = &r->put;
	struct schedule_change change = { .calendar = put->collection, .old = r->current, .facts = put->facts };
	struct buffer text = { 0 };

	change.object = vobject_parse(put->data, s->arena, &e->why);
	if (change.object == NULL)
		return mail_fail(e, MAIL_CANNOT, "this version is malformed");
	if (!renew_meeting(s, r, change.object, e) || !prepare_owners_change(s, &change, e))
		return false;
	/* The old tag binds an invitation to its organizer. */
	scheduler_follow(s, r->version);
	put->schedule_tag = r->current == NULL && change.schedule_tag.n > 0 ? scheduler_tag(s) : change.schedule_tag;
	put->job = change.job;
	vobject_write(&text, change.object);
	put->data = arena_adopt(s->arena, &text);
	return dav_examine(s->task, put->collection, put->data, &put->facts, &change.refusal) != NULL ||
	       mail_fail(e, MAIL_CANNOT, "%s", change.refusal.why.what);
}

/* *SOURCE_R is what can be stored as it is, because nobody has heard of its absence: a dormant version, or the same
 * meeting in the calendar that it was moved to. Otherwise it is NULL. */
static bool find_quiet_source(struct scheduler *s, const struct restored_version *r, const struct resource **source_r,
                              struct mail_error *e)
{
	const struct resource *last = r->current != NULL ? r->current : r->latest != NULL ? r->latest : r->version;
	struct schedule_copies others = { 0 };

	*source_r = NULL;
	if (r->current == NULL && !scheduler_find_copies(s, r->version->facts.uid, r->put.collection, &others, e))
		return false;
	if (schedule_is_dormant(r->version) && schedule_is_dormant(last) && !schedule_was_deletion_announced(s, last))
		*source_r = r->version;
	else if (others.count == 1 && bytes_equal(others.at[0].resource->schedule_tag, r->version->schedule_tag))
		*source_r = others.at[0].resource;
	return true;
}

bool schedule_restore(struct backend *b, struct mail_task *t, struct restored_version *r, struct mail_error *e)
{
	const unsigned flags = r->version->facts.flags | (r->current != NULL ? r->current->facts.flags : 0);
	struct buffer data = { 0 };
	const struct resource *quiet = r->version, *source;
	struct scheduler s;
	bool ok;

	if ((flags & RESOURCE_HAS_ORGANIZER) != 0) {
		scheduler_init(&s, b, t, names_top(r->put.collection->mailbox.name));
		if (!find_quiet_source(&s, r, &quiet, e))
			return false;
	}
	source = quiet != NULL ? quiet : r->version;
	ok = collection_read(t, source, &data, e);
	r->put.data = arena_adopt(&t->arena, &data);
	r->put.facts = source->facts;
	r->put.schedule_tag = source->schedule_tag;
	ok = ok && (quiet != NULL || schedule_restored_event(&s, r, e));
	if (!ok || collection_put(t, &r->put, 1))
		return ok;
	*e = r->put.error;
	return false;
}

bool schedule_revive(struct backend *b, struct mail_task *t, const struct collection *c, const struct resource *r,
                     bool *has_sent_r, struct mail_error *e)
{
	struct restored_version again = {
		.version = r, .put = { .collection = c, .name = r->name, .replaced = r, .ignores_quota = true }
	};
	const bool ok = !is_coming_meeting(r) || schedule_restore(b, t, &again, e);

	*has_sent_r = ok && again.put.job.n > 0;
	return ok;
}

bool schedule_withdraw(struct backend *b, struct mail_task *t, const struct collection *c, const struct resource *r,
                       bool only_checks, bool *notifies_r, struct mail_error *e)
{
	struct schedule_change change = { .calendar = c, .old = r };
	struct schedule_copies others;
	struct vcomponent *event;
	struct scheduler s;

	*notifies_r = false;
	if (schedule_is_active(r)) {
		scheduler_init(&s, b, t, names_top(c->mailbox.name));
		if (!scheduler_read(&s, r, s.arena, &event, e) ||
		    !scheduler_find_copies(&s, r->facts.uid, c, &others, e))
			return false;
		change.is_silent = event == NULL || others.count > 0;
		if (!change.is_silent && is_owner_invited(&s, event))
			return mail_fail(e, MAIL_CANNOT, "removing this invitation would decline it");
		if (!only_checks && !prepare_owners_change(&s, &change, e))
			return false;
		*notifies_r = only_checks ? !change.is_silent : change.job.n > 0;
	}
	return only_checks || collection_remove(t, c, r, change.job, NULL, e);
}
