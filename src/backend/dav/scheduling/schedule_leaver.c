/* schedule_leaver.c - takes deleted users out of one meeting, and brings an undeleted user back into one.
 *
 * A deleted user can send nothing, and a purge leaves no list of their meetings. So each remaining participant's master
 * writes the CANCEL or the REPLY that the user would have sent, and receives it as usual. The message is dated at the
 * deletion. Anything that the user sends after an undeletion outranks it, and so does a reply by a new holder of the
 * address. Outsiders get no message in either direction. */
#include "account.h"
#include "itip_event.h"
#include "registry.h"
#include "schedule_restore.h"
#include "scheduler.h"

#define LEAVER_CLOCK_MARGIN (INT64_C(3600) * ITIP_SECOND)

struct farewell {
	const struct leaver *leaver;
	struct bytes address; /* as the meeting has it */
	int64_t stamp;
	bool cancels; /* otherwise it declines */
};

static const struct leaver *leaver_at(const struct meeting_visit *v, const struct leavers *all, struct bytes address)
{
	uint8_t *key = arena_alloc(v->scheduler->arena, address.n + 1);

	bytes_lower(key, address);
	return map_get(&all->by_address, bytes_make(key, address.n));
}

static int64_t last_change_of(const struct meeting_visit *v)
{
	return v->stamp != SCHEDULE_NO_STAMP ? v->stamp : v->resource->message.internaldate * ITIP_SECOND;
}

static bool is_address_reused(const struct meeting_visit *v, struct bytes address)
{
	return itip_relation(&v->scheduler->itip.owner, address) != ITIP_OUTSIDER;
}

/* A sweep can take longer than an undeletion. */
static bool is_still_deleted(const struct leaver *l)
{
	struct registry_txn *t = registry_read();
	struct account account;
	const bool is_deleted = account_by_id(t, l->id, &account) && account.state == ACCOUNT_DELETED;

	registry_end(&t);
	return is_deleted;
}

/* *STAMP_R is that of the last message from PARTY about the complete meeting; 0 if it is not known. */
static bool find_last_stamp(const struct meeting_visit *v, struct bytes party, int64_t *stamp_r, struct mail_error *e)
{
	const struct itip_entry *last;
	struct schedule_history h;

	if (!schedule_history_load(v->scheduler, v->resource->facts.uid, party, &h, e))
		return false;
	last = itip_history_find(&h.entries, ITIP_UPDATED, ITIP_MASTER);
	*stamp_r = last != NULL ? last->stamp : 0;
	return true;
}

/* Returns whether PART has the attendee ADDRESS. */
static bool reduce_to_decline(struct vcomponent *part, struct bytes address, struct arena *a)
{
	for (struct vproperty *p = vobject_property(part, "ATTENDEE"); p != NULL; p = vproperty_next_like(p)) {
		if (bytes_equal_nocase(itip_address(p, a), address))
			vproperty_set_parameter(p, "PARTSTAT", ITIP_DECLINED, a);
		else
			vobject_remove_property(part, p);
	}
	return vobject_property(part, "ATTENDEE") != NULL;
}

static struct bytes farewell_text(const struct vcomponent *event, const struct farewell *f, struct arena *a)
{
	struct vcomponent *message = vcomponent_copy(event, a);
	struct buffer text = { 0 };

	vobject_set(message, "METHOD", bytes_of(f->cancels ? "CANCEL" : "REPLY"), a);
	vobject_set(message, ITIP_MICROSECONDS, bytes_of(arena_printf(a, "%d", (int)(f->stamp % ITIP_SECOND))), a);
	for (struct vcomponent *c = message->children; c != NULL; c = c->next) {
		if (vcomponent_is(c, "VTIMEZONE"))
			continue;
		itip_strip(c, a);
		vobject_set(c, "DTSTAMP", ical_utc(f->stamp / ITIP_SECOND, a), a);
		if (f->cancels)
			vobject_set(c, "STATUS", BYTES_LIT("CANCELLED"), a);
		else if (!reduce_to_decline(c, f->address, a))
			vobject_remove_child(message, c);
	}
	vobject_write(&text, message);
	return arena_adopt(a, &text);
}

static bool receive_farewell(const struct meeting_visit *v, const struct farewell *f, struct mail_error *e)
{
	struct scheduler *s = v->scheduler;
	const struct schedule_delivery d = { .id = f->leaver->id,
		                             .sender = f->address,
		                             .text = farewell_text(v->event, f, s->arena),
		                             .sender_name = f->leaver->name,
		                             .sender_id = f->leaver->id };
	const char *status;

	return !is_still_deleted(f->leaver) || schedule_receive(s->backend, s->task, s->root, &d, &status, e);
}

static bool takes_place(const struct vcomponent *event)
{
	for (const struct vcomponent *c = event->children; c != NULL; c = c->next) {
		if (!vcomponent_is(c, "VTIMEZONE") && !bytes_equal_nocase_str(vobject_value(c, "STATUS"), "CANCELLED"))
			return true;
	}
	return false;
}

/* A copy that was imported, or that came from Cyrus, names its organizer only by the address. */
static bool cancel_for_leaver(const struct meeting_visit *v, const struct leavers *all, struct bytes organizer,
                              struct mail_error *e)
{
	const struct bytes id = v->scheduler->organizer_id;
	struct farewell f = { .leaver = id.n > 0 ? map_get(&all->by_id, id) : leaver_at(v, all, organizer),
		              .address = organizer,
		              .cancels = true };
	int64_t last;

	if (f.leaver == NULL || f.leaver->has_returned)
		return true;
	f.stamp = f.leaver->last_deletion;
	if (id.n == 0 && (is_address_reused(v, organizer) || last_change_of(v) > f.stamp))
		return true;
	/* The clock of the organizer's server may have been ahead of the directory's. */
	if (!find_last_stamp(v, organizer, &last, e))
		return false;
	if (last >= f.stamp)
		f.stamp = last + 1;
	return receive_farewell(v, &f, e);
}

/* If the address has a new holder, the attendee is the leaver only if they were there before the deletion. */
static bool decline_for_leaver(const struct meeting_visit *v, const struct leavers *all, struct bytes attendee,
                               struct mail_error *e)
{
	struct farewell f = { .leaver = leaver_at(v, all, attendee), .address = attendee };
	int64_t last;

	if (f.leaver == NULL || itip_is_user(&v->scheduler->itip.owner, attendee))
		return true;
	f.stamp = f.leaver->last_deletion;
	if (is_address_reused(v, attendee)) {
		f.stamp = f.leaver->first_deletion;
		if (!find_last_stamp(v, attendee, &last, e))
			return false;
		if (last > f.stamp || (last == 0 && last_change_of(v) > f.stamp))
			return true;
	}
	return receive_farewell(v, &f, e);
}

bool schedule_drop_leavers(const struct meeting_visit *v, const struct leavers *all, struct mail_error *e)
{
	struct scheduler *s = v->scheduler;
	const struct bytes organizer = itip_organizer(v->event, s->arena);
	struct map seen = { 0 };
	bool ok = true;

	if (!takes_place(v->event))
		return true;
	if (!itip_is_user(&s->itip.owner, organizer))
		return cancel_for_leaver(v, all, organizer, e);
	for (const struct vcomponent *c = v->event->children; c != NULL; c = c->next) {
		for (const struct vproperty *p = vobject_property(c, "ATTENDEE"); ok && p != NULL;
		     p = vproperty_next_like(p)) {
			const struct bytes attendee = itip_address(p, s->arena);

			if (!bytes_equal_nocase(vproperty_parameter(p, "PARTSTAT"), ITIP_DECLINED) &&
			    map_put_u64(&seen, itip_key(attendee), &seen) == NULL)
				ok = decline_for_leaver(v, all, attendee, e);
		}
	}
	map_fini(&seen);
	return ok;
}

/* The event is not stored, and keeps its SEQUENCE and its answers. Local recipients order messages by their stamps. */
bool schedule_announce_return(const struct meeting_visit *v, struct mail_error *e)
{
	struct scheduler *s = v->scheduler;
	struct itip_change change = { .new = v->event };
	const uint64_t *deletion = v->arg;
	struct bytes job;

	if (last_change_of(v) > (int64_t)*deletion + LEAVER_CLOCK_MARGIN)
		return true;
	if (!itip_is_user(&s->itip.owner, itip_organizer(v->event, s->arena)))
		schedule_force_reply(v->event, s->arena);
	if (!itip_change(&s->itip, &change))
		return true;
	for (size_t i = 0; i < s->itip.message_count; i++)
		s->itip.messages[i].is_local_only = true;
	job = scheduler_take_job(s, v->resource->facts.uid);
	return job.n == 0 || collection_add_job(s->task, v->calendar, job, NULL, e);
}
