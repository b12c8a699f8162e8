/* fe_jmap_copy.c - the transfer between two accounts, and Blob/copy (RFC 8620 section 6.3).
 *
 * Each item is downloaded from one account and then stored in the other, so only one is in memory at a time. Each store
 * is a call with its own operation id, and takes effect once. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_jmap_copy_private.h"
#include "fe_jmap.h"

json_t *copy_argument(const struct account_copy *x, const char *name)
{
	return json_get_value(x->invocation->arguments, name);
}

static void release_copied_data(struct account_copy *x)
{
	buffer_fini(&x->data);
	(void)fe_call_charge(x->invocation->user, &x->share, 0);
}

static void free_account_copy(void *arg)
{
	struct account_copy *x = arg;
	json_t *const owned[] = { x->sent,      x->items,      x->done,      x->refused,
		                  x->originals, x->copied_ids, x->old_state, x->new_state };

	fe_call_send_cancel(&x->sender);
	for (size_t i = 0; i < sizeof(owned) / sizeof(*owned); i++)
		json_decref(owned[i]);
	release_copied_data(x);
	free(x);
}

void end_account_copy(struct account_copy *x)
{
	struct fe_jmap_invocation *i = x->invocation;

	i->cancel = NULL;
	free_account_copy(x);
	fe_jmap_finish(i);
}

void send_for_copy(struct account_copy *x, const char *account, const char *method, json_t *arguments, bool changes,
                   fe_call_reply_fn *fn)
{
	const struct fe_jmap_invocation *i = x->invocation;
	const struct fe_call call = { .account_id = account,
		                      .method = method,
		                      .arguments = arguments,
		                      .using = i->using,
		                      .created_ids = i->created_ids,
		                      .data = buffer_bytes(&x->data),
		                      .changes = changes };

	json_object_set_new(arguments, "accountId", json_string(account));
	json_decref(x->sent);
	x->sent = arguments;
	x->sender = fe_call_send(i->user, &call, fn, x);
}

json_t *receive_for_copy(struct account_copy *x, const struct call_reply *reply, const char **error_r)
{
	json_t *result = call_response_parse(&reply->responses[0]);
	const char *type = json_string_value(json_object_get(result, "type"));

	x->sender = NULL;
	release_copied_data(x);
	*error_r = !call_is_error(&reply->responses[0]) ? NULL : type != NULL ? type : "serverFail";
	return result;
}

void fail_account_copy(struct account_copy *x, json_t *error, bool is_of_source)
{
	if (is_of_source && bytes_equal_str(json_get_bytes(error, "type"), "accountNotFound"))
		json_object_set_new(error, "type", json_string("fromAccountNotFound"));
	fe_jmap_respond(x->invocation, "error", json_incref(error));
	end_account_copy(x);
}

json_t *copy_response(const struct account_copy *x)
{
	return json_pack("{s:s, s:s, s:O?, s:O?}", "fromAccountId", x->from, "accountId", x->invocation->account->id,
	                 x->kind->done_list, json_object_size(x->done) > 0 ? x->done : NULL, x->kind->refused_list,
	                 json_object_size(x->refused) > 0 ? x->refused : NULL);
}

/* ---- items ---- */

void finish_copy_item(struct account_copy *x, json_t *list, json_t *result)
{
	json_object_set_new(list, json_object_iter_key(x->item), result);
	x->item = json_object_iter_next(x->items, x->item);
}

void abandon_copy_items(struct account_copy *x, json_t *error, bool is_of_source)
{
	if (json_object_size(x->done) == 0) {
		fail_account_copy(x, error, is_of_source);
		return;
	}
	while (x->item != NULL)
		finish_copy_item(x, x->refused, json_incref(error));
	x->kind->finish(x);
}

void refuse_missing_copy_item(struct account_copy *x)
{
	finish_copy_item(x, x->refused, jmap_error("notFound", "it is not in the account fromAccountId"));
}

static fe_call_reply_fn copy_item_downloaded;

void copy_next_item(struct account_copy *x)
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

static void copy_item_downloaded(void *arg, struct call_reply *reply)
{
	struct account_copy *x = arg;
	const char *error;
	json_t *result = receive_for_copy(x, reply, &error);

	if (error == NULL) {
		x->data = reply->data;
		reply->data = (struct buffer){ 0 };
		(void)fe_call_charge(x->invocation->user, &x->share, x->data.n); /* it has just fitted as a reply */
		x->kind->store(x);
	} else if (strcmp(error, "notFound") == 0) {
		refuse_missing_copy_item(x);
		copy_next_item(x);
	} else {
		abandon_copy_items(x, result, true);
	}
	json_decref(result);
}

/* ---- the arguments ---- */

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

static const struct fe_call_account *source_of_copy(struct fe_jmap_invocation *i, size_t count)
{
	const struct fe_call_account *from = fe_call_account_of(i->accounts,
	                                                        json_get_bytes(i->arguments, "fromAccountId"));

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

struct account_copy *begin_account_copy(struct fe_jmap_invocation *i, const struct copy_kind *kind,
                                        const struct copy_parameter *parameters, json_t *items)
{
	const struct fe_call_account *from = check_copy_arguments(i, parameters)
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

static void copied_blob_stored(void *arg, struct call_reply *reply)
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
	static const struct copy_kind kind = { .done_list = "copied",
		                               .refused_list = "notCopied",
		                               .blob_of = blob_of_blob_item,
		                               .store = store_copied_blob,
		                               .finish = finish_blob_copy };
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

		if (!json_is_string(id) || strlen(json_string_value(id)) != json_string_length(id)) {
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
