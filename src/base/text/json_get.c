/* json_get.c - typed getters for jansson's objects. */
#include "json_get.h"

const char *json_get_text(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text != NULL ? text : "";
}

uint64_t json_get_number(const json_t *object, const char *key)
{
	const json_int_t number = json_integer_value(json_object_get(object, key));

	return number > 0 ? (uint64_t)number : 0;
}

bool json_get_flag(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}

struct bytes json_get_bytes(const json_t *object, const char *key)
{
	const json_t *value = json_object_get(object, key);

	return bytes_make(json_string_value(value), json_string_length(value));
}

json_t *json_get_value(const json_t *object, const char *key)
{
	json_t *value = json_object_get(object, key);

	return json_is_null(value) ? NULL : value;
}
