/* dav_proppatch.c - PROPPATCH (RFC 4918 section 9.2). Read access suffices, because guests change only their own. */
#include "dav_handlers.h"
#include "dav_subject.h"
#include "property_update.h"

static bool store_property_changes(struct dav_request *r, const struct collection *c, struct attribute_changes changes,
                                   unsigned action)
{
	const struct operation_id operation = call_operation(r->call, (struct call_place){ 0, action });
	struct mail_error e;

	return changes.count == 0 || collection_set_attributes(r->task, c, changes, &operation, &e) ||
	       dav_fail_with(r, &e);
}

static bool store_property_update(struct dav_request *r, const struct property_update *u)
{
	struct collection home;
	struct mail_error e;

	if (!store_property_changes(r, &r->collection, u->changes, 0))
		return false;
	if (u->home_changes.count == 0)
		return true;
	if (!collection_find(r->task, dav_home_name(r->call->root, r->collection.type, r->arena), &home, &e))
		return dav_fail_with(r, &e);
	return store_property_changes(r, &home, u->home_changes, 1);
}

static bool check_proppatch_target(struct dav_request *r)
{
	const struct resource *resource = NULL;
	struct dav_state state;

	if (r->head.target.level == DAV_RESOURCE && (resource = dav_target_resource(r)) == NULL)
		return false;
	state = dav_state_of(&r->collection, resource);
	state.exists = true;
	return call_has_begun(r->call, 1) || dav_check_state(r, &state);
}

bool dav_proppatch(struct dav_request *r)
{
	struct property_update u = { .request = r, .collection = &r->collection };
	const struct xml_node *root;

	if (!dav_require(r, &r->collection, ACL_READ, "D:write-properties") || !dav_read_xml(r, &root))
		return false;
	if (!xml_is(root, NS_DAV, "propertyupdate"))
		return dav_fail(r, 400, NULL, "the body of PROPPATCH must be a DAV:propertyupdate element");
	if (!check_proppatch_target(r))
		return false;
	if (!property_update_read(&u, root) || (!u.is_refused && !store_property_update(r, &u)))
		return false;
	dav_begin_document(r->out, "D:multistatus");
	buffer_add_str(r->out, "<D:response>");
	dav_add_href(r->out, r->head.target.href, r->head.target.resource);
	property_update_write(&u, r->out);
	dav_end_tag(r->out, "D:response");
	dav_end_tag(r->out, "D:multistatus");
	return dav_respond(r, 207, DAV_XML_TYPE);
}
