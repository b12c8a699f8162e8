/* report_query.c - calendar-query (RFC 4791 section 7.8) and addressbook-query (RFC 6352 section 8.6). */
#include "dav_report.h"

/* Some clients send no filter for an address book, and mean all cards. */
static bool read_query_filter(struct report *p, const struct xml_node *root)
{
	struct dav_request *r = p->listing.request;
	const struct xml_node *filter = xml_child(root, root->ns, "filter");
	struct dav_refusal refusal;

	if (r->collection.type == MAILBOX_ADDRESSBOOK) {
		if (filter == NULL)
			return true;
		p->card_filter = vcard_filter_read(filter, r->arena, &refusal);
		return p->card_filter != NULL || dav_refuse(r, &refusal);
	}
	if (filter == NULL)
		return dav_fail(r, 403, "<C:valid-filter/>", "the query has no filter");
	p->event_filter = ical_filter_read(filter, r->arena, &refusal);
	return p->event_filter != NULL || dav_refuse(r, &refusal);
}

/* A query without a Depth field is meant for the members, although the default is 0. */
static bool find_query_candidates(struct report *p, struct resource_list *list_r)
{
	struct dav_request *r = p->listing.request;
	struct ical_range range = { INT64_MIN, INT64_MAX };
	unsigned depth = 1;

	*list_r = (struct resource_list){ 0 };
	if (r->head.target.level == DAV_RESOURCE) {
		*list_r = (struct resource_list){ dav_target_resource(r), 1 };
		return list_r->at != NULL;
	}
	if (!dav_read_depth(r, &depth))
		return false;
	if (p->event_filter != NULL)
		range = ical_filter_range(p->event_filter);
	return depth == 0 ||
	       dav_find_members(r, range.start > INT64_MIN || range.end < INT64_MAX ? &range : NULL, list_r);
}

bool report_query(struct dav_request *r, const struct xml_node *root)
{
	const bool may_truncate = r->collection.type == MAILBOX_ADDRESSBOOK;
	struct report *p = report_begin(r, root);
	size_t limit = SIZE_MAX, matches = 0;
	struct resource_list candidates;

	if (p == NULL || !read_query_filter(p, root) ||
	    (may_truncate && !report_read_limit(r, root, NS_CARDDAV, &limit)) || !find_query_candidates(p, &candidates))
		return false;
	for (size_t i = 0; i < candidates.count; i++) {
		const size_t start = r->out->n;
		const enum report_outcome outcome = report_add(p, &candidates.at[i], BYTES_NONE);

		if (outcome == REPORT_FAILED)
			return false;
		matches += outcome == REPORT_ADDED;
		/* A client may take the missing cards for deleted, so a passing shortage truncates nothing. */
		if (may_truncate && (matches > limit || (!dav_may_fit_later(r, r->out->n) && !dav_has_room(r)))) {
			r->out->n = start;
			dav_add_truncation(r->out, r->head.target.href);
			break;
		}
		if (!dav_listing_fits(&p->listing))
			return false;
	}
	return dav_listing_end(&p->listing);
}
