/* schedule_busy.c - the busy times of a user, and whether a room is free. */
#include "scheduler.h"

#include <stdlib.h>

#include "arena_grow.h"
#include "backend_private.h"
#include "calendar_settings.h"
#include "call.h"

/* Two series are compared for this long. Single events are compared however far ahead they are. */
#define ROOM_HORIZON_SECONDS (2 * 366 * 86400)
#define BUSY_MAX_PERIODS 100000
#define BUSY_MAX_UNANSWERED_PERIODS 20000

struct busy_search {
	struct scheduler *s;
	struct ical_range range;
	int64_t series_end;                 /* of the range, for events that recur */
	struct bytes skipped_uid;           /* may be empty */
	struct bytes masked_uid, organizer; /* see DAV_FREE_BUSY_CALL */
	struct ical_periods periods;
	struct ical_hours hours;
	size_t unanswered_periods; /* among PERIODS */
};

size_t schedule_own_addresses(struct scheduler *s, const struct vcomponent *calendar, struct arena *a,
                              struct bytes **values_r)
{
	size_t count = 0, cap = 0;

	*values_r = NULL;
	for (const struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		for (const struct vproperty *p = c->properties; p != NULL; p = p->next) {
			bool is_wanted = bytes_equal_nocase(p->name, BYTES_LIT("ATTENDEE")) ||
			                 bytes_equal_nocase(p->name, BYTES_LIT("ORGANIZER"));

			for (size_t i = 0; is_wanted && i < count; i++)
				is_wanted = !bytes_equal_nocase((*values_r)[i], p->value);
			if (!is_wanted || !itip_is_user(&s->itip.owner, itip_address(p, a)))
				continue;
			*values_r = arena_grow(a, *values_r, count, &cap, sizeof(**values_r));
			(*values_r)[count++] = p->value;
		}
	}
	return count;
}

/* Apple's clients name the event that is being edited, so that it does not conflict with itself. */
static bool is_masked_event(const struct busy_search *q, const struct collection *c, const struct vcomponent *calendar)
{
	const struct vcomponent *event = vobject_child(calendar, "VEVENT");

	return q->masked_uid.n > 0 && bytes_equal(vobject_value(event, "UID"), q->masked_uid) &&
	       (c->is_own || bytes_equal_nocase(vobject_value(event, "ORGANIZER"), q->organizer));
}

/* The periods from FIRST on are those of a stranger's event. Beyond the limit, each event keeps only one. */
static void limit_unanswered_periods(struct busy_search *q, size_t first)
{
	if (q->periods.count > first && q->unanswered_periods + q->periods.count - first > BUSY_MAX_UNANSWERED_PERIODS)
		q->periods.count = first + 1;
	q->unanswered_periods += q->periods.count - first;
}

static void add_working_hours(struct busy_search *q, struct ical_context *x, const struct vcomponent *calendar)
{
	ical_add_hours(x, calendar, (struct ical_range){ q->range.start, q->series_end }, &q->hours, q->s->arena);
}

/* Apple's clients use their own namespace for this property. */
static void add_hours_of_inbox(struct busy_search *q, struct collection inbox)
{
	struct mail_task *t = q->s->task;
	struct bytes text;

	inbox.is_own = true; /* so that the owner's value is read, whoever asks */
	text = bytes_trim(collection_property(t, &inbox, NS_CALDAV, "calendar-availability"));
	if (text.n == 0)
		text = bytes_trim(collection_property(t, &inbox, NS_SERVER, "calendar-availability"));
	if (text.n > 0)
		add_working_hours(q, ical_context_new(BYTES_NONE, q->s->arena), vobject_parse(text, q->s->arena, NULL));
}

static bool add_busy_event(struct busy_search *q, const struct collection *c, struct ical_context *x,
                           const struct resource *r, struct mail_error *e)
{
	const struct ical_range range = { q->range.start,
		                          r->facts.flags & RESOURCE_RECURS ? q->series_end : q->range.end };
	struct arena scratch = { 0 };
	struct vcomponent *calendar;
	struct bytes *own;
	bool ok;

	if (r->facts.kind == RESOURCE_TASK || r->facts.kind == RESOURCE_JOURNAL ||
	    (q->skipped_uid.n > 0 && bytes_equal(r->facts.uid, q->skipped_uid)))
		return true;
	ok = scheduler_read(q->s, r, &scratch, &calendar, e) || e->code == MAIL_EXPUNGED;
	if (calendar != NULL && !is_masked_event(q, c, calendar)) {
		const size_t count = schedule_own_addresses(q->s, calendar, &scratch, &own);
		const size_t first = q->periods.count;
		const bool is_complete = ical_add_busy(x, calendar, range, own, count, &q->periods, q->s->arena);

		if (r->facts.kind == RESOURCE_OTHER)
			add_working_hours(q, x, calendar);
		if (schedule_is_unanswered(r))
			limit_unanswered_periods(q, first);
		else if (!is_complete || q->periods.count - q->unanswered_periods > BUSY_MAX_PERIODS)
			ok = mail_fail(e, MAIL_LIMIT, "there are too many instances; ask for a shorter time range");
	}
	arena_fini(&scratch);
	return ok;
}

static bool add_busy_calendar(struct busy_search *q, const struct collection *c, struct mail_error *e)
{
	const struct bytes zone = calendar_time_zone(q->s->task, c);
	struct ical_context *own = ical_context_new(zone, q->s->arena);
	struct ical_context *unanswered = ical_context_new(zone, q->s->arena);
	struct resource_list events;
	bool ok = collection_resources(q->s->task, c, &q->range, &events, e);

	for (size_t i = 0; ok && i < events.count; i++)
		ok = add_busy_event(q, c, schedule_is_unanswered(&events.at[i]) ? unanswered : own, &events.at[i], e);
	return ok;
}

/* ALWAYS, which may be NULL, counts even if it is transparent. */
static bool add_busy_calendars(struct busy_search *q, const struct collection *always, struct mail_error *e)
{
	size_t count, allowed = 0, denied = 0;
	struct collection *calendars;

	if (!collection_list(q->s->task, q->s->root, MAILBOX_CALENDAR, &calendars, &count, e))
		return e->code == MAIL_NO_MAILBOX;
	for (size_t i = 0; i < count; i++) {
		const struct collection *c = &calendars[i];

		if (c->role == COLLECTION_INBOX)
			add_hours_of_inbox(q, *c);
		if (c->role != COLLECTION_PLAIN)
			continue;
		if ((c->rights & (COLLECTION_FREE_BUSY | ACL_READ)) == 0) {
			denied++;
			continue;
		}
		allowed++;
		if (((always != NULL && always->mailbox.id == c->mailbox.id) ||
		     !calendar_is_transparent(q->s->task, c)) &&
		    !add_busy_calendar(q, c, e))
			return false;
	}
	ical_add_unavailable(&q->hours, &q->periods, q->s->arena);
	return allowed > 0 || denied == 0 || mail_fail(e, MAIL_DENIED, "this user does not share their busy times");
}

bool schedule_busy_times_in(struct backend *b, struct mail_task *t, const struct collection *c, struct ical_range range,
                            struct ical_periods *periods_r, struct mail_error *e)
{
	struct scheduler s;
	struct busy_search q = { .s = &s, .range = range, .series_end = range.end };
	bool ok;

	scheduler_init(&s, b, t, names_top(c->mailbox.name));
	ok = add_busy_calendar(&q, c, e);
	ical_add_unavailable(&q.hours, &q.periods, s.arena);
	*periods_r = q.periods;
	return ok;
}

bool schedule_free_busy_call(struct call *c)
{
	struct scheduler s;
	struct busy_search q = { .s = &s,
		                 .masked_uid = json_get_bytes(c->head.arguments, "maskedUid"),
		                 .organizer = json_get_bytes(c->head.arguments, "organizer") };
	struct mail_error e;
	json_t *list;

	if (!call_int_argument(c, "start", INT64_MIN, &q.range.start) ||
	    !call_int_argument(c, "end", INT64_MIN, &q.range.end))
		return false;
	if (q.range.start >= q.range.end)
		return call_fail(c, "invalidArguments", "the time range must end after its start");
	q.series_end = q.range.end;
	scheduler_init(&s, c->backend, &c->task, c->root);
	if (!add_busy_calendars(&q, NULL, &e))
		return e.code == MAIL_DENIED ? call_fail(c, "forbidden", "%s", e.why.what) : call_fail_with(c, &e);
	list = json_array();
	for (size_t i = 0; i < q.periods.count; i++) {
		const struct ical_period *p = &q.periods.at[i];

		json_array_append_new(list, json_pack("[IIs]", (json_int_t)p->start, (json_int_t)p->end, p->type));
	}
	return call_respond(c, NULL, json_pack("{so}", "periods", list));
}

/* ---- rooms ---- */

static int compare_period_starts(const void *a, const void *b)
{
	const struct ical_period *first = a, *second = b;

	return (first->start > second->start) - (first->start < second->start);
}

struct overlap_search {
	struct ical_periods busy; /* sorted by start; each end is the latest so far */
	bool is_found;
};

static bool check_booked_instance(void *arg, const struct ical_instance *instance)
{
	struct overlap_search *o = arg;
	size_t low = 0, high = o->busy.count;

	if (bytes_equal_nocase_str(vobject_value(instance->component, "STATUS"), "CANCELLED"))
		return true;
	while (low < high) {
		const size_t middle = (low + high) / 2;

		if (o->busy.at[middle].start < instance->end)
			low = middle + 1;
		else
			high = middle;
	}
	o->is_found = low > 0 && o->busy.at[low - 1].end > instance->start;
	return !o->is_found;
}

/* Even a free room needs all instances in RANGE, because it could not defend those that it cannot find. */
static bool avoids_periods(struct ical_context *x, const struct vcomponent *booking, struct ical_periods busy,
                           struct ical_range range)
{
	struct overlap_search o = { .busy = busy };

	if (busy.count > 0)
		qsort(busy.at, busy.count, sizeof(*busy.at), compare_period_starts);
	for (size_t i = 1; i < busy.count; i++)
		busy.at[i].end = busy.at[i].end > busy.at[i - 1].end ? busy.at[i].end : busy.at[i - 1].end;
	if (busy.count > 0 && busy.at[busy.count - 1].end > range.end)
		range.end = busy.at[busy.count - 1].end;
	return ical_each_instance(x, booking, range, check_booked_instance, &o) && !o.is_found;
}

bool schedule_room_is_free(struct scheduler *s, const struct collection *calendar, const struct vcomponent *booking,
                           bool *is_free_r, struct mail_error *e)
{
	struct ical_context *x = ical_context_new(calendar_time_zone(s->task, calendar), s->arena);
	const int64_t now = s->itip.stamp / 1000000;
	struct busy_search q = { .s = s };
	struct resource_facts facts;
	struct dav_refusal refusal;

	*is_free_r = false;
	if (!ical_examine(x, booking, false, &facts, &refusal) || facts.kind != RESOURCE_EVENT)
		return true;
	q.skipped_uid = facts.uid;
	q.range = (struct ical_range){ facts.first > now || facts.last <= now ? facts.first : now, facts.last };
	q.series_end = facts.last;
	if ((facts.flags & RESOURCE_RECURS) && q.range.start + ROOM_HORIZON_SECONDS < facts.last)
		q.series_end = q.range.start + ROOM_HORIZON_SECONDS;
	/* A booking that cannot be checked within the limits is declined. */
	if (!add_busy_calendars(&q, calendar, e))
		return e->code == MAIL_LIMIT;
	*is_free_r = avoids_periods(x, booking, q.periods, (struct ical_range){ q.range.start, q.series_end });
	return true;
}
