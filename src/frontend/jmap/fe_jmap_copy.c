/* fe_jmap_copy.c - RFC 8620 sections 5.4 and 6.3, and RFC 8621 section 4.7.
 *
 * Each item is downloaded from one account and then stored in the other, so only one is in memory at a time. Each store
 * is a call with its own operation id, and takes effect once. */
#include "fe_jmap_copy.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"

struct account_copy;

/* What differs between emails and blobs. */
struct copy_kind {
	const char *done_list, *refused_list;
	const char *not_found; /* the type of that SetError */
	/* The id of the current item's blob. NULL: the item has been refused. */
	json_t *(*blob_of)(struct account_copy *x);
	void (*store)(struct account_copy *x);
	void (*finish)(struct account_copy *x);
};

struct account_copy {
	struct fe_jmap_invocation *invocation;
	const struct copy_kind *kind;
	const char *from;
	struct fe_jmap_sender *sender;
	json_t *sent;       /* the arguments that SENDER borrows */
	struct buffer data; /* of the current item */
	json_t *items;      /* an object; its keys are those of the response's lists */
	void *item;         /* an iterator over ITEMS; NULL: all are finished */
	json_t *done, *refused;

	/* Of emails. */
	json_t *originals;  /* by id */
	json_t *copied_ids; /* of the originals */
	json_t *old_state, *new_state;
};

static json_t *copy_argument(const struct account_copy *x, const char *name)
{
	json_t *value = json_object_get(x->invocation->arguments, name);

	return jmap_is_null(value) ? NULL : value;
}

static void free_account_copy(void *arg)
{
	struct account_copy *x = arg;
	json_t *const owned[] = { x->sent,      x->items,      x->done,      x->refused,
		                  x->originals, x->copied_ids, x->old_state, x->new_state };

	fe_jmap_send_cancel(&x->sender);
	for (size_t i = 0; i < sizeof(owned) / sizeof(*owned); i++)
		json_decref(owned[i]);
	buffer_fini(&x->data);
	free(x);
}

static void end_account_copy(struct account_copy *x)
{
	struct fe_jmap_invocation *i = x->invocation;

	i->cancel = NULL;
	free_account_copy(x);
	fe_jmap_finish(i);
}

/* ARGUMENTS is given. */
static void send_for_copy(struct account_copy *x, const char *account, const char *method, json_t *arguments,
                          bool changes, fe_jmap_reply_fn *fn)
{
	const struct fe_jmap_invocation *i = x->invocation;
	const struct fe_jmap_call call = { .account_id = account,
		                           .method = method,
		                           .arguments = arguments,
		                           .using = i->using,
		                           .created_ids = i->created_ids,
		                           .data = buffer_bytes(&x->data),
		                           .changes = changes };

	json_object_set_new(arguments, "accountId", json_string(account));
	json_decref(x->sent);
	x->sent = arguments;
	x->sender = fe_jmap_send(i->user, &call, fn, x);
}

/* A new reference to the arguments of the reply. *ERROR_R is its type if it is an error, and otherwise NULL. */
static json_t *receive_for_copy(struct account_copy *x, const struct fe_jmap_reply *reply, const char **error_r)
{
	json_t *result = fe_jmap_response_parse(&reply->responses[0]);
	const char *type = json_string_value(json_object_get(result, "type"));

	x->sender = NULL;
	buffer_fini(&x->data);
	*error_r = !fe_jmap_is_error(&reply->responses[0]) ? NULL : type != NULL ? type : "serverFail";
	return result;
}

/* ERROR is borrowed. */
static void fail_account_copy(struct account_copy *x, json_t *error, bool is_of_source)
{
	if (is_of_source && bytes_equal_str(jmap_bytes(json_object_get(error, "type")), "accountNotFound"))
		json_object_set_new(error, "type", json_string("fromAccountNotFound"));
	fe_jmap_respond(x->invocation, "error", json_incref(error));
	end_account_copy(x);
}

static json_t *copy_response(const struct account_copy *x)
{
	return json_pack("{s:s, s:s, s:O?, s:O?}", "fromAccountId", x->from, "accountId", x->invocation->account->id,
	                 x->kind->done_list, json_object_size(x->done) > 0 ? x->done : NULL, x->kind->refused_list,
	                 json_object_size(x->refused) > 0 ? x->refused : NULL);
}

/* ---- items ---- */

/* Record the result of the current item, which is given, in LIST. */
static void finish_copy_item(struct account_copy *x, json_t *list, json_t *result)
{
	json_object_set_new(list, json_object_iter_key(x->item), result);
	x->item = json_object_iter_next(x->items, x->item);
}

/* After a method error, which is borrowed. What has been copied before must still be reported. */
static void abandon_copy_items(struct account_copy *x, json_t *error, bool is_of_source)
{
	if (json_object_size(x->done) == 0) {
		fail_account_copy(x, error, is_of_source);
		return;
	}
	while (x->item != NULL)
		finish_copy_item(x, x->refused, json_incref(error));
	x->kind->finish(x);
}

static json_t *copy_item_not_found(const struct account_copy *x)
{
	return jmap_error(x->kind->not_found, "it is not in the account fromAccountId");
}

static fe_jmap_reply_fn copy_item_downloaded;

static void copy_next_item(struct account_copy *x)
{
	json_t *blob = NULL;

	while (x->item != NULL && blob == NULL)
		blob = x->kind->blob_of(x);
	if (blob == NULL)
		x->kind->finish(x);
	else
		send_for_copy(x, x->from, JMAP_DOWNLOAD, json_pack("{s:O}", "blobId", blob), false,
		              copy_item_downloaded);
}

static void copy_item_downloaded(void *arg, struct fe_jmap_reply *reply)
{
	struct account_copy *x = arg;
	const char *error;
	json_t *result = receive_for_copy(x, reply, &error);

	if (error == NULL) {
		x->data = reply->data;
		reply->data = (struct buffer){ 0 };
		x->kind->store(x);
	} else if (strcmp(error, "notFound") == 0) {
		finish_copy_item(x, x->refused, copy_item_not_found(x));
		copy_next_item(x);
	} else {
		abandon_copy_items(x, result, true);
	}
	json_decref(result);
}

/* ---- the arguments ---- */

struct copy_parameter {
	const char *name;
	json_type type; /* JSON_TRUE stands for a Boolean */
	bool is_required;
};

static bool check_copy_arguments(struct fe_jmap_invocation *i, const struct copy_parameter *parameters)
{
	size_t known = 1; /* accountId */

	for (const struct copy_parameter *p = parameters; p->name != NULL; p++) {
		const json_t *value = json_object_get(i->arguments, p->name);

		known += value != NULL;
		if (jmap_is_null(value) ? p->is_required
		                        : (json_is_false(value) ? JSON_TRUE : json_typeof(value)) != p->type) {
			fe_jmap_fail(i, "invalidArguments", "the argument %s is missing or has the wrong type",
			             p->name);
			return false;
		}
	}
	if (known < json_object_size(i->arguments))
		fe_jmap_fail(i, "invalidArguments", "the call has an unknown argument");
	return known >= json_object_size(i->arguments);
}

static const struct fe_jmap_account *source_of_copy(struct fe_jmap_invocation *i, size_t count)
{
	const struct fe_jmap_account *from =
		fe_jmap_account_of(i->accounts, jmap_bytes(json_object_get(i->arguments, "fromAccountId")));

	if (from == NULL)
		fe_jmap_fail(i, "fromAccountNotFound", "you have no account with the id fromAccountId");
	else if (strcmp(from->id, i->account->id) == 0)
		fe_jmap_fail(i, "invalidArguments", "fromAccountId and accountId must differ");
	else if (count > JMAP_MAX_SET)
		fe_jmap_fail(i, "requestTooLarge", "one call may copy at most %d objects", JMAP_MAX_SET);
	else
		return from;
	return NULL;
}

/* ITEMS is given. NULL: the call has failed, and is finished. */
static struct account_copy *begin_account_copy(struct fe_jmap_invocation *i, const struct copy_kind *kind,
                                               const struct copy_parameter *parameters, json_t *items)
{
	const struct fe_jmap_account *from = check_copy_arguments(i, parameters)
	                                             ? source_of_copy(i, json_object_size(items))
	                                             : NULL;
	struct account_copy *x;

	if (from == NULL) {
		json_decref(items);
		fe_jmap_finish(i);
		return NULL;
	}
	x = must_alloc(sizeof(*x));
	*x = (struct account_copy){ .invocation = i,
		                    .kind = kind,
		                    .from = from->id,
		                    .items = items,
		                    .item = json_object_iter(items),
		                    .done = json_object(),
		                    .refused = json_object() };
	i->cancel = free_account_copy;
	i->cancel_arg = x;
	return x;
}

/* ---- Blob/copy ---- */

static json_t *blob_of_blob_item(struct account_copy *x)
{
	return json_object_iter_value(x->item);
}

static void copied_blob_stored(void *arg, struct fe_jmap_reply *reply)
{
	struct account_copy *x = arg;
	const char *error;
	json_t *result = receive_for_copy(x, reply, &error);

	if (error == NULL || bytes_has_word(BYTES_LIT("forbidden overQuota tooLarge rateLimit"), bytes_of(error))) {
		finish_copy_item(x, error == NULL ? x->done : x->refused,
		                 json_incref(error == NULL ? json_object_get(result, "blobId") : result));
		copy_next_item(x);
	} else {
		abandon_copy_items(x, result, false);
	}
	json_decref(result);
}

static void store_copied_blob(struct account_copy *x)
{
	send_for_copy(x, x->invocation->account->id, JMAP_UPLOAD,
	              json_pack("{s:s}", "type", "application/octet-stream"), true, copied_blob_stored);
}

static void finish_blob_copy(struct account_copy *x)
{
	fe_jmap_respond(x->invocation, NULL, copy_response(x));
	end_account_copy(x);
}

void fe_jmap_copy_blobs(struct fe_jmap_invocation *i)
{
	static const struct copy_kind kind = { "copied",          "notCopied",       "blobNotFound",
		                               blob_of_blob_item, store_copied_blob, finish_blob_copy };
	static const struct copy_parameter parameters[] = {
		{ "fromAccountId", JSON_STRING, true },
		{ "blobIds", JSON_ARRAY, true },
		{ NULL, JSON_NULL, false },
	};
	const json_t *ids = json_object_get(i->arguments, "blobIds");
	json_t *items = json_object();
	struct account_copy *x;

	for (size_t n = 0; n < json_array_size(ids) && json_object_size(items) <= JMAP_MAX_SET; n++) {
		json_t *id = json_array_get(ids, n);

		if (!json_is_string(id)) {
			json_decref(items);
			fe_jmap_fail(i, "invalidArguments", "blobIds must be a list of ids");
			fe_jmap_finish(i);
			return;
		}
		json_object_set(items, json_string_value(id), id);
	}
	x = begin_account_copy(i, &kind, parameters, items);
	if (x != NULL)
		copy_next_item(x);
}

/* ---- Email/copy ---- */

/* The id in GIVEN, with a creation id resolved. NULL: it has none. */
static json_t *id_of_original(const struct account_copy *x, const json_t *given)
{
	json_t *id = json_object_get(given, "id"), *resolved = NULL;

	if (bytes_starts(jmap_bytes(id), BYTES_LIT("#")))
		resolved = json_object_get(x->invocation->created_ids, json_string_value(id) + 1);
	return resolved != NULL ? resolved : json_is_string(id) ? id : NULL;
}

static json_t *original_of_item(const struct account_copy *x)
{
	const struct bytes id = jmap_bytes(id_of_original(x, json_object_iter_value(x->item)));

	return id.p != NULL ? json_object_getn(x->originals, (const char *)id.p, id.n) : NULL;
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
		finish_copy_item(x, x->refused, copy_item_not_found(x));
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

static void copied_email_stored(void *arg, struct fe_jmap_reply *reply)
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

/* EMAILS is given. ifInState applies until the first email has been created. */
static void import_copied_emails(struct account_copy *x, json_t *emails)
{
	send_for_copy(x, x->invocation->account->id, JMAP_IMPORT,
	              json_pack("{s:o, s:O?}", "emails", emails, "ifInState",
	                        json_object_size(x->done) == 0 ? copy_argument(x, "ifInState") : NULL),
	              true, copied_email_stored);
}

static void store_copied_email(struct account_copy *x)
{
	json_t *email = json_copy(original_of_item(x)), *given = json_object_iter_value(x->item);

	json_object_update(email, given);
	import_copied_emails(x, json_pack("{s:o}", "copy", email));
}

static void originals_destroyed(void *arg, struct fe_jmap_reply *reply)
{
	struct account_copy *x = arg;

	x->sender = NULL;
	for (size_t i = 0; i < reply->count; i++)
		fe_jmap_pass_on(x->invocation, &reply->responses[i]);
	end_account_copy(x);
}

static void finish_email_copy(struct account_copy *x)
{
	json_t *response;

	if (x->new_state == NULL) { /* an empty import checks and reports the state */
		import_copied_emails(x, json_object());
		return;
	}
	response = copy_response(x);
	json_object_set(response, "oldState", x->old_state != NULL ? x->old_state : json_null());
	json_object_set(response, "newState", x->new_state);
	fe_jmap_respond(x->invocation, NULL, response);
	if (json_is_true(copy_argument(x, "onSuccessDestroyOriginal")))
		send_for_copy(x, x->from, "Email/set",
		              json_pack("{s:O, s:O?}", "destroy", x->copied_ids, "ifInState",
		                        copy_argument(x, "destroyFromIfInState")),
		              true, originals_destroyed);
	else
		end_account_copy(x);
}

static void originals_listed(void *arg, struct fe_jmap_reply *reply)
{
	struct account_copy *x = arg;
	const char *error;
	json_t *result = receive_for_copy(x, reply, &error), *state = copy_argument(x, "ifFromInState"), *email;
	size_t i;

	if (error != NULL) {
		fail_account_copy(x, result, true);
	} else if (state != NULL && !json_equal(state, json_object_get(result, "state"))) {
		fe_jmap_fail(x->invocation, "stateMismatch", "ifFromInState is not the state of that account");
		end_account_copy(x);
	} else {
		json_array_foreach (json_object_get(result, "list"), i, email)
			json_object_set(x->originals, json_string_value(json_object_get(email, "id")), email);
		copy_next_item(x);
	}
	json_decref(result);
}

void fe_jmap_copy_emails(struct fe_jmap_invocation *i)
{
	static const struct copy_kind kind = { "created",          "notCreated",       "notFound",
		                               blob_of_email_item, store_copied_email, finish_email_copy };
	static const struct copy_parameter parameters[] = {
		{ "fromAccountId", JSON_STRING, true },
		{ "create", JSON_OBJECT, true },
		{ "ifFromInState", JSON_STRING, false },
		{ "ifInState", JSON_STRING, false },
		{ "onSuccessDestroyOriginal", JSON_TRUE, false },
		{ "destroyFromIfInState", JSON_STRING, false },
		{ NULL, JSON_NULL, false },
	};
	struct account_copy *x = begin_account_copy(i, &kind, parameters,
	                                            json_incref(json_object_get(i->arguments, "create")));
	json_t *ids, *given;
	const char *key;

	if (x == NULL)
		return;
	x->originals = json_object();
	x->copied_ids = json_array();
	ids = json_array();
	json_object_foreach (x->items, key, given) {
		if (jmap_is_id(jmap_bytes(id_of_original(x, given))))
			json_array_append(ids, id_of_original(x, given));
	}
	send_for_copy(x, x->from, "Email/get",
	              json_pack("{s:o, s:[s, s, s]}", "ids", ids, "properties", "blobId", "keywords", "receivedAt"),
	              false, originals_listed);
}
