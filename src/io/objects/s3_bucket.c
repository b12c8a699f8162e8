/* s3_bucket.c - the requests of an object store as calls of the S3 API.
 *
 * Only the code NoSuchKey means that an object is missing. Any other 404 is about the bucket, or comes from a proxy. */
#include "object_private.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "file.h"
#include "http_url.h"
#include "s3_call.h"

#define S3_SINGLE_PUT_MAX ((size_t)32 << 20)

struct s3_bucket *s3_bucket_open(struct bytes location, const struct config *c, const char *key_prefix,
                                 const atomic_bool *is_cancelled, struct fault *why)
{
	const struct bytes name = bytes_sub(location, 0, bytes_find(location, '/'));
	struct s3_settings settings;
	struct s3_bucket *b;

	if (!object_name_is_valid(location, false)) {
		(void)fault_set(
			why, FAULT_OPERATOR,
			"in s3://BUCKET/PREFIX, use only letters, digits, '-', '_', '.' and single slashes; the server belongs in %ss3_endpoint",
			key_prefix);
		return NULL;
	}
	if (!s3_settings_read(c, key_prefix, &settings, why) ||
	    (settings.ca_file != NULL && !file_is_readable(settings.ca_file, why)))
		return NULL;
	b = must_calloc(1, sizeof(*b));
	b->name = bytes_to_str(name);
	b->prefix = name.n < location.n ? must_printf("%.*s/", BYTES_FMT(bytes_from(location, name.n + 1)))
	                                : must_strdup("");
	b->key_prefix = must_strdup(key_prefix);
	b->config = c;
	b->is_cancelled = is_cancelled;
	(void)pthread_mutex_init(&b->lock, NULL);
	return b;
}

void s3_bucket_close(struct s3_bucket **b)
{
	if (*b == NULL)
		return;
	for (size_t i = 0; i < (*b)->idle_count; i++)
		http_client_free(&(*b)->idle[i]);
	(void)pthread_mutex_destroy(&(*b)->lock);
	free((*b)->name);
	free((*b)->prefix);
	free((*b)->key_prefix);
	free(*b);
	*b = NULL;
}

uint64_t s3_bucket_retries(const struct s3_bucket *b)
{
	return b->retries;
}

void s3_bucket_be_patient(struct s3_bucket *b, const char *url)
{
	b->patient_url = url;
}

uint64_t s3_bucket_patience_s(const struct s3_bucket *b)
{
	return b->patient_url != NULL ? config_number(b->config, "s3_retry_s") : 0;
}

bool s3_bucket_keeps_versions(const struct s3_bucket *b)
{
	return b->keeps_versions;
}

static enum object_result run_object_call(struct s3_bucket *b, struct s3_call *c, struct object_request *r)
{
	if (s3_call_run(b, c, &r->why))
		return OBJECT_OK;
	if (!bytes_equal_str(c->document.code, "NoSuchKey"))
		return OBJECT_FAILED;
	r->why = (struct fault){ 0 };
	return OBJECT_MISSING;
}

/* Which part of the object the response contains. A server may ignore Range, and send all of it. */
static bool read_content_range(const struct s3_call *c, uint64_t *first_r, uint64_t *size_r)
{
	const struct bytes range = bytes_from(s3_call_field(c, "Content-Range"), strlen("bytes "));

	*first_r = 0;
	*size_r = c->response.body.n;
	return c->response.status == 200 ||
	       (bytes_to_u64(bytes_sub(range, 0, bytes_find(range, '-')), UINT64_MAX, first_r) &&
	        bytes_to_u64(bytes_from(range, bytes_find(range, '/') + 1), UINT64_MAX, size_r));
}

static enum object_result take_object_content(const struct s3_call *c, struct object_request *r)
{
	uint64_t first;
	const bool is_understood = read_content_range(c, &first, &r->size);
	const uint64_t offset = r->length != 0 ? r->offset : 0, length = r->length != 0 ? r->length : r->size;
	const struct bytes content = bytes_sub(buffer_bytes(&c->response.body), offset - first, length);

	if (is_understood && !object_has_range(r))
		return OBJECT_MISSING;
	if (!is_understood || first > offset || content.n != length) {
		(void)fault_set(&r->why, FAULT_OPERATOR, "the S3 server sent the wrong range of %s", r->name);
		return OBJECT_FAILED;
	}
	buffer_add(r->to, content);
	return OBJECT_OK;
}

static enum object_result get_s3_object(struct s3_bucket *b, struct object_request *r)
{
	char *range = r->length != 0
	                      ? must_printf("Range: bytes=%" PRIu64 "-%" PRIu64, r->offset, r->offset + r->length - 1)
	                      : NULL;
	struct s3_call call = { .method = "GET", .name = r->name, .header = range };
	enum object_result result = run_object_call(b, &call, r);

	if (result == OBJECT_OK) {
		result = take_object_content(&call, r);
	} else if (call.response.status == 416) {
		(void)fault_set(&r->why, FAULT_OPERATOR, "the object %s is truncated: it ends before byte %" PRIu64,
		                r->name, r->offset);
		result = OBJECT_MISSING;
	}
	if (range == NULL) /* users wait for ranges */
		s3_versions_notice(b, &call);
	s3_call_fini(&call);
	free(range);
	return result;
}

/* The response to HEAD has no error code, so a GET of one byte finds the reason for a refusal. */
static enum object_result head_s3_object(struct s3_bucket *b, struct object_request *r)
{
	struct s3_call head = { .method = "HEAD", .name = r->name };
	struct s3_call get = { .method = "GET", .name = r->name, .header = "Range: bytes=0-0" };
	enum object_result result = OBJECT_FAILED;
	uint64_t first;

	if (s3_call_run(b, &head, &r->why) &&
	    bytes_to_u64(s3_call_field(&head, "Content-Length"), UINT64_MAX, &r->size)) {
		r->is_offline = s3_xml_is_offline(s3_call_field(&head, "x-amz-storage-class")) ||
		                s3_call_field(&head, "x-amz-archive-status").n > 0;
		result = OBJECT_OK;
	} else if (r->why.kind != FAULT_TRANSIENT) {
		result = run_object_call(b, &get, r);
		if (get.response.status == 416) {
			result = OBJECT_OK; /* the object is empty */
		} else if (result == OBJECT_OK &&
		           (s3_call_field(&get, "ETag").n == 0 || !read_content_range(&get, &first, &r->size))) {
			(void)fault_set(&r->why, FAULT_OPERATOR, "the server does not respond like an S3 server");
			result = OBJECT_FAILED;
		}
	}
	s3_call_fini(&get);
	s3_call_fini(&head);
	return result;
}

/* False: the server does not support If-None-Match. */
static bool put_s3_object_if_absent(struct s3_bucket *b, struct object_request *r, enum object_result *result_r)
{
	struct s3_call call = { .method = "PUT",
		                .name = r->name,
		                .header = "If-None-Match: *",
		                .storage_class = r->storage_class,
		                .body = r->content };
	const bool ok = s3_call_run(b, &call, &r->why);
	const long status = call.response.status;

	r->is_full = s3_error_is_full(&call);
	s3_call_fini(&call);
	*result_r = ok || status == 412 ? OBJECT_OK : OBJECT_FAILED;
	return status != 501 && status != 400;
}

static enum object_result put_s3_object(struct s3_bucket *b, struct object_request *r)
{
	const bool is_large = r->content.n > S3_SINGLE_PUT_MAX;
	struct s3_call call = {
		.method = "PUT", .name = r->name, .storage_class = r->storage_class, .body = r->content
	};
	enum object_result result;
	bool ok;

	if (r->keeps_existing && !is_large && put_s3_object_if_absent(b, r, &result))
		return result;
	if (r->keeps_existing && (result = head_s3_object(b, r)) != OBJECT_MISSING)
		return result;
	ok = is_large ? s3_multipart_put(b, r) : s3_call_run(b, &call, &r->why);
	r->is_full = r->is_full || s3_error_is_full(&call);
	s3_versions_notice(b, &call);
	s3_call_fini(&call);
	return ok ? OBJECT_OK : OBJECT_FAILED;
}

static enum object_result delete_s3_object(struct s3_bucket *b, struct object_request *r)
{
	struct s3_call call = { .method = "DELETE", .name = r->name };
	const enum object_result result = run_object_call(b, &call, r);

	s3_versions_notice(b, &call);
	s3_call_fini(&call);
	return result == OBJECT_FAILED ? OBJECT_FAILED : OBJECT_OK;
}

/* A name that ends in a slash is a folder of a web console. */
static bool is_listed_name(struct bytes name, const struct object_request *r)
{
	if (!r->lists_foreign)
		return object_name_is_valid(name, false);
	return name.n > 0 && !bytes_ends(name, BYTES_LIT("/")) && bytes_find(name, 0) == name.n;
}

static void report_listed_key(const struct s3_bucket *b, const char *prefix, struct object_info info,
                              const struct object_request *r)
{
	struct buffer key = { 0 };

	if (http_percent_decode(bytes_of(info.name), true, &key) &&
	    bytes_starts(buffer_bytes(&key), bytes_of(prefix)) &&
	    is_listed_name(bytes_from(buffer_bytes(&key), strlen(b->prefix)), r)) {
		buffer_add_u8(&key, 0);
		info.name = (const char *)key.p + strlen(b->prefix);
		r->on_object(r->arg, &info);
	}
	buffer_fini(&key);
}

/* TOKEN selects the page, and is replaced by that of the next one. It is empty at the start and at the end. */
static bool list_s3_page(struct s3_bucket *b, const char *prefix, struct buffer *token, struct object_request *r)
{
	struct s3_call call = { .method = "GET", .root = "ListBucketResult" };
	const struct s3_document *page = &call.document;
	struct buffer query = { 0 };
	bool ok;

	if (token->n > 0) {
		buffer_add_str(&query, "continuation-token=");
		http_percent_encode(&query, buffer_bytes(token));
		buffer_add_u8(&query, '&');
	}
	buffer_add_str(&query, "encoding-type=url&list-type=2&prefix=");
	http_percent_encode(&query, bytes_of(prefix));
	buffer_add_u8(&query, 0);
	call.query = (const char *)query.p;
	ok = s3_call_run(b, &call, &r->why);
	if (ok && page->is_truncated && (page->next_token.n == 0 || bytes_equal(page->next_token, buffer_bytes(token))))
		ok = fault_set(&r->why, FAULT_OPERATOR,
		               "the S3 server cannot continue a listing; it must support ListObjectsV2");
	for (const struct s3_listed *object = page->objects; ok && object != NULL; object = object->next)
		report_listed_key(b, prefix, object->info, r);
	buffer_clear(token);
	if (page->is_truncated)
		buffer_add(token, page->next_token);
	s3_call_fini(&call);
	buffer_fini(&query);
	return ok;
}

static enum object_result list_s3_objects(struct s3_bucket *b, struct object_request *r)
{
	char *prefix = must_printf("%s%s", b->prefix, r->name);
	struct buffer token = { 0 };
	bool ok;

	do
		ok = list_s3_page(b, prefix, &token, r);
	while (ok && token.n > 0);
	buffer_fini(&token);
	free(prefix);
	return ok ? OBJECT_OK : OBJECT_FAILED;
}

enum object_result s3_bucket_send(struct s3_bucket *b, struct object_request *r)
{
	switch (r->method) {
	case OBJECT_GET:
		return get_s3_object(b, r);
	case OBJECT_HEAD:
		return head_s3_object(b, r);
	case OBJECT_PUT:
		return put_s3_object(b, r);
	case OBJECT_DELETE:
		return delete_s3_object(b, r);
	default:
		return list_s3_objects(b, r);
	}
}
