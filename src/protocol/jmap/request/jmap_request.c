/* jmap_request.c - responses stay text. One is parsed only for a reference to it, or for the ids that it has created.
 */
#include "jmap_request.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "jmap_limits.h"
#include "json.h"

struct jmap_result {
	char *name;
	struct buffer text;
	const json_t *call_id;
	json_t *parsed;      /* NULL: not yet */
	bool has_unread_ids; /* it may have created objects that are not in created_ids yet */
};

void jmap_request_fini(struct jmap_request *r)
{
	for (size_t i = 0; i < r->result_count; i++) {
		free(r->results[i].name);
		buffer_fini(&r->results[i].text);
		json_decref(r->results[i].parsed);
	}
	free(r->results);
	json_decref(r->using);
	json_decref(r->created_ids);
	json_decref(r->arguments);
	json_decref(r->parsed);
	*r = (struct jmap_request){ 0 };
}

/* ---- responses ---- */

static json_t *parsed_result(struct jmap_result *result)
{
	if (result->parsed == NULL)
		result->parsed = json_loadb((const char *)result->text.p, result->text.n, JSON_ALLOW_NUL, NULL);
	return result->parsed;
}

static struct jmap_result *store_result(struct jmap_request *r, const char *name, struct buffer *text)
{
	r->results = must_realloc(r->results, r->result_count + 1, sizeof(*r->results));
	r->results[r->result_count] =
		(struct jmap_result){ .name = must_strdup(name),
		                      .text = *text,
		                      .call_id = json_array_get(json_array_get(r->calls, r->next_call - 1), 2) };
	r->result_bytes += text->n;
	*text = (struct buffer){ 0 };
	return &r->results[r->result_count++];
}

void jmap_request_fail(struct jmap_request *r, const char *type, const char *description)
{
	json_t *error = jmap_error(type, description);
	struct buffer text = { 0 };

	jmap_json_write(&text, error);
	json_decref(error);
	(void)store_result(r, "error", &text);
}

static void note_created_ids(struct jmap_request *r, struct jmap_result *result)
{
	json_t *created = json_object_get(parsed_result(result), "created");

	result->has_unread_ids = false;
	for (void *it = json_object_iter(created); it != NULL; it = json_object_iter_next(created, it)) {
		json_t *id = json_object_get(json_object_iter_value(it), "id");

		if (json_is_string(id))
			(void)json_object_set(r->created_ids, json_object_iter_key(it), id);
	}
}

void jmap_request_add(struct jmap_request *r, const char *name, struct buffer *arguments)
{
	if (!r->method->changes && r->result_bytes + arguments->n > JMAP_MAX_RESPONSE_BYTES) {
		buffer_fini(arguments);
		jmap_request_fail(r, "requestTooLarge", "the responses to one request may have 64 MiB in total");
		return;
	}
	store_result(r, name, arguments)->has_unread_ids =
		r->method->changes && (r->returns_created_ids || r->next_call < json_array_size(r->calls));
}

void jmap_request_write(const struct jmap_request *r, const char *session_state, struct buffer *to)
{
	buffer_add_str(to, "{\"methodResponses\":[");
	for (size_t i = 0; i < r->result_count; i++) {
		buffer_add_str(to, i > 0 ? ",[" : "[");
		json_add_text(to, bytes_of(r->results[i].name));
		buffer_add_u8(to, ',');
		buffer_add(to, buffer_bytes(&r->results[i].text));
		buffer_add_u8(to, ',');
		jmap_json_write(to, r->results[i].call_id);
		buffer_add_u8(to, ']');
	}
	buffer_add_u8(to, ']');
	if (r->returns_created_ids) {
		json_key(to, "createdIds");
		jmap_json_write(to, r->created_ids);
	}
	json_key_string(to, "sessionState", bytes_of(session_state));
	buffer_add_u8(to, '}');
}

/* ---- result references ---- */

static struct jmap_result *first_result_of(const struct jmap_request *r, const json_t *call_id)
{
	for (size_t i = 0; i < r->result_count; i++) {
		if (json_equal(r->results[i].call_id, call_id))
			return &r->results[i];
	}
	return NULL;
}

/* Returns NULL and sets *VALUE_R to a new reference, or returns the reason for the failure. */
static const char *follow_reference(struct jmap_request *r, const json_t *reference, json_t **value_r)
{
	const json_t *call_id = json_object_get(reference, "resultOf"), *name = json_object_get(reference, "name"),
		     *path = json_object_get(reference, "path");
	struct jmap_result *result;

	if (!json_is_string(call_id) || !json_is_string(name) || !json_is_string(path))
		return "a reference needs the strings resultOf, name and path";
	if ((result = first_result_of(r, call_id)) == NULL)
		return "no earlier call has the id in resultOf";
	if (!bytes_equal_str(jmap_bytes(name), result->name))
		return strcmp(result->name, "error") == 0 ? "the call in resultOf has failed"
		                                          : "the first response of that call has another name";
	if (result->parsed == NULL) {
		if (result->text.n > JMAP_MAX_REQUEST_BYTES - r->parsed_result_bytes)
			return "the responses that one request refers to may have 10 MB in total";
		r->parsed_result_bytes += result->text.n;
	}
	if ((*value_r = jmap_pointer_evaluate(parsed_result(result), jmap_bytes(path), &r->budget)) != NULL)
		return NULL;
	return r->budget.is_spent ? "the references of one request may yield 10 MB and 300,000 values in total"
	                          : "the response has nothing at that path";
}

static bool reject_argument(struct jmap_request *r, const char *type, const char *key, const char *reason)
{
	char *description = must_printf("%.100s: %s", key, reason);

	jmap_request_fail(r, type, description);
	free(description);
	return false;
}

/* False: the call has failed. */
static bool resolve_arguments(struct jmap_request *r, json_t *given)
{
	json_decref(r->arguments);
	r->arguments = json_object();
	for (void *it = json_object_iter(given); it != NULL; it = json_object_iter_next(given, it)) {
		const char *key = json_object_iter_key(it), *reason;
		json_t *value = json_object_iter_value(it);

		if (key[0] != '#')
			(void)json_object_set(r->arguments, key, value);
		else if (json_object_get(given, key + 1) != NULL)
			return reject_argument(r, "invalidArguments", key, "the argument is also given without #");
		else if ((reason = follow_reference(r, value, &value)) != NULL)
			return reject_argument(r, "invalidResultReference", key, reason);
		else
			(void)json_object_set_new(r->arguments, key + 1, value);
	}
	return true;
}

/* ---- calls ---- */

/* Some clients send mail with only the capability "mail", and report success although the call has failed. */
static bool uses_capability(const struct jmap_request *r, const char *uri)
{
	return jmap_list_has(r->using, uri) ||
	       (strcmp(uri, JMAP_URN "submission") == 0 && jmap_list_has(r->using, JMAP_URN "mail"));
}

static bool prepare_call(struct jmap_request *r, const json_t *call)
{
	const json_t *name = json_array_get(call, 0);

	r->method = jmap_method_find(jmap_bytes(name));
	if (r->method == NULL)
		return reject_argument(r, "unknownMethod", json_string_value(name), "there is no such method");
	if (!uses_capability(r, r->method->capability))
		return reject_argument(r, "unknownMethod", r->method->capability,
		                       "the method needs this capability in using");
	if (!resolve_arguments(r, json_array_get(call, 1)))
		return false;
	return r->method->lacks_account || json_is_string(json_object_get(r->arguments, "accountId")) ||
	       reject_argument(r, "invalidArguments", "accountId", "a string is required");
}

bool jmap_request_next(struct jmap_request *r)
{
	for (size_t i = 0; i < r->result_count; i++) {
		if (r->results[i].has_unread_ids)
			note_created_ids(r, &r->results[i]);
	}
	while (r->next_call < json_array_size(r->calls)) {
		if (prepare_call(r, json_array_get(r->calls, r->next_call++)))
			return true;
	}
	return false;
}
