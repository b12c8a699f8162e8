/* vcard_query.c - the filter and the address-data element of reports (RFC 6352 sections 10.4 and 10.5). */
#include <string.h>
#include <strings.h>

#include "dav_xml.h"
#include "text_match.h"
#include "vcard.h"
#include "vcard_line.h"

struct vcard_filter {
	bool needs_all;
	size_t count;
	struct property_filter *tests[DAV_MAX_FILTER_NODES];
};

struct vcard_shape {
	enum vcard_version version; /* 0: as it is stored */
	size_t count;               /* 0: all properties */
	struct wanted_card_property {
		struct bytes group, name;
		bool omits_value;
	} wanted[DAV_MAX_PROPERTIES];
};

struct vcard_filter *vcard_filter_read(const struct xml_node *filter, struct arena *a, struct dav_refusal *refusal_r)
{
	struct vcard_filter *f = arena_zalloc(a, sizeof(*f));
	const char *test = xml_attribute(filter, "test");

	refusal_r->condition = "<A:supported-filter/>";
	if (dav_filter_size(filter) > DAV_MAX_FILTER_NODES) {
		(void)fault_set(&refusal_r->why, FAULT_CLIENT, "the filter has more than %d elements",
		                DAV_MAX_FILTER_NODES);
		return NULL;
	}
	f->needs_all = test != NULL && strcmp(test, "allof") == 0;
	if (test != NULL && !f->needs_all && strcmp(test, "anyof") != 0) {
		(void)fault_set(&refusal_r->why, FAULT_CLIENT, "the test of a filter must be anyof or allof");
		return NULL;
	}
	for (const struct xml_node *n = xml_child(filter, NS_CARDDAV, "prop-filter"); n != NULL; n = xml_next_like(n)) {
		if ((f->tests[f->count++] = property_filter_read(n, a, refusal_r)) == NULL)
			return NULL;
	}
	return f;
}

bool vcard_filter_is_empty(const struct vcard_filter *f)
{
	return f->count == 0;
}

bool vcard_filter_matches(const struct vcard_filter *f, const struct vcomponent *card)
{
	for (size_t i = 0; i < f->count; i++) {
		if (property_filter_matches(f->tests[i], card, NULL, NULL) != f->needs_all)
			return !f->needs_all;
	}
	return f->needs_all || f->count == 0;
}

/* ---- address-data ---- */

static bool read_wanted_card_properties(const struct xml_node *address_data, struct vcard_shape *shape,
                                        struct fault *why)
{
	for (const struct xml_node *n = xml_child(address_data, NS_CARDDAV, "prop"); n != NULL; n = xml_next_like(n)) {
		const struct bytes name = bytes_of(xml_attribute(n, "name"));
		const size_t dot = bytes_find(name, '.');

		if (name.n == 0)
			return fault_set(why, FAULT_CLIENT, "a prop of address-data needs a name");
		if (shape->count == DAV_MAX_PROPERTIES)
			return fault_set(why, FAULT_CLIENT, "address-data names more than %d properties",
			                 DAV_MAX_PROPERTIES);
		shape->wanted[shape->count++] = (struct wanted_card_property){
			.group = bytes_sub(name, 0, dot < name.n ? dot : 0),
			.name = bytes_from(name, dot < name.n ? dot + 1 : 0),
			.omits_value = bytes_equal_str(bytes_of(xml_attribute(n, "novalue")), "yes"),
		};
	}
	return true;
}

bool vcard_shape_read(const struct xml_node *address_data, const char *default_version, struct arena *a,
                      struct vcard_shape **shape_r, struct dav_refusal *refusal_r)
{
	const char *type = xml_attribute(address_data, "content-type");
	const char *version = xml_attribute(address_data, "version");
	struct vcard_shape *shape = arena_zalloc(a, sizeof(*shape));

	*shape_r = NULL;
	if (version == NULL)
		version = default_version;
	refusal_r->condition = "<A:supported-address-data/>";
	if (type != NULL && !bytes_starts_nocase(bytes_of(type), BYTES_LIT("text/vcard")) &&
	    strcasecmp(type, "text/x-vcard") != 0)
		return fault_set(&refusal_r->why, FAULT_CLIENT, "cards are available only as text/vcard");
	if (version != NULL && strcmp(version, "3.0") != 0 && strcmp(version, "4.0") != 0)
		return fault_set(&refusal_r->why, FAULT_CLIENT, "cards are available only in the versions 3.0 and 4.0");
	if (version != NULL)
		shape->version = version[0] == '4' ? VCARD_4 : VCARD_3;
	if (!read_wanted_card_properties(address_data, shape, &refusal_r->why))
		return false;
	if (version != NULL || shape->count > 0)
		*shape_r = shape;
	return true;
}

static const struct wanted_card_property *find_wanted_card_property(const struct vcard_shape *shape,
                                                                    const struct vproperty *p)
{
	for (size_t i = 0; i < shape->count; i++) {
		const struct wanted_card_property *w = &shape->wanted[i];

		if (bytes_equal_nocase(w->name, p->name) && (w->group.n == 0 || bytes_equal_nocase(w->group, p->group)))
			return w;
	}
	return NULL;
}

/* VERSION is always included, because no card can be read without it. */
static struct vcomponent *reduce_card(const struct vcard_shape *shape, const struct vcomponent *card, struct arena *a)
{
	struct vcomponent *reduced = vcomponent_new("VCARD", a);

	for (const struct vproperty *p = card->properties; p != NULL; p = p->next) {
		const struct wanted_card_property *w = find_wanted_card_property(shape, p);
		struct vproperty *copy;

		if (w == NULL && !vcard_line_is(p, "VERSION"))
			continue;
		copy = vproperty_copy(p, a);
		if (w != NULL && w->omits_value)
			vproperty_set_value(copy, BYTES_NONE);
		vobject_add_property(reduced, copy);
	}
	return reduced;
}

void vcard_shape_write(const struct vcard_shape *shape, const struct vcomponent *card, struct buffer *to)
{
	struct arena a = { 0 };

	if (shape->version != 0 && shape->version != vcard_version_of(card)) {
		struct vcomponent *converted = vcomponent_copy(card, &a);

		vcard_convert(converted, shape->version, &a);
		card = converted;
	}
	vobject_write(to, shape->count > 0 ? reduce_card(shape, card, &a) : card);
	arena_fini(&a);
}
