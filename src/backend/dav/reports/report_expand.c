/* report_expand.c - expand-property (RFC 3253 section 3.8). It expands the principals that properties refer to, as far
 * as a backend knows them. */
#include <string.h>

#include "dav_report.h"

/* Turn the D:property elements of PARENT into a D:prop in A. Each property keeps the children of its element. */
static bool read_expansion(const struct xml_node *parent, struct arena *a, struct dav_selection *s_r, struct fault *why)
{
	struct xml_node *list = arena_zalloc(a, sizeof(*list)), **tail = &list->first;
	const struct xml_node request = { .ns = NS_DAV, .name = "propfind", .first = list };

	list->ns = NS_DAV;
	list->name = "prop";
	for (const struct xml_node *n = xml_child(parent, NS_DAV, "property"); n != NULL; n = xml_next_like(n)) {
		const char *ns = xml_attribute(n, "namespace"), *name = xml_attribute(n, "name");

		if (ns == NULL)
			ns = NS_DAV;
		if (!dav_is_property_name(ns, name))
			return fault_set(why, FAULT_CLIENT, "a DAV:property element has no valid name");
		*tail = arena_alloc(a, sizeof(**tail));
		**tail = (struct xml_node){ .ns = ns, .name = name, .parent = list, .first = n->first };
		tail = &(*tail)->next;
	}
	return dav_selection_read(&request, s_r, why);
}

struct expanded_principal {
	struct bytes user, href;
};

static unsigned get_expanded_type(void *subject, const struct xml_node *asked, struct buffer *to)
{
	buffer_add_str(to, "<D:principal/>");
	return DAV_FOUND;
}

static unsigned get_expanded_name(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct expanded_principal *p = subject;

	xml_add_text(to, p->user);
	return DAV_FOUND;
}

static unsigned get_expanded_url(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct expanded_principal *p = subject;

	dav_add_href(to, p->href, BYTES_NONE);
	return DAV_FOUND;
}

unsigned dav_add_principal(struct buffer *to, struct bytes user, const struct xml_node *asked)
{
	static const struct dav_property table[] = {
		{ NS_DAV, "resourcetype", get_expanded_type, 0 },
		{ NS_DAV, "displayname", get_expanded_name, 0 },
		{ NS_DAV, "principal-URL", get_expanded_url, 0 },
		{ 0 },
	};
	static const struct dav_property *const tables[] = { table, NULL };
	struct arena a = { 0 };
	struct expanded_principal principal = { user, dav_principal_href(user, &a) };
	struct dav_selection selection = { 0 };
	unsigned status = DAV_FOUND;
	struct fault why;

	if (xml_child(asked, NS_DAV, "property") == NULL)
		dav_add_href(to, principal.href, BYTES_NONE);
	else if (read_expansion(asked, &a, &selection, &why))
		dav_write_response(dav_writer_new(&selection, tables, &a), to, principal.href, BYTES_NONE, &principal,
		                   NULL, 0);
	else
		status = 400;
	arena_fini(&a);
	return status;
}

bool report_expand(struct dav_request *r, const struct xml_node *root)
{
	struct dav_selection selection = { 0 };
	struct dav_listing l;
	unsigned depth = 0;
	struct fault why;

	if (!dav_read_depth(r, &depth))
		return false;
	if (!read_expansion(root, r->arena, &selection, &why))
		return dav_fail(r, 400, NULL, "%s", why.what);
	dav_listing_begin_with(&l, r, selection);
	return dav_listing_add_target(&l, depth) && dav_listing_end(&l);
}
