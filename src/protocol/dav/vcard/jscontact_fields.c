/* jscontact_fields.c - the forms of N, ADR and ORG, whose values have fields. RFC 9554 adds fields to the first two,
 * and repeats their values in the old fields for readers that do not know them. */
#include <string.h>

#include "jscontact_private.h"

#define CARD_MAX_FIELDS 18

struct field_layout {
	size_t old_count, count;
	bool replaces_fields; /* an old field that repeats new ones has nothing else */
	struct {
		const char *kind;
		size_t repeated_in; /* for a new field */
	} fields[CARD_MAX_FIELDS];
};

static const struct field_layout name_layout = {
	5,
	7,
	false,
	{ { "surname", 0 },
	  { "given", 0 },
	  { "given2", 0 },
	  { "title", 0 },
	  { "credential", 0 },
	  { "surname2", 0 },
	  { "generation", 4 } },
};

static const struct field_layout address_layout = {
	7,
	18,
	true,
	{ { "postOfficeBox", 0 },
	  { "apartment", 0 },
	  { "name", 0 },
	  { "locality", 0 },
	  { "region", 0 },
	  { "postcode", 0 },
	  { "country", 0 },
	  { "room", 1 },
	  { "apartment", 1 },
	  { "floor", 1 },
	  { "number", 2 },
	  { "name", 2 },
	  { "building", 1 },
	  { "block", 2 },
	  { "subdistrict", 2 },
	  { "district", 2 },
	  { "landmark", 2 },
	  { "direction", 2 } },
};

struct field_values {
	size_t count;
	struct field_value {
		size_t field, index;
		struct bytes text;
		bool is_used;
	} at[2 * CARD_MAX_COMPONENTS];
};

/* ---- reading ---- */

static bool split_field_values(const struct field_layout *l, struct bytes text, struct field_values *v, struct arena *a)
{
	struct bytes field, value;

	v->count = 0;
	for (size_t i = 0; vobject_split(&text, ';', &field); i++) {
		for (size_t k = 0; vobject_split(&field, ',', &value); k++) {
			if (value.n == 0)
				continue;
			if (i >= l->count || v->count == 2 * CARD_MAX_COMPONENTS)
				return false;
			v->at[v->count++] = (struct field_value){ i, k, vobject_unescape(value, a), false };
		}
	}
	return true;
}

static bool is_repeated_value(const struct field_layout *l, const struct field_values *v, const struct field_value *x)
{
	for (const struct field_value *y = v->at; y < v->at + v->count; y++) {
		if (y->field >= l->old_count && l->fields[y->field].repeated_in == x->field &&
		    (l->replaces_fields || bytes_equal(x->text, y->text)))
			return true;
	}
	return false;
}

static void add_card_component(json_t *components, const char *kind, struct bytes text)
{
	(void)json_array_append_new(components, json_pack("{s:s, s:o}", "kind", kind, "value", jmap_string(text)));
}

/* The unused value at POSITION, which is "field" or "field,index". */
static struct field_value *field_value_at(struct field_values *v, struct bytes position)
{
	const size_t comma = bytes_find(position, ',');
	uint64_t field, index = 0;

	if (!bytes_to_u64(bytes_sub(position, 0, comma), CARD_MAX_FIELDS, &field) ||
	    (comma < position.n && !bytes_to_u64(bytes_from(position, comma + 1), INT32_MAX, &index)))
		return NULL;
	for (struct field_value *x = v->at; x < v->at + v->count; x++) {
		if (x->field == field && x->index == index && !x->is_used)
			return x;
	}
	return NULL;
}

/* Follow the parameter JSCOMPS. False: it does not fit the values, which another program has changed since. */
static bool read_ordered_components(const struct field_layout *l, struct field_values *v, struct bytes order,
                                    json_t *components, json_t *entry, struct arena *a)
{
	struct bytes separator = BYTES_NONE, item;

	(void)vobject_split(&order, ';', &separator);
	while (json_array_size(components) < CARD_MAX_COMPONENTS && vobject_split(&order, ';', &item)) {
		struct field_value *x = field_value_at(v, item);

		if (x != NULL) {
			x->is_used = true;
			add_card_component(components, l->fields[x->field].kind, x->text);
		} else if (bytes_starts(item, BYTES_LIT("s,"))) {
			add_card_component(components, "separator", vobject_unescape(bytes_from(item, 2), a));
		} else {
			return false;
		}
	}
	for (const struct field_value *x = v->at; x < v->at + v->count; x++) {
		if (!x->is_used && !is_repeated_value(l, v, x))
			return false;
	}
	(void)json_object_set_new(entry, "isOrdered", json_true());
	if (bytes_starts(separator, BYTES_LIT("s,")))
		(void)json_object_set_new(entry, "defaultSeparator",
		                          jmap_string(vobject_unescape(bytes_from(separator, 2), a)));
	return true;
}

static bool read_components(const struct field_layout *l, struct vproperty *p, json_t *entry, struct arena *a)
{
	const struct bytes order = vproperty_parameter(p, "JSCOMPS");
	struct field_values v;
	json_t *components;

	if (!split_field_values(l, p->value, &v, a))
		return false;
	if (v.count == 0)
		return true;
	components = json_array();
	if (order.n == 0 || !read_ordered_components(l, &v, order, components, entry, a)) {
		(void)json_array_clear(components);
		for (const struct field_value *x = v.at; x < v.at + v.count; x++) {
			if (!is_repeated_value(l, &v, x))
				add_card_component(components, l->fields[x->field].kind, x->text);
		}
	}
	vproperty_set_parameter(p, "JSCOMPS", BYTES_NONE, a);
	return json_object_set_new(entry, "components", components) == 0;
}

/* Take the values of SORT-AS, which may be quoted together or not, into KEYS. */
static void take_sort_keys(struct vproperty *p, struct bytes *keys, size_t max, struct arena *a)
{
	size_t count = 0;

	for (const struct vparameter *q = p->parameters; q != NULL; q = q->next) {
		struct bytes rest = q->value;

		while (bytes_equal_nocase_str(q->name, "SORT-AS") && count < max &&
		       vobject_split(&rest, ',', &keys[count]))
			count++;
	}
	vproperty_set_parameter(p, "SORT-AS", BYTES_NONE, a);
}

static bool read_name_value(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	struct bytes keys[CARD_MAX_FIELDS] = { 0 };

	if (vproperty_parameter(p, "PHONETIC").n > 0 || !read_components(&name_layout, p, entry, a))
		return false;
	take_sort_keys(p, keys, name_layout.count, a);
	for (size_t i = 0; json_object_size(entry) > 0 && i < name_layout.count; i++) {
		if (keys[i].n > 0)
			(void)json_object_set_new(card_object_at(entry, BYTES_LIT("sortAs")),
			                          name_layout.fields[i].kind, jmap_string(keys[i]));
	}
	return true;
}

static bool read_address_value(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	static const char *const alternatives[] = { "LABEL", "GEO", "TZ", "CC" };
	bool has_other = false;

	for (size_t i = 0; i < sizeof(alternatives) / sizeof(*alternatives); i++)
		has_other = has_other || vproperty_parameter(p, alternatives[i]).n > 0;
	return vproperty_parameter(p, "PHONETIC").n == 0 && read_components(&address_layout, p, entry, a) &&
	       (has_other || json_object_size(entry) > 0);
}

static bool read_organization_value(const struct card_row *row, struct vproperty *p, json_t *entry, struct arena *a)
{
	struct bytes keys[CARD_MAX_COMPONENTS] = { 0 }, rest = p->value, name;

	take_sort_keys(p, keys, CARD_MAX_COMPONENTS, a);
	for (size_t i = 0; vobject_split(&rest, ';', &name); i++) {
		json_t *unit = entry;

		if (i == CARD_MAX_COMPONENTS)
			return false;
		if (name.n == 0)
			continue;
		if (i > 0 && json_object_get(entry, "units") == NULL)
			(void)json_object_set_new(entry, "units", json_array());
		if (i > 0)
			(void)json_array_append_new(json_object_get(entry, "units"), unit = json_object());
		(void)json_object_set_new(unit, "name", jmap_string(vobject_unescape(name, a)));
		if (keys[i].n > 0)
			(void)json_object_set_new(unit, "sortAs", jmap_string(keys[i]));
	}
	return json_object_size(entry) > 0;
}

/* ---- writing ---- */

/* The first or the last field for the kind of COMPONENT; l->count if there is none. */
static size_t field_of_component(const struct field_layout *l, const json_t *component, bool prefers_new)
{
	const struct bytes kind = json_get_bytes(component, "kind");
	size_t found = l->count;

	for (size_t i = 0; i < l->count; i++) {
		if (bytes_equal_str(kind, l->fields[i].kind) && (prefers_new || found == l->count))
			found = i;
	}
	return found;
}

static void add_field_text(struct buffer *to, size_t start, uint8_t separator, struct bytes text, struct arena *a)
{
	if (to->n > start)
		buffer_add_u8(to, separator);
	buffer_add(to, vobject_escape(text, a));
}

static struct bytes join_field_values(const struct field_layout *l, const struct field_values *v, size_t count,
                                      struct arena *a)
{
	struct buffer to = { 0 };

	for (size_t i = 0; i < count; i++) {
		const size_t start = to.n;

		for (const struct field_value *x = v->at; x < v->at + v->count; x++) {
			if (x->field == i)
				add_field_text(&to, start, ',', x->text, a);
		}
		for (const struct field_value *x = v->at; x < v->at + v->count; x++) {
			if (x->field >= l->old_count && l->fields[x->field].repeated_in == i)
				add_field_text(&to, start, l->replaces_fields ? ' ' : ',', x->text, a);
		}
		if (i + 1 < count)
			buffer_add_u8(&to, ';');
	}
	return vcard_keep(&to, a);
}

static void add_separator_entry(struct buffer *order, struct bytes text, struct arena *a)
{
	buffer_add_str(order, "s,");
	buffer_add(order, vobject_escape(text, a));
}

static bool write_components(const struct field_layout *l, json_t *entry, struct vproperty *p, struct arena *a)
{
	const json_t *components = card_member_at(entry, "components");
	size_t counts[CARD_MAX_FIELDS] = { 0 };
	struct field_values v = { 0 };
	struct buffer order = { 0 };
	struct bytes text;
	bool is_extended = false;

	if ((components != NULL && !json_is_array(components)) || json_array_size(components) > CARD_MAX_COMPONENTS)
		return false;
	for (size_t i = 0; i < json_array_size(components); i++) {
		const json_t *component = json_array_get(components, i);
		const size_t field = field_of_component(l, component, false);

		if (!json_is_string(json_object_get(component, "kind")) ||
		    !json_is_string(json_object_get(component, "value")))
			return false;
		is_extended = is_extended || (field >= l->old_count && field < l->count);
	}
	if (card_string(json_object_get(entry, "defaultSeparator"), a, &text))
		add_separator_entry(&order, text, a);
	for (size_t i = 0; i < json_array_size(components); i++) {
		const json_t *component = json_array_get(components, i);
		const size_t field = field_of_component(l, component, is_extended);

		text = vcard_clean(json_get_bytes(component, "value"), a);
		if (field < l->count && text.n > 0) {
			buffer_addf(&order, ";%zu", field);
			if (counts[field]++ > 0)
				buffer_addf(&order, ",%zu", counts[field] - 1);
			v.at[v.count++] = (struct field_value){ .field = field, .text = text };
		} else if (bytes_equal_str(json_get_bytes(component, "kind"), "separator")) {
			buffer_add_u8(&order, ';');
			add_separator_entry(&order, text, a);
		}
	}
	text = vcard_keep(&order, a);
	if (json_get_flag(entry, "isOrdered") && v.count > 0)
		vproperty_add_parameter(p, "JSCOMPS", text, a);
	p->value = join_field_values(l, &v, is_extended ? l->count : l->old_count, a);
	return true;
}

/* Set SORT-AS from COUNT strings, each of which may be missing. */
static void write_sort_keys(const json_t *const *keys, size_t count, struct vproperty *p, struct arena *a)
{
	struct buffer to = { 0 };
	struct bytes text;

	while (count > 0 && json_string_length(keys[count - 1]) == 0)
		count--;
	for (size_t i = 0; i < count; i++) {
		if (i > 0)
			buffer_add_u8(&to, ',');
		if (card_string(keys[i], a, &text) && bytes_find(text, ',') == text.n)
			buffer_add(&to, text);
	}
	vproperty_set_parameter(p, "SORT-AS", vcard_keep(&to, a), a);
}

static bool write_name_value(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	const json_t *keys[CARD_MAX_FIELDS];

	for (size_t i = 0; i < name_layout.count; i++)
		keys[i] = json_object_get(json_object_get(entry, "sortAs"), name_layout.fields[i].kind);
	write_sort_keys(keys, name_layout.count, p, a);
	return write_components(&name_layout, entry, p, a);
}

static bool write_address_value(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	return write_components(&address_layout, entry, p, a);
}

static bool write_organization_value(const struct card_row *row, json_t *entry, struct vproperty *p, struct arena *a)
{
	const json_t *units = card_member_at(entry, "units"), *keys[CARD_MAX_COMPONENTS];
	const size_t count = json_array_size(units) + 1;
	struct buffer to = { 0 };
	bool is_valid = units == NULL ? card_member_at(entry, "name") != NULL
	                              : json_is_array(units) && count <= CARD_MAX_COMPONENTS;

	for (size_t i = 0; is_valid && i < count; i++) {
		const json_t *unit = i == 0 ? entry : json_array_get(units, i - 1),
			     *name = card_member_at(unit, "name");
		struct bytes text = BYTES_NONE;

		is_valid = card_string(name, a, &text) || (i == 0 && name == NULL);
		keys[i] = json_object_get(unit, "sortAs");
		if (i > 0)
			buffer_add_u8(&to, ';');
		buffer_add(&to, vobject_escape(text, a));
	}
	p->value = vcard_keep(&to, a);
	if (is_valid)
		write_sort_keys(keys, count, p, a);
	return is_valid;
}

const struct card_form card_name_form = { read_name_value, write_name_value };
const struct card_form card_address_form = { read_address_value, write_address_value };
const struct card_form card_organization_form = { read_organization_value, write_organization_value };
