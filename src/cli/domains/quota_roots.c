/* quota_roots.c - the masters propose names, and the directory decides where each mailbox is. A copy that a move or a
 * restore has left on another server is therefore never listed. */
#include "quota_roots.h"

#include <stdlib.h>

#include "arena_grow.h"
#include "location.h"
#include "map.h"
#include "master_call.h"
#include "order.h"
#include "user_usage_wire.h"

struct proposed_roots {
	const struct config *config;
	const struct cluster_page *page;
	struct map servers, seen;
	struct bytes *names;
	size_t count, capacity;
	bool has_failed;
};

static void propose_root(struct proposed_roots *r, struct bytes name)
{
	if (map_put(&r->seen, name, r) != NULL)
		return;
	r->names = arena_grow(r->page->arena, r->names, r->count, &r->capacity, sizeof(*r->names));
	r->names[r->count++] = arena_copy(r->page->arena, name);
}

static void propose_listed(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	propose_root(arg, name);
}

/* The list warns of users that it cannot ask about, even if they have no limits. */
static bool propose_misplaced(struct proposed_roots *r)
{
	struct cluster_page page = *r->page;
	struct fault why;

	page.choice = MAILBOXES_MISPLACED;
	page.limit += page.limit > 0;
	return cluster_list_page(r->config, &page, propose_listed, r, &why);
}

static void ask_for_roots(void *arg, struct bytes location, size_t users, size_t mailboxes)
{
	struct proposed_roots *r = arg;
	const struct cluster_page *p = r->page;
	const struct bytes server = location_of(location).server;
	struct master_call call;
	struct fault why;
	json_t *response;

	if (r->has_failed || map_put(&r->servers, server, r) != NULL)
		return;
	master_call_open_server(&call, r->config, arena_str(p->arena, server));
	call.patience_ms = 0;
	response = master_call_send(&call, QUOTA_ROOTS_CALL,
	                            json_pack("{s:s s:o* s:I}", "prefix", arena_str(p->arena, p->prefix), "from",
	                                      json_string(arena_str(p->arena, p->from)), "limit",
	                                      (json_int_t)(p->limit > 0 ? p->limit + 1 : 0)),
	                            BYTES_NONE, &why);
	r->has_failed = response == NULL;
	for (struct bytes rest = buffer_bytes(&call.reply); rest.n > 0;)
		propose_root(r, bytes_cut(&rest, '\n'));
	json_decref(response);
	master_call_close(&call);
}

bool quota_roots_list(const struct config *config, struct cluster_page *page, mupdate_record_fn *record, void *arg,
                      struct fault *why)
{
	struct proposed_roots r = { .config = config, .page = page };
	const bool are_known = cluster_count_locations(config, ask_for_roots, &r) && !r.has_failed &&
	                       propose_misplaced(&r);
	const size_t count = page->limit > 0 && page->limit < r.count ? page->limit : r.count;

	map_fini(&r.servers);
	map_fini(&r.seen);
	if (!are_known) {
		page->limit = 0;
		return cluster_list_page(config, page, record, arg, why);
	}
	if (r.count > 1)
		qsort(r.names, r.count, sizeof(*r.names), order_bytes);
	page->from = count < r.count ? r.names[count] : BYTES_NONE;
	return cluster_find_each(config, r.names, count, record, arg, why);
}
