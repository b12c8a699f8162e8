/* dav_get.c - GET and HEAD of a resource, and of a collection as one file. */
#include "dav_handlers.h"
#include "guest_alarms.h"
#include "utc.h"
#include "vcard.h"

static const char *data_type_of(const struct collection *c)
{
	return c->type == MAILBOX_CALENDAR ? ICAL_TYPE : VCARD_TYPE;
}

/* A converted card keeps its ETag, as in a report, because clients compare it with getetag. */
static bool respond_with_data(struct dav_request *r, const struct collection *c)
{
	if (c->type == MAILBOX_ADDRESSBOOK) {
		vcard_convert_for_accept(dav_field(r, "accept"), r->out);
		dav_set_field(r, "Vary", BYTES_LIT("Accept"));
	}
	return dav_respond(r, 200, data_type_of(c));
}

bool dav_send_collection(struct dav_request *r, const struct collection *c)
{
	const struct bytes etag = bytes_of(arena_printf(r->arena, "%016llx", (unsigned long long)entry_hash(c->ctag)));
	struct mail_error e;

	dav_set_tag(r, "ETag", etag);
	if (!dav_check_state(r, &(struct dav_state){ .exists = true, .etag = etag, .sync_token = c->sync_token }))
		return false;
	if (!dav_reserve(r, c->mailbox.bytes))
		return dav_fail_for_room(r, c->mailbox.bytes);
	return dav_export(r->task, c, r->out, &e) ? respond_with_data(r, c) : dav_fail_with(r, &e);
}

bool dav_find_resource(struct dav_request *r, struct resource **resource_r)
{
	struct mail_error e;

	if (!collection_resource(r->task, &r->collection, r->head.target.resource, resource_r, &e) ||
	    !guest_alarms_load(r, &e))
		return dav_fail_with(r, &e);
	if (*resource_r == NULL)
		return dav_fail(r, 404, NULL, "there is no such resource");
	guest_alarms_set_etag(r, *resource_r, 0);
	return true;
}

/* Set the fields for RESOURCE. False: the conditions of the request have decided on another response. */
static bool begin_resource_response(struct dav_request *r, const struct resource *resource)
{
	struct resource seen = *resource;
	struct dav_state state;
	char modified[UTC_TEXT];

	guest_alarms_set_etag(r, &seen, 0);
	state = dav_state_of(&r->collection, &seen);
	(void)json_object_clear(r->fields);
	utc_text(state.modified, UTC_IN_HTTP, modified);
	if (resource->text == NULL)
		dav_set_field(r, "Last-Modified", bytes_of(modified));
	dav_set_tag(r, "ETag", state.etag);
	dav_set_tag(r, "Schedule-Tag", state.schedule_tag);
	return dav_check_state(r, &state);
}

static bool send_resource(struct dav_request *r, const struct resource *found)
{
	const struct resource *current = found;
	struct mail_error e;

	if (!begin_resource_response(r, found))
		return false;
	if (!dav_reserve(r, found->size))
		return dav_fail_for_memory(r);
	if (!dav_read_current(r->task, &r->collection, &current, r->out, &e))
		return e.code == MAIL_EXPUNGED ? dav_fail(r, 404, NULL, "%s", e.why.what) : dav_fail_with(r, &e);
	guest_alarms_show(r, current, r->out);
	return (current == found || begin_resource_response(r, current)) && respond_with_data(r, &r->collection);
}

bool dav_get(struct dav_request *r)
{
	const struct collection *c = &r->collection;
	struct resource *resource;

	if (r->head.target.level == DAV_HOME || (r->head.target.level == DAV_COLLECTION && c->role != COLLECTION_PLAIN))
		return dav_fail(r, 405, NULL, "this address is for a calendar or contacts program");
	if (!dav_require(r, c, ACL_READ, "D:read"))
		return false;
	if (r->head.target.level == DAV_COLLECTION)
		return dav_send_collection(r, c);
	return dav_find_resource(r, &resource) && send_resource(r, resource);
}
