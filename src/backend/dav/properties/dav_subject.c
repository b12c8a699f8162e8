/* dav_subject.c - PROPFIND, and the multistatus that it shares with the reports. */
#include "dav_subject.h"

#include <string.h>

#include "calendar_settings.h"
#include "colleague_book.h"
#include "dav_handlers.h"

const struct dav_property *const dav_collection_tables[] = { dav_collection_properties, dav_access_properties,
	                                                     dav_sharing_properties, NULL };
const struct dav_property *const dav_resource_tables[] = { dav_resource_properties, dav_access_properties, NULL };

static bool tables_have_property(const struct dav_property *const *tables, const char *ns, const char *name)
{
	for (; *tables != NULL; tables++)
		for (const struct dav_property *p = *tables; p->name != NULL; p++)
			if (strcmp(p->name, name) == 0 && strcmp(p->ns, ns) == 0)
				return true;
	return false;
}

bool dav_is_live_property(const char *ns, const char *name)
{
	return tables_have_property(dav_collection_tables, ns, name) ||
	       tables_have_property(dav_resource_tables, ns, name) ||
	       (strcmp(ns, NS_CALDAV) == 0 && strcmp(name, CALENDAR_DEFAULT_PROPERTY) == 0);
}

bool dav_may_read(const struct collection *c)
{
	return (c->rights & ACL_READ) != 0;
}

struct resource *dav_target_resource(struct dav_request *r)
{
	struct resource *resource;

	return dav_require(r, &r->collection, ACL_READ, "D:read") && dav_find_resource(r, &resource) ? resource : NULL;
}

uint64_t dav_list_bytes(const struct collection *c, size_t max)
{
	return (uint64_t)(c->mailbox.exists < max ? c->mailbox.exists : max) * sizeof(struct resource);
}

/* The number within a range is not known beforehand, and is usually small. */
bool dav_find_members(struct dav_request *r, const struct ical_range *range, struct resource_list *list_r)
{
	const uint64_t bytes = range == NULL ? dav_list_bytes(&r->collection, SIZE_MAX) : 0;
	struct mail_error e;

	if (!dav_reserve(r, bytes))
		return dav_fail_for_room(r, bytes);
	return collection_resources(r->task, &r->collection, range, list_r, &e) || dav_fail_with(r, &e);
}

/* ---- listings ---- */

void dav_listing_begin_with(struct dav_listing *l, struct dav_request *r, struct dav_selection selection)
{
	selection.omits_absent = dav_prefers(r, "return=minimal") || bytes_equal_nocase_str(dav_field(r, "brief"), "t");
	*l = (struct dav_listing){ .request = r, .selection = selection };
	dav_begin_document(r->out, "D:multistatus");
}

bool dav_listing_begin(struct dav_listing *l, struct dav_request *r, const struct xml_node *parent)
{
	struct dav_selection selection = { 0 };
	struct fault why;
	const bool is_valid = dav_selection_read(parent, &selection, &why);

	dav_listing_begin_with(l, r, selection);
	return is_valid || dav_fail(r, 400, NULL, "%s", why.what);
}

bool dav_listing_fits(struct dav_listing *l)
{
	return dav_has_room(l->request) || dav_fail_for_room(l->request, l->request->out->n);
}

bool dav_listing_end(struct dav_listing *l)
{
	dav_end_tag(l->request->out, "D:multistatus");
	return dav_respond(l->request, 207, DAV_XML_TYPE);
}

void dav_listing_add_resource(struct dav_listing *l, struct dav_subject *s, struct bytes base, struct bytes name)
{
	if (l->resources == NULL)
		l->resources = dav_writer_new(&l->selection, dav_resource_tables, l->request->arena);
	dav_write_response(l->resources, l->request->out, base, name, s, NULL, 0);
}

static bool list_collection(struct dav_listing *l, const struct collection *c, struct bytes href, bool is_in_guest_home)
{
	struct dav_request *r = l->request;
	struct dav_subject s = { .request = r, .collection = c, .is_in_guest_home = is_in_guest_home };
	struct dav_stored_property *stored = NULL, *dead;
	size_t dead_count = 0;
	struct mail_error e;

	if (dav_may_read(c) && !collection_properties(r->task, c, &stored, &s.stored_count, &e))
		return dav_fail_with(r, &e);
	s.stored = stored;
	/* The stored form of a live property is only for its getter. */
	dead = arena_array(r->arena, s.stored_count, sizeof(*dead));
	for (size_t i = 0; i < s.stored_count; i++)
		if (!dav_is_live_property(stored[i].ns, stored[i].name))
			dead[dead_count++] = stored[i];
	if (l->collections == NULL)
		l->collections = dav_writer_new(&l->selection, dav_collection_tables, r->arena);
	dav_write_response(l->collections, r->out, href, BYTES_NONE, &s, dead, dead_count);
	return dav_listing_fits(l);
}

/* macOS shows only the first address book of a home. */
static void put_default_first(struct collection *all, size_t count, struct arena *a)
{
	for (size_t i = 1; i < count; i++) {
		if (bytes_equal_str(dav_segment_of(all[i].mailbox.name, a), DAV_DEFAULT)) {
			const struct collection first = all[0];

			all[0] = all[i];
			all[i] = first;
			return;
		}
	}
}

static bool list_colleague_book(struct dav_listing *l)
{
	struct dav_request *r = l->request;
	struct collection book;
	struct mail_error e;

	if (!colleague_book_find(r->task, r->call->root, &book, &e))
		return e.code == MAIL_NO_MAILBOX || dav_fail_with(r, &e);
	return list_collection(l, &book, dav_href_of(&r->task->user.names, book.mailbox.name, r->arena), false);
}

static bool list_home_members(struct dav_listing *l)
{
	struct dav_request *r = l->request;
	struct collection *all;
	struct mail_error e;
	size_t count;

	if (!collection_list(r->task, r->call->root, r->head.target.type, &all, &count, &e))
		return dav_fail_with(r, &e);
	put_default_first(all, count, r->arena);
	for (const struct collection *c = all; c < all + count; c++)
		if (dav_may_read(c) &&
		    !list_collection(l, c, dav_href_of(&r->task->user.names, c->mailbox.name, r->arena), false))
			return false;
	return r->head.target.type != MAILBOX_ADDRESSBOOK || list_colleague_book(l);
}

static bool list_resources(struct dav_listing *l, struct resource_list resources)
{
	struct dav_request *r = l->request;
	struct dav_subject s = { .request = r, .collection = &r->collection };

	for (size_t i = 0; i < resources.count; i++) {
		s.resource = &resources.at[i];
		dav_listing_add_resource(l, &s, r->head.target.href, s.resource->name);
		if (!dav_listing_fits(l))
			return false;
	}
	return true;
}

bool dav_listing_add_target(struct dav_listing *l, unsigned depth)
{
	struct dav_request *r = l->request;
	const struct dav_target *target = &r->head.target;
	struct resource_list resources = { 0 };

	if (target->level == DAV_RESOURCE) {
		resources = (struct resource_list){ dav_target_resource(r), 1 };
		return resources.at != NULL && list_resources(l, resources);
	}
	if (target->level == DAV_HOME && depth == DAV_INFINITY)
		return dav_fail(r, 403, "<D:propfind-finite-depth/>", "a home is listed with Depth 0 or 1");
	if (target->level == DAV_COLLECTION && !dav_require(r, &r->collection, ACL_READ, "D:read"))
		return false;
	if ((depth == 0 || !dav_prefers(r, "depth-noroot")) &&
	    !list_collection(l, &r->collection, target->href, target->is_in_guest_home))
		return false;
	if (depth == 0)
		return true;
	if (target->level == DAV_HOME)
		return list_home_members(l);
	return dav_find_members(r, NULL, &resources) && list_resources(l, resources);
}

bool dav_propfind(struct dav_request *r)
{
	unsigned depth = DAV_INFINITY;
	const struct xml_node *root;
	struct dav_listing l;

	if (!dav_read_depth(r, &depth) || !dav_read_xml(r, &root))
		return false;
	if (root != NULL && !xml_is(root, NS_DAV, "propfind"))
		return dav_fail(r, 400, NULL, "the body of PROPFIND must be a DAV:propfind element");
	return dav_listing_begin(&l, r, root) && dav_listing_add_target(&l, depth) && dav_listing_end(&l);
}
