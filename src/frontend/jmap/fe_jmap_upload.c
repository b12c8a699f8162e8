/* fe_jmap_upload.c - uploads (RFC 8620 section 6.1). Each is one call to the account's master. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_jmap.h"
#include "jmap_request.h"

struct jmap_transfer {
	struct http_exchange *x;
	struct fe_caller user;
	struct arena arena;
	const char *account_id;
	json_t *arguments;
	bool is_admitted;
	struct fe_call_sender *sender;
};

static void free_jmap_transfer(void *arg)
{
	struct jmap_transfer *t = arg;

	fe_call_send_cancel(&t->sender);
	if (t->is_admitted)
		fe_call_dismiss(&t->user, FE_CALL_UPLOAD);
	json_decref(t->arguments);
	arena_fini(&t->arena);
	free(t);
}

static void refuse_jmap_transfer(struct jmap_transfer *t, unsigned status, const char *detail)
{
	http_respond_problem(t->x, status, "%s", detail);
	free_jmap_transfer(t);
}

/* PROBLEM is freed. */
static void refuse_at_transfer_limit(struct jmap_transfer *t, unsigned status, struct buffer *problem)
{
	http_respond(t->x, status, "application/problem+json", buffer_bytes(problem));
	buffer_fini(problem);
	free_jmap_transfer(t);
}

/* False: T has ended. */
static bool admit_jmap_transfer(struct jmap_transfer *t)
{
	struct buffer problem = { 0 };

	t->is_admitted = fe_call_admit(&t->user, FE_CALL_UPLOAD, &problem);
	if (t->is_admitted)
		return true;
	refuse_at_transfer_limit(t, 429, &problem);
	return false;
}

/* Returns a new reference to the arguments of the response. After an error it ends T, and returns NULL. */
static json_t *take_transfer_result(struct jmap_transfer *t, const struct call_reply *reply)
{
	const struct call_response *last = &reply->responses[reply->count - 1];
	json_t *result = call_response_parse(last);
	const struct bytes type = json_get_bytes(result, "type");
	const struct bytes description = json_get_bytes(result, "description");

	t->sender = NULL;
	if (!call_is_error(last))
		return result;
	refuse_jmap_transfer(t, fe_call_status_of_error(type),
	                     arena_str(&t->arena, description.n > 0 ? description : type));
	json_decref(result);
	return NULL;
}

static void answer_upload(void *arg, struct call_reply *reply)
{
	struct jmap_transfer *t = arg;
	json_t *result = take_transfer_result(t, reply);
	struct http_exchange *x;
	struct buffer body = { 0 };

	if (result == NULL)
		return;
	(void)json_object_set_new(result, "accountId", json_string(t->account_id));
	jmap_json_write(&body, result);
	x = t->x;
	free_jmap_transfer(t); /* before the client can start its next upload */
	/* RFC 8620 names no status, and aerc takes 201 for a failure. */
	http_respond(x, 200, "application/json", buffer_bytes(&body));
	buffer_fini(&body);
	json_decref(result);
}

static void send_upload(struct http_exchange *x, bool is_complete, void *arg)
{
	struct jmap_transfer *t = arg;
	const struct fe_call call = { .account_id = t->account_id,
		                      .method = JMAP_UPLOAD,
		                      .arguments = t->arguments,
		                      .data = http_request_of(x)->body,
		                      .changes = true };
	struct buffer problem = { 0 };

	if (is_complete) {
		t->sender = fe_call_send(&t->user, &call, answer_upload, t);
		return;
	}
	jmap_problem_write(&problem, 413, "limit", "maxSizeUpload", "The upload has more than %llu bytes.",
	                   (unsigned long long)t->user.shard->fe->max_message);
	refuse_at_transfer_limit(t, 413, &problem);
}

static void begin_upload(struct http_exchange *x, const struct fe_caller *user)
{
	const struct bytes type = http_field(x, "Content-Type");
	struct bytes rest = bytes_from(http_request_of(x)->path, strlen("/jmap/upload/"));
	struct jmap_transfer *t = must_alloc(sizeof(*t));

	*t = (struct jmap_transfer){ .x = x, .user = *user };
	http_on_abort(x, free_jmap_transfer, t);
	t->account_id = fe_jmap_decode_url_part(&t->arena, bytes_cut(&rest, '/'));
	t->arguments = json_pack("{s:o}", "type", jmap_string(type.n > 0 ? type : BYTES_LIT(JMAP_DEFAULT_TYPE)));
	if (!jmap_is_id(bytes_of(t->account_id)) || rest.n > 0)
		refuse_jmap_transfer(t, 404, "The path must be /jmap/upload/{accountId}.");
	else if (type.n > JMAP_MAX_TYPE)
		refuse_jmap_transfer(t, 400, "The Content-Type is longer than 255 bytes.");
	else if (admit_jmap_transfer(t))
		http_read_body(x, user->name, user->shard->fe->max_message, send_upload, t);
}

void fe_jmap_serve_upload(struct frontend *fe, struct http_exchange *x)
{
	fe_jmap_authenticate(fe, x, "POST", begin_upload);
}
