/* jmap_request_parse.c - the checks that can reject a complete request (RFC 8620 sections 3.3 and 3.6.1). */
#include "jmap_json.h"
#include "jmap_limits.h"
#include "jmap_request.h"
#include "json.h"

#define BYTES_PER_VALUE 128
#define MAX_QUOTED 100 /* bytes of the client's text in a problem */

void jmap_problem_write(struct buffer *to, unsigned status, const char *type, const char *limit, const char *format,
                        ...)
{
	struct buffer detail = { 0 };
	va_list ap;

	va_start(ap, format);
	buffer_vaddf(&detail, format, ap);
	va_end(ap);
	buffer_addf(to, "{\"type\":\"" JMAP_URN "error:%s\",\"status\":%u", type, status);
	if (limit != NULL)
		json_key_string(to, "limit", bytes_of(limit));
	json_key_string(to, "detail", buffer_bytes(&detail));
	buffer_add_u8(to, '}');
	buffer_fini(&detail);
}

void jmap_problem_write_too_large(struct buffer *to)
{
	jmap_problem_write(to, 400, "limit", "maxSizeRequest", "The request has more than %d bytes.",
	                   JMAP_MAX_REQUEST_BYTES);
}

static bool reject_request(struct buffer *problem, const char *detail)
{
	jmap_problem_write(problem, 400, "notRequest", NULL, "%s", detail);
	return false;
}

/* This precedes the parser, which has no such limits. TEXT need not be valid. */
static bool check_json_extent(struct bytes text, size_t *memory_r, struct buffer *problem)
{
	size_t depth = 0, values = 1;
	bool is_in_string = false;

	for (size_t i = 0; i < text.n && depth <= JMAP_MAX_JSON_DEPTH; i++) {
		const uint8_t c = text.p[i];

		if (c == '"') {
			is_in_string = !is_in_string;
		} else if (is_in_string) {
			i += c == '\\';
		} else {
			values += c == ',' || c == '[' || c == '{';
			depth += c == '[' || c == '{';
			depth -= (c == ']' || c == '}') && depth > 0;
		}
	}
	if (depth > JMAP_MAX_JSON_DEPTH)
		jmap_problem_write(problem, 400, "notJSON", NULL, "The JSON is nested more than %d levels deep.",
		                   JMAP_MAX_JSON_DEPTH);
	else if (values > JMAP_MAX_VALUES)
		jmap_problem_write(problem, 400, "limit", "maxSizeRequest", "The request has more than %d JSON values.",
		                   JMAP_MAX_VALUES);
	*memory_r = text.n + values * BYTES_PER_VALUE;
	return depth <= JMAP_MAX_JSON_DEPTH && values <= JMAP_MAX_VALUES;
}

json_t *jmap_request_parse_json(struct bytes text, size_t *memory_r, struct buffer *problem)
{
	json_error_t error;
	json_t *value;

	if (text.n > JMAP_MAX_REQUEST_BYTES) {
		jmap_problem_write_too_large(problem);
		return NULL;
	}
	if (!check_json_extent(text, memory_r, problem))
		return NULL;
	value = json_loadb(text.n > 0 ? (const char *)text.p : "", text.n,
	                   JSON_REJECT_DUPLICATES | JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
	if (value == NULL)
		jmap_problem_write(problem, 400, "notJSON", NULL, "The request is not I-JSON at byte %d: %s.",
		                   error.position, error.text);
	return value;
}

static bool is_list_of(const json_t *list, bool (*is_item)(const json_t *item))
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		if (!is_item(json_array_get(list, i)))
			return false;
	}
	return json_is_array(list);
}

static bool is_invocation(const json_t *item)
{
	return json_array_size(item) == 3 && json_is_string(json_array_get(item, 0)) &&
	       json_is_object(json_array_get(item, 1)) && json_is_string(json_array_get(item, 2));
}

static bool is_map_of_ids(json_t *map)
{
	for (void *it = json_object_iter(map); it != NULL; it = json_object_iter_next(map, it)) {
		if (!jmap_is_id(bytes_of(json_object_iter_key(it))) ||
		    !jmap_is_id(jmap_bytes(json_object_iter_value(it))))
			return false;
	}
	return json_is_object(map);
}

/* Each capability is kept once, because the list accompanies every call. */
static bool read_using(struct jmap_request *r, const json_t *using, struct buffer *problem)
{
	for (size_t i = 0; i < json_array_size(using); i++) {
		json_t *uri = json_array_get(using, i);

		if (!jmap_is_capability(jmap_bytes(uri))) {
			jmap_problem_write(problem, 400, "unknownCapability", NULL,
			                   "This server does not have the capability \"%.*s\".",
			                   BYTES_FMT(bytes_sub(jmap_bytes(uri), 0, MAX_QUOTED)));
			return false;
		}
		if (!jmap_list_has(r->using, json_string_value(uri)))
			(void)json_array_append(r->using, uri);
	}
	return true;
}

bool jmap_request_parse(struct jmap_request *r, struct bytes text, struct buffer *problem)
{
	json_t *using, *created_ids;

	*r = (struct jmap_request){ .using = json_array(),
		                    .budget = { .values = JMAP_MAX_VALUES, .bytes = JMAP_MAX_REQUEST_BYTES } };
	if ((r->parsed = jmap_request_parse_json(text, &r->own_bytes, problem)) == NULL)
		return false;
	using = json_object_get(r->parsed, "using");
	created_ids = json_object_get(r->parsed, "createdIds");
	r->calls = json_object_get(r->parsed, "methodCalls");
	r->returns_created_ids = !jmap_is_null(created_ids);
	r->created_ids = r->returns_created_ids ? json_incref(created_ids) : json_object();
	if (!json_is_object(r->parsed))
		return reject_request(problem, "The request must be a JSON object.");
	if (!jmap_is_string_list(using))
		return reject_request(problem, "using must be an array of strings.");
	if (!is_list_of(r->calls, is_invocation))
		return reject_request(problem, "methodCalls must be an array of [name, arguments, call id].");
	if (!is_map_of_ids(r->created_ids))
		return reject_request(problem, "createdIds must be an object from creation ids to ids.");
	if (json_array_size(r->calls) > JMAP_MAX_CALLS) {
		jmap_problem_write(problem, 400, "limit", "maxCallsInRequest", "The request has more than %d calls.",
		                   JMAP_MAX_CALLS);
		return false;
	}
	return read_using(r, using, problem);
}
