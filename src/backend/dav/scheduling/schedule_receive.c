/* schedule_receive.c - delivers a message to a user's calendars, and records the outcomes of their own messages.
 *
 * The history is saved last. So a delivery that is interrupted is applied again, which changes nothing twice. */
#include "scheduler.h"

#include <string.h>

#include "account.h"
#include "calendar_settings.h"
#include "clock.h"
#include "own_address.h"
#include "schedule_import.h"
#include "schedule_sender.h"

/* A full account still gets replies and cancellations, unless they add more than this to an event. */
#define RECEIVE_FREE_BYTES 4096

struct receipt {
	struct scheduler s;
	const struct schedule_delivery *delivery;
	struct vcomponent *message;
	struct resource_facts facts;
	struct bytes party; /* the organizer or attendee that it represents */
	struct itip_user sender;
	struct schedule_history history;
	bool is_news, is_from_stranger;
	const char *status, *why;
	struct mail_error *error;
};

static bool has_method(const struct receipt *r, const char *method)
{
	return bytes_equal_nocase_str(vobject_value(r->message, "METHOD"), method);
}

static bool is_for_organizer(const struct receipt *r)
{
	return has_method(r, "REPLY") || has_method(r, "COUNTER") || has_method(r, "REFRESH");
}

static bool has_succeeded(const struct receipt *r)
{
	return strcmp(r->status, ITIP_DELIVERED) == 0;
}

/* Store CALENDAR as PUT describes it. Errors: TOO_BIG if it is no acceptable resource. */
static bool store_event(struct scheduler *s, struct resource_put *put, const struct vcomponent *calendar,
                        bool is_invitation, struct mail_error *e)
{
	struct dav_refusal refusal;
	struct buffer text = { 0 };
	bool ok;

	vobject_write(&text, calendar);
	put->data = buffer_bytes(&text);
	put->ignores_quota = !is_invitation && put->replaced && text.n <= put->replaced->size + RECEIVE_FREE_BYTES;
	if (text.n > DAV_MAX_RESOURCE_BYTES ||
	    !ical_examine(ical_context_new(BYTES_NONE, s->arena), calendar, false, &put->facts, &refusal))
		ok = mail_fail(e, MAIL_TOO_BIG, "the event would be beyond the limits");
	else if ((ok = schedule_check_room_for_mail(s, put, e)) && !(ok = collection_put(s->task, put, 1)))
		*e = put->error;
	buffer_fini(&text);
	return ok;
}

/* The client's request stays recognizable, since it may still be repeated. */
static struct resource_put replacement_of(const struct schedule_copy *copy)
{
	const struct resource *old = copy->resource;

	return (struct resource_put){ .collection = copy->calendar,
		                      .name = old->name,
		                      .schedule_tag = old->schedule_tag,
		                      .request = old->request,
		                      .replaced = old };
}

static bool place_new_event(struct receipt *r, struct collection *calendar_r, struct resource_put *put)
{
	const char *prefix = r->is_from_stranger ? SCHEDULE_MAIL_PREFIX : "";
	char id[ACCOUNT_ID_LENGTH + 1];

	account_new_id(id);
	*put = (struct resource_put){ .collection = calendar_r,
		                      .name = bytes_of(arena_printf(r->s.arena, "%s%s.ics", prefix, id)) };
	return calendar_default(r->s.task, r->s.root, r->facts.kind, calendar_r, r->error);
}

/* A cancelled instance may have been the only conflict. It is no reason to reconsider an accepted booking. */
static bool needs_room_decision(struct receipt *r, struct vcomponent *booking)
{
	return r->s.is_room && r->is_news &&
	       (has_method(r, "REQUEST") || (has_method(r, "CANCEL") && itip_is_declined(&r->s.itip, booking)));
}

static bool decide_booking(struct receipt *r, const struct collection *calendar, struct vcomponent *booking)
{
	bool is_free = false;

	if (!r->s.is_closed && !schedule_room_is_free(&r->s, calendar, booking, &is_free, r->error))
		return false;
	if (!itip_answer_as_room(&r->s.itip, booking, is_free) && has_method(r, "REQUEST"))
		r->status = ITIP_BAD_USER;
	return true;
}

/* A later user of the organizer's name has no say in the meeting, but whoever is given the address as an alias has. */
static bool bind_to_organizer(struct receipt *r)
{
	const struct schedule_delivery *d = r->delivery;
	struct scheduler *s = &r->s;

	if (s->organizer_id.n > 0 && d->sender_id.n == 0)
		return mail_unavailable(r->error, CAUSE_DIRECTORY, "the sender's account cannot be found");
	if (s->organizer_id.n > 0 && !bytes_equal(s->organizer_id, d->sender_id) &&
	    own_address_alias(s->backend->cfg, d->sender_name, d->sender, s->arena) != ALIAS_OF_USER)
		return mail_fail(r->error, MAIL_DENIED, "the meeting belongs to an earlier user of this address");
	s->organizer_id = d->sender_id;
	return true;
}

static bool check_organizer(struct receipt *r, const struct itip_delivery *d, const struct schedule_copy *copy)
{
	if (is_for_organizer(r))
		return true;
	if (!d->is_from_outside)
		return bind_to_organizer(r);
	return schedule_bind_sender(&r->s, r->delivery, d, copy == NULL ? NULL : copy->resource, r->error);
}

/* COPY is NULL if the user does not have the event. */
static bool apply_to_copy(struct receipt *r, const struct schedule_copy *copy, struct itip_history *history)
{
	struct itip_delivery d = { .message = r->message,
		                   .sender = r->sender,
		                   .is_from_outside = r->delivery->is_from_outside,
		                   .history = history };
	struct collection calendar;
	struct resource_put put;
	bool is_invitation;

	if (copy != NULL && !scheduler_read(&r->s, copy->resource, r->s.arena, &d.copy, r->error))
		return false;
	scheduler_follow(&r->s, copy == NULL ? NULL : copy->resource);
	if (!check_organizer(r, &d, copy))
		return false;
	r->status = copy != NULL && d.copy == NULL ? ITIP_NO_AUTHORITY : itip_receive(&r->s.itip, &d);
	r->is_news = d.is_news;
	r->why = d.why;
	if (!has_succeeded(r) || d.result == NULL)
		return true;
	if (copy != NULL)
		put = replacement_of(copy);
	else if (!place_new_event(r, &calendar, &put))
		return false;
	is_invitation = has_method(r, "REQUEST") && d.is_news;
	if (needs_room_decision(r, d.result) && !decide_booking(r, put.collection, d.result))
		return false;
	if (!d.keeps_tag || schedule_is_dormant(put.replaced)) {
		put.schedule_tag = scheduler_tag(&r->s);
		put.request = 0;
	}
	put.job = scheduler_take_job(&r->s, r->facts.uid);
	return !has_succeeded(r) || store_event(&r->s, &put, d.result, is_invitation, r->error);
}

static bool apply_to_copies(struct receipt *r)
{
	struct schedule_copies copies;

	if (!scheduler_find_copies(&r->s, r->facts.uid, NULL, &copies, r->error))
		return false;
	if (copies.count == 0 && copies.has_plain) {
		r->status = ITIP_NO_AUTHORITY;
		r->why = "the UID belongs to an event without an organizer";
		return true;
	}
	for (size_t i = 1; i < copies.count; i++) {
		struct itip_history unsaved = itip_history_read(r->history.page, r->history.key, r->s.arena);

		if (!apply_to_copy(r, &copies.at[i], &unsaved))
			return false;
	}
	return apply_to_copy(r, copies.count > 0 ? &copies.at[0] : NULL, &r->history.entries);
}

static bool load_party_history(struct receipt *r)
{
	if (r->delivery->is_from_outside && !is_for_organizer(r))
		return schedule_sender_history(&r->s, r->delivery, r->facts.uid, r->party, &r->history, r->error);
	return schedule_history_load(&r->s, r->facts.uid, r->party, &r->history, r->error);
}

static bool deliver_locked(struct receipt *r)
{
	const struct schedule_delivery *d = r->delivery;
	const struct itip_entry seen = { .kind = ITIP_SEEN, .instance = (int64_t)(entry_hash(d->id) >> 1) };
	const bool is_applied = !has_method(r, "ADD") && !has_method(r, "REFRESH");

	if (!load_party_history(r))
		return false;
	if (itip_history_find(&r->history.entries, seen.kind, seen.instance) != NULL)
		return true;
	if (!apply_to_copies(r))
		return false;
	if (!has_succeeded(r))
		return true;
	if (r->is_news && !schedule_inbox_add(&r->s, d, &r->facts, r->error) &&
	    !(is_applied && (r->error->code == MAIL_OVER_QUOTA || r->error->code == MAIL_LIMIT)))
		return false;
	/* The stamps of mail have only seconds, so they cannot distinguish a repetition from the next message. */
	if (d->is_from_outside && r->is_news)
		itip_history_add(&r->history.entries, seen, r->s.arena);
	return schedule_history_save(&r->s, &r->history, r->error);
}

/* NULL: another attempt may succeed. */
static const char *status_of_error(const struct mail_error *e)
{
	switch (e->code) {
	case MAIL_OVER_QUOTA:
	case MAIL_LIMIT:
	case MAIL_DAMAGED:
		return ITIP_NOT_STORED;
	case MAIL_NO_MAILBOX:
	case MAIL_CANNOT:
		return ITIP_NO_CALENDAR;
	case MAIL_DENIED:
		return ITIP_NO_AUTHORITY;
	case MAIL_TOO_BIG:
		return ITIP_TOO_LARGE;
	default:
		return NULL;
	}
}

bool schedule_is_from_stranger(struct backend *b, struct bytes root, const struct schedule_delivery *d)
{
	const struct names sender = mail_names(&b->mail, d->sender_name, false);

	return d->is_from_outside || !names_is_in_own_domain(&sender, root);
}

static const char *examine_message(struct receipt *r)
{
	struct dav_refusal refusal;

	if (!ical_is_built())
		return ITIP_NO_CALENDAR;
	if (r->s.is_room && r->delivery->is_from_outside)
		return ITIP_NO_AUTHORITY;
	if (r->delivery->text.n > DAV_MAX_RESOURCE_BYTES)
		return ITIP_TOO_LARGE;
	r->message = vobject_parse(r->delivery->text, r->s.arena, &refusal.why);
	if (r->message == NULL ||
	    !ical_examine(ical_context_new(BYTES_NONE, r->s.arena), r->message, true, &r->facts, &refusal)) {
		r->why = "the calendar data is malformed";
		return ITIP_MALFORMED;
	}
	return r->s.is_room && has_method(r, "REQUEST") && r->is_from_stranger ? ITIP_NO_AUTHORITY : ITIP_DELIVERED;
}

/* An invitation that a local attendee forwards to a delegate has the same authority as their mail. */
static void treat_as_mail(struct receipt *r)
{
	struct schedule_delivery *d = arena_alloc(r->s.arena, sizeof(*d));

	*d = *r->delivery;
	d->is_from_outside = r->is_from_stranger = true;
	r->delivery = d;
}

static void identify_party(struct receipt *r)
{
	const struct schedule_delivery *d = r->delivery;

	if (is_for_organizer(r)) {
		r->party = d->is_from_outside ? schedule_replier(&r->s, d, r->message) : d->sender;
		/* Local users without calendars reply by mail. */
		r->sender = scheduler_sender(&r->s, r->party, true);
		return;
	}
	r->party = itip_organizer(r->message, r->s.arena);
	r->sender = scheduler_sender(&r->s, d->sender, true);
	if (has_method(r, "REQUEST") && !r->s.is_room && !itip_is_user(&r->sender, r->party))
		treat_as_mail(r);
	/* check_organizer() decides for each copy whether the mail may act for this address. */
	if (r->delivery->is_from_outside)
		r->sender = scheduler_sender(&r->s, r->party, false);
}

static const char *reason_of_receipt(const struct receipt *r)
{
	if (r->why != NULL)
		return r->why;
	if (has_succeeded(r))
		return r->is_news ? "" : "it is repeated or outdated, or concerns nothing in the user's calendars";
	if (strcmp(r->status, ITIP_TOO_LARGE) == 0)
		return "the event would be beyond the limits";
	if (strcmp(r->status, ITIP_UNSUPPORTED) == 0)
		return "its method, component or range is not supported";
	if (strcmp(r->status, ITIP_NO_CALENDAR) == 0)
		return "this server has no calendars";
	return r->s.is_room ? "a room accepts only invitations from users of its domain"
	                    : "the stored event cannot be read";
}

static bool deliver_examined(struct receipt *r)
{
	struct collection_lock *lock;
	bool ok;

	identify_party(r);
	if (!collection_provide(r->s.task, r->s.root, MAILBOX_CALENDAR, r->error))
		return false;
	lock = collection_lock(r->s.task, r->s.root);
	r->s.itip.stamp = clock_wall_us();
	ok = deliver_locked(r);
	collection_unlock(&lock);
	return ok;
}

bool schedule_receive(struct backend *b, struct mail_task *t, struct bytes root, const struct schedule_delivery *d,
                      const char **status_r, struct mail_error *e)
{
	struct receipt r = { .delivery = d, .is_from_stranger = schedule_is_from_stranger(b, root, d), .error = e };
	bool ok;

	scheduler_init(&r.s, b, t, root);
	r.status = examine_message(&r);
	ok = !has_succeeded(&r) || deliver_examined(&r);
	if (ok)
		(void)fault_set(&e->why, FAULT_CLIENT, "%s", reason_of_receipt(&r));
	*status_r = ok ? r.status : status_of_error(e);
	return *status_r != NULL;
}

static bool record_in_copy(struct scheduler *s, const struct schedule_copy *copy,
                           const struct schedule_outcome *outcomes, size_t count, struct mail_error *e)
{
	struct resource_put put = replacement_of(copy);
	struct vcomponent *calendar;

	put.keeps_etag_stem = true;
	if (!scheduler_read(s, copy->resource, s->arena, &calendar, e))
		return false;
	return calendar == NULL || !itip_record(&s->itip, calendar, outcomes, count) ||
	       store_event(s, &put, calendar, false, e);
}

bool schedule_record(struct backend *b, struct mail_task *t, struct bytes root, const struct schedule_job *job,
                     const struct schedule_outcome *outcomes, size_t count, struct mail_error *e)
{
	struct schedule_copies copies;
	struct collection_lock *lock;
	struct scheduler s;
	bool ok;

	if (count == 0 || job->message_count == 0 || job->messages[0].is_local_only)
		return true;
	scheduler_init(&s, b, t, root);
	s.itip.sender = job->sender;
	lock = collection_lock(t, root);
	ok = scheduler_find_copies(&s, job->uid, NULL, &copies, e);
	for (size_t i = 0; ok && i < copies.count; i++)
		ok = record_in_copy(&s, &copies.at[i], outcomes, count, e);
	collection_unlock(&lock);
	return ok || status_of_error(e) != NULL;
}
