/* text_match.c - RFC 4791 sections 9.7.2 to 9.7.5, and RFC 6352 sections 10.5.1 to 10.5.4. */
#include "text_match.h"

#include <string.h>

#include "dav_xml.h"
#include "mime.h"

enum dav_collation { COLLATE_BYTES, COLLATE_ASCII, COLLATE_UNICODE, COLLATE_COUNT };
enum dav_match_type { TEXT_CONTAINS, TEXT_EQUALS, TEXT_STARTS, TEXT_ENDS, TEXT_MATCH_COUNT };

static const char *const dav_collation_names[] = { "i;octet", "i;ascii-casemap", "i;unicode-casemap" };
static const char *const dav_match_type_names[] = { "contains", "equals", "starts-with", "ends-with" };

/* A text-match on the value of a property, or a param-filter. */
struct value_test {
	const char *parameter; /* NULL: the value of the property */
	bool wants_absence, has_text, is_negated;
	enum dav_collation collation;
	enum dav_match_type type;
	struct bytes text; /* as the collation compares it */
	struct value_test *next;
};

struct property_filter {
	struct bytes group, name;
	bool wants_absence, needs_all;
	struct value_test *tests;
};

size_t dav_filter_size(const struct xml_node *element)
{
	size_t count = 1;

	for (const struct xml_node *n = element != NULL ? element->first : NULL; n != NULL; n = n->next)
		count += dav_filter_size(n);
	return count;
}

static bool is_carddav_element(const struct xml_node *n)
{
	return strcmp(n->ns, NS_CARDDAV) == 0;
}

static bool refuse_property_filter(const struct xml_node *n, const char *problem, struct dav_refusal *refusal_r)
{
	refusal_r->condition = is_carddav_element(n) ? "<A:supported-filter/>" : "<C:valid-filter/>";
	return fault_set(&refusal_r->why, FAULT_CLIENT, "%s %s", n->name, problem);
}

/* The index of the value of an attribute in NAMES: FALLBACK if it is absent, and COUNT if it is unknown. */
static unsigned attribute_choice(const char *value, const char *const *names, unsigned count, unsigned fallback)
{
	unsigned i = 0;

	if (value == NULL || strcmp(value, "default") == 0)
		return fallback;
	while (i < count && strcmp(value, names[i]) != 0)
		i++;
	return i;
}

static struct bytes collated_text(enum dav_collation collation, struct bytes text, struct arena *a)
{
	struct buffer folded = { 0 };

	if (collation == COLLATE_ASCII) {
		uint8_t *lower = arena_alloc(a, text.n + 1);

		bytes_lower(lower, text);
		text = bytes_make(lower, text.n);
	} else if (collation == COLLATE_UNICODE) {
		mime_casemap(text, &folded);
		text = arena_adopt(a, &folded);
	}
	return text;
}

static bool read_text_match(const struct xml_node *n, struct value_test *t, struct arena *a,
                            struct dav_refusal *refusal_r)
{
	const char *negation = xml_attribute(n, "negate-condition"), *collation = xml_attribute(n, "collation");

	t->has_text = true;
	t->is_negated = negation != NULL && strcmp(negation, "yes") == 0;
	t->collation = attribute_choice(collation, dav_collation_names, COLLATE_COUNT,
	                                is_carddav_element(n) ? COLLATE_UNICODE : COLLATE_ASCII);
	t->type = attribute_choice(xml_attribute(n, "match-type"), dav_match_type_names, TEXT_MATCH_COUNT,
	                           TEXT_CONTAINS);
	if (t->collation == COLLATE_COUNT) {
		refusal_r->condition = is_carddav_element(n) ? "<A:supported-collation/>" : "<C:supported-collation/>";
		return fault_set(&refusal_r->why, FAULT_CLIENT, "the collation must be %s, %s or %s",
		                 dav_collation_names[0], dav_collation_names[1], dav_collation_names[2]);
	}
	if (t->type == TEXT_MATCH_COUNT)
		return refuse_property_filter(n, "has an unknown match-type", refusal_r);
	t->text = collated_text(t->collation, arena_copy(a, n->text), a);
	return true;
}

static bool read_parameter_filter(const struct xml_node *n, struct value_test *t, struct arena *a,
                                  struct dav_refusal *refusal_r)
{
	const struct xml_node *match = xml_child(n, n->ns, "text-match");
	const char *name = xml_attribute(n, "name");

	if (name == NULL)
		return refuse_property_filter(n, "has no name", refusal_r);
	t->parameter = arena_str(a, bytes_of(name));
	t->wants_absence = xml_child(n, n->ns, "is-not-defined") != NULL;
	return match == NULL || read_text_match(match, t, a, refusal_r);
}

static bool read_value_tests(const struct xml_node *element, struct property_filter *f, struct arena *a,
                             struct dav_refusal *refusal_r)
{
	size_t count = 0;

	for (const struct xml_node *n = element->first; n != NULL; n = n->next) {
		bool is_text = xml_is(n, element->ns, "text-match");
		struct value_test *t;

		if (!is_text && !xml_is(n, element->ns, "param-filter"))
			continue;
		if (++count > DAV_MAX_FILTER_NODES)
			return refuse_property_filter(element, "has too many tests", refusal_r);
		t = arena_zalloc(a, sizeof(*t));
		t->next = f->tests;
		f->tests = t;
		if (!(is_text ? read_text_match : read_parameter_filter)(n, t, a, refusal_r))
			return false;
	}
	return true;
}

struct property_filter *property_filter_read(const struct xml_node *element, struct arena *a,
                                             struct dav_refusal *refusal_r)
{
	static const char *const tests[] = { "anyof", "allof" };
	struct property_filter *f = arena_zalloc(a, sizeof(*f));
	struct bytes name = arena_copy(a, bytes_of(xml_attribute(element, "name")));
	unsigned test = attribute_choice(xml_attribute(element, "test"), tests, 2, !is_carddav_element(element));
	size_t dot = bytes_rfind(name, '.');

	if (name.n == 0 || test == 2) {
		refuse_property_filter(element, name.n == 0 ? "has no name" : "has an unknown test", refusal_r);
		return NULL;
	}
	f->name = dot < name.n ? bytes_from(name, dot + 1) : name;
	f->group = dot < name.n ? bytes_sub(name, 0, dot) : BYTES_NONE;
	f->needs_all = test == 1;
	f->wants_absence = xml_child(element, element->ns, "is-not-defined") != NULL;
	return read_value_tests(element, f, a, refusal_r) ? f : NULL;
}

static bool has_tested_text(const struct value_test *t, struct bytes value, struct arena *a)
{
	value = collated_text(t->collation, value, a);
	switch (t->type) {
	case TEXT_EQUALS:
		return bytes_equal(value, t->text);
	case TEXT_STARTS:
		return bytes_starts(value, t->text);
	case TEXT_ENDS:
		return bytes_ends(value, t->text);
	default:
		return t->text.n == 0 || bytes_search(value, t->text) < value.n;
	}
}

static bool passes_value_test(const struct value_test *t, const struct vproperty *p)
{
	struct arena a = { 0 };
	bool is_present = t->parameter == NULL;
	bool is_found = is_present && has_tested_text(t, vobject_unescape(p->value, &a), &a);

	for (const struct vparameter *q = p->parameters; t->parameter != NULL && q != NULL && !is_found; q = q->next) {
		if (bytes_equal_nocase_str(q->name, t->parameter)) {
			/* vCard 4.0 also writes a list of types within one pair of quotes. */
			bool is_list = bytes_equal_nocase_str(q->name, "TYPE");
			struct bytes rest = q->value, part;

			is_present = true;
			is_found = !t->has_text || has_tested_text(t, q->value, &a);
			while (is_list && !is_found && vobject_split(&rest, ',', &part))
				is_found = has_tested_text(t, part, &a);
		}
	}
	arena_fini(&a);
	return t->wants_absence ? !is_present : is_present && is_found != t->is_negated;
}

static bool passes_value_tests(const struct property_filter *f, const struct vproperty *p)
{
	for (const struct value_test *t = f->tests; t != NULL; t = t->next)
		if (passes_value_test(t, p) != f->needs_all)
			return !f->needs_all;
	return f->needs_all || f->tests == NULL;
}

bool property_filter_matches(const struct property_filter *f, const struct vcomponent *c,
                             bool (*also)(void *arg, const struct vproperty *p), void *arg)
{
	for (const struct vproperty *p = c->properties; p != NULL; p = p->next) {
		if (!bytes_equal_nocase(p->name, f->name) ||
		    (f->group.n > 0 && !bytes_equal_nocase(p->group, f->group)))
			continue;
		if (f->wants_absence)
			return false;
		if (passes_value_tests(f, p) && (also == NULL || also(arg, p)))
			return true;
	}
	return f->wants_absence;
}
