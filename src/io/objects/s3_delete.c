/* s3_delete.c - deletes many objects with one call of DeleteObjects.
 *
 * Only the server's word about each key counts. The caller deletes the other objects singly, which also yields the
 * reason for a refusal, and serves as the fallback for servers that lack this call. */
#include "object_private.h"

#include <string.h>

#include "map.h"
#include "s3_call.h"

/* Valid names need no escaping. */
static void write_delete_document(const struct s3_bucket *b, const struct object_request *requests, size_t count,
                                  struct buffer *to)
{
	buffer_add_str(to, "<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
	for (size_t i = 0; i < count; i++)
		buffer_addf(to, "<Object><Key>%s%s</Key></Object>", b->prefix, requests[i].name);
	buffer_add_str(to, "</Delete>");
}

static void mark_deleted_keys(const struct s3_bucket *b, const struct s3_document *d, struct object_request *requests,
                              size_t count)
{
	struct map deleted = { 0 };

	for (struct s3_listed *key = d->objects; key != NULL; key = key->next) {
		if (bytes_starts(bytes_of(key->info.name), bytes_of(b->prefix)))
			(void)map_put(&deleted, bytes_of(key->info.name + strlen(b->prefix)), key);
	}
	for (size_t i = 0; i < count; i++) {
		if (map_get(&deleted, bytes_of(requests[i].name)) != NULL)
			requests[i].result = OBJECT_OK;
	}
	map_fini(&deleted);
}

void s3_delete_many(struct s3_bucket *b, struct object_request *requests, size_t count)
{
	struct s3_call call = { .method = "POST", .query = "delete=", .root = "DeleteResult", .patience = S3_OPTIONAL };
	struct buffer document = { 0 };

	if (b->lacks_delete_many)
		return;
	write_delete_document(b, requests, count, &document);
	call.body = buffer_bytes(&document);
	if (s3_call_run(b, &call, NULL))
		mark_deleted_keys(b, &call.document, requests, count);
	else if (call.response.status == 501 || call.response.status == 405)
		b->lacks_delete_many = true;
	s3_versions_notice(b, &call);
	s3_call_fini(&call);
	buffer_fini(&document);
}
