/* s3_multipart.c - uploads a large object in parts, so that a retry repeats only one of them.
 *
 * A failed upload is aborted. If that fails too, or the process ends, only the bucket's lifecycle rule removes the
 * parts. */
#include "object_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "http_url.h"
#include "s3_call.h"

/* Amazon accepts up to 10,000 parts of at least 5 MiB. */
#define S3_PART_SIZE ((size_t)16 << 20)

/* Returns the query that names the upload, which the caller frees; NULL with R's fault. */
static char *begin_multipart(struct s3_bucket *b, struct object_request *r)
{
	struct s3_call call = { .method = "POST",
		                .name = r->name,
		                .query = "uploads=",
		                .storage_class = r->storage_class,
		                .root = "InitiateMultipartUploadResult" };
	struct buffer id = { 0 };
	char *query = NULL;

	if (s3_call_run(b, &call, &r->why) &&
	    (call.document.upload_id.n > 0 || fault_set(&r->why, FAULT_OPERATOR, "the S3 server sent no upload id"))) {
		http_percent_encode(&id, call.document.upload_id);
		query = must_printf("uploadId=%.*s", BYTES_FMT(buffer_bytes(&id)));
	}
	buffer_fini(&id);
	s3_call_fini(&call);
	return query;
}

static void add_part_element(struct buffer *to, size_t number, struct bytes etag)
{
	buffer_addf(to, "<Part><PartNumber>%zu</PartNumber><ETag>", number);
	for (size_t i = 0; i < etag.n; i++)
		buffer_addf(to, etag.p[i] == '&' || etag.p[i] == '<' ? "&#%d;" : "%c", etag.p[i]);
	buffer_add_str(to, "</ETag></Part>");
}

/* Appends the document that completes the upload to MANIFEST. */
static bool upload_parts(struct s3_bucket *b, struct object_request *r, const char *upload, struct buffer *manifest)
{
	bool ok = true;

	buffer_add_str(manifest, "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
	for (size_t at = 0, number = 1; ok && at < r->content.n; at += S3_PART_SIZE, number++) {
		char *query = must_printf("partNumber=%zu&%s", number, upload);
		struct s3_call call = { .method = "PUT",
			                .name = r->name,
			                .query = query,
			                .body = bytes_sub(r->content, at, S3_PART_SIZE) };

		ok = s3_call_run(b, &call, &r->why);
		r->is_full = s3_error_is_full(&call);
		if (ok)
			add_part_element(manifest, number, s3_call_field(&call, "ETag"));
		s3_call_fini(&call);
		free(query);
	}
	buffer_add_str(manifest, "</CompleteMultipartUpload>");
	return ok;
}

bool s3_multipart_put(struct s3_bucket *b, struct object_request *r)
{
	char *upload = begin_multipart(b, r);
	struct buffer manifest = { 0 };
	bool ok = upload != NULL && upload_parts(b, r, upload, &manifest);
	struct s3_call complete = { .method = "POST",
		                    .name = r->name,
		                    .query = upload,
		                    .body = buffer_bytes(&manifest),
		                    .root = "CompleteMultipartUploadResult",
		                    .patience = S3_LONG };
	struct s3_call discard = { .method = "DELETE", .name = r->name, .query = upload, .patience = S3_CLEANUP };

	ok = ok && s3_call_run(b, &complete, &r->why);
	if (!ok && upload != NULL)
		(void)s3_call_run(b, &discard, NULL);
	s3_versions_notice(b, &complete);
	s3_call_fini(&discard);
	s3_call_fini(&complete);
	buffer_fini(&manifest);
	free(upload);
	return ok;
}
