/* api_schema.c - translates the notation of api.h into JSON Schema, and applies such schemas. It understands only the
 * keywords that it writes. A malformed type is a bug in a table, and ends the process. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "api_private.h"

#define VALUE_NAME_SIZE 128

struct type_reader {
	const char *at;
	bool is_strict;
};

static json_t *read_type(struct type_reader *r);

static bool skip_mark(struct type_reader *r, char mark)
{
	r->at += strspn(r->at, " \n");
	if (*r->at != mark)
		return false;
	r->at++;
	return true;
}

static void expect_mark(struct type_reader *r, char mark)
{
	const bool is_there = skip_mark(r, mark);

	assert(is_there);
}

static struct bytes read_type_word(struct type_reader *r)
{
	const struct bytes word = bytes_make(r->at, strcspn(r->at, " \n|[]{}:?'"));

	r->at += word.n;
	return word;
}

static json_t *read_object_type(struct type_reader *r)
{
	json_t *schema = json_pack("{s:s s:{} s:[]}", "type", "object", "properties", "required");

	if (r->is_strict)
		(void)json_object_set_new(schema, "additionalProperties", json_false());
	while (!skip_mark(r, '}')) {
		const struct bytes name = read_type_word(r);
		const bool is_optional = skip_mark(r, '?');

		expect_mark(r, ':');
		if (bytes_equal_str(name, "*")) {
			(void)json_object_set_new(schema, "additionalProperties", read_type(r));
			continue;
		}
		(void)json_object_setn_new(json_object_get(schema, "properties"), (const char *)name.p, name.n,
		                           read_type(r));
		if (!is_optional)
			(void)json_array_append_new(json_object_get(schema, "required"),
			                            json_stringn((const char *)name.p, name.n));
	}
	return schema;
}

static json_t *read_single_type(struct type_reader *r)
{
	struct bytes word;
	json_t *schema;

	if (skip_mark(r, '{'))
		return read_object_type(r);
	if (skip_mark(r, '[')) {
		schema = json_pack("{s:s s:o}", "type", "array", "items", read_type(r));
		expect_mark(r, ']');
		return schema;
	}
	if (skip_mark(r, '\'')) {
		word = bytes_make(r->at, strcspn(r->at, "'"));
		r->at += word.n;
		expect_mark(r, '\'');
		return json_pack("{s:s s:[s%]}", "type", "string", "enum", word.p, word.n);
	}
	word = read_type_word(r);
	if (bytes_equal_str(word, "any"))
		return json_object();
	if (bytes_equal_str(word, "time"))
		return json_pack("{s:s s:s}", "type", "string", "format", "date-time");
	assert(bytes_has_word(BYTES_LIT("string integer number boolean null"), word));
	return json_pack("{s:s%}", "type", word.p, word.n);
}

static json_t *read_type(struct type_reader *r)
{
	json_t *choices = json_array(), *schema;

	do {
		json_t *words = json_object_get(json_array_get(choices, json_array_size(choices) - 1), "enum");

		schema = read_single_type(r);
		if (json_array_extend(words, json_object_get(schema, "enum")) != 0)
			(void)json_array_append(choices, schema);
		json_decref(schema);
	} while (skip_mark(r, '|'));
	if (json_array_size(choices) > 1)
		return json_pack("{s:o}", "anyOf", choices);
	schema = json_incref(json_array_get(choices, 0));
	json_decref(choices);
	return schema;
}

json_t *api_schema(const char *type, bool is_strict)
{
	struct type_reader r = { type != NULL ? type : "string", is_strict };
	json_t *schema = read_type(&r);

	assert(*r.at == '\0');
	return schema;
}

json_t *api_result_schema(const struct api_route *route)
{
	json_t *result = route->result != NULL ? api_schema(route->result, false) : NULL, *page;

	if (route->page_key == NULL)
		return result;
	page = api_schema("{items:[any] next:string|null}", false);
	if (route->page_members != NULL) {
		json_t *more = api_schema(route->page_members, false);

		(void)json_object_update(json_object_get(page, "properties"), json_object_get(more, "properties"));
		(void)json_array_extend(json_object_get(page, "required"), json_object_get(more, "required"));
		json_decref(more);
	}
	(void)json_object_set_new(json_object_get(json_object_get(page, "properties"), "items"), "items", result);
	return page;
}

static bool has_schema_type(const json_t *schema, const json_t *value)
{
	static const char *const names[] = {
		[JSON_OBJECT] = "object",          [JSON_ARRAY] = "array", [JSON_STRING] = "string",
		[JSON_INTEGER] = "integer number", [JSON_REAL] = "number", [JSON_TRUE] = "boolean",
		[JSON_FALSE] = "boolean",          [JSON_NULL] = "null",
	};
	const struct bytes type = bytes_of(json_get_text(schema, "type"));
	const json_t *words = json_object_get(schema, "enum");

	for (size_t i = 0; i < json_array_size(words); i++) {
		if (json_equal(json_array_get(words, i), value))
			return true;
	}
	return words == NULL && (type.n == 0 || bytes_has_word(bytes_of(names[json_typeof(value)]), type));
}

/* SCHEMA, or the first of its choices, if it has the type of VALUE; otherwise NULL. */
static const json_t *schema_for_value(const json_t *schema, const json_t *value)
{
	const json_t *choices = json_object_get(schema, "anyOf");

	for (size_t i = 0; i < json_array_size(choices); i++) {
		if (has_schema_type(json_array_get(choices, i), value))
			return json_array_get(choices, i);
	}
	return choices == NULL && has_schema_type(schema, value) ? schema : NULL;
}

static void describe_schema(const json_t *schema, struct buffer *to)
{
	const json_t *choices = json_object_get(schema, "anyOf"), *words = json_object_get(schema, "enum");
	const char *type = json_get_text(schema, "type");

	for (size_t i = 0; i < json_array_size(choices); i++)
		describe_schema(json_array_get(choices, i), to);
	for (size_t i = 0; i < json_array_size(words); i++)
		buffer_addf(to, "%s\"%s\"", to->n > 0 ? " or " : "", json_string_value(json_array_get(words, i)));
	if (choices == NULL && words == NULL)
		buffer_addf(to, "%s%s%s", to->n > 0 ? " or " : "",
		            type[0] == 'n' && type[2] == 'l' ? ""
		            : strchr("aio", type[0]) != NULL ? "an "
		                                             : "a ",
		            type);
}

/* NULL if an object of SCHEMA cannot have the member NAME. */
static const json_t *member_schema(const json_t *schema, const char *name)
{
	const json_t *member = json_object_get(json_object_get(schema, "properties"), name);

	if (member == NULL)
		member = json_object_get(schema, "additionalProperties");
	return json_is_object(member) ? member : NULL;
}

static bool check_members(const json_t *schema, const json_t *object, const char *name, struct fault *why)
{
	const json_t *required = json_object_get(schema, "required");
	char path[VALUE_NAME_SIZE];
	const char *key;
	json_t *member;

	for (size_t i = 0; i < json_array_size(required); i++) {
		key = json_string_value(json_array_get(required, i));
		if (json_object_get(object, key) == NULL)
			return fault_set(why, FAULT_CLIENT, "%s.%s is missing", name, key);
	}
	json_object_foreach ((json_t *)object, key, member) {
		(void)snprintf(path, sizeof(path), "%s.%s", name, key);
		if (member_schema(schema, key) == NULL)
			return fault_set(why, FAULT_CLIENT, "%s is not a member of this request", path);
		if (!api_schema_check(member_schema(schema, key), member, path, why))
			return false;
	}
	return true;
}

bool api_schema_check(const json_t *schema, const json_t *value, const char *name, struct fault *why)
{
	const json_t *chosen = schema_for_value(schema, value);
	char path[VALUE_NAME_SIZE];

	if (chosen == NULL) {
		struct buffer expected = { 0 };

		describe_schema(schema, &expected);
		(void)fault_set(why, FAULT_CLIENT, "%s must be %.*s", name, BYTES_FMT(buffer_bytes(&expected)));
		buffer_fini(&expected);
		return false;
	}
	if (json_object_size(chosen) == 0)
		return true;
	for (size_t i = 0; i < json_array_size(value); i++) {
		(void)snprintf(path, sizeof(path), "%s[%zu]", name, i);
		if (!api_schema_check(json_object_get(chosen, "items"), json_array_get(value, i), path, why))
			return false;
	}
	return !json_is_object(value) || check_members(chosen, value, name, why);
}

void api_schema_trim(const json_t *schema, json_t *value)
{
	const json_t *chosen = schema_for_value(schema, value);
	const char *key;
	json_t *member;
	void *next;

	if (json_object_size(chosen) == 0)
		return;
	for (size_t i = 0; i < json_array_size(value); i++)
		api_schema_trim(json_object_get(chosen, "items"), json_array_get(value, i));
	json_object_foreach_safe (value, next, key, member) {
		if (member_schema(chosen, key) != NULL)
			api_schema_trim(member_schema(chosen, key), member);
		else
			(void)json_object_del(value, key);
	}
}
