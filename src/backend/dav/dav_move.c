/* dav_move.c - MOVE of a calendar or an address book within its home. It renames the mailbox, so the resources,
 * properties, shares and feed stay, and nothing is sent to attendees. */
#include "address_books.h"
#include "calendar_settings.h"
#include "dav_handlers.h"

static const struct call_place renaming_place = { 0, 0 }, new_default_place = { 0, 1 };

/* Overwriting a calendar would cancel its meetings, so that needs a DELETE. A home from Cyrus can lack the
 * scheduling inbox and outbox, which are created first so that no calendar takes their names. */
static bool check_free_destination(struct dav_request *r)
{
	struct collection other;
	struct mail_error e;

	if (!collection_provide(r->task, r->call->root, r->collection.type, &e))
		return dav_fail_with(r, &e);
	if (!collection_find(r->task, r->head.destination.mailbox, &other, &e))
		return e.code == MAIL_NO_MAILBOX || dav_fail_with(r, &e);
	return dav_fail(r, bytes_equal_nocase_str(dav_field(r, "overwrite"), "F") ? 412 : 409,
	                "<D:resource-must-be-null/>",
	                "the destination exists; delete it first, or choose another name");
}

static bool check_collection_move(struct dav_request *r)
{
	const struct dav_target *to = &r->head.destination;
	const struct collection *c = &r->collection;

	if (!r->has_collection)
		return dav_fail(r, 404, NULL, "there is no such collection");
	if (!c->is_own || c->role != COLLECTION_PLAIN)
		return dav_fail(r, 403, "<D:need-privileges/>",
		                "you can only move your own calendars and address books");
	if (to->level != DAV_COLLECTION || to->is_in_guest_home ||
	    !bytes_equal(names_above(to->mailbox), names_above(c->mailbox.name)))
		return dav_fail(r, 403, NULL, "the destination must be directly in the same home");
	return dav_check_state(r, &(struct dav_state){ .exists = true, .sync_token = c->sync_token }) &&
	       check_free_destination(r);
}

/* The home refers to its default collection by name. */
static bool follow_default_collection(struct dav_request *r, struct mail_error *e)
{
	const struct operation_id operation = call_operation(r->call, new_default_place);
	struct attribute_change change;
	struct buffer xml = { 0 };
	struct collection home;
	struct bytes name;

	if (r->head.target.type == MAILBOX_ADDRESSBOOK)
		return address_book_follow_rename(r->task, r->head.target.mailbox, r->head.destination.mailbox,
		                                  &operation, e);
	if (!collection_find(r->task, names_above(r->head.target.mailbox), &home, e))
		return false;
	name = collection_property(r->task, &home, NS_CALDAV, CALENDAR_DEFAULT_PROPERTY);
	if (!bytes_equal(name.n > 0 ? name : BYTES_LIT(DAV_DEFAULT), dav_segment_of(r->head.target.mailbox, r->arena)))
		return true;
	xml_add_text(&xml, dav_segment_of(r->head.destination.mailbox, r->arena));
	name = arena_adopt(r->arena, &xml);
	change = collection_property_change(BYTES_NONE, NS_CALDAV, CALENDAR_DEFAULT_PROPERTY, &name, r->arena);
	return collection_set_attributes(r->task, &home, (struct attribute_changes){ .at = &change, .count = 1 },
	                                 &operation, e);
}

static bool move_collection(struct dav_request *r)
{
	const struct operation_id operation = call_operation(r->call, renaming_place);
	struct mail_error e;

	if (!call_was_done(r->call, renaming_place) && (call_has_failed(r->call) || !check_collection_move(r)))
		return false;
	if (!collection_rename(r->task, r->head.target.mailbox, r->head.destination.mailbox, &operation, &e) ||
	    !follow_default_collection(r, &e))
		return dav_fail_with(r, &e);
	dav_set_field(r, "Location", r->head.destination.href);
	return dav_respond(r, 201, NULL);
}

bool dav_move(struct dav_request *r)
{
	return r->head.target.level == DAV_COLLECTION ? dav_run_locked(r, move_collection) : dav_copy_or_move(r);
}
