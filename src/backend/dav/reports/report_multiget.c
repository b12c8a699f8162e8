/* report_multiget.c - calendar-multiget (RFC 4791 section 7.9) and addressbook-multiget (RFC 6352 section 8.7). */
#include "dav_report.h"

/* The name of the resource that HREF denotes. It is empty if that is not in the request's collection. */
static struct bytes multiget_name(struct dav_request *r, struct bytes href)
{
	const struct bytes base = r->head.target.href;
	struct arena scratch = { 0 };
	struct bytes name = bytes_starts(href, base) ? bytes_from(href, base.n) : href;
	struct dav_target target;
	struct fault why;
	size_t plain = 0;

	while (plain < name.n && (ascii_is_alnum(name.p[plain]) || name.p[plain] == '-' || name.p[plain] == '.'))
		plain++;
	if (plain == name.n)
		return name;
	if (bytes_find(href, '/') == href.n)
		href = bytes_of(arena_printf(&scratch, "%.*s%.*s", BYTES_FMT(base), BYTES_FMT(href)));
	name = BYTES_NONE;
	if (dav_path_parse(&r->task->user.names, href, &scratch, &target, &why) &&
	    bytes_equal(target.mailbox, r->head.target.mailbox))
		name = arena_copy(r->arena, target.resource);
	arena_fini(&scratch);
	return name;
}

/* The size of the response does not bound the work, because a client can ask for a small part of each resource. */
static bool check_multiget_size(struct dav_request *r, struct resource_list found)
{
	uint64_t size = 0;

	for (size_t i = 0; i < found.count; i++)
		size += found.at[i].size;
	return size <= r->collection.mailbox.bytes + DAV_MAX_RESPONSE_BYTES ||
	       dav_fail(r, 507, "<D:number-of-matches-within-limits/>", "the same resources are named too often");
}

bool report_multiget(struct dav_request *r, const struct xml_node *root)
{
	const struct xml_node *first = xml_child(root, NS_DAV, "href"), *n;
	struct report *p = report_begin(r, root);
	struct resource_list found;
	struct bytes *names;
	struct mail_error e;
	size_t count = 0, i;

	if (p == NULL)
		return false;
	for (n = first; n != NULL; n = xml_next_like(n))
		count++;
	names = arena_array(r->arena, count, sizeof(*names));
	for (n = first, i = 0; n != NULL; n = xml_next_like(n), i++)
		names[i] = multiget_name(r, xml_text(n));
	if (!collection_named_resources(r->task, &r->collection, names, count, &found, &e))
		return dav_fail_with(r, &e);
	if (!check_multiget_size(r, found))
		return false;
	for (n = first, i = 0; n != NULL; n = xml_next_like(n), i++) {
		const enum report_outcome outcome = found.at[i].name.n > 0 ? report_add(p, &found.at[i], xml_text(n))
		                                                           : REPORT_GONE;

		if (outcome == REPORT_FAILED)
			return false;
		/* What is elsewhere may well exist, so it must not look deleted. */
		if (outcome == REPORT_GONE)
			dav_add_status_response(r->out, xml_text(n), BYTES_NONE, names[i].n > 0 ? 404 : 403);
		if (!dav_listing_fits(&p->listing))
			return false;
	}
	return dav_listing_end(&p->listing);
}
