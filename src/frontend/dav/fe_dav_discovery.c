/* fe_dav_discovery.c - the methods of principals and directories (RFC 3744, RFC 5397). */
#include <string.h>

#include "arena_grow.h"
#include "fe_dav_nodes.h"

static void find_node_properties(struct dav_node *node, const struct xml_node *root)
{
	struct fe_dav_request *r = node->request;
	const struct bytes depth = fe_dav_field(r, "depth");
	struct dav_listing l;

	if (root != NULL && !xml_is(root, NS_DAV, "propfind")) {
		(void)fe_dav_fail(r, 400, NULL, "The body of PROPFIND must be DAV:propfind.");
	} else if (bytes_equal_nocase_str(depth, "infinity")) {
		(void)fe_dav_fail(r, 403, "<D:propfind-finite-depth/>", "The Depth must be 0 or 1.");
	} else if (depth.n > 0 && !bytes_has_word(BYTES_LIT("0 1"), depth)) {
		(void)fe_dav_fail(r, 400, NULL, "The Depth must be 0 or 1.");
	} else if (fe_dav_begin_listing(r, root, &l)) {
		fe_dav_list_node(&l, node);
		if (!bytes_equal_str(depth, "0"))
			fe_dav_list_members(&l, node);
		fe_dav_end_listing(&l, node->href);
	}
}

/* ---- principal-match (RFC 3744 section 9.3) ---- */

struct match_listing {
	struct dav_listing listing;
	struct bytes below;
};

static void list_principal_below(void *arg, const struct principal *p)
{
	struct match_listing *m = arg;

	if (bytes_starts(dav_principal_href(p->identifier, &m->listing.request->arena), m->below))
		fe_dav_list_principal(&m->listing, p);
}

static void match_own_principals(const struct dav_node *node, const struct xml_node *root)
{
	struct fe_dav_request *r = node->request;
	const struct xml_node *property = xml_child(root, NS_DAV, "principal-property");
	struct match_listing m = { .below = node->href };
	struct principal self;

	if (property == NULL && xml_child(root, NS_DAV, "self") == NULL) {
		(void)fe_dav_fail(r, 400, NULL, "The report needs DAV:self or DAV:principal-property.");
		return;
	}
	if (!fe_dav_begin_listing(r, root, &m.listing))
		return;
	if ((property == NULL || xml_child(property, NS_DAV, "principal-URL") != NULL) &&
	    fe_dav_principal_named(r, r->names.user, &self)) {
		list_principal_below(&m, &self);
		fe_dav_each_own_group(r, list_principal_below, &m);
	}
	fe_dav_end_listing(&m.listing, node->href);
}

/* ---- expand-property (RFC 3253 section 3.8) ---- */

#define MAX_EXPANDED_VALUES 5000

struct expansion {
	struct fe_dav_request *request;
	size_t values, bytes;
	bool has_bad_name;
};

static bool may_expand_further(const struct expansion *e)
{
	return e->values <= MAX_EXPANDED_VALUES && e->bytes <= FE_DAV_MAX_OWN_RESPONSE && !e->has_bad_name;
}

static void add_expanded_response(struct expansion *e, struct buffer *to, struct bytes href, struct dav_node *node,
                                  const struct xml_node *parent);

/* Append VALUE, with a response in the place of each D:href that is a path. */
static void expand_hrefs(struct expansion *e, struct buffer *to, struct bytes value, const struct xml_node *parent)
{
	const struct bytes opening = BYTES_LIT("<D:href>"), closing = BYTES_LIT("</D:href>");
	size_t start;

	while ((start = bytes_search(value, BYTES_LIT("<D:href>/"))) < value.n && may_expand_further(e)) {
		const struct bytes rest = bytes_from(value, start + opening.n);
		const struct bytes href = bytes_sub(rest, 0, bytes_search(rest, closing));
		struct dav_node node;

		buffer_add(to, bytes_sub(value, 0, start));
		add_expanded_response(e, to, href, fe_dav_find_node(e->request, href, &node) ? &node : NULL, parent);
		value = bytes_from(rest, href.n + closing.n);
	}
	buffer_add(to, value);
}

/* Set the content of P, which has its name. False: NODE has no such property. */
static bool expand_node_property(struct expansion *e, struct dav_node *node, const struct xml_node *asked,
                                 struct dav_stored_property *p)
{
	const struct dav_property *row = fe_dav_node_properties;
	struct buffer value = { 0 }, expanded = { 0 };
	bool is_found;

	while (row->name != NULL && (strcmp(row->name, p->name) != 0 || strcmp(row->ns, p->ns) != 0))
		row++;
	is_found = row->name != NULL && row->get(node, NULL, &value) == DAV_FOUND;
	if (is_found && xml_child(asked, NS_DAV, "property") != NULL)
		expand_hrefs(e, &expanded, buffer_bytes(&value), asked);
	else if (is_found)
		buffer_add(&expanded, buffer_bytes(&value));
	e->bytes += expanded.n;
	p->content = arena_adopt(&e->request->arena, &expanded);
	buffer_fini(&value);
	return is_found;
}

/* NODE is NULL for a resource at another server, of which no property is known here. */
static void add_expanded_response(struct expansion *e, struct buffer *to, struct bytes href, struct dav_node *node,
                                  const struct xml_node *parent)
{
	static const struct dav_property *const no_tables[] = { NULL };
	struct arena *a = &e->request->arena;
	struct xml_node names = { .ns = NS_DAV, .name = "prop" }, **end = &names.first;
	struct dav_stored_property *found = NULL;
	size_t count = 0, cap = 0;

	for (const struct xml_node *asked = xml_child(parent, NS_DAV, "property"); asked != NULL;
	     asked = xml_next_like(asked)) {
		const char *ns = xml_attribute(asked, "namespace");
		struct dav_stored_property p = { .ns = ns != NULL ? ns : NS_DAV, .name = xml_attribute(asked, "name") };

		e->values++;
		e->has_bad_name = e->has_bad_name || !dav_is_property_name(p.ns, p.name);
		if (!may_expand_further(e))
			return;
		*end = arena_alloc(a, sizeof(**end));
		**end = (struct xml_node){ .ns = p.ns, .name = p.name, .parent = &names };
		end = &(*end)->next;
		if (node != NULL && expand_node_property(e, node, asked, &p)) {
			found = arena_grow(a, found, count, &cap, sizeof(*found));
			found[count++] = p;
		}
	}
	dav_write_response(dav_writer_new(&(struct dav_selection){ .mode = DAV_SELECT_NAMED, .named = &names },
	                                  no_tables, a),
	                   to, href, BYTES_NONE, node, found, count);
}

static void expand_node_properties(const struct dav_node *node, const struct xml_node *root)
{
	struct expansion e = { .request = node->request };
	struct dav_node subject = *node;
	struct dav_listing l;

	if (!fe_dav_begin_listing(e.request, NULL, &l))
		return;
	add_expanded_response(&e, &e.request->out, node->href, &subject, root);
	if (e.has_bad_name)
		(void)fe_dav_fail(e.request, 400, NULL, "Each DAV:property needs a valid name.");
	else if (!may_expand_further(&e))
		(void)fe_dav_fail(e.request, 507, "<D:number-of-matches-within-limits/>",
		                  "The report would have too many properties.");
	else
		fe_dav_end_listing(&l, node->href);
}

/* ---- methods ---- */

static void run_node_report(const struct dav_node *node, const struct xml_node *root)
{
	static const struct {
		const char *ns, *name;
		void (*run)(const struct dav_node *node, const struct xml_node *root);
	} reports[] = {
		{ NS_DAV, "expand-property", expand_node_properties },
		{ NS_DAV, "principal-match", match_own_principals },
		{ NS_DAV, "principal-property-search", fe_dav_search_by_properties },
		{ NS_DAV, "principal-search-property-set", fe_dav_list_searchable },
		{ NS_SERVER, "calendarserver-principal-search", fe_dav_search_by_tokens },
	};

	for (size_t i = 0; i < sizeof(reports) / sizeof(reports[0]); i++) {
		if (xml_is(root, reports[i].ns, reports[i].name)) {
			reports[i].run(node, root);
			return;
		}
	}
	if (root == NULL)
		(void)fe_dav_fail(node->request, 400, NULL, "A REPORT needs a body.");
	else
		(void)fe_dav_fail(node->request, 403, "<D:supported-report/>", "This resource has no such report.");
}

static void run_node_method(struct fe_dav_request *r)
{
	const struct bytes method = bytes_of(r->head.method);
	const struct xml_node *root = NULL;
	struct dav_node node;
	struct fault why;

	if (!fe_dav_find_node(r, r->path, &node)) {
		(void)fe_dav_fail(r, 404, NULL, "There is nothing at this path.");
	} else if (bytes_has_word(BYTES_LIT("GET HEAD"), method)) {
		buffer_add_str(&r->out,
		               "This address is for CalDAV and CardDAV. Enter it in your calendar or contacts app.\n");
		r->status = 200;
		r->type = "text/plain; charset=utf-8";
	} else if (bytes_equal_str(method, "PROPPATCH")) {
		(void)fe_dav_fail(
			r, 403, "<D:cannot-modify-protected-property/>",
			"Administrators manage users and groups. Share a calendar instead of adding a delegate.");
	} else if (bytes_trim(r->body).n > 0 && (root = xml_parse(r->body, &r->arena, &why)) == NULL) {
		(void)fe_dav_fail(r, 400, NULL, "%s", why.what);
	} else if (bytes_equal_str(method, "REPORT")) {
		run_node_report(&node, root);
	} else {
		find_node_properties(&node, root);
	}
}

void fe_dav_discover(struct fe_dav_request *r)
{
	fe_dav_compute(r, run_node_method, fe_dav_finish_own);
}
