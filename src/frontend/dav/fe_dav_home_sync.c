/* fe_dav_home_sync.c - sync-collection (RFC 6578) on the user's own home.
 *
 * The members of a home are on several servers, so none of them has its history. Instead the token carries the *state*
 * that the client knows: the name of each member, and a hash of its D:response. The report runs as a PROPFIND that also
 * asks for ctags and privileges, and the listing is then reduced to the differences from that state. Nothing is stored,
 * so every frontend accepts the token. A state that is too large is replaced by its hash, and such a token is refused
 * after any change, which makes the client start again. */
#include <inttypes.h>
#include <xxhash.h>

#include "base64.h"
#include "cursor.h"
#include "fe_dav_nodes.h"
#include "map.h"

#define MAX_HOME_STATE_BYTES (32u << 10)

struct fe_dav_home_sync {
	struct bytes token, propfind;
	uint64_t limit;
	bool is_infinite;
};

struct home_comparison {
	struct fe_dav_request *request;
	struct map known; /* the hashes of the client's members that the listing has not had yet, by name */
	struct buffer state, changes;
	uint64_t change_count;
};

/* ---- the request ---- */

static struct bytes propfind_for_home_sync(const struct xml_node *named, struct arena *a)
{
	struct buffer body = { 0 };

	dav_begin_document(&body, "D:propfind");
	buffer_add_str(&body, "<D:prop>");
	for (const struct xml_node *n = named != NULL ? named->first : NULL; n != NULL; n = n->next)
		dav_add_named(&body, n->ns, n->name, BYTES_NONE);
	buffer_add_str(&body, "<CS:getctag/><D:current-user-privilege-set/></D:prop></D:propfind>");
	return arena_adopt(a, &body);
}

static void read_home_report(struct fe_dav_request *r)
{
	struct fault why;
	const struct xml_node *root = xml_parse(r->body, &r->arena, &why), *limit = xml_child(root, NS_DAV, "limit");
	const struct bytes level = xml_text(xml_child(root, NS_DAV, "sync-level"));
	const struct dav_selection *selection;
	struct fe_dav_home_sync *s;

	if (!xml_is(root, NS_DAV, "sync-collection") || (selection = fe_dav_read_selection(r, root)) == NULL)
		return;
	s = r->home_sync = arena_alloc(&r->arena, sizeof(*s));
	*s = (struct fe_dav_home_sync){ .token = xml_text(xml_child(root, NS_DAV, "sync-token")),
		                        .propfind = propfind_for_home_sync(selection->named, &r->arena),
		                        .limit = UINT64_MAX,
		                        .is_infinite = bytes_equal_str(level, "infinite") };
	if (level.n > 0 && !s->is_infinite && !bytes_equal_str(level, "1"))
		(void)fe_dav_fail(r, 400, NULL, "The sync-level must be 1 or infinite.");
	if (limit != NULL &&
	    (!bytes_to_u64(xml_text(xml_child(limit, NS_DAV, "nresults")), UINT64_MAX, &s->limit) || s->limit == 0))
		(void)fe_dav_fail(r, 400, NULL, "The nresults of a limit must be a positive number.");
}

static void start_home_report(struct fe_dav_request *r)
{
	if (r->status != 0) {
		fe_dav_finish(r);
	} else if (r->home_sync == NULL) {
		fe_dav_forward(r);
	} else {
		r->head.method = "PROPFIND";
		r->body = r->home_sync->propfind;
		(void)json_object_set_new(r->head.fields, "depth", json_string("1"));
		fe_dav_list_home(r);
	}
}

void fe_dav_report_on_home(struct fe_dav_request *r)
{
	fe_dav_compute(r, read_home_report, start_home_report);
}

/* ---- tokens ---- */

/* The hash also covers the home's path, so it detects a token that is damaged or belongs to another home. */
static struct bytes home_token_of(struct fe_dav_request *r, struct bytes state)
{
	const struct bytes home = r->head.target.href;
	struct buffer token = { 0 };

	buffer_addf(&token, "data:,home-%016" PRIx64 ".",
	            XXH3_64bits_withSeed(state.p, state.n, XXH3_64bits(home.p, home.n)));
	if (state.n <= MAX_HOME_STATE_BYTES)
		base64url_encode(&token, state);
	return arena_adopt(&r->arena, &token);
}

static bool read_home_token(struct home_comparison *h, struct bytes token)
{
	struct arena *a = &h->request->arena;
	struct buffer decoded = { 0 };
	struct bytes state, name, hash;
	struct cursor c;

	(void)base64url_decode(&decoded, bytes_from(token, bytes_find(token, '.') + 1));
	state = arena_adopt(a, &decoded);
	if (!bytes_equal(token, home_token_of(h->request, state)))
		return false;
	for (c = cursor_of(state); cursor_bytes32(&c, MAX_HOME_STATE_BYTES, &name) && cursor_bytes(&c, 8, &hash);)
		(void)map_put(&h->known, name, arena_str(a, hash));
	return true;
}

/* ---- the response ---- */

static void add_home_state(struct home_comparison *h, struct bytes name, const void *hash)
{
	buffer_add_bytes32(&h->state, name);
	buffer_add(&h->state, bytes_make(hash, 8));
}

/* Each collection has its own tokens, so a client that asks for all levels is referred to it (RFC 6578 section 3.3). */
static void add_untraversed_member(struct buffer *to, struct bytes href)
{
	buffer_add_str(to, "<D:response>");
	dav_add_href(to, href, BYTES_NONE);
	dav_add_status(to, 403);
	buffer_add_str(to, "<D:error><D:sync-traversal-supported/></D:error></D:response>");
}

/* A change beyond the limit leaves the member's state as it was, so that the next report has it. */
static void compare_home_member(struct home_comparison *h, struct bytes response)
{
	const struct fe_dav_home_sync *s = h->request->home_sync;
	struct bytes rest = bytes_from(response, sizeof("<D:response><D:href>") - 1);
	const struct bytes home = h->request->head.target.href, href = bytes_cut(&rest, '<');
	const struct bytes name = bytes_starts(href, home) ? bytes_from(href, home.n) : href;
	const void *known = map_take(&h->known, name);
	uint8_t hash[8];

	if (name.n == 0)
		return;
	(void)bytes_write_be(hash, s->is_infinite ? 0 : XXH3_64bits(response.p, response.n), sizeof(hash));
	if ((known == NULL || !bytes_equal(bytes_make(known, 8), bytes_make(hash, 8))) &&
	    ++h->change_count <= s->limit) {
		known = hash;
		if (s->is_infinite)
			add_untraversed_member(&h->changes, href);
		else
			buffer_add(&h->changes, response);
	}
	if (known != NULL)
		add_home_state(h, name, known);
}

/* Users' properties are written without the prefix D, so they cannot contain the end tag. */
static void compare_home_listing(struct home_comparison *h, struct bytes listing)
{
	const struct bytes end = BYTES_LIT("</D:response>");
	struct fe_dav_request *r = h->request;

	for (size_t at; (at = bytes_search(listing, end)) < listing.n; listing = bytes_from(listing, at + end.n))
		compare_home_member(h, bytes_sub(listing, 0, at + end.n));
	MAP_EACH (e, &h->known) {
		const struct bytes base = bytes_starts(e.key, BYTES_LIT("/")) ? BYTES_LIT("") : r->head.target.href;
		const char *href = arena_printf(&r->arena, "%.*s%.*s", BYTES_FMT(base), BYTES_FMT(e.key));

		if (++h->change_count <= r->home_sync->limit)
			dav_add_status_response(&h->changes, bytes_of(href), BYTES_NONE, 404);
		else
			add_home_state(h, e.key, e.value);
	}
}

static void write_home_changes(struct fe_dav_request *r, struct bytes changes, struct bytes token)
{
	buffer_clear(&r->out);
	dav_begin_document(&r->out, "D:multistatus");
	buffer_add(&r->out, changes);
	dav_add_element(&r->out, "D:sync-token", token);
	dav_end_tag(&r->out, "D:multistatus");
}

void fe_dav_reduce_to_changes(struct fe_dav_request *r)
{
	const struct fe_dav_home_sync *s = r->home_sync;
	struct home_comparison h = { .request = r };
	const bool has_state = s->token.n == 0 || read_home_token(&h, s->token);
	struct bytes token;

	compare_home_listing(&h, dav_document_content(buffer_bytes(&r->out)));
	token = home_token_of(r, buffer_bytes(&h.state));
	if (h.change_count > s->limit)
		dav_add_truncation(&h.changes, r->head.target.href);
	if (bytes_equal(token, s->token))
		write_home_changes(r, BYTES_NONE, token);
	else if (!has_state)
		(void)fe_dav_fail(r, 403, "<D:valid-sync-token/>", "The sync token is not valid for this home.");
	else if (h.change_count > s->limit && h.state.n > MAX_HOME_STATE_BYTES)
		(void)fe_dav_fail(r, 507, "<D:number-of-matches-within-limits/>",
		                  "This home is too large for a report with a limit.");
	else
		write_home_changes(r, buffer_bytes(&h.changes), token);
	map_fini(&h.known);
	buffer_fini(&h.state);
	buffer_fini(&h.changes);
}
