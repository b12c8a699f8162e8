/* email_immutable.c - a client may send a whole Email as a patch (RFC 8620 section 5.3), so its other properties are
 * compared with their current values. Body parts must have the default properties of Email/get. */
#include "email_goal.h"
#include "email_object.h"
#include "jmap_blob.h"
#include "jmap_json.h"
#include "jmap_patch.h"

static json_t *immutable_metadata(const struct ledger *l, uint32_t email)
{
	const struct ledger_email *m = ledger_email(l, email);
	char thread_id[LEDGER_THREAD_ID_MAX];

	ledger_thread_id(l, m->thread, thread_id);
	return json_pack("{s:s, s:o, s:s, s:I, s:o}", "id", m->id, "blobId", json_sprintf("%c%s", BLOB_OF_EMAIL, m->id),
	                 "threadId", thread_id, "size", (json_int_t)m->size, "receivedAt", jmap_date(m->received, 0));
}

static bool is_email_property(const char *name)
{
	json_t *arguments = json_pack("{s:[s]}", "properties", name);
	struct arena scratch = { 0 };
	struct email_request request;
	const bool is_known = email_request_read(arguments, true, &scratch, &request) == NULL;

	arena_fini(&scratch);
	json_decref(arguments);
	return is_known;
}

/* The properties that PATCH names, as a new array. NULL: it is refused. */
static json_t *patched_properties(struct call *c, json_t *patch)
{
	json_t *names = json_array(), *value;
	const char *path;

	json_object_foreach (patch, path, value) {
		struct bytes rest = bytes_of(path);
		struct buffer first = { 0 };
		const char *name;

		(void)jmap_patch_next(&rest, &first);
		name = arena_adopt_str(&c->task.arena, &first);
		if (!is_email_property(name))
			(void)jmap_refuse_property(c, name, "an Email has no such property");
		else if (!jmap_list_has(names, name))
			json_array_append_new(names, json_string(name));
	}
	if (c->refusal == NULL)
		return names;
	json_decref(names);
	return NULL;
}

static bool add_content_properties(struct call *c, const struct email_request *request, json_t *current, uint64_t *work)
{
	struct email_source source = { .blob_id = json_get_bytes(current, "blobId") };
	struct buffer message = { 0 }, text = { 0 };
	struct email_writer w = { .request = request,
		                  .limits = &c->task.user.server->mime_limits,
		                  .to = &text,
		                  .max_bytes = JMAP_MAX_RESPONSE_BYTES,
		                  .max_work = JMAP_MAX_READ_BYTES };
	json_t *content = NULL;

	if (!email_check_work(c, *work))
		return false;
	buffer_add_u8(&text, '{');
	if (blob_read_counted(c, source.blob_id, &message, work) == BLOB_FOUND) {
		source.message = buffer_bytes(&message);
		if (email_write_content(&w, &source)) {
			buffer_add_u8(&text, '}');
			content = json_loadb((const char *)text.p, text.n, JSON_ALLOW_NUL, NULL);
		}
	}
	*work += w.work;
	buffer_fini(&message);
	buffer_fini(&text);
	if (content == NULL)
		return call_has_failed(c)
		               ? false
		               : jmap_refuse(c, "invalidProperties", "only keywords and mailboxIds can be changed");
	return json_object_update_new(current, content) == 0;
}

static bool add_named_properties(struct call *c, json_t *names, json_t *patch, json_t *current, uint64_t *work)
{
	json_t *arguments = json_pack("{s:O, s:b}", "properties", names, "fetchAllBodyValues",
	                              json_object_size(json_object_get(patch, "bodyValues")) > 0);
	struct arena scratch = { 0 };
	struct email_request request;
	const char *problem = email_request_read(arguments, true, &scratch, &request);
	const bool ok = problem != NULL
	                        ? jmap_refuse(c, "invalidProperties", "%s", problem)
	                        : request.content.count == 0 || add_content_properties(c, &request, current, work);

	arena_fini(&scratch);
	json_decref(arguments);
	return ok;
}

static bool compare_patched(struct call *c, json_t *names, json_t *patch, json_t *current)
{
	json_t *after = json_deep_copy(current), *name;
	struct bytes path;
	const char *problem = jmap_patch_apply(after, patch, &path);
	size_t i;

	if (problem != NULL)
		(void)jmap_refuse(c, "invalidPatch", "\"%.*s\" %s", BYTES_FMT(path), problem);
	json_array_foreach (names, i, name) {
		const char *property = json_string_value(name);

		if (problem == NULL &&
		    !json_equal(json_object_get(current, property), json_object_get(after, property)))
			(void)jmap_refuse_property(c, property, "only keywords and mailboxIds can be changed");
	}
	json_decref(after);
	return c->refusal == NULL;
}

bool email_check_immutable(struct call *c, uint32_t email, json_t *patch, uint64_t *work)
{
	json_t *names, *current;
	bool ok;

	if (json_object_size(patch) == 0)
		return true;
	if (json_object_size(patch) > EMAIL_MAX_PROPERTIES)
		return jmap_refuse(c, "invalidPatch",
		                   "the patch has more than %d paths outside keywords and mailboxIds",
		                   EMAIL_MAX_PROPERTIES);
	names = patched_properties(c, patch);
	if (names == NULL)
		return false;
	current = immutable_metadata(jmap_ledger(c), email);
	ok = add_named_properties(c, names, patch, current, work) && compare_patched(c, names, patch, current);
	json_decref(current);
	json_decref(names);
	return ok;
}
