/* jscontact_others.c - vCardProps has the properties without a counterpart, as in jCard (RFC 7095). */
#include "jscontact_private.h"
#include "map.h"

json_t *card_other_read(const struct vproperty *stored, enum vcard_version version, struct arena *a)
{
	struct vproperty *p = vproperty_copy(stored, a);
	json_t *parameters;

	vcard_line_decode(p, version, a);
	parameters = card_parameters_read(p, a);
	if (card_is_name(p->group))
		(void)json_object_set_new(parameters, "group", jmap_string(p->group));
	return json_pack("[o,o,s,o]", jmap_string(card_with_case(p->name, ascii_lower, a)), parameters, "unknown",
	                 jmap_string(p->value));
}

static void add_jcard_value(struct buffer *to, const json_t *value, bool is_text, uint8_t separator, struct arena *a)
{
	struct bytes text;

	if (card_string(value, a, &text))
		buffer_add(to, is_text ? vobject_escape(text, a) : text);
	else if (!json_is_array(value))
		jmap_json_write(to, value);
	for (size_t i = 0; i < json_array_size(value); i++) {
		if (i > 0)
			buffer_add_u8(to, separator);
		add_jcard_value(to, json_array_get(value, i), is_text, ',', a);
	}
}

static bool add_jcard_line(struct vcomponent *card, const json_t *element, struct arena *a)
{
	const struct bytes type = jmap_bytes(json_array_get(element, 2));
	struct vproperty *p = arena_zalloc(a, sizeof(*p));
	json_t *parameters = json_array_get(element, 1);
	struct buffer value = { 0 };

	p->name = card_with_case(jmap_bytes(json_array_get(element, 0)), ascii_upper, a);
	p->group = json_get_bytes(parameters, "group");
	if (vcard_line_is(p, "VERSION"))
		return true;
	if (json_array_size(element) < 4 || !card_is_name(p->name) || vcard_line_is(p, "BEGIN END UID JSPROP") ||
	    !card_is_name(type) || (p->group.n > 0 && !card_is_name(p->group)) ||
	    !card_parameters_write(parameters, p, a))
		return false;
	if (!bytes_equal_str(type, "unknown") && !bytes_equal_str(type, "text"))
		vproperty_set_parameter(p, "VALUE", type, a);
	for (size_t i = 3; i < json_array_size(element); i++) {
		if (i > 3)
			buffer_add_u8(&value, ',');
		add_jcard_value(&value, json_array_get(element, i), bytes_equal_str(type, "text"), ';', a);
	}
	p->value = vcard_keep(&value, a);
	vobject_add_property(card, p);
	return true;
}

bool card_others_write(struct vcomponent *card, const struct card_lines *lines, json_t *after, struct arena *a)
{
	struct map wanted = { 0 }, stored = { 0 };
	bool ok = after == NULL || json_is_array(after);

	for (size_t i = 0; i < json_array_size(after); i++)
		(void)map_put(&wanted, card_json_text(json_array_get(after, i), a), card);
	for (size_t i = 0; ok && i < lines->count; i++) {
		const struct card_line *line = &lines->at[i];
		struct bytes text;

		if (line->row != NULL || line->is_label)
			continue;
		text = card_json_text(line->entry, a);
		(void)map_put(&stored, text, card);
		if (map_get(&wanted, text) == NULL)
			vobject_remove_property(card, line->stored);
	}
	for (size_t i = 0; ok && i < json_array_size(after); i++) {
		if (map_get(&stored, card_json_text(json_array_get(after, i), a)) == NULL)
			ok = add_jcard_line(card, json_array_get(after, i), a);
	}
	map_fini(&wanted);
	map_fini(&stored);
	return ok;
}
