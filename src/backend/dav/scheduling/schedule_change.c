/* schedule_change.c - scheduling for a PUT or a DELETE. */
#include "scheduler.h"

#include "dav_request.h"
#include "schedule_import.h"

static bool has_organizer(const struct resource *r)
{
	return r != NULL && (r->facts.flags & RESOURCE_HAS_ORGANIZER);
}

/* An overdue task still matters to those who have it. */
static bool lies_in_past(const struct resource *old, const struct resource_facts *new, int64_t now)
{
	if (old != NULL && (old->facts.kind == RESOURCE_TASK || old->facts.last >= now))
		return false;
	return new == NULL || new->last < now;
}

static uint64_t hash_of_tree(const struct vcomponent *calendar)
{
	struct buffer text = { 0 };
	uint64_t hash;

	if (calendar != NULL)
		vobject_write(&text, calendar);
	hash = entry_hash(buffer_bytes(&text));
	buffer_fini(&text);
	return hash;
}

/* The history only guards against late messages, so a full disk must not prevent the deletion. */
static void remember_deletions(struct scheduler *s, struct bytes uid, const struct itip_change *change)
{
	struct schedule_history h;
	struct mail_error e;

	if (change->deletions.count == 0 ||
	    !schedule_history_load(s, uid, itip_organizer(change->old, s->arena), &h, &e))
		return;
	for (size_t i = 0; i < change->deletions.count; i++)
		itip_history_add(&h.entries, change->deletions.at[i], s->arena);
	(void)schedule_history_save(s, &h, &e);
}

/* *TWIN_R is the first of COPIES if that has the organizer of EVENT, so that EVENT is probably being moved. */
static bool find_twin(struct scheduler *s, const struct schedule_copies *copies, const struct vcomponent *event,
                      struct vcomponent **twin_r, struct mail_error *e)
{
	const struct schedule_copy *other = &copies->at[0];

	*twin_r = NULL;
	if (copies->count == 0)
		return true;
	if (!scheduler_read(s, other->resource, s->arena, twin_r, e))
		return false;
	if (!bytes_equal_nocase(itip_organizer(*twin_r, s->arena), itip_organizer(event, s->arena)))
		*twin_r = NULL;
	return true;
}

static bool may_move(const struct schedule_copies *copies)
{
	const struct collection *from = copies->at[0].calendar;

	return copies->count == 1 && (from->rights & (ACL_READ | ACL_DELETE)) == (ACL_READ | ACL_DELETE) &&
	       !dav_is_masked(from, copies->at[0].resource);
}

static bool refuse_second_copy(struct schedule_change *c)
{
	c->refusal.condition = "<C:unique-scheduling-object-resource/>";
	return fault_set(&c->refusal.why, FAULT_CLIENT, "another calendar has a meeting with the same UID");
}

static bool apply_rules(struct scheduler *s, struct schedule_change *c, struct itip_change *change, struct bytes uid,
                        const struct resource *old, bool has_rival)
{
	const uint64_t before = hash_of_tree(c->object);

	if (!c->calendar->is_own && c->object != NULL)
		scheduler_act_for_owner(s, change);
	if (!itip_change(&s->itip, change)) {
		c->refusal = change->refusal;
		return false;
	}
	if (has_rival && change->is_scheduling_object)
		return refuse_second_copy(c);
	remember_deletions(s, uid, change);
	c->has_changed_object = hash_of_tree(c->object) != before;
	for (size_t i = 0; i < s->itip.message_count; i++)
		s->itip.messages[i].is_local_only |= c->is_local_only;
	c->job = scheduler_take_job(s, uid);
	if (change->is_scheduling_object)
		c->schedule_tag = c->job.n > 0 ? scheduler_tag(s) : schedule_quiet_tag(s, old);
	if (c->object == NULL && c->job.n > 0 && schedule_is_dormant(old))
		schedule_note_announced_deletion(s, old);
	return true;
}

bool schedule_prepare(struct backend *b, struct mail_task *t, struct schedule_change *c, struct mail_error *e)
{
	struct itip_change change = { .new = c->object,
		                      .merges_replies = c->merges_replies,
		                      .is_silent = c->is_silent };
	const struct resource *old = has_organizer(c->old) ? c->old : NULL;
	const struct bytes uid = c->object != NULL ? c->facts.uid : c->old->facts.uid;
	struct schedule_copies others = { 0 };
	struct vcomponent *twin = NULL;
	struct scheduler s;

	if (old == NULL && (c->object == NULL || !(c->facts.flags & RESOURCE_HAS_ORGANIZER)))
		return true;
	scheduler_init(&s, b, t, names_top(c->calendar->mailbox.name));
	/* A damaged event must not be impossible to replace. */
	if (old != NULL && !scheduler_read(&s, old, s.arena, &change.old, e) && e->code != MAIL_DAMAGED)
		return false;
	if (!scheduler_find_copies(&s, uid, c->calendar, &others, e) ||
	    !find_twin(&s, &others, c->object != NULL ? c->object : change.old, &twin, e))
		return false;
	if (twin != NULL && c->object == NULL)
		return true;
	/* Any copy gets the meeting's messages and can send its own, even if it names other people at first. */
	if (others.count > 0 && c->object != NULL && !c->calendar->is_own && !may_move(&others))
		return refuse_second_copy(c);
	if (twin != NULL && old == NULL && may_move(&others)) {
		change.old = twin;
		old = others.at[0].resource;
	}
	scheduler_follow(&s, old);
	change.was_scheduled = old != NULL && old->schedule_tag.n > 0 && !schedule_has_import_tag(old);
	change.is_past = lies_in_past(old, c->object == NULL ? NULL : &c->facts, c->now);
	return apply_rules(&s, c, &change, uid, old, old == NULL && others.count > 0);
}

static bool is_calendar_request(const struct dav_request *r)
{
	return r->collection.type == MAILBOX_CALENDAR && r->collection.role == COLLECTION_PLAIN;
}

bool dav_schedule(struct dav_request *r, struct schedule_change *c)
{
	struct mail_error e;

	c->calendar = &r->collection;
	c->now = r->call->head.time;
	c->merges_replies = dav_field(r, "if-schedule-tag-match").n > 0;
	c->is_silent = bytes_equal_nocase_str(dav_field(r, "schedule-reply"), "F");
	if (!is_calendar_request(r) || schedule_prepare(r->call->backend, r->task, c, &e))
		return true;
	return c->refusal.condition != NULL ? dav_refuse(r, &c->refusal) : dav_fail_with(r, &e);
}
