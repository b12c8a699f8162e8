/* json_values.c - jansson's own writer is thirty times slower than appending to a buffer, so it is not used. */
#include "json_values.h"

#include "chars.h"
#include "json.h"
#include "utf8.h"

#define MAX_ID 255

static void write_object(struct buffer *to, const json_t *value)
{
	json_t *object = (json_t *)(uintptr_t)value; /* jansson has no iterator for a constant object */

	buffer_add_u8(to, '{');
	for (void *it = json_object_iter(object); it != NULL; it = json_object_iter_next(object, it)) {
		json_sep(to);
		json_add_text(to, jmap_iter_key(it));
		buffer_add_u8(to, ':');
		jmap_json_write(to, json_object_iter_value(it));
	}
	buffer_add_u8(to, '}');
}

void jmap_json_write(struct buffer *to, const json_t *value)
{
	if (json_is_object(value)) {
		write_object(to, value);
	} else if (json_is_array(value)) {
		buffer_add_u8(to, '[');
		for (size_t i = 0; i < json_array_size(value); i++) {
			json_sep(to);
			jmap_json_write(to, json_array_get(value, i));
		}
		buffer_add_u8(to, ']');
	} else if (json_is_string(value)) {
		json_add_text(to, jmap_bytes(value));
	} else if (json_is_integer(value)) {
		buffer_addf(to, "%lld", (long long)json_integer_value(value));
	} else if (json_is_real(value)) {
		buffer_addf(to, "%.17g", json_real_value(value));
	} else {
		buffer_add_str(to, json_is_true(value) ? "true" : json_is_false(value) ? "false" : "null");
	}
}

struct bytes jmap_bytes(const json_t *value)
{
	return json_is_string(value) ? bytes_make(json_string_value(value), json_string_length(value)) : BYTES_NONE;
}

json_t *jmap_string(struct bytes text)
{
	json_t *string = json_stringn(text.n > 0 ? (const char *)text.p : "", text.n);
	struct buffer valid = { 0 };

	if (string != NULL)
		return string;
	while (text.n > 0) {
		const size_t n = utf8_valid(text);

		buffer_add(&valid, n > 0 ? bytes_sub(text, 0, n) : BYTES_LIT("\xef\xbf\xbd"));
		text = bytes_from(text, n > 0 ? n : 1);
	}
	string = json_stringn_nocheck((const char *)valid.p, valid.n);
	buffer_fini(&valid);
	return string;
}

json_t *jmap_adopt_string(struct buffer *text)
{
	json_t *string = jmap_string(buffer_bytes(text));

	buffer_fini(text);
	return string;
}

json_t *jmap_null_if_empty(json_t *value)
{
	if (json_object_size(value) + json_array_size(value) > 0)
		return value;
	json_decref(value);
	return json_null();
}

bool jmap_is_null(const json_t *value)
{
	return value == NULL || json_is_null(value);
}

bool jmap_is_string_list(const json_t *list)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		if (!json_is_string(json_array_get(list, i)))
			return false;
	}
	return json_is_array(list);
}

bool jmap_list_has(const json_t *list, const char *text)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *item = json_array_get(list, i);

		if (json_is_string(item) && bytes_equal_str(jmap_bytes(item), text))
			return true;
	}
	return false;
}

json_t *jmap_list_find(const json_t *list, struct bytes id)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		if (bytes_equal(json_get_bytes(json_array_get(list, i), "id"), id))
			return json_array_get(list, i);
	}
	return NULL;
}

json_t *jmap_get_member(const json_t *object, struct bytes key)
{
	return json_object_getn(object, (const char *)key.p, key.n);
}

void jmap_set_member(json_t *object, struct bytes key, json_t *value)
{
	(void)json_object_setn_new(object, (const char *)key.p, key.n, value);
}

struct bytes jmap_iter_key(void *iterator)
{
	return bytes_make(json_object_iter_key(iterator), json_object_iter_key_len(iterator));
}

bool jmap_is_id(struct bytes text)
{
	return text.n > 0 && text.n <= MAX_ID && chars_are_alnum_or(text, "-_");
}

bool jmap_read_int(const json_t *value, int64_t min, int64_t *number_r)
{
	if (!json_is_integer(value) || json_integer_value(value) < min || json_integer_value(value) > JMAP_MAX_INT)
		return false;
	*number_r = json_integer_value(value);
	return true;
}

json_t *jmap_error(const char *type, const char *description)
{
	json_t *error = json_pack("{s:s}", "type", type);

	if (description != NULL)
		(void)json_object_set_new(error, "description", jmap_string(bytes_of(description)));
	return error;
}
