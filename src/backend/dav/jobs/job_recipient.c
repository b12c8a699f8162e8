/* job_recipient.c - at the master of a local recipient: a message goes into their calendars, unless they would not see
 * it there. */
#include "job_pass.h"

#include "account.h"
#include "holds.h"
#include "move_gate.h"
#include "registry.h"

bool job_serves_calendars(const struct backend *b)
{
	return ical_is_built() && config_switch(b->cfg, "dav");
}

bool job_serves_recipient(struct backend *b, struct bytes inbox, struct bytes user)
{
	struct mailbox m;
	struct store_view *v = backend_view(b, NULL);
	const bool exists = v != NULL && store_view_mailbox(v, inbox, &m, NULL) == STORE_OK;

	store_view_close(&v);
	return exists && !move_gate_has_moved(b, inbox) && !holds_user(b, user);
}

bool job_find_event(struct mail_task *t, struct bytes root, struct bytes uid, bool *is_known_r, struct mail_error *e)
{
	struct resource *found = NULL;
	struct collection *calendars;
	size_t count;

	if (!collection_list(t, root, MAILBOX_CALENDAR, &calendars, &count, e))
		return false;
	for (size_t i = 0; found == NULL && i < count; i++) {
		if (calendars[i].role == COLLECTION_PLAIN &&
		    !collection_resource_with_uid(t, &calendars[i], uid, &found, e))
			return false;
	}
	*is_known_r = found != NULL;
	return true;
}

static bool is_room_account(const struct backend *b, struct bytes user)
{
	struct registry_txn *t = registry_read();
	struct account account;
	const bool is_room = account_by_name(t, b->cfg, user, &account) && account_is_room(&account);

	registry_end(&t);
	return is_room;
}

/* Another domain's message may change a calendar only if `dav_imip` would let a mail do that. */
static bool apply_policy_for_strangers(struct backend *b, struct mail_task *t, struct bytes root, struct bytes text,
                                       bool *is_allowed_r, struct mail_error *e)
{
	const struct bytes policy = bytes_of(config_string(b->cfg, "dav_imip"));
	const struct vcomponent *message;
	struct bytes uid = BYTES_NONE;

	*is_allowed_r = bytes_equal_str(policy, "invitations");
	if (!bytes_equal_str(policy, "updates") || (message = vobject_parse(text, &t->arena, &e->why)) == NULL)
		return true;
	for (const struct vcomponent *c = message->children; c != NULL && uid.n == 0; c = c->next) {
		if (!vcomponent_is(c, "VTIMEZONE"))
			uid = vobject_value(c, "UID");
	}
	return job_find_event(t, root, uid, is_allowed_r, e) || e->code == MAIL_NO_MAILBOX;
}

/* The accompanying REPLY enters a proposal into the organizer's event, but most clients show only one in a mail. */
static bool is_counter_offer(const struct job_offer *offer)
{
	const struct bytes text = offer->delivery.text;

	return bytes_search_lower(text, BYTES_LIT("\nmethod:counter\r")) < text.n;
}

/* A meeting that has begun by mail continues by mail, unless the user has put it into a calendar. */
static bool choose_calendar_or_mail(struct backend *b, struct mail_task *t, struct bytes root,
                                    const struct job_offer *offer, bool *uses_calendar_r, struct mail_error *e)
{
	struct collection home;

	*uses_calendar_r = job_serves_calendars(b) && !(offer->has_mta && is_counter_offer(offer));
	if (!*uses_calendar_r || !offer->has_mta || is_room_account(b, t->user.names.user))
		return true;
	*uses_calendar_r = collection_find(t, dav_home_name(root, MAILBOX_CALENDAR, &t->arena), &home, e);
	if (!*uses_calendar_r)
		return e->code == MAIL_NO_MAILBOX;
	return offer->mailed_uid.n == 0 || job_find_event(t, root, offer->mailed_uid, uses_calendar_r, e);
}

bool job_take_offer(struct backend *b, struct mail_task *t, struct bytes root, const struct job_offer *offer,
                    const char **status_r, struct mail_error *e)
{
	bool uses_calendar;

	*status_r = JOB_BY_MAIL;
	if (!choose_calendar_or_mail(b, t, root, offer, &uses_calendar, e))
		return false;
	if (uses_calendar && schedule_is_from_stranger(b, root, &offer->delivery) &&
	    !apply_policy_for_strangers(b, t, root, offer->delivery.text, &uses_calendar, e))
		return false;
	if (uses_calendar)
		return schedule_receive(b, t, root, &offer->delivery, status_r, e);
	/* The calendars of a user who is just leaving may be gone already. */
	return job_serves_recipient(b, root, t->user.names.user) ||
	       mail_unavailable(e, CAUSE_MOVING, "the recipient has left this server");
}

bool calendar_jobs_receive_call(struct call *c)
{
	const json_t *arguments = c->head.arguments;
	const struct job_offer offer = { .delivery = { .id = json_get_bytes(arguments, "id"),
		                                       .sender = json_get_bytes(arguments, "sender"),
		                                       .text = c->data,
		                                       .sender_name = json_get_bytes(arguments, "senderName"),
		                                       .sender_id = json_get_bytes(arguments, "senderId") },
		                         .has_mta = json_get_flag(arguments, "hasMta"),
		                         .mailed_uid = json_get_bytes(arguments, "mailedUid") };
	const char *status;
	struct mail_error e;

	c->task.via = "scheduling";
	if (!jmap_is_id(offer.delivery.id) || offer.delivery.sender.n == 0 ||
	    (offer.delivery.sender_id.n > 0 && !jmap_is_id(offer.delivery.sender_id)))
		return call_fail(c, "invalidArguments", "A scheduling message needs an id and a sender.");
	if (!job_serves_recipient(c->backend, c->root, c->task.user.names.user))
		return call_unavailable(c, CAUSE_MOVING, "The recipient is not on this server.");
	if (!job_take_offer(c->backend, &c->task, c->root, &offer, &status, &e))
		return call_fail_with(c, &e);
	return call_respond(c, NULL, json_pack("{ss}", "status", status));
}
