/* dav_mkcol.c - MKCOL (RFC 4918, 5689) and MKCALENDAR (RFC 4791 section 5.3.1), which create a collection in a home. */
#include <string.h>

#include "dav_handlers.h"
#include "property_update.h"

static bool refuse_existing_collection(struct dav_request *r)
{
	return dav_fail(r, 405, "<D:resource-must-be-null/>", "this name is already in use");
}

static bool check_collection_place(struct dav_request *r, bool is_mkcalendar)
{
	const struct dav_target *target = &r->head.target;
	const char *condition = is_mkcalendar || target->type == MAILBOX_CALENDAR
	                                ? "<C:calendar-collection-location-ok/>"
	                                : "<A:addressbook-collection-location-ok/>";
	struct collection home;
	struct mail_error e;

	if (target->level == DAV_HOME)
		return refuse_existing_collection(r);
	if (target->level == DAV_RESOURCE)
		return dav_fail(r, r->has_collection ? 403 : 409, condition,
		                "collections can only be directly in a home");
	if (is_mkcalendar && target->type != MAILBOX_CALENDAR)
		return dav_fail(r, 403, condition, "a calendar cannot be among address books");
	if (target->is_in_guest_home)
		return dav_fail(r, 403, condition, "a name of the form OWNER.NAME is reserved for a shared collection");
	if (!collection_find(r->task, dav_home_name(r->call->root, target->type, r->arena), &home, &e))
		return dav_fail_with(r, &e);
	return dav_require(r, &home, ACL_CREATE, "D:bind");
}

static bool read_creation_body(struct dav_request *r, bool is_mkcalendar, const struct xml_node **root_r)
{
	*root_r = NULL;
	if (bytes_trim(r->body).n == 0)
		return true;
	/* A body that is not meant to be XML has an unsupported type, rather than a mistake. */
	if (bytes_find(r->body, '<') < r->body.n && !dav_read_xml(r, root_r))
		return false;
	return (is_mkcalendar ? xml_is(*root_r, NS_CALDAV, "mkcalendar") : xml_is(*root_r, NS_DAV, "mkcol")) ||
	       dav_fail(r, 415, NULL, "the body must be a %s element",
	                is_mkcalendar ? "CALDAV:mkcalendar" : "DAV:mkcol");
}

bool dav_mkcol(struct dav_request *r)
{
	const bool is_mkcalendar = strcmp(r->head.method, "MKCALENDAR") == 0;
	const char *tag = is_mkcalendar ? "C:mkcalendar-response" : "D:mkcol-response";
	const struct operation_id operation = call_operation(r->call, (struct call_place){ 0 });
	struct property_update u = { .request = r };
	const struct xml_node *root;
	struct mail_error e;

	if (!check_collection_place(r, is_mkcalendar) || !read_creation_body(r, is_mkcalendar, &root) ||
	    !property_update_read(&u, root))
		return false;
	if (u.is_refused) {
		dav_begin_document(r->out, tag);
		property_update_write(&u, r->out);
		dav_end_tag(r->out, tag);
		return dav_respond(r, 403, DAV_XML_TYPE);
	}
	/* An existing collection may be the work of an earlier attempt, which only the operation id shows. */
	if (!collection_create(r->task, r->head.target.mailbox, u.changes, &operation, &e))
		return e.code == MAIL_EXISTS ? refuse_existing_collection(r) : dav_fail_with(r, &e);
	dav_set_field(r, "Cache-Control", BYTES_LIT("no-cache"));
	return dav_respond(r, 201, NULL);
}
