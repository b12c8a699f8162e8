/* schedule_leaver.c - takes deleted users out of one meeting, and brings an undeleted user back into one.
 *
 * A deleted user can send nothing, and a purge leaves no list of their meetings. So each remaining participant's master
 * writes the CANCEL or the REPLY that the user would have sent, and receives it as usual. The message is dated at the
 * deletion. Anything that the user sends after an undeletion outranks it, and so does a reply by a new holder of the
 * address. Outsiders get no message in either direction.
 *
 * An address can pass to somebody without an account, such as a user of LDAP or of another provider. So a meeting that
 * names the leaver only by an address is left alone, unless it certainly did so before the deletion. */
#include "account_address.h"
#include "backend_private.h"
#include "clock.h"
#include "itip_event.h"
#include "registry.h"
#include "schedule_restore.h"
#include "scheduler.h"

#define LEAVER_CLOCK_MARGIN (INT64_C(3600) * ITIP_SECOND)

struct farewell {
	const struct leaver *leaver;
	struct bytes address; /* as the meeting has it */
	int64_t stamp;
	bool cancels;       /* otherwise it declines */
	const char *status; /* of its delivery; NULL: the user has returned */
};

static const struct leaver *leaver_at(const struct meeting_visit *v, const struct leavers *all, struct bytes address)
{
	uint8_t *key = arena_alloc(v->scheduler->arena, address.n + 1);

	bytes_lower(key, address);
	return map_get(&all->by_address, bytes_make(key, address.n));
}

/* The leaver who was the only user behind the alias ADDRESS, if that reaches nobody else. */
static const struct leaver *leaver_behind_alias(struct scheduler *s, const struct leavers *all, struct bytes address)
{
	const struct config *cfg = s->backend->cfg;
	struct address_targets targets = { .arena = s->arena };
	struct registry_txn *t = registry_read();
	const struct leaver *l = NULL;

	if (account_alias_targets(t, cfg, address, &targets) && targets.count == 0) {
		const struct bytes key = address_key(cfg, address_follow_domain(t, cfg, address, s->arena), s->arena);
		const json_t *alias = registry_peek(t, ALIAS_RECORDS, alias_find(t, key));
		const char *id = alias_target_at(alias, TARGET_ACCOUNT, 0);

		if (id != NULL && alias_target_at(alias, TARGET_ACCOUNT, 1) == NULL)
			l = map_get(&all->by_id, bytes_of(id));
	}
	registry_end(&t);
	return l;
}

static int64_t last_change_of(const struct meeting_visit *v)
{
	return v->stamp != SCHEDULE_NO_STAMP ? v->stamp : v->resource->message.internaldate * ITIP_SECOND;
}

static bool is_address_in_use(const struct meeting_visit *v, struct bytes address)
{
	return itip_relation(&v->scheduler->itip.owner, address) != ITIP_OUTSIDER;
}

/* During a long sweep the user can be undeleted, and the directory can be lost. */
static enum certainty is_still_deleted(const struct leaver *l)
{
	struct registry_txn *t = registry_read();
	struct account account;
	const bool is_deleted = account_by_id(t, l->id, &account) && account.state == ACCOUNT_DELETED;
	const enum certainty answer = registry_certainty(t, REGISTRY_TO_DESTROY, is_deleted);

	registry_end(&t);
	return answer;
}

/* The clocks may differ. The message must outrank the leaver's LAST one, but none that follows an undeletion. */
static int64_t farewell_stamp(int64_t deletion, int64_t last)
{
	const int64_t now = clock_wall_us(), stamp = deletion < now ? deletion : now;

	return stamp > last ? stamp : last + 1;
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

static bool receive_farewell(const struct meeting_visit *v, const struct vcomponent *event, struct farewell *f,
                             struct mail_error *e)
{
	struct scheduler *s = v->scheduler;
	const struct schedule_delivery d = { .id = f->leaver->id,
		                             .sender = f->address,
		                             .text = farewell_text(event, f, s->arena),
		                             .sender_name = f->leaver->name,
		                             .sender_id = f->leaver->id };
	const enum certainty is_deleted = is_still_deleted(f->leaver);

	if (is_deleted == NOT_KNOWN_YET)
		return mail_unavailable(e, CAUSE_DIRECTORY, "this server's copy of the accounts may be out of date");
	return is_deleted == CERTAIN_NO || schedule_receive(s->backend, s->task, s->root, &d, &f->status, e);
}

static bool takes_place(const struct vcomponent *event)
{
	for (const struct vcomponent *c = event->children; c != NULL; c = c->next) {
		if (!vcomponent_is(c, "VTIMEZONE") && !bytes_equal_nocase_str(vobject_value(c, "STATUS"), "CANCELLED"))
			return true;
	}
	return false;
}

static bool find_next_regular_instance(void *arg, const struct ical_instance *instance)
{
	struct ical_instance *next = arg;

	if (vobject_property(instance->component, "RECURRENCE-ID") == NULL)
		*next = *instance;
	return next->component == NULL;
}

/* The instances of a series that have not ended: the overrides, and a range in place of the master. NULL: the meeting
 * has no past to keep, or it is beyond the limits. */
static struct vcomponent *rest_of_series(const struct meeting_visit *v)
{
	struct itip_context *x = &v->scheduler->itip;
	const int64_t now = clock_wall_s();
	struct vcomponent *rest = vcomponent_copy(v->event, x->arena), *range;
	struct ical_instance next = { 0 };
	struct itip_event series;
	bool is_searched;

	if (v->resource->facts.kind == RESOURCE_TASK || !itip_read(x, rest, &series) ||
	    (series.master != NULL && series.master->end > now))
		return NULL;
	for (const struct itip_part *p = series.parts; p < series.parts + series.count; p++) {
		if (p->component != NULL && p->end <= now)
			vobject_remove_child(rest, p->component);
	}
	is_searched = ical_each_instance(x->ical, v->event, (struct ical_range){ now, INT64_MAX },
	                                 find_next_regular_instance, &next);
	if (next.component == NULL)
		return is_searched ? rest : NULL;
	if ((range = ical_override(x->ical, v->event, next.component, next.recurrence_id, x->arena)) == NULL)
		return NULL;
	vproperty_set_parameter(vobject_property(range, "RECURRENCE-ID"), "RANGE", BYTES_LIT("THISANDFUTURE"),
	                        x->arena);
	vobject_add_child(rest, range);
	return rest;
}

/* A series that cannot be ended, such as one with RDATE, is cancelled completely so that its room becomes free. */
static bool cancel_coming_instances(const struct meeting_visit *v, struct farewell *f, struct mail_error *e)
{
	const struct vcomponent *rest = rest_of_series(v);

	if (rest == NULL)
		return receive_farewell(v, v->event, f, e);
	if (!takes_place(rest))
		return true;
	return receive_farewell(v, rest, f, e) &&
	       (!bytes_equal_str(bytes_of(f->status), ITIP_UNSUPPORTED) || receive_farewell(v, v->event, f, e));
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
	if (id.n == 0 && (is_address_in_use(v, organizer) || last_change_of(v) > f.leaver->departure))
		return true;
	if (!find_last_stamp(v, organizer, &last, e))
		return false;
	/* The organizer carries on elsewhere, or a restored registry lacks their undeletion. */
	if (last > f.leaver->last_deletion + LEAVER_CLOCK_MARGIN)
		return true;
	f.stamp = farewell_stamp(f.leaver->last_deletion, last);
	return cancel_coming_instances(v, &f, e);
}

static bool decline_for_leaver(const struct meeting_visit *v, const struct leavers *all, struct bytes attendee,
                               struct mail_error *e)
{
	struct farewell f = { .address = attendee };
	int64_t last;

	f.leaver = is_address_in_use(v, attendee) ? leaver_behind_alias(v->scheduler, all, attendee)
	                                          : leaver_at(v, all, attendee);
	if (f.leaver == NULL)
		return true;
	if (!find_last_stamp(v, attendee, &last, e))
		return false;
	if ((last != 0 ? last : last_change_of(v)) > f.leaver->departure)
		return true;
	f.stamp = farewell_stamp(f.leaver->departure, last);
	return receive_farewell(v, v->event, &f, e);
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
bool schedule_announce_locally(const struct meeting_visit *v, struct mail_error *e)
{
	struct scheduler *s = v->scheduler;
	struct itip_change change = { .new = v->event };
	struct bytes job;

	if (!itip_is_user(&s->itip.owner, itip_organizer(v->event, s->arena)))
		schedule_force_reply(v->event, s->arena);
	if (!itip_change(&s->itip, &change))
		return true;
	for (size_t i = 0; i < s->itip.message_count; i++)
		s->itip.messages[i].is_local_only = true;
	job = scheduler_take_job(s, v->resource->facts.uid);
	return job.n == 0 || collection_add_job(s->task, v->calendar, job, NULL, e);
}

bool schedule_announce_return(const struct meeting_visit *v, struct mail_error *e)
{
	const uint64_t *deletion = v->arg;

	return last_change_of(v) > (int64_t)*deletion + LEAVER_CLOCK_MARGIN || schedule_announce_locally(v, e);
}
