/* dav_representation.c - `Prefer: return=representation` (RFC 8144 section 3), which saves a client the GET after a
 * change. The resource is read after the change, so the body and its ETag belong together even if scheduling has
 * changed it again. If it cannot be read, the response stays as it is. */
#include <string.h>

#include "dav_handlers.h"

/* NULL: the response is not about a stored resource. */
static const struct dav_target *represented_target(const struct dav_request *r)
{
	const bool is_stored = r->status == 201 || r->status == 204;

	if (strcmp(r->head.method, "PUT") == 0)
		return is_stored || r->status == 412 ? &r->head.target : NULL;
	return is_stored && r->head.destination.level == DAV_RESOURCE ? &r->head.destination : NULL;
}

/* Replace the body and the fields of R's response with those of a GET of T. False: the response is unchanged. */
static bool get_representation(struct dav_request *r, const struct dav_target *t)
{
	struct buffer data = { 0 };
	struct dav_request get = { .call = r->call,
		                   .task = r->task,
		                   .arena = r->arena,
		                   .head = { .method = "GET", .target = *t, .origin = r->head.origin },
		                   .has_collection = true,
		                   .fields = call_keep(r->call, json_object()),
		                   .out = &data };
	struct mail_error e;

	if (!collection_find(r->task, t->mailbox, &get.collection, &e) || !dav_get(&get)) {
		call_forget_failure(r->call);
		buffer_fini(&data);
		return false;
	}
	buffer_fini(r->out);
	*r->out = data;
	(void)json_object_update(r->fields, get.fields);
	return true;
}

void dav_add_representation(struct dav_request *r)
{
	const struct dav_target *t = dav_prefers(r, "return=representation") && !call_has_failed(r->call)
	                                     ? represented_target(r)
	                                     : NULL;
	struct buffer location = { 0 };

	if (t == NULL || !get_representation(r, t))
		return;
	buffer_add(&location, t->href);
	dav_add_segment(&location, t->resource);
	dav_set_field(r, "Content-Location", arena_adopt(r->arena, &location));
	dav_set_field(r, "Preference-Applied", BYTES_LIT("return=representation"));
	if (r->status == 204)
		r->status = 200;
}
