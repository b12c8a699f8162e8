/* schedule_adopt.c - finds the copy of an invitation that a client's new resource replaces. */
#include "schedule_adopt.h"

#include "itip_adopt.h"
#include "scheduler.h"

static bool expects_no_resource(const struct dav_request *r)
{
	return bytes_equal_str(bytes_trim(dav_field(r, "if-none-match")), "*");
}

bool dav_answers_unseen(struct dav_request *r, const struct resource *old)
{
	struct vcomponent *stored, *given;
	struct resource_facts facts;
	struct dav_refusal refusal;
	struct mail_error e;
	struct scheduler s;
	enum itip_match match;

	if (old == NULL || old->schedule_tag.n == 0 || !expects_no_resource(r) ||
	    (given = dav_examine(r->task, &r->collection, r->body, &facts, &refusal)) == NULL ||
	    !bytes_equal(facts.uid, old->facts.uid))
		return false;
	scheduler_init(&s, r->call->backend, r->task, names_top(r->collection.mailbox.name));
	if (!scheduler_read(&s, old, s.arena, &stored, &e))
		return false;
	match = itip_match(&s.itip, stored, given);
	return match == ITIP_FIRST_ANSWER || match == ITIP_SAME_ANSWER;
}

static bool may_replace_copy(const struct schedule_copy *copy)
{
	return (copy->calendar->rights & (ACL_READ | ACL_DELETE)) == (ACL_READ | ACL_DELETE) &&
	       !dav_is_masked(copy->calendar, copy->resource);
}

static bool replaces_copy(const struct resource_put *put, const struct schedule_copy *copy, enum itip_match match)
{
	/* The user's choice wins over a stranger who has used the UID first. */
	if (match == ITIP_OTHER_ORGANIZER)
		return schedule_is_unanswered(copy->resource);
	if (copy->calendar->mailbox.id == put->collection->mailbox.id)
		return match != ITIP_NO_INVITATION;
	/* Without a new answer, the client is moving the meeting, and will delete the other copy itself. */
	return match == ITIP_FIRST_ANSWER || match == ITIP_OTHER_ANSWER;
}

static bool set_adopted_data(struct dav_request *r, struct resource_put *put, struct vcomponent **object)
{
	struct dav_refusal refusal;
	struct buffer text = { 0 };

	vobject_write(&text, *object);
	put->data = arena_adopt(r->arena, &text);
	*object = dav_examine(r->task, put->collection, put->data, &put->facts, &refusal);
	return *object != NULL || dav_refuse(r, &refusal);
}

bool dav_adopt_invitation(struct dav_request *r, struct resource_put *put, struct vcomponent **object)
{
	struct schedule_copies copies = { .at = { { put->collection, put->replaced } }, .count = 1 };
	const struct schedule_copy *copy = &copies.at[0];
	struct vcomponent *stored;
	struct mail_error e;
	struct scheduler s;
	enum itip_match match;

	if (!(put->facts.flags & RESOURCE_HAS_ORGANIZER) || (put->replaced != NULL && !expects_no_resource(r)))
		return true;
	scheduler_init(&s, r->call->backend, r->task, names_top(put->collection->mailbox.name));
	if (itip_is_user(&s.itip.owner, itip_organizer(*object, s.arena)))
		return true;
	if (put->replaced == NULL && !scheduler_find_copies(&s, put->facts.uid, NULL, &copies, &e))
		return dav_fail_with(r, &e);
	if (copies.count != 1 || copies.has_plain || (put->replaced == NULL && !may_replace_copy(copy)))
		return true;
	if (!scheduler_read(&s, copy->resource, s.arena, &stored, &e))
		return e.code == MAIL_DAMAGED || dav_fail_with(r, &e);
	match = itip_match(&s.itip, stored, *object);
	if (!replaces_copy(put, copy, match))
		return true;
	put->replaced = copy->resource;
	put->replaced_in = copy->calendar;
	if (match == ITIP_OTHER_ORGANIZER)
		return true;
	*object = itip_adopt(&s.itip, stored, *object);
	return set_adopted_data(r, put, object);
}
