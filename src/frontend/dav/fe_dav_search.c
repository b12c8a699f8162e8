/* fe_dav_search.c - searching for principals (RFC 3744 sections 9.4 and 9.5, and Apple's search by tokens).
 *
 * Unless principals are listed, a search finds only the user, the rooms of their domain, and whoever it names by a
 * complete name or address. */
#include <string.h>

#include "fe_dav_nodes.h"
#include "group.h"
#include "jmap_query.h"
#include "record_labels.h"

#define MAX_SEARCH_TERMS 16

enum search_field { SEARCH_NAME = 1 << 0, SEARCH_ADDRESS = 1 << 1, SEARCH_TYPE = 1 << 2 };

static const struct {
	const char *ns, *name, *description;
	enum search_field field;
} searchable_properties[] = {
	{ NS_DAV, "displayname", "Name", SEARCH_NAME },
	{ NS_SERVER, "first-name", "First name", SEARCH_NAME },
	{ NS_SERVER, "last-name", "Last name", SEARCH_NAME },
	{ NS_CALDAV, "calendar-user-address-set", "Calendar user address", SEARCH_ADDRESS },
	{ NS_SERVER, "email-address-set", "Mail address", SEARCH_ADDRESS },
	{ NS_CALDAV, "calendar-user-type", "Calendar user type", SEARCH_TYPE },
};
#define SEARCHABLE_COUNT (sizeof(searchable_properties) / sizeof(searchable_properties[0]))

struct search_term {
	unsigned fields;
	struct bytes text; /* a collation key */
	struct bytes typed;
	bool is_anchored, is_exact;
	struct principal named[2]; /* the user and the group that it names completely; may be empty */
};

struct dav_search {
	struct dav_listing listing;
	struct search_term terms[MAX_SEARCH_TERMS];
	size_t count;
	bool needs_all;
	struct bytes types;  /* the words of fe_dav_user_type() that are wanted; empty: all */
	struct bytes below;  /* a path */
	struct bytes domain; /* of users whose names have none */
	struct map reported; /* identifiers */
	struct buffer text, folded;
};

static void resolve_search_term(struct fe_dav_request *r, struct search_term *t, struct bytes text)
{
	const struct bytes address = bytes_of(arena_printf(&r->arena, MAILTO "%.*s", BYTES_FMT(text)));
	const struct bytes group = bytes_of(arena_printf(&r->arena, PRINCIPAL_GROUP_PREFIX "%.*s", BYTES_FMT(text)));
	struct principal p;

	if ((fe_dav_principal_at(r, text, &p) || fe_dav_principal_at(r, address, &p) ||
	     fe_dav_principal_named(r, text, &p)) &&
	    !p.is_group)
		t->named[0] = p;
	if (fe_dav_principal_named(r, group, &p) && registry_peek(r->txn, GROUP_RECORDS, p.name) != NULL)
		t->named[1] = p;
}

/* MATCH has the text, and perhaps a match-type. */
static bool add_search_term(struct fe_dav_request *r, struct dav_search *s, unsigned fields,
                            const struct xml_node *match)
{
	const struct bytes type = bytes_of(xml_attribute(match, "match-type"));
	struct bytes text = xml_text(match);
	struct buffer folded = { 0 };
	struct search_term *t;

	if (s->count == MAX_SEARCH_TERMS || text.n > ADDRESS_MAX_LENGTH)
		return fe_dav_fail(r, 400, NULL, "A search has at most %d terms of %d bytes.", MAX_SEARCH_TERMS,
		                   ADDRESS_MAX_LENGTH);
	if (bytes_starts_nocase(text, BYTES_LIT(MAILTO)))
		text = bytes_from(text, strlen(MAILTO));
	jmap_collation_key(JMAP_UNICODE_CASEMAP, text, &folded);
	t = &s->terms[s->count++];
	*t = (struct search_term){ .fields = fields,
		                   .text = arena_adopt(&r->arena, &folded),
		                   .typed = text,
		                   .is_anchored = bytes_equal_str(type, "starts-with"),
		                   .is_exact = bytes_equal_str(type, "equals") };
	if ((fields & (SEARCH_NAME | SEARCH_ADDRESS)) != 0)
		resolve_search_term(r, t, text);
	return true;
}

/* ---- matching ---- */

/* "starts-with" applies to each word, since first and last names are not stored separately. */
static bool term_matches_text(struct dav_search *s, const struct search_term *t, struct bytes text)
{
	buffer_clear(&s->folded);
	jmap_collation_key(JMAP_UNICODE_CASEMAP, text, &s->folded);
	text = buffer_bytes(&s->folded);
	if (t->is_exact)
		return bytes_equal(text, t->text);
	if (!t->is_anchored)
		return bytes_search(text, t->text) < text.n;
	while (text.n > 0 && !bytes_starts(text, t->text))
		text = bytes_from(text, bytes_find(text, ' ') + 1);
	return text.n > 0;
}

static bool term_matches_address(struct dav_search *s, const struct search_term *t, const struct principal *p)
{
	buffer_clear(&s->text);
	buffer_add(&s->text, p->identifier);
	if (bytes_find(p->identifier, '@') == p->identifier.n)
		buffer_addf(&s->text, "@%.*s", BYTES_FMT(s->domain));
	return !p->is_group && term_matches_text(s, t, buffer_bytes(&s->text));
}

static bool term_matches(struct dav_search *s, const struct search_term *t, const struct principal *p)
{
	return bytes_equal(t->named[p->is_group].identifier, p->identifier) ||
	       ((t->fields & SEARCH_NAME) != 0 && term_matches_text(s, t, p->name)) ||
	       ((t->fields & SEARCH_ADDRESS) != 0 && term_matches_address(s, t, p)) ||
	       ((t->fields & SEARCH_TYPE) != 0 && term_matches_text(s, t, bytes_of(fe_dav_user_type(p))));
}

static bool search_matches(struct dav_search *s, const struct principal *p)
{
	const struct bytes directory = bytes_of(p->is_group ? DAV_PRINCIPALS "group/" : DAV_PRINCIPALS "user/");

	if (!bytes_starts(directory, s->below) ||
	    (s->types.n > 0 && !bytes_has_word(s->types, bytes_of(fe_dav_user_type(p)))))
		return false;
	for (size_t i = 0; i < s->count; i++) {
		if (term_matches(s, &s->terms[i], p) != s->needs_all)
			return !s->needs_all;
	}
	return s->needs_all || s->count == 0;
}

static void consider_principal(void *arg, const struct principal *p)
{
	struct dav_search *s = arg;

	if (p->identifier.n > 0 && s->listing.count <= s->listing.max && search_matches(s, p) &&
	    map_put(&s->reported, p->identifier, s) == NULL)
		fe_dav_list_principal(&s->listing, p);
}

/* The index is asked for the longest text if all terms must match, and otherwise for each. */
static void consider_listed_principals(struct fe_dav_request *r, struct dav_search *s)
{
	struct bytes texts[MAX_SEARCH_TERMS] = { 0 };
	size_t count = 0;

	for (const struct search_term *t = s->terms; t < s->terms + s->count; t++) {
		const struct bytes text = (t->fields & SEARCH_TYPE) == 0 ? query_text(r->txn, t->typed, s->domain)
		                                                         : BYTES_NONE;

		if (s->needs_all)
			texts[0] = text.n > texts[0].n ? text : texts[0];
		else if (count == 0 || !bytes_equal(text, texts[count - 1]))
			texts[count++] = text;
	}
	for (size_t i = 0; i == 0 || (i < count && texts[i - 1].n >= REGISTRY_MIN_TEXT); i++)
		principals_each(r->txn, r->fe->config, r->names.user, texts[i], consider_principal, s);
}

static size_t search_limit_of(const struct xml_node *root)
{
	const struct xml_node *ours = xml_child(xml_child(root, NS_DAV, "limit"), NS_DAV, "nresults");
	const struct xml_node *apples = xml_child(xml_child(root, NS_SERVER, "limit"), NS_SERVER, "nresults");
	uint64_t limit;

	return bytes_to_u64(xml_text(ours != NULL ? ours : apples), DAV_MAX_PRINCIPALS, &limit) && limit > 0
	               ? limit
	               : DAV_MAX_PRINCIPALS;
}

/* Those that a term names completely come first. */
static void run_dav_search(struct dav_search *s, const struct dav_node *node, const struct xml_node *root)
{
	struct fe_dav_request *r = node->request;
	struct principal self = { 0 };

	if (!fe_dav_begin_listing(r, root, &s->listing))
		return;
	s->listing.max = search_limit_of(root);
	if (node->kind == DAV_NODE_DIRECTORY && bytes_starts(node->href, BYTES_LIT(DAV_PRINCIPALS)) &&
	    xml_child(root, NS_DAV, "apply-to-principal-collection-set") == NULL)
		s->below = node->href;
	if (fe_dav_principal_named(r, r->names.user, &self))
		s->domain = address_split(fe_dav_address_of(r, &self)).domain;
	for (size_t i = 0; i < s->count; i++) {
		consider_principal(s, &s->terms[i].named[0]);
		consider_principal(s, &s->terms[i].named[1]);
	}
	consider_principal(s, &self);
	if (principals_are_listed(r->fe->config))
		consider_listed_principals(r, s);
	else if (s->types.n == 0 || bytes_has_word(s->types, BYTES_LIT("ROOM")))
		principals_each_room(r->txn, r->fe->config, r->names.user, consider_principal, s);
	fe_dav_end_listing(&s->listing, node->href);
	map_fini(&s->reported);
	buffer_fini(&s->text);
	buffer_fini(&s->folded);
}

/* ---- reports ---- */

static unsigned search_fields_of(const struct xml_node *prop)
{
	unsigned fields = 0;

	for (size_t i = 0; i < SEARCHABLE_COUNT; i++) {
		if (xml_child(prop, searchable_properties[i].ns, searchable_properties[i].name) != NULL)
			fields |= searchable_properties[i].field;
	}
	return fields;
}

/* The attributes `test` and `type` are Apple's. */
void fe_dav_search_by_properties(const struct dav_node *node, const struct xml_node *root)
{
	struct dav_search s = { .needs_all = !bytes_equal_str(bytes_of(xml_attribute(root, "test")), "anyof"),
		                .types = bytes_of(xml_attribute(root, "type")) };

	for (const struct xml_node *n = xml_child(root, NS_DAV, "property-search"); n != NULL; n = xml_next_like(n)) {
		if (!add_search_term(node->request, &s, search_fields_of(xml_child(n, NS_DAV, "prop")),
		                     xml_child(n, NS_DAV, "match")))
			return;
	}
	run_dav_search(&s, node, root);
}

static struct bytes types_in_context(struct bytes context)
{
	static const struct {
		const char *context, *types;
	} contexts[] = {
		{ "user", "INDIVIDUAL" },
		{ "group", "GROUP" },
		{ "location", "ROOM" },
		{ "resource", "RESOURCE" },
		{ "attendee", "INDIVIDUAL ROOM" }, /* a group has no address */
	};

	for (size_t i = 0; i < sizeof(contexts) / sizeof(contexts[0]); i++) {
		if (bytes_equal_str(context, contexts[i].context))
			return bytes_of(contexts[i].types);
	}
	return BYTES_NONE;
}

void fe_dav_search_by_tokens(const struct dav_node *node, const struct xml_node *root)
{
	struct dav_search s = { .needs_all = true,
		                .types = types_in_context(bytes_of(xml_attribute(root, "context"))) };

	for (const struct xml_node *n = xml_child(root, NS_SERVER, "search-token"); n != NULL; n = xml_next_like(n)) {
		if (!add_search_term(node->request, &s, SEARCH_NAME | SEARCH_ADDRESS, n))
			return;
	}
	run_dav_search(&s, node, root);
}

void fe_dav_list_searchable(const struct dav_node *node, const struct xml_node *root)
{
	struct fe_dav_request *r = node->request;

	dav_begin_document(&r->out, "D:principal-search-property-set");
	for (size_t i = 0; i < SEARCHABLE_COUNT; i++) {
		buffer_add_str(&r->out, "<D:principal-search-property><D:prop>");
		dav_add_named(&r->out, searchable_properties[i].ns, searchable_properties[i].name, BYTES_NONE);
		buffer_addf(&r->out,
		            "</D:prop><D:description xml:lang=\"en\">%s</D:description></D:principal-search-property>",
		            searchable_properties[i].description);
	}
	dav_end_tag(&r->out, "D:principal-search-property-set");
	r->status = 200;
	r->type = DAV_XML_TYPE;
}
