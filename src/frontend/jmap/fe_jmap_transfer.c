/* fe_jmap_transfer.c - uploads and downloads (RFC 8620 sections 6.1 and 6.2). Each is one call to the account's master.
 */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_jmap.h"
#include "http_message.h"
#include "http_url.h"
#include "jmap_request.h"
#include "utf8.h"

#define JMAP_DEFAULT_TYPE "application/octet-stream"
#define JMAP_MAX_TYPE 255
#define JMAP_MAX_FILE_NAME 255

struct jmap_transfer {
	struct http_exchange *x;
	struct fe_caller user;
	struct arena arena;
	const char *account_id;
	const char *type, *file_name; /* of a download */
	json_t *arguments;
	enum fe_call_work work;
	bool is_admitted;
	struct fe_call_sender *sender;
};

static void free_jmap_transfer(void *arg)
{
	struct jmap_transfer *t = arg;

	fe_call_send_cancel(&t->sender);
	if (t->is_admitted)
		fe_call_dismiss(&t->user, t->work);
	json_decref(t->arguments);
	arena_fini(&t->arena);
	free(t);
}

/* Returns an empty string if TEXT is malformed or has a NUL. */
static const char *decode_url_part(struct jmap_transfer *t, struct bytes text)
{
	struct buffer decoded = { 0 };
	const bool ok = http_percent_decode(text, false, &decoded) &&
	                bytes_find(buffer_bytes(&decoded), 0) == decoded.n;
	const char *result = ok ? arena_str(&t->arena, buffer_bytes(&decoded)) : "";

	buffer_fini(&decoded);
	return result;
}

static const char *take_path_segment(struct jmap_transfer *t, struct bytes *path)
{
	return decode_url_part(t, bytes_cut(path, '/'));
}

/* Sets *REST_R to the path after PREFIX and the account's id. */
static struct jmap_transfer *begin_jmap_transfer(struct http_exchange *x, const struct fe_caller *user,
                                                 const char *prefix, struct bytes *rest_r)
{
	struct jmap_transfer *t = must_calloc(1, sizeof(*t));

	t->x = x;
	t->user = *user;
	*rest_r = bytes_from(http_request_of(x)->path, strlen(prefix));
	t->account_id = take_path_segment(t, rest_r);
	http_on_abort(x, free_jmap_transfer, t);
	return t;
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
static bool admit_jmap_transfer(struct jmap_transfer *t, enum fe_call_work work)
{
	struct buffer problem = { 0 };

	t->work = work;
	t->is_admitted = fe_call_admit(&t->user, work, &problem);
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

/* ---- uploads ---- */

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
	struct bytes rest;
	struct jmap_transfer *t = begin_jmap_transfer(x, user, "/jmap/upload/", &rest);

	t->arguments = json_pack("{s:o}", "type", jmap_string(type.n > 0 ? type : BYTES_LIT(JMAP_DEFAULT_TYPE)));
	if (!jmap_is_id(bytes_of(t->account_id)) || rest.n > 0)
		refuse_jmap_transfer(t, 404, "The path must be /jmap/upload/{accountId}.");
	else if (type.n > JMAP_MAX_TYPE)
		refuse_jmap_transfer(t, 400, "The Content-Type is longer than 255 bytes.");
	else if (admit_jmap_transfer(t, FE_CALL_UPLOAD))
		http_read_body(x, user->name, user->shard->fe->max_message, send_upload, t);
}

void fe_jmap_serve_upload(struct frontend *fe, struct http_exchange *x)
{
	fe_jmap_authenticate(fe, x, "POST", begin_upload);
}

/* ---- downloads ---- */

static bool is_media_type(struct bytes text)
{
	const struct bytes type = bytes_trim(bytes_sub(text, 0, bytes_find(text, ';')));
	const size_t slash = bytes_find(type, '/');

	return text.n <= JMAP_MAX_TYPE && bytes_is_ascii(text) && utf8_is_printable(text) &&
	       http_is_token(bytes_sub(type, 0, slash)) && http_is_token(bytes_from(type, slash + 1));
}

/* RFC 6266. Characters that could leave the directory or disguise the name become underscores. */
static void add_disposition(struct http_exchange *x, struct bytes name)
{
	struct buffer value = { 0 }, safe = { 0 };

	buffer_add_str(&value, "attachment; filename=\"");
	while (name.n > 0 && safe.n < JMAP_MAX_FILE_NAME) {
		const size_t n = utf8_valid(name);
		const uint32_t c = n > 0 ? utf8_value(name, n) : 0;
		const bool is_safe = c >= ' ' && c != '/' && c != '\\' && (c < 0x7f || c > 0x9f) &&
		                     (c < 0x202a || c > 0x202e) && (c < 0x2066 || c > 0x2069);

		buffer_add(&safe, is_safe ? bytes_sub(name, 0, n) : BYTES_LIT("_"));
		buffer_add_u8(&value, is_safe && c < 0x7f && c != '"' && c != '%' ? (uint8_t)c : '_');
		name = bytes_from(name, n > 0 ? n : 1);
	}
	buffer_add_str(&value, "\"; filename*=UTF-8''");
	http_percent_encode(&value, buffer_bytes(&safe));
	http_add_field(x, "Content-Disposition", buffer_bytes(&value));
	buffer_fini(&value);
	buffer_fini(&safe);
}

static void answer_download(void *arg, struct call_reply *reply)
{
	struct jmap_transfer *t = arg;
	json_t *result = take_transfer_result(t, reply);

	if (result == NULL)
		return;
	add_disposition(t->x, bytes_of(t->file_name[0] != '\0' ? t->file_name : "download"));
	http_add_field(t->x, "Content-Security-Policy", BYTES_LIT("sandbox; default-src 'none'"));
	http_add_field(t->x, "Cache-Control", BYTES_LIT("private, immutable, max-age=31536000"));
	conn_set_user(http_conn(t->x), t->user.name);
	http_respond(t->x, 200, t->type, buffer_bytes(&reply->data));
	json_decref(result);
	free_jmap_transfer(t);
}

static void begin_download(struct http_exchange *x, const struct fe_caller *user)
{
	const struct bytes type = http_query_value(http_request_of(x)->query, "type");
	struct bytes rest;
	struct jmap_transfer *t = begin_jmap_transfer(x, user, "/jmap/download/", &rest);
	const struct bytes blob_id = bytes_of(take_path_segment(t, &rest));

	t->file_name = decode_url_part(t, rest);
	t->type = type.n > 0 ? decode_url_part(t, type) : JMAP_DEFAULT_TYPE;
	t->arguments = json_pack("{s:o}", "blobId", jmap_string(blob_id));
	if (!jmap_is_id(bytes_of(t->account_id)) || !jmap_is_id(blob_id))
		refuse_jmap_transfer(t, 404, "The path must be /jmap/download/{accountId}/{blobId}/{name}.");
	else if (!is_media_type(bytes_of(t->type)))
		refuse_jmap_transfer(t, 400, "The parameter type is not a media type, such as text/plain.");
	else if (admit_jmap_transfer(t, FE_CALL_DOWNLOAD))
		t->sender = fe_call_send(user,
		                         &(struct fe_call){ .account_id = t->account_id,
		                                            .method = JMAP_DOWNLOAD,
		                                            .arguments = t->arguments },
		                         answer_download, t);
}

void fe_jmap_serve_download(struct frontend *fe, struct http_exchange *x)
{
	fe_jmap_authenticate(fe, x, "GET, HEAD", begin_download);
}
