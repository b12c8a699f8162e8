/* view_summaries.c - the hashes, structures and sort keys of a view's messages. */
#include "index_probe.h"
#include "store_view_private.h"
#include "view_bodies.h"

/* V is the view of M's partition, and M has no tags. */
static const struct summary *stored_summary(struct store_view *v, const struct message *m)
{
	if (v->summary.body != m->body &&
	    lookup_stored_summary(&v->lookup, m->mailbox, m, true, &v->summary) != PACK_OK)
		v->summary.body = 0;
	return v->summary.body != 0 ? &v->summary : NULL;
}

static struct store_view *part_of_message(struct store_view *v, const struct message *m, struct message *untagged_r)
{
	*untagged_r = *m;
	untagged_r->mailbox = untagged(m->mailbox);
	return view_part(v, &untagged_r->body);
}

enum store_result store_view_summary(struct store_view *v, const struct message *m, struct bytes *structure_r,
                                     struct fault *why)
{
	enum store_result result = STORE_OK;
	struct message own;

	v = part_of_message(v, m, &own);
	if (stored_summary(v, &own) == NULL &&
	    (result = lookup_summary(&v->lookup, own.mailbox, own.body, &v->summary, why)) != STORE_OK)
		v->summary = (struct summary){ 0 };
	*structure_r = v->summary.structure;
	return result;
}

enum store_result store_view_structure(struct store_view *v, lsn_t body, struct bytes *structure_r, struct fault *why)
{
	return store_view_summary(v, &(struct message){ .body = body }, structure_r, why);
}

enum store_result store_view_scan_structure(struct store_view *v, lsn_t body, struct bytes *structure_r,
                                            struct fault *why)
{
	enum store_result result;

	v = view_part(v, &body);
	v->lookup.messages.is_scan = true;
	result = store_view_structure(v, body, structure_r, why);
	v->lookup.messages.is_scan = false;
	return result;
}

bool store_view_sort_keys(struct store_view *v, const struct message *m, struct bytes *keys_r)
{
	struct message own;

	v = part_of_message(v, m, &own);
	return lookup_sort_keys(&v->lookup, own.mailbox, &own, true, keys_r) == PACK_OK;
}

enum store_result view_body(struct store_view *v, const struct message *m, struct view_body *b_r, struct fault *why)
{
	const struct summary *summary;
	struct index_body b;
	struct message own;
	enum kv_result r;

	v = part_of_message(v, m, &own);
	if (own.mailbox != 0 && (summary = stored_summary(v, &own)) != NULL) {
		*b_r = (struct view_body){ v->store, m->size, summary->hash, summary->home };
		return STORE_OK;
	}
	r = index_find_body(v->txn, &v->lookup.bodies, own.body, &b);
	if (r == KV_OK)
		*b_r = (struct view_body){ v->store, b.size, b.hash, own.mailbox };
	return view_result(v, r, why);
}

bool store_view_has_summary(struct store_view *v, const struct message *m, struct kv_misses *misses)
{
	struct message own;
	enum pack_result stored;

	v = part_of_message(v, m, &own);
	v->summary.body = 0;
	stored = lookup_stored_summary(&v->lookup, own.mailbox, &own, false, &(struct summary){ 0 });
	return stored == PACK_OK ||
	       (stored == PACK_ABSENT && index_probe_body(&(struct index_probe){ v->txn, misses }, own.body) &&
	        lookup_is_in_memory(&v->lookup, own.mailbox, own.body));
}
