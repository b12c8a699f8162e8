/* fe_jmap_copy_objects.c - Email/copy and ContactCard/copy (RFC 8620 section 5.4, RFC 8621 section 4.7). */
#include <string.h>

#include "fe_jmap_copy_private.h"

/* The id in GIVEN, with a creation id resolved. NULL: it has none. */
static json_t *id_of_original(const struct account_copy *x, const json_t *given)
{
	json_t *id = json_object_get(given, "id"), *resolved = NULL;

	if (bytes_starts(jmap_bytes(id), BYTES_LIT("#")))
		resolved = jmap_get_member(x->invocation->created_ids, bytes_from(jmap_bytes(id), 1));
	return resolved != NULL ? resolved : json_is_string(id) ? id : NULL;
}

static json_t *original_of_item(const struct account_copy *x)
{
	return jmap_get_member(x->originals, jmap_bytes(id_of_original(x, json_object_iter_value(x->item))));
}

static json_t *blob_of_email_item(struct account_copy *x)
{
	json_t *given = json_object_iter_value(x->item), *invalid = json_array(), *value;
	json_t *blob = json_object_get(original_of_item(x), "blobId");
	const char *name;

	if (id_of_original(x, given) == NULL)
		json_array_append_new(invalid, json_string("id"));
	json_object_foreach (given, name, value) {
		if (!bytes_has_word(BYTES_LIT("id mailboxIds keywords receivedAt"), bytes_of(name)))
			json_array_append_new(invalid, json_string(name));
	}
	if (json_array_size(invalid) > 0) {
		json_t *error = jmap_error("invalidProperties",
		                           "a copy needs an id, and can set only mailboxIds, keywords and receivedAt");

		json_object_set(error, "properties", invalid);
		finish_copy_item(x, x->refused, error);
		blob = NULL;
	} else if (blob == NULL) {
		refuse_missing_copy_item(x);
	}
	json_decref(invalid);
	return blob;
}

/* oldState is null if another client has changed something between two imports. */
static void extend_copy_states(struct account_copy *x, const json_t *result)
{
	json_t *old_state = json_object_get(result, "oldState");

	if (x->new_state == NULL || !json_equal(old_state, x->new_state)) {
		json_decref(x->old_state);
		x->old_state = x->new_state == NULL ? json_incref(old_state) : NULL;
	}
	json_decref(x->new_state);
	x->new_state = json_incref(json_object_get(result, "newState"));
}

static void take_import_result(struct account_copy *x, const json_t *result)
{
	json_t *created = json_object_get(json_object_get(result, "created"), "copy");

	if (created == NULL) {
		finish_copy_item(x, x->refused,
		                 json_incref(json_object_get(json_object_get(result, "notCreated"), "copy")));
		return;
	}
	json_array_append(x->copied_ids, json_object_get(original_of_item(x), "id"));
	finish_copy_item(x, x->done, json_incref(created));
}

static void copied_object_stored(void *arg, struct call_reply *reply)
{
	struct account_copy *x = arg;
	const char *error;
	json_t *result = receive_for_copy(x, reply, &error);

	if (error == NULL && !json_is_string(json_object_get(result, "newState"))) {
		fe_jmap_fail(x->invocation, "serverPartialFail", "the account's server has sent a malformed response");
		end_account_copy(x);
	} else if (error == NULL) {
		extend_copy_states(x, result);
		if (x->item != NULL)
			take_import_result(x, result);
		copy_next_item(x);
	} else if (strcmp(error, "serverPartialFail") == 0) {
		fail_account_copy(x, result, false);
	} else {
		abandon_copy_items(x, result, false);
	}
	json_decref(result);
}

/* OBJECTS is given. ifInState applies until the first one has been created. A refused one can change the state, if it
 * was stored and taken back. */
static void import_copied_objects(struct account_copy *x, json_t *objects)
{
	json_t *state = json_object_size(x->done) == 0 ? copy_argument(x, "ifInState") : NULL;

	send_for_copy(x, x->invocation->account->id, x->kind->import,
	              json_pack("{s:o, s:O?}", x->kind->import_list, objects, "ifInState",
	                        state != NULL && x->new_state != NULL ? x->new_state : state),
	              true, copied_object_stored);
}

static void store_copied_email(struct account_copy *x)
{
	json_t *email = json_copy(original_of_item(x)), *given = json_object_iter_value(x->item);

	json_object_update(email, given);
	import_copied_objects(x, json_pack("{s:o}", "copy", email));
}

static void originals_destroyed(void *arg, struct call_reply *reply)
{
	struct account_copy *x = arg;

	x->sender = NULL;
	for (size_t i = 0; i < reply->count; i++)
		fe_jmap_pass_on(x->invocation, &reply->responses[i]);
	end_account_copy(x);
}

static void finish_object_copy(struct account_copy *x)
{
	json_t *response;

	if (x->new_state == NULL) { /* an empty import checks and reports the state */
		import_copied_objects(x, json_object());
		return;
	}
	response = copy_response(x);
	json_object_set(response, "oldState", x->old_state != NULL ? x->old_state : json_null());
	json_object_set(response, "newState", x->new_state);
	fe_jmap_respond(x->invocation, NULL, response);
	if (json_is_true(copy_argument(x, "onSuccessDestroyOriginal")))
		send_for_copy(x, x->from, x->kind->set,
		              json_pack("{s:O, s:O?}", "destroy", x->copied_ids, "ifInState",
		                        copy_argument(x, "destroyFromIfInState")),
		              true, originals_destroyed);
	else
		end_account_copy(x);
}

static void originals_listed(void *arg, struct call_reply *reply)
{
	struct account_copy *x = arg;
	const char *error;
	json_t *result = receive_for_copy(x, reply, &error), *state = copy_argument(x, "ifFromInState"), *object;
	size_t i;

	if (error != NULL) {
		fail_account_copy(x, result, true);
	} else if (state != NULL && !json_equal(state, json_object_get(result, "state"))) {
		fe_jmap_fail(x->invocation, "stateMismatch", "ifFromInState is not the state of that account");
		end_account_copy(x);
	} else {
		json_array_foreach (json_object_get(result, "list"), i, object)
			json_object_set(x->originals, json_string_value(json_object_get(object, "id")), object);
		copy_next_item(x);
	}
	json_decref(result);
}

/* PROPERTIES, which is given, are those to get of the originals. */
static void begin_object_copy(struct fe_jmap_invocation *i, const struct copy_kind *kind, json_t *properties)
{
	static const struct copy_parameter parameters[] = {
		{ "fromAccountId", JSON_STRING, true },
		{ "create", JSON_OBJECT, true },
		{ "ifFromInState", JSON_STRING, false },
		{ "ifInState", JSON_STRING, false },
		{ "onSuccessDestroyOriginal", JSON_TRUE, false },
		{ "destroyFromIfInState", JSON_STRING, false },
		{ NULL, JSON_NULL, false },
	};
	struct account_copy *x = begin_account_copy(i, kind, parameters,
	                                            json_incref(json_object_get(i->arguments, "create")));
	json_t *ids, *given;
	const char *key;

	if (x == NULL) {
		json_decref(properties);
		return;
	}
	x->originals = json_object();
	x->copied_ids = json_array();
	ids = json_array();
	json_object_foreach (x->items, key, given) {
		if (jmap_is_id(jmap_bytes(id_of_original(x, given))))
			json_array_append(ids, id_of_original(x, given));
	}
	send_for_copy(x, x->from, kind->get, json_pack("{s:o, s:o}", "ids", ids, "properties", properties), false,
	              originals_listed);
}

void fe_jmap_copy_emails(struct fe_jmap_invocation *i)
{
	static const struct copy_kind kind = { "created",          "notCreated",       blob_of_email_item,
		                               store_copied_email, finish_object_copy, "Email/get",
		                               "Email/set",        JMAP_IMPORT,        "emails" };

	begin_object_copy(i, &kind, json_pack("[s, s, s]", "blobId", "keywords", "receivedAt"));
}

/* ---- cards: the vCard is the data of a ContactCard/set, so nothing is lost in a conversion ---- */

static json_t *blob_of_card_item(struct account_copy *x)
{
	json_t *original = original_of_item(x);

	if (id_of_original(x, json_object_iter_value(x->item)) == NULL)
		finish_copy_item(x, x->refused,
		                 json_pack("{s:s, s:s, s:[s]}", "type", "invalidProperties", "description",
		                           "a copy needs an id", "properties", "id"));
	else if (original == NULL)
		refuse_missing_copy_item(x);
	else
		json_object_set_new(original, "blobId",
		                    json_sprintf("%c%s", JMAP_BLOB_OF_CARD,
		                                 json_string_value(json_object_get(original, "id"))));
	return json_object_get(original, "blobId");
}

static void store_copied_card(struct account_copy *x)
{
	json_t *changes = json_copy(json_object_iter_value(x->item));

	json_object_del(changes, "id");
	import_copied_objects(x, json_pack("{s:o}", "copy", changes));
}

void fe_jmap_copy_cards(struct fe_jmap_invocation *i)
{
	static const struct copy_kind kind = { "created",         "notCreated",       blob_of_card_item,
		                               store_copied_card, finish_object_copy, "ContactCard/get",
		                               "ContactCard/set", "ContactCard/set",  "create" };

	begin_object_copy(i, &kind, json_pack("[s]", "id"));
}
