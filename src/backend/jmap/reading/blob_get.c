/* blob_get.c - Blob/get (RFC 9404 section 4.2). */
#include <openssl/evp.h>

#include "base64.h"
#include "json.h"
#include "reading_private.h"
#include "utf8.h"

enum blob_property {
	BLOB_ID,
	BLOB_SIZE,
	BLOB_DATA,
	BLOB_AS_TEXT,
	BLOB_AS_BASE64,
	BLOB_SHA_1,
	BLOB_SHA_256,
	BLOB_SHA_512,
	BLOB_PROPERTIES,
};

/* The Session resource lists the digests too. */
static const struct {
	const char *name;
	const EVP_MD *(*digest)(void);
} blob_properties[BLOB_PROPERTIES] = {
	[BLOB_ID] = { "id", NULL },
	[BLOB_SIZE] = { "size", NULL },
	[BLOB_DATA] = { "data", NULL },
	[BLOB_AS_TEXT] = { "data:asText", NULL },
	[BLOB_AS_BASE64] = { "data:asBase64", NULL },
	[BLOB_SHA_1] = { "digest:sha", EVP_sha1 },
	[BLOB_SHA_256] = { "digest:sha-256", EVP_sha256 },
	[BLOB_SHA_512] = { "digest:sha-512", EVP_sha512 },
};

struct blob_request {
	bool wants[BLOB_PROPERTIES];
	bool needs_content;
	struct body_range range;
};

static bool read_blob_properties(struct call *c, struct blob_request *r)
{
	json_t *names = NULL;

	if (!call_argument(c, "properties", JSON_ARRAY, &names))
		return false;
	r->needs_content = r->wants[BLOB_DATA] = r->wants[BLOB_SIZE] = names == NULL;
	for (size_t i = 0; i < json_array_size(names); i++) {
		const struct bytes name = jmap_bytes(json_array_get(names, i));
		size_t p = 0;

		while (p < BLOB_PROPERTIES && !bytes_equal_str(name, blob_properties[p].name))
			p++;
		if (p == BLOB_PROPERTIES)
			return call_fail(c, "invalidArguments", "a blob has no property \"%.*s\"",
			                 BYTES_FMT(bytes_sub(name, 0, EMAIL_MAX_PROPERTY_BYTES)));
		r->wants[p] = true;
		r->needs_content |= p >= BLOB_DATA;
	}
	return true;
}

static bool is_blob_text(struct bytes data)
{
	for (size_t n; data.n > 0; data = bytes_from(data, n)) {
		n = utf8_valid(data);
		if (n == 0)
			return false;
	}
	return true;
}

static void add_base64_member(struct buffer *to, enum blob_property p, struct bytes data)
{
	json_key(to, blob_properties[p].name);
	buffer_add_u8(to, '"');
	base64_encode(to, data);
	buffer_add_u8(to, '"');
}

/* False: the call has failed. */
static bool write_blob_data(struct call *c, struct buffer *to, const struct blob_request *r, struct bytes data)
{
	const bool tries_text = r->wants[BLOB_DATA] || r->wants[BLOB_AS_TEXT];
	const bool is_text = tries_text && is_blob_text(data);
	const bool is_base64 = r->wants[BLOB_AS_BASE64] || (r->wants[BLOB_DATA] && !is_text);

	if (!reading_may_continue(c, 0,
	                          to->n + (is_text ? json_text_size(data) : 0) + (is_base64 ? data.n / 3 * 4 : 0)))
		return false;
	if (is_text)
		json_key_string(to, blob_properties[BLOB_AS_TEXT].name, data);
	else if (tries_text)
		buffer_add_str(to, ",\"data:asText\":null,\"isEncodingProblem\":true");
	if (is_base64)
		add_base64_member(to, BLOB_AS_BASE64, data);
	return true;
}

static bool write_blob_object(struct call *c, struct buffer *to, const struct blob_request *r, struct bytes id,
                              const struct blob_slice *s)
{
	const struct bytes data = buffer_bytes(s->to);

	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "id", id);
	if (!write_blob_data(c, to, r, data))
		return false;
	for (enum blob_property p = BLOB_SHA_1; p < BLOB_PROPERTIES; p++) {
		uint8_t digest[EVP_MAX_MD_SIZE];
		unsigned n;

		if (r->wants[p] && EVP_Digest(data.p, data.n, digest, &n, blob_properties[p].digest(), NULL) == 1)
			add_base64_member(to, p, bytes_make(digest, n));
	}
	if (blob_ends_before(s->size, r->range))
		json_key_bool(to, "isTruncated", true);
	if (r->wants[BLOB_SIZE])
		json_key_u64(to, "size", s->size);
	buffer_add_u8(to, '}');
	return true;
}

static bool respond_with_blobs(struct call *c, const struct blob_request *r, const json_t *ids)
{
	struct buffer response = { 0 }, blob = { 0 };
	json_t *not_found = call_keep(c, json_array());
	uint64_t work = 0;
	bool ok = true;

	jmap_list_begin(c, &response, NULL);
	for (size_t i = 0; ok && i < json_array_size(ids); i++) {
		const struct bytes id = jmap_bytes(json_array_get(ids, i));
		struct blob_slice slice = { .range = { r->range.off, r->needs_content ? r->range.len : 0 },
			                    .to = &blob,
			                    .work = &work };
		const enum blob_result result = blob_read_slice(c, id, &slice);

		if (result == BLOB_NOT_FOUND)
			(void)json_array_append(not_found, json_array_get(ids, i));
		else
			ok = result == BLOB_FOUND && write_blob_object(c, &response, r, id, &slice);
		buffer_fini(&blob);
		ok = ok && reading_may_continue(c, work, response.n);
	}
	return jmap_list_respond(c, &response, not_found);
}

bool jmap_blob_get(struct call *c)
{
	struct blob_request r = { 0 };
	int64_t offset = 0, length = -1;
	json_t *ids = NULL;

	if (!call_allow_arguments(c, "ids properties offset length") ||
	    !jmap_ids_argument(c, "ids", JMAP_MAX_GET, &ids) || !read_blob_properties(c, &r) ||
	    !call_int_argument(c, "offset", 0, &offset) || !call_int_argument(c, "length", 0, &length))
		return false;
	if (ids == NULL)
		return call_fail(c, "invalidArguments", "ids is required, because blobs cannot be listed");
	r.range = (struct body_range){ (uint64_t)offset, length < 0 ? BODY_ALL.len : (uint64_t)length };
	return respond_with_blobs(c, &r, ids);
}
