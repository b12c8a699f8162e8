/* jmap_history.c - the methods that the ledger answers alone: /changes (RFC 8620 section 5.2) and Thread/get (RFC 8621
 * section 3.1). */
#include "jmap_call.h"
#include "jmap_handlers.h"
#include "json.h"

bool jmap_respond_changes(struct call *c, const char *type, json_t *minor_properties)
{
	json_t *since = NULL, *response, *lists[LEDGER_DESTROYED + 1];
	int64_t max = JMAP_MAX_CHANGES;
	struct ledger_changes changes;

	if (!call_allow_arguments(c, "sinceState maxChanges") || !call_argument(c, "sinceState", JSON_STRING, &since) ||
	    !call_int_argument(c, "maxChanges", 1, &max))
		return false;
	if (since == NULL)
		return call_fail(c, "invalidArguments", "sinceState is missing.");
	if (!ledger_changes(c->ledger, type, jmap_bytes(since), max < JMAP_MAX_CHANGES ? (size_t)max : JMAP_MAX_CHANGES,
	                    &c->task.arena, &changes))
		return call_fail(c, "cannotCalculateChanges", "That state is unknown or too old.");
	for (size_t i = 0; i <= LEDGER_DESTROYED; i++)
		lists[i] = json_array();
	for (size_t i = 0; i < changes.count; i++)
		(void)json_array_append_new(lists[changes.at[i].kind], json_string(changes.at[i].id));
	response = json_pack("{s:O,s:s,s:b,s:o,s:o,s:o}", "oldState", since, "newState", changes.state,
	                     "hasMoreChanges", changes.has_more, "created", lists[LEDGER_CREATED], "updated",
	                     lists[LEDGER_UPDATED], "destroyed", lists[LEDGER_DESTROYED]);
	if (minor_properties != NULL) {
		const bool is_minor = changes.is_minor && changes.count > 0 &&
		                      json_array_size(lists[LEDGER_UPDATED]) == changes.count;

		(void)json_object_set(response, "updatedProperties", is_minor ? minor_properties : json_null());
	}
	return call_respond(c, NULL, response);
}

static bool run_email_changes(struct call *c)
{
	return jmap_ledger(c) != NULL && jmap_respond_changes(c, LEDGER_EMAIL, NULL);
}

static bool run_thread_changes(struct call *c)
{
	return jmap_ledger(c) != NULL && jmap_respond_changes(c, LEDGER_THREAD, NULL);
}

static void write_thread_object(struct buffer *to, const struct ledger *l, uint32_t thread, bool with_emails)
{
	char id[LEDGER_THREAD_ID_MAX];

	ledger_thread_id(l, thread, id);
	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "id", bytes_of(id));
	if (with_emails) {
		buffer_add_str(to, ",\"emailIds\":[");
		for (uint32_t email = ledger_thread(l, thread)->emails; email != 0;
		     email = ledger_email(l, email)->next_in_thread) {
			json_sep(to);
			json_add_text(to, bytes_of(ledger_email(l, email)->id));
		}
		buffer_add_u8(to, ']');
	}
	buffer_add_u8(to, '}');
}

static bool write_all_threads(struct call *c, struct buffer *to, bool with_emails)
{
	const struct ledger *l = c->ledger;
	size_t count = 0;

	for (uint32_t thread = 1; thread < l->thread_count; thread++) {
		if (!ledger_thread(l, thread)->stamp.is_live)
			continue;
		if (++count > JMAP_MAX_GET)
			return call_fail(c, "requestTooLarge", "The account has more than %d threads.", JMAP_MAX_GET);
		write_thread_object(to, l, thread, with_emails);
	}
	return true;
}

static bool check_thread_properties(struct call *c, const json_t *properties)
{
	for (size_t i = 0; i < json_array_size(properties); i++) {
		const struct bytes name = jmap_bytes(json_array_get(properties, i));

		if (!bytes_equal_str(name, "id") && !bytes_equal_str(name, "emailIds"))
			return call_fail(c, "invalidArguments", "The properties of a Thread are id and emailIds.");
	}
	return true;
}

static bool run_thread_get(struct call *c)
{
	json_t *ids = NULL, *properties = NULL, *missing = call_keep(c, json_array());
	struct buffer text = { 0 };
	bool with_emails;

	if (!call_allow_arguments(c, "ids properties") || !jmap_ids_argument(c, "ids", JMAP_MAX_GET, &ids) ||
	    !call_argument(c, "properties", JSON_ARRAY, &properties) || !check_thread_properties(c, properties) ||
	    jmap_ledger(c) == NULL)
		return false;
	with_emails = properties == NULL || jmap_list_has(properties, "emailIds");
	jmap_list_begin(c, &text, LEDGER_THREAD);
	if (ids == NULL)
		(void)write_all_threads(c, &text, with_emails);
	for (size_t i = 0; i < json_array_size(ids); i++) {
		const uint32_t thread = ledger_find_thread(c->ledger, jmap_bytes(json_array_get(ids, i)));

		if (thread != 0)
			write_thread_object(&text, c->ledger, thread, with_emails);
		else
			(void)json_array_append(missing, json_array_get(ids, i));
	}
	return jmap_list_respond(c, &text, missing);
}

const struct call_handler jmap_history_handlers[] = {
	{ "Email/changes", run_email_changes, NULL, 0 },
	{ "Thread/changes", run_thread_changes, NULL, 0 },
	{ "Thread/get", run_thread_get, NULL, 0 },
	{ JMAP_STATES, jmap_states, NULL, 0 },
	{ 0 },
};
