/* blob_upload.c - Blob/upload (RFC 9404 section 4.1). */
#include "base64.h"
#include "reading_private.h"

#define BLOB_MAX_SOURCES 64 /* maxDataSources in the Session resource */

struct blob_uploads {
	struct call *call;
	json_t *create;
	json_t *pending; /* creation id -> the number of its object, for those that have not begun */
	json_t *created, *not_created;
	uint64_t work;
	uint64_t weight; /* of those that are created */
};

/* Whether OBJECT is an object whose members are all null or among NAMES. */
static bool has_only_members(json_t *object, struct bytes names)
{
	const char *name;
	json_t *value;

	json_object_foreach (object, name, value) {
		if (!json_is_null(value) && !bytes_has_word(names, bytes_of(name)))
			return false;
	}
	return json_is_object(object);
}

static bool read_source_number(const json_t *source, const char *name, int64_t *number)
{
	const json_t *value = json_object_get(source, name);

	return jmap_is_null(value) || jmap_read_int(value, 0, number);
}

static bool add_source_range(struct blob_uploads *u, json_t *source, struct buffer *to)
{
	struct call *c = u->call;
	json_t *id = json_object_get(source, "blobId");
	int64_t offset = 0, length = -1;
	struct blob_slice slice = { .to = to, .work = &u->work };
	enum blob_result result;

	if (!read_source_number(source, "offset", &offset) || !read_source_number(source, "length", &length))
		return jmap_refuse_property(c, "data", "offset and length must be integers that are not negative");
	if (u->work > JMAP_MAX_READ_BYTES)
		return jmap_refuse(c, "rateLimit", "the call has read more than %u bytes: use another call",
		                   JMAP_MAX_READ_BYTES);
	slice.range = (struct body_range){ (uint64_t)offset, length < 0 ? BODY_ALL.len : (uint64_t)length };
	result = blob_read_slice(c, jmap_bytes(id), &slice);
	if (result == BLOB_NOT_FOUND) {
		(void)jmap_refuse(c, "blobNotFound", "a data source names a blob that does not exist");
		(void)json_object_set_new(c->refusal, "notFound", json_pack("[O]", id));
	}
	return result == BLOB_FOUND && (!blob_ends_before(slice.size, slice.range) ||
	                                jmap_refuse_property(c, "data", "a range extends beyond the end of its blob"));
}

static bool add_data_source(struct blob_uploads *u, json_t *source, struct buffer *to)
{
	const struct bytes text = json_get_bytes(source, "data:asText");
	const struct bytes base64 = json_get_bytes(source, "data:asBase64");

	if (text.p != NULL && has_only_members(source, BYTES_LIT("data:asText"))) {
		buffer_add(to, text);
		return true;
	}
	if (base64.p != NULL && has_only_members(source, BYTES_LIT("data:asBase64")))
		return base64_decode(to, base64) || jmap_refuse_property(u->call, "data", "data:asBase64 is malformed");
	if (json_is_string(json_object_get(source, "blobId")) &&
	    has_only_members(source, BYTES_LIT("blobId offset length")))
		return add_source_range(u, source, to);
	return jmap_refuse_property(u->call, "data",
	                            "a data source must have one of data:asText, data:asBase64 and blobId");
}

static bool assemble_blob(struct blob_uploads *u, json_t *given, struct buffer *to)
{
	struct call *c = u->call;
	const json_t *sources = json_object_get(given, "data");
	const char *name;
	json_t *value;

	json_object_foreach (given, name, value) {
		if (!bytes_has_word(BYTES_LIT("data type"), bytes_of(name)))
			return jmap_refuse_property(c, name, "an upload has only data and type");
	}
	value = json_object_get(given, "type");
	if (!jmap_is_null(value) && !json_is_string(value))
		return jmap_refuse_property(c, "type", "type must be a string or null");
	if (!json_is_array(sources))
		return jmap_refuse_property(c, "data", "data must be an array");
	if (json_array_size(sources) > BLOB_MAX_SOURCES)
		return jmap_refuse(c, "tooLarge", "a blob may have at most %d data sources", BLOB_MAX_SOURCES);
	/* jmap_blob_store() refuses what is too large. */
	for (size_t i = 0; i < json_array_size(sources) && to->n <= c->backend->limits->max_message; i++) {
		if (!add_data_source(u, json_array_get(sources, i), to))
			return false;
	}
	return true;
}

/* Otherwise the call would displace its own blobs, and still report them as created. */
static bool fits_beside_created(const struct blob_uploads *u, size_t size)
{
	return u->weight == 0 ||
	       u->weight + upload_weight(size) <= config_number(u->call->backend->cfg, "jmap_upload_quota") ||
	       jmap_refuse(u->call, "overQuota", "the blobs of this call exceed jmap_upload_quota");
}

static const char *store_new_blob(struct blob_uploads *u, struct call_place place, json_t *given, uint64_t *size_r)
{
	struct buffer data = { 0 };
	const char *id = NULL;

	if (assemble_blob(u, given, &data) && fits_beside_created(u, data.n) &&
	    call_charge(u->call, CALL_MEMORY_BLOB, data.n))
		id = jmap_blob_store(u->call, place, buffer_bytes(&data));
	*size_r = data.n;
	buffer_fini(&data);
	return id;
}

/* An earlier attempt has stored it, and may have displaced its sources. */
static const char *find_stored_blob(struct blob_uploads *u, struct call_place place, uint64_t *size_r)
{
	struct blob_slice nothing = { .to = &(struct buffer){ 0 }, .work = &u->work };
	const char *id = jmap_blob_store(u->call, place, BYTES_NONE);

	if (id != NULL && blob_read_slice(u->call, bytes_of(id), &nothing) != BLOB_FOUND) {
		(void)jmap_refuse(u->call, "overQuota", "later uploads have displaced it");
		return NULL;
	}
	*size_r = nothing.size;
	return id;
}

static bool create_named_blob(struct blob_uploads *u, const char *creation_id);

/* A blob of the same call is created before those that refer to it (RFC 8620 section 5.3). */
static bool create_source_blobs(struct blob_uploads *u, const json_t *sources)
{
	for (size_t i = 0; i < json_array_size(sources); i++) {
		const char *id = json_string_value(json_object_get(json_array_get(sources, i), "blobId"));

		if (id != NULL && id[0] == '#' && !create_named_blob(u, id + 1))
			return false;
	}
	return true;
}

/* False: the call has failed. */
static bool create_named_blob(struct blob_uploads *u, const char *creation_id)
{
	struct call *c = u->call;
	const json_t *number = json_object_get(u->pending, creation_id);
	const struct call_place place = { (unsigned)json_integer_value(number), 0 };
	json_t *given = json_object_get(u->create, creation_id);
	const char *id;
	uint64_t size;

	if (number == NULL)
		return true;
	(void)json_object_del(u->pending, creation_id);
	if (!create_source_blobs(u, json_object_get(given, "data")) || !reading_may_continue(c, 0, 0))
		return false;
	id = call_was_done(c, place) ? find_stored_blob(u, place, &size) : store_new_blob(u, place, given, &size);
	if (id != NULL) {
		u->weight += upload_weight(size);
		(void)json_object_set_new(u->created, creation_id,
		                          json_pack("{s:s, s:s, s:s, s:O?, s:I}", "id", id, "blobId", id, "accountId",
		                                    c->head.account_id, "type", json_object_get(given, "type"), "size",
		                                    (json_int_t)size));
		(void)json_object_set_new(c->head.created_ids, creation_id, json_string(id));
	} else if (!call_has_failed(c)) {
		(void)json_object_set_new(u->not_created, creation_id, jmap_take_refusal(c));
	}
	return !call_has_failed(c);
}

bool jmap_blob_upload(struct call *c)
{
	struct blob_uploads u = { .call = c,
		                  .pending = call_keep(c, json_object()),
		                  .created = call_keep(c, json_object()),
		                  .not_created = call_keep(c, json_object()) };
	const char *creation_id;
	json_t *given;

	if (!call_allow_arguments(c, "create") || !call_argument(c, "create", JSON_OBJECT, &u.create))
		return false;
	if (u.create == NULL)
		return call_fail(c, "invalidArguments", "create is required");
	if (json_object_size(u.create) > JMAP_MAX_SET)
		return call_fail(c, "requestTooLarge", "a call may create at most %d blobs", JMAP_MAX_SET);
	json_object_foreach (u.create, creation_id, given) {
		(void)json_object_set_new(u.pending, creation_id,
		                          json_integer((json_int_t)json_object_size(u.pending)));
	}
	json_object_foreach (u.create, creation_id, given) {
		if (!create_named_blob(&u, creation_id))
			return false;
	}
	return call_respond(c, NULL,
	                    json_pack("{s:O?, s:O?}", "created", json_object_size(u.created) > 0 ? u.created : NULL,
	                              "notCreated", json_object_size(u.not_created) > 0 ? u.not_created : NULL));
}
