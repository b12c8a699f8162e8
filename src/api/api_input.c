/* api_input.c - collects a request's inputs from its path, query and body, and checks them against the route. */
#include <stdio.h>
#include <string.h>

#include "api_private.h"
#include "http_url.h"
#include "utf8.h"

#define MAX_TEXT 1024 /* bytes, without API_LONG_TEXT */

static const struct api_input page_inputs[] = {
	{ "limit", "integer", .help = "The size of the page, from 1 to 1000. The default is 100." },
	{ "after", .help = "The value of `next` in the previous page." },
	{ "q", .help = "List only the items that contain this text, in any case." },
};

static const struct api_input *declared_input(const struct api_route *route, struct bytes name)
{
	for (const struct api_input *in = route->inputs; in != NULL && in->name != NULL; in++) {
		if (bytes_equal_str(name, in->name))
			return in;
	}
	return NULL;
}

const struct api_input *api_route_input(const struct api_route *route, size_t index)
{
	for (const struct api_input *in = route->inputs; in != NULL && in->name != NULL; in++) {
		if (index-- == 0)
			return in;
	}
	for (size_t i = 0; route->page_key != NULL && i < sizeof(page_inputs) / sizeof(page_inputs[0]); i++) {
		if (declared_input(route, bytes_of(page_inputs[i].name)) == NULL && index-- == 0)
			return &page_inputs[i];
	}
	return NULL;
}

enum api_place api_input_place(const struct api_route *route, const struct api_input *input)
{
	char placeholder[64];

	(void)snprintf(placeholder, sizeof(placeholder), "{%s}", input->name);
	if (strstr(route->path, placeholder) != NULL)
		return API_IN_PATH;
	if (route->upload != NULL)
		return API_IN_QUERY;
	return strcmp(route->method, "GET") == 0 || strcmp(route->method, "DELETE") == 0 ? API_IN_QUERY : API_IN_BODY;
}

/* NULL after api_fail(). */
static const struct api_input *expected_input(struct api_call *call, struct bytes name, enum api_place place)
{
	const struct api_input *in;

	for (size_t i = 0; (in = api_route_input(call->route, i)) != NULL; i++) {
		if (bytes_equal_str(name, in->name) && api_input_place(call->route, in) == place)
			return in;
	}
	return api_fail(call, place == API_IN_BODY ? 422 : 400, "\"%.*s\" is not a %s of this request",
	                BYTES_FMT(bytes_sub(name, 0, 64)), place == API_IN_BODY ? "member" : "parameter");
}

/* A URL has only text, so the type says what a word means. */
static json_t *value_of_text(const char *type, struct bytes text)
{
	uint64_t number;

	if (strstr(type, "integer") != NULL && bytes_to_u64(text, INT64_MAX, &number))
		return json_integer((json_int_t)number);
	if (strstr(type, "boolean") != NULL && bytes_has_word(BYTES_LIT("true false"), text))
		return json_boolean(bytes_equal_str(text, "true"));
	return bytes_find(text, '\0') < text.n ? NULL : json_stringn(text.n > 0 ? (const char *)text.p : "", text.n);
}

bool api_input_add_text(struct api_call *call, struct bytes name, struct bytes text, enum api_place place)
{
	const struct api_input *in = expected_input(call, name, place);
	const char *type = in != NULL && in->type != NULL ? in->type : "string";
	struct buffer decoded = { 0 };
	json_t *value = NULL, *given;

	if (in == NULL)
		return false;
	if (http_percent_decode(text, place == API_IN_QUERY, &decoded))
		value = value_of_text(type, buffer_bytes(&decoded));
	buffer_fini(&decoded);
	if (value == NULL)
		return api_fail(call, 400, "%s is not percent-encoded UTF-8 text", in->name);
	given = json_object_get(call->input, in->name);
	if (type[0] == '[' && given != NULL)
		return json_array_append_new(given, value) == 0;
	(void)json_object_set_new(call->input, in->name, type[0] == '[' ? json_pack("[o]", value) : value);
	return given == NULL || api_fail(call, 400, "%s is given more than once", in->name);
}

static bool read_query(struct api_call *call, struct bytes query)
{
	while (query.n > 0) {
		const struct bytes pair = bytes_sub(query, 0, bytes_find(query, '&'));
		const struct bytes name = bytes_sub(pair, 0, bytes_find(pair, '='));

		if (pair.n > 0 && !api_input_add_text(call, name, bytes_from(pair, name.n + 1), API_IN_QUERY))
			return false;
		query = bytes_from(query, pair.n + 1);
	}
	return true;
}

static bool is_json_type(struct bytes content_type)
{
	const struct bytes type = bytes_trim(bytes_sub(content_type, 0, bytes_find(content_type, ';')));

	return type.n == 0 || bytes_equal_nocase_str(type, "application/json") ||
	       bytes_equal_nocase_str(type, "application/merge-patch+json");
}

static bool read_body(struct api_call *call, struct bytes content_type, struct bytes body)
{
	json_error_t error;
	json_t *object, *value;
	const char *name;
	bool ok = true;

	if (body.n == 0)
		return true;
	if (!is_json_type(content_type))
		return api_fail(call, 415, "the body must have Content-Type: application/json");
	object = json_loadb((const char *)body.p, body.n, JSON_REJECT_DUPLICATES | JSON_DECODE_ANY, &error);
	/* The parser's message quotes the input, which may be a password. */
	if (object == NULL)
		return api_fail(call, 400, "the body is not valid JSON: %.*s, in line %d at column %d",
		                BYTES_FMT(bytes_sub(bytes_of(error.text), 0,
		                                    bytes_search(bytes_of(error.text), BYTES_LIT(" near ")))),
		                error.line, error.column);
	if (!json_is_object(object))
		ok = api_fail(call, 400, "the body must be a JSON object");
	json_object_foreach (object, name, value) {
		ok = ok && expected_input(call, bytes_of(name), API_IN_BODY) != NULL &&
		     json_object_set(call->input, name, value) == 0;
	}
	json_decref(object);
	return ok;
}

static bool has_only_short_text(json_t *value)
{
	const struct bytes text = bytes_of(json_string_value(value));
	const char *name;
	json_t *member;

	for (size_t i = 0; i < json_array_size(value); i++) {
		if (!has_only_short_text(json_array_get(value, i)))
			return false;
	}
	json_object_foreach (value, name, member) {
		if (!has_only_short_text(member))
			return false;
	}
	return text.n <= MAX_TEXT && utf8_is_printable(text);
}

static bool check_input(struct api_call *call, const struct api_input *in)
{
	const unsigned status = api_input_place(call->route, in) == API_IN_BODY ? 422 : 400;
	json_t *value = json_object_get(call->input, in->name), *schema;
	struct fault why;
	bool ok;

	if (value == NULL)
		return (in->flags & API_REQUIRED) == 0 || api_fail(call, status, "%s is missing", in->name);
	if ((in->flags & API_CLUSTER_ONLY) != 0 && call->caller.role != API_CLUSTER_ADMIN)
		return api_fail(call, 403, "only an administrator of the cluster may give %s", in->name);
	schema = api_schema(in->type, true);
	ok = api_schema_check(schema, value, in->name, &why);
	json_decref(schema);
	if (!ok)
		return api_fail(call, status, "%s", why.what);
	return (in->flags & API_LONG_TEXT) != 0 || has_only_short_text(value) ||
	       api_fail(call, status, "%s has control characters, or is longer than %d bytes", in->name, MAX_TEXT);
}

bool api_input_read(struct api_request *r)
{
	struct api_call *call = &r->call;
	const struct api_input *in;

	if (!read_query(call, r->in.at[API_FIELD_QUERY]) ||
	    (call->route->upload == NULL &&
	     !read_body(call, r->in.at[API_FIELD_CONTENT_TYPE], r->in.at[API_FIELD_BODY])))
		return false;
	for (size_t i = 0; (in = api_route_input(call->route, i)) != NULL; i++) {
		if (!check_input(call, in))
			return false;
	}
	return call->route->page_key == NULL || (api_page_limit(call) >= 1 && api_page_limit(call) <= API_MAX_PAGE) ||
	       api_fail(call, 400, "limit must be from 1 to %d", API_MAX_PAGE);
}

static bool resolve_value(struct api_call *call, api_resolve_fn *resolve, json_t *value)
{
	const char *name;

	for (size_t i = 0; i < json_array_size(value); i++) {
		if (!resolve_value(call, resolve, json_array_get(value, i)))
			return false;
	}
	if (!json_is_string(value))
		return true;
	name = resolve(call, json_string_value(value));
	return name != NULL && (json_string_set(value, name) == 0 || api_fail(call, 422, "a name is not valid UTF-8"));
}

bool api_input_resolve(struct api_call *call)
{
	for (const struct api_input *in = call->route->inputs; in != NULL && in->name != NULL; in++) {
		json_t *value = json_object_get(call->input, in->name);

		if (in->max != 0 && value != NULL &&
		    (json_integer_value(value) < 1 || json_integer_value(value) > in->max))
			return api_fail(call, 422, "%s must be from 1 to %u", in->name, in->max);
		if (in->resolve != NULL && !resolve_value(call, in->resolve, value))
			return false;
	}
	return true;
}

const char *api_text(const struct api_call *call, const char *name)
{
	return json_string_value(json_object_get(call->input, name));
}

size_t api_page_limit(const struct api_call *call)
{
	const json_t *limit = json_object_get(call->input, "limit");

	return limit != NULL ? (size_t)json_integer_value(limit) : API_DEFAULT_PAGE;
}
