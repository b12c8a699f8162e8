/* report_sync.c - sync-collection (RFC 6578). */
#include "dav_report.h"

#define SYNC_MAX_CHANGES 200000

/* Append CHANGES. If they do not all fit, lower *LIMIT to a number that is worth trying. */
static bool list_sync_changes(struct report *p, const struct collection_changes *changes, size_t *limit)
{
	struct dav_request *r = p->listing.request;
	const size_t count = changes->changed.count + changes->removed_count;

	for (size_t i = 0; i < count; i++) {
		const bool is_removal = i >= changes->changed.count;

		/* If a changed resource is gone by now, the next report has its removal. */
		if (is_removal)
			dav_add_status_response(r->out, r->head.target.href,
			                        changes->removed[i - changes->changed.count], 404);
		else if (report_add(p, &changes->changed.at[i], BYTES_NONE) == REPORT_FAILED)
			return false;
		if (!dav_has_room(r)) {
			*limit = !is_removal ? i : (i < *limit ? i : *limit) / 2;
			return *limit > 0 || dav_fail_for_room(r, r->out->n);
		}
	}
	return true;
}

/* Collections do not nest, so both levels mean the same. The Depth field is ignored, because clients disagree on it. */
bool report_sync(struct dav_request *r, const struct xml_node *root)
{
	const struct bytes token = xml_text(xml_child(root, NS_DAV, "sync-token"));
	const struct bytes level = xml_text(xml_child(root, NS_DAV, "sync-level"));
	struct report *p = report_begin(r, root);
	const size_t start = r->out->n;
	size_t limit = SYNC_MAX_CHANGES, tried;
	struct collection_changes changes;
	struct mail_error e;

	if (p == NULL || !report_read_limit(r, root, NS_DAV, &limit))
		return false;
	if (level.n > 0 && !bytes_equal_str(level, "1") && !bytes_equal_str(level, "infinite"))
		return dav_fail(r, 400, NULL, "the sync-level must be 1 or infinite");
	while (token.n == 0 && limit > 1 && !dav_reserve(r, dav_list_bytes(&r->collection, limit)))
		limit /= 2;
	/* A token stands for a complete list of changes. If that is too large, ask again for as many as have fitted. */
	do {
		tried = limit;
		r->out->n = start;
		if (!collection_changes(r->task, &r->collection, token, limit, &changes, &e))
			return e.code == MAIL_CANNOT ? dav_fail(r, 403, "<D:valid-sync-token/>", "%s", e.why.what)
			                             : dav_fail_with(r, &e);
		if (!list_sync_changes(p, &changes, &limit))
			return false;
	} while (limit < tried);
	if (changes.has_more)
		dav_add_truncation(r->out, r->head.target.href);
	dav_add_element(r->out, "D:sync-token", changes.token);
	return dav_listing_end(&p->listing);
}
