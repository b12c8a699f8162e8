/* dav_delete.c - DELETE of a resource or a collection. */
#include "calendar_settings.h"
#include "dav_handlers.h"
#include "schedule_restore.h"
#include "sharing.h"

static const struct call_place deletion_place = { 0, 0 };

static bool delete_resource(struct dav_request *r)
{
	const struct operation_id operation = call_operation(r->call, deletion_place);
	const struct collection *c = &r->collection;
	struct schedule_change change = { 0 };
	struct resource *resource;
	struct dav_state state;
	struct mail_error e;

	if (!dav_require(r, c, ACL_READ | ACL_DELETE, "D:unbind") || !dav_find_resource(r, &resource) ||
	    !dav_check_unmasked(r, c, resource))
		return false;
	state = dav_state_of(c, resource);
	change.old = resource;
	return dav_check_state(r, &state) && dav_schedule(r, &change) &&
	       (collection_remove(r->task, c, resource, change.job, &operation, &e) || dav_fail_with(r, &e));
}

static bool check_calendar_remains(struct dav_request *r)
{
	struct mail_error e;

	if (calendar_check_dispensable(r->task, r->call->root, &r->collection, &e))
		return true;
	return e.code == MAIL_CANNOT ? dav_fail(r, 403, "<C:default-calendar-needed/>", "%s", e.why.what)
	                             : dav_fail_with(r, &e);
}

static bool call_off_unless_silent(struct dav_request *r)
{
	struct mail_error e;
	size_t count;

	return bytes_equal_nocase_str(dav_field(r, "schedule-reply"), "F") ||
	       schedule_call_off(r->call, &r->collection, CALL_OFF_ALL, &count, &e) || dav_fail_with(r, &e);
}

static bool delete_collection(struct dav_request *r)
{
	const struct operation_id operation = call_operation(r->call, deletion_place);
	const struct collection *c = &r->collection;
	struct mail_error e;

	if (r->head.target.is_in_guest_home)
		return collection_leave(r->task, c, &operation, &e) || dav_fail_with(r, &e);
	if (c->role != COLLECTION_PLAIN)
		return dav_fail(r, 403, NULL, "this collection cannot be deleted");
	return dav_require(r, c, ACL_DELETE_MAILBOX, "D:unbind") && check_calendar_remains(r) &&
	       dav_check_state(r, &(struct dav_state){ .exists = true, .sync_token = c->sync_token }) &&
	       call_off_unless_silent(r) && (collection_delete(r->task, c, &operation, &e) || dav_fail_with(r, &e));
}

static bool delete_target(struct dav_request *r)
{
	return call_was_done(r->call, deletion_place) ||
	       (r->head.target.level == DAV_RESOURCE ? delete_resource(r) : delete_collection(r));
}

bool dav_delete(struct dav_request *r)
{
	return dav_run_locked(r, delete_target) && dav_respond(r, 204, NULL);
}
