/* dav_report.c - REPORT: which reports there are, and where they apply. */
#include "dav_report.h"

#include "dav_handlers.h"

enum report_place {
	ON_HOME = 1 << 0,
	ON_CALENDAR = 1 << 1,
	ON_SCHEDULING_BOX = 1 << 2,
	ON_EVENT = 1 << 3,
	ON_ADDRESS_BOOK = 1 << 4,
	ON_CARD = 1 << 5,
};

static const struct report_kind {
	const char *ns, *name;
	dav_report_fn *run;
	unsigned places;
	bool needs_read; /* otherwise RUN checks the rights */
} report_kinds[] = {
	{ NS_DAV, "sync-collection", report_sync, ON_CALENDAR | ON_SCHEDULING_BOX | ON_ADDRESS_BOOK, true },
	{ NS_DAV, "expand-property", report_expand, ~0u, false },
	{ NS_CALDAV, "calendar-query", report_query, ON_CALENDAR | ON_SCHEDULING_BOX | ON_EVENT, true },
	{ NS_CALDAV, "calendar-multiget", report_multiget, ON_CALENDAR | ON_SCHEDULING_BOX | ON_EVENT, true },
	{ NS_CALDAV, "free-busy-query", report_free_busy, ON_CALENDAR, false },
	{ NS_CARDDAV, "addressbook-query", report_query, ON_ADDRESS_BOOK | ON_CARD, true },
	{ NS_CARDDAV, "addressbook-multiget", report_multiget, ON_ADDRESS_BOOK | ON_CARD, true },
	{ 0 },
};

static enum report_place report_place_of(const struct collection *c, bool is_resource)
{
	if (is_resource)
		return c->type == MAILBOX_CALENDAR ? ON_EVENT : ON_CARD;
	if (c->role != COLLECTION_PLAIN)
		return c->role == COLLECTION_HOME ? ON_HOME : ON_SCHEDULING_BOX;
	return c->type == MAILBOX_CALENDAR ? ON_CALENDAR : ON_ADDRESS_BOOK;
}

unsigned dav_get_supported_reports(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	const enum report_place place = report_place_of(s->collection, s->resource != NULL);
	const bool frontend_syncs = place == ON_HOME && dav_field(s->request, DAV_HOME_SYNC_FIELD).n > 0;

	for (const struct report_kind *k = report_kinds; k->name != NULL; k++) {
		if ((k->places & place) == 0 && !(frontend_syncs && k->run == report_sync))
			continue;
		buffer_add_str(to, "<D:supported-report><D:report>");
		dav_add_named(to, k->ns, k->name, BYTES_NONE);
		buffer_add_str(to, "</D:report></D:supported-report>");
	}
	return DAV_FOUND;
}

bool report_read_limit(struct dav_request *r, const struct xml_node *root, const char *ns, size_t *limit)
{
	const struct xml_node *element = xml_child(root, ns, "limit");
	uint64_t n;

	if (element == NULL)
		return true;
	if (!bytes_to_u64(xml_text(xml_child(element, ns, "nresults")), UINT64_MAX, &n) || n == 0)
		return dav_fail(r, 400, NULL, "the nresults of a limit must be a positive number");
	if (n < *limit)
		*limit = n;
	return true;
}

bool dav_report(struct dav_request *r)
{
	const enum report_place place = report_place_of(&r->collection, r->head.target.level == DAV_RESOURCE);
	const struct report_kind *k = report_kinds;
	const struct xml_node *root;

	if (!dav_read_xml(r, &root))
		return false;
	if (root == NULL)
		return dav_fail(r, 400, NULL, "REPORT needs a body");
	while (k->name != NULL && !xml_is(root, k->ns, k->name))
		k++;
	/* The right to ask for busy times does not reveal the collection in other ways. */
	if (place != ON_HOME && (r->collection.rights & (ACL_LOOKUP | ACL_READ)) == 0 && k->run != report_free_busy)
		return dav_fail(r, 404, NULL, "there is no such collection");
	if ((k->places & place) == 0)
		return dav_fail(r, 403, "<D:supported-report/>", "the report %s is not supported here", root->name);
	return (!k->needs_read || dav_require(r, &r->collection, ACL_READ, "D:read")) && k->run(r, root);
}
