/* schedule_calendar.c - calls off the meetings of a calendar that is deleted, and resumes them if it comes back.
 *
 * The meetings stay in the deleted calendar, which gets a mark before the first message is sent. A calendar that is in
 * use and has the mark was undeleted, or its deletion has failed. Its meetings are then stored again as restored ones.
 * That raises their stamps above the mark, so a master can continue where another one has stopped. If only local
 * participants were told, the meetings stay as outsiders know them, and are only sent to the local ones again. */
#include "call.h"
#include "clock.h"
#include "mailbox_walk.h"
#include "schedule_import.h"
#include "schedule_restore.h"
#include "scheduler.h"

#define CALLED_OFF_SCOPE "called-off-scope"

struct call_off {
	struct call *call;
	uint64_t stamp, scope;
	size_t count;
};

int64_t schedule_stamp_of(const struct resource *r)
{
	struct scheduler probe = { .itip.stamp = SCHEDULE_NO_STAMP };

	scheduler_follow(&probe, r);
	return probe.itip.stamp;
}

static bool visit_named_meeting(struct backend *b, struct mail_task *t, struct meeting_visit v, struct bytes name,
                                meeting_fn *fn, struct mail_error *e)
{
	struct scheduler s;
	struct resource *r;

	if (!collection_resource(t, v.calendar, name, &r, e))
		return false;
	if (r == NULL)
		return true;
	scheduler_init(&s, b, t, names_top(v.calendar->mailbox.name));
	if (!scheduler_read(&s, r, s.arena, &v.event, e))
		return e->code == MAIL_DAMAGED;
	scheduler_follow(&s, r);
	v.scheduler = &s;
	v.resource = r;
	v.stamp = schedule_stamp_of(r);
	return v.event == NULL || fn(&v, e);
}

bool schedule_each_meeting(struct backend *b, struct mail_task *t, const struct collection *c, meeting_fn *fn,
                           void *arg, struct mail_error *e)
{
	const struct ical_range future = { clock_wall_s(), INT64_MAX };
	struct resource_list coming;
	bool ok = collection_resources(t, c, &future, &coming, e);
	const struct arena outer = t->arena;

	for (size_t i = 0; ok && i < coming.count; i++) {
		struct collection_lock *lock;

		if ((coming.at[i].facts.flags & RESOURCE_HAS_ORGANIZER) == 0)
			continue;
		t->arena = (struct arena){ 0 };
		lock = collection_lock(t, names_top(c->mailbox.name));
		ok = visit_named_meeting(b, t, (struct meeting_visit){ .calendar = c, .arg = arg }, coming.at[i].name,
		                         fn, e);
		collection_unlock(&lock);
		arena_fini(&t->arena);
	}
	t->arena = outer;
	return ok;
}

static bool is_affected_by_call_off(const struct meeting_visit *v)
{
	const struct call_off *o = v->arg;

	return o->scope == CALL_OFF_ALL || !schedule_is_dormant(v->resource);
}

static bool note_highest_stamp(const struct meeting_visit *v, struct mail_error *e)
{
	struct call_off *o = v->arg;

	if (is_affected_by_call_off(v) && (uint64_t)v->stamp > o->stamp)
		o->stamp = (uint64_t)v->stamp;
	return true;
}

static bool cancel_or_decline(const struct meeting_visit *v, struct mail_error *e)
{
	struct call_off *o = v->arg;
	struct call *call = o->call;
	const struct operation_id operation = call_operation(call, (struct call_place){ v->resource->message.uid, 0 });
	struct schedule_change c = { .calendar = v->calendar,
		                     .old = v->resource,
		                     .now = call->head.time,
		                     .is_local_only = o->scope == CALL_OFF_LOCALLY };

	if (!is_affected_by_call_off(v))
		return true;
	if (!schedule_prepare(call->backend, &call->task, &c, e))
		return c.refusal.condition != NULL && mail_fail(e, MAIL_CANNOT, "%s", c.refusal.why.what);
	o->count += c.job.n > 0;
	return c.job.n == 0 || collection_add_job(&call->task, v->calendar, c.job, &operation, e);
}

bool schedule_call_off(struct call *call, const struct collection *c, enum call_off_scope scope, size_t *count_r,
                       struct mail_error *e)
{
	struct call_off o = { .call = call, .scope = scope };
	struct mail_task *t = &call->task;
	bool is_marked, ok;

	*count_r = 0;
	if (c->type == MAILBOX_CALENDAR && !schedule_each_meeting(call->backend, t, c, note_highest_stamp, &o, e))
		return false;
	if (o.stamp == 0)
		return true;
	is_marked = collection_set_mark(t, c, CALLED_OFF_SCOPE, scope, e) &&
	            collection_set_mark(t, c, SCHEDULE_CALLED_OFF, o.stamp, e);
	/* The sweep waits for the lock, and finds the calendar if the deletion fails. */
	mailbox_walk_examine(c->mailbox.id, STORE_CHANGE_NAME);
	/* A deletion must remain possible when there is no room for the mark. */
	ok = (is_marked || e->code == MAIL_NO_SPACE || e->code == MAIL_LIMIT) &&
	     schedule_each_meeting(call->backend, t, c, cancel_or_decline, &o, e);
	*count_r = o.count;
	return ok;
}

static bool resume_meeting(const struct meeting_visit *v, struct mail_error *e)
{
	const struct call_off *o = v->arg;
	bool has_sent;

	if ((uint64_t)v->stamp > o->stamp || !is_affected_by_call_off(v))
		return true;
	if (o->scope == CALL_OFF_LOCALLY)
		return schedule_announce_locally(v, e);
	return schedule_revive(v->scheduler->backend, v->scheduler->task, v->calendar, v->resource, &has_sent, e) ||
	       e->code == MAIL_CANNOT;
}

bool schedule_resume(struct backend *b, struct mail_task *t, const struct collection *c, struct mail_error *e)
{
	struct call_off o = { 0 };

	if (!collection_mark(t, c, SCHEDULE_CALLED_OFF, &o.stamp, e) ||
	    !collection_mark(t, c, CALLED_OFF_SCOPE, &o.scope, e))
		return false;
	return o.stamp == 0 || (schedule_each_meeting(b, t, c, resume_meeting, &o, e) &&
	                        collection_set_mark(t, c, SCHEDULE_CALLED_OFF, 0, e));
}
