/* origin_items.c - lists and fetches the events, tasks and cards of a collection, and converts them for Roost. */
#include <stdlib.h>
#include <string.h>

#include "dav_origin.h"

#include "arena_grow.h"
#include "dav_limits.h"
#include "dav_manage_wire.h"
#include "ical.h"
#include "mime_encode.h"
#include "vcard.h"

#define MAX_ITEM_TITLE 80 /* bytes in the report */

static int compare_origin_items(const void *a, const void *b)
{
	return strcmp(((const struct origin_item *)a)->key, ((const struct origin_item *)b)->key);
}

/* A member with an error status is listed too, so that it fails visibly instead of counting as removed. */
static bool add_origin_item(struct dav_origin *o, const char *collection, const struct xml_node *response,
                            struct origin_items *list, struct arena *a)
{
	const struct bytes status = xml_text(xml_child(response, NS_DAV, "status"));
	struct origin_item item = { .path = origin_resolve(o, collection, xml_text(xml_child(response, NS_DAV, "href")),
		                                           a) };

	if (item.path == NULL)
		return false;
	item.key = origin_key(item.path, a);
	if (strcmp(item.key, origin_key(collection, a)) == 0)
		return status.n == 0 || fault_set(&o->user->why, FAULT_CLIENT, "the source's list is incomplete: %.*s",
		                                  BYTES_FMT(status));
	if (xml_child(origin_property(response, NS_DAV, "resourcetype"), NS_DAV, "collection") != NULL)
		return true;
	if (list->count == DAV_MAX_IMPORT_ITEMS)
		return fault_set(&o->user->why, FAULT_LIMIT, "it has more than %d items", DAV_MAX_IMPORT_ITEMS);
	item.etag = arena_str(a, xml_text(origin_property(response, NS_DAV, "getetag")));
	list->at = arena_grow(a, list->at, list->count, &list->cap, sizeof(item));
	list->at[list->count++] = item;
	return true;
}

bool origin_list_items(struct dav_origin *o, const struct origin_collection *c, struct origin_items *list,
                       struct arena *a)
{
	struct arena xml = { 0 };
	const char *path = c->path;
	const struct xml_node *all = origin_propfind(o, &path, 1, "<D:resourcetype/><D:getetag/>", &xml);
	bool ok = all != NULL;

	*list = (struct origin_items){ .arena = a };
	for (const struct xml_node *r = xml_child(all, NS_DAV, "response"); ok && r != NULL; r = xml_next_like(r))
		ok = add_origin_item(o, path, r, list, a);
	arena_fini(&xml);
	if (list->count > 0)
		qsort(list->at, list->count, sizeof(*list->at), compare_origin_items);
	return ok;
}

struct origin_item *origin_find_item(const struct origin_items *list, const char *key)
{
	const struct origin_item wanted = { .key = key };

	if (list->count == 0)
		return NULL;
	return bsearch(&wanted, list->at, list->count, sizeof(*list->at), compare_origin_items);
}

void origin_fetch_items(struct dav_origin *o, const struct origin_collection *c, struct origin_item *const *items,
                        size_t count, struct arena *a)
{
	const char *report = c->is_calendar ? "C:calendar-multiget" : "A:addressbook-multiget", *path = c->path;
	struct buffer body = { 0 };
	struct map by_key = { 0 };
	const struct xml_node *all;

	buffer_addf(&body, "<?xml version=\"1.0\" encoding=\"utf-8\"?><%s" ORIGIN_NAMESPACES "><D:prop><%s/></D:prop>",
	            report, c->is_calendar ? "C:calendar-data" : "A:address-data");
	for (size_t i = 0; i < count; i++) {
		buffer_add_str(&body, "<D:href>");
		xml_add_text(&body, bytes_of(items[i]->path));
		buffer_add_str(&body, "</D:href>");
		(void)map_put(&by_key, bytes_of(items[i]->key), items[i]);
	}
	buffer_addf(&body, "</%s>", report);
	all = origin_query(o, "REPORT", &path, 1, arena_adopt(a, &body), a);
	for (const struct xml_node *r = xml_child(all, NS_DAV, "response"); r != NULL; r = xml_next_like(r)) {
		const char *href = origin_resolve(o, path, xml_text(xml_child(r, NS_DAV, "href")), a);
		struct origin_item *item = href != NULL ? map_get(&by_key, bytes_of(origin_key(href, a))) : NULL;
		const struct bytes data = xml_text(c->is_calendar ? origin_property(r, NS_CALDAV, "calendar-data")
		                                                  : origin_property(r, NS_CARDDAV, "address-data"));

		if (item != NULL && data.n > 0)
			item->data = data;
	}
	map_fini(&by_key);
}

/* ---- conversion ---- */

static bool examine_origin_text(bool is_calendar, struct origin_resource *r, struct arena *a, struct fault *why)
{
	const struct vcomponent *root = vobject_parse(r->text, a, why), *part = root;
	struct resource_facts facts;
	struct dav_refusal refusal;
	struct bytes title;
	bool ok;

	if (root == NULL)
		return false;
	ok = is_calendar ? ical_examine(ical_context_new(BYTES_NONE, a), root, false, &facts, &refusal)
	                 : vcard_examine(root, &facts, &refusal);
	for (part = is_calendar ? root->children : root; vcomponent_is(part, "VTIMEZONE");)
		part = part->next;
	title = vobject_unescape(vobject_value(part, is_calendar ? "SUMMARY" : "FN"), a);
	r->uid = facts.uid;
	if (r->uid.n > 0 && vobject_is_text(title) && vobject_is_text(r->uid))
		r->label = arena_printf(a, "\"%.*s\" (UID %.*s)",
		                        BYTES_FMT(title.n > 0 ? mime_cut(title, MAX_ITEM_TITLE) : BYTES_LIT("")),
		                        BYTES_FMT(r->uid));
	if (!ok)
		*why = refusal.why;
	return ok && (r->uid.n > 0 || fault_set(why, FAULT_CLIENT, "it has no UID"));
}

struct repaired_item {
	struct arena *arena;
	struct bytes text;
	size_t count;
};

static bool take_repaired_item(void *arg, const struct vfile_item *item, struct bytes resource)
{
	struct repaired_item *r = arg;

	if (r->count++ == 0 && item->problem == NULL)
		r->text = arena_copy(r->arena, resource);
	return true;
}

/* Line ends and folds depend on whether the item came in XML, so they are normalized. An item that Roost would refuse
 * gets the repairs of `roost calendar import`. */
bool origin_read_resource(const struct origin_collection *c, const struct origin_item *item, struct origin_resource *r,
                          struct arena *a, struct fault *why)
{
	struct repaired_item repaired = { .arena = a };
	struct buffer lines = { 0 }, text = { 0 };
	struct fault ignored;

	vobject_add_lines(&lines, bytes_trim(item->data), "\r\n");
	vobject_repair_folds(&text, buffer_bytes(&lines));
	buffer_fini(&lines);
	*r = (struct origin_resource){ .text = arena_adopt(a, &text), .label = item->path };
	if (r->text.n > DAV_MAX_RESOURCE_BYTES)
		return fault_set(why, FAULT_LIMIT, "it is larger than %u MiB", DAV_MAX_RESOURCE_BYTES >> 20);
	if (examine_origin_text(c->is_calendar, r, a, why))
		return true;
	if (!(c->is_calendar ? ical_split : vcard_split)(r->text, take_repaired_item, &repaired, &ignored) ||
	    repaired.count != 1 || repaired.text.n == 0)
		return false;
	r->text = repaired.text;
	return examine_origin_text(c->is_calendar, r, a, why);
}
