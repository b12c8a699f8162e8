/* contact_blob.c - media are stored inside their cards, and are blobs only in JMAP (RFC 9610 section 3). */
#include "contact_blob.h"

#include "base64.h"
#include "chars.h"
#include "contacts_private.h"
#include "dav_limits.h"
#include "mime.h"
#include "vcard_line.h"

/* The data of MEDIUM in base64. False: it has no data: URI. */
static bool find_inline_data(const json_t *medium, struct bytes *base64_r)
{
	struct bytes type;

	return vcard_read_data_uri(json_get_bytes(medium, "uri"), &type, base64_r);
}

static json_t *blob_id_of_medium(struct bytes card_id, struct bytes base64)
{
	return json_sprintf("%c%.*s%016llx", BLOB_OF_CARD, BYTES_FMT(card_id), (unsigned long long)entry_hash(base64));
}

/* The medium of CARD that has the blob id WANTED, without its first letter. */
static json_t *find_medium_of_blob(const json_t *card, struct bytes wanted, struct bytes *base64_r)
{
	json_t *media = json_object_get(card, "media");

	for (void *it = json_object_iter(media); it != NULL; it = json_object_iter_next(media, it)) {
		json_t *id = find_inline_data(json_object_iter_value(it), base64_r)
		                     ? blob_id_of_medium(bytes_sub(wanted, 0, CONTACT_ID_LENGTH), *base64_r)
		                     : NULL;
		const bool is_wanted = id != NULL && bytes_equal(bytes_from(jmap_bytes(id), 1), wanted);

		json_decref(id);
		if (is_wanted)
			return json_object_iter_value(it);
	}
	return NULL;
}

void contact_media_to_blobs(json_t *object, const char *id)
{
	json_t *media = json_object_get(object, "media");
	struct bytes base64;

	for (void *it = json_object_iter(media); it != NULL; it = json_object_iter_next(media, it)) {
		json_t *medium = json_object_iter_value(it);

		if (!find_inline_data(medium, &base64))
			continue;
		(void)json_object_set_new(medium, "blobId", blob_id_of_medium(bytes_of(id), base64));
		(void)json_object_del(medium, "uri");
		if (json_object_get(medium, "mediaType") == NULL)
			(void)json_object_set_new(medium, "mediaType", json_string("application/octet-stream"));
	}
}

static enum blob_result read_medium_blob(struct bytes text, struct bytes id, struct buffer *to)
{
	struct mime_decoder decoder = { .encoding = MIME_BASE64 };
	struct arena a = { 0 };
	struct fault why;
	const struct vcomponent *card = vobject_parse(text, &a, &why);
	json_t *object = card != NULL ? jscontact_read(card, "media") : NULL;
	struct bytes base64;
	const bool is_found = find_medium_of_blob(object, id, &base64) != NULL;

	if (is_found)
		(void)mime_decode_piece(&decoder, base64, true, to);
	json_decref(object);
	arena_fini(&a);
	return is_found ? BLOB_FOUND : BLOB_NOT_FOUND;
}

enum blob_result contact_blob_read(struct call *c, struct bytes id, struct buffer *to, uint64_t *work)
{
	const struct contact *x = contacts_card(c, bytes_sub(id, 0, CONTACT_ID_LENGTH));
	enum blob_result result = BLOB_NOT_FOUND;
	struct buffer text = { 0 };

	if (x != NULL && call_charge(c, CALL_MEMORY_BLOB, x->resource->size) && contact_read_text(c, x, &text) &&
	    text.n > 0) {
		if (id.n == CONTACT_ID_LENGTH)
			buffer_add(to, buffer_bytes(&text));
		result = id.n == CONTACT_ID_LENGTH ? BLOB_FOUND : read_medium_blob(buffer_bytes(&text), id, to);
	}
	*work += text.n;
	buffer_fini(&text);
	return call_has_failed(c) ? BLOB_FAILED : result;
}

/* ---- from clients ---- */

/* Empty: DATA is no image. */
static struct bytes image_type_of(struct bytes data)
{
	static const struct {
		size_t at;
		const char *mark, *type;
	} formats[] = {
		{ 0, "\xff\xd8\xff", "image/jpeg" },
		{ 0, "\x89PNG", "image/png" },
		{ 0, "GIF8", "image/gif" },
		{ 8, "WEBP", "image/webp" },
		{ 4, "ftyphei", "image/heic" },
		{ 4, "ftypavif", "image/avif" },
		{ 0, "BM", "image/bmp" },
		{ 0, "II*", "image/tiff" },
	};

	for (size_t i = 0; i < sizeof(formats) / sizeof(*formats); i++) {
		if (bytes_starts(bytes_from(data, formats[i].at), bytes_of(formats[i].mark)))
			return bytes_of(formats[i].type);
	}
	return BYTES_NONE;
}

static bool is_plain_media_type(struct bytes type)
{
	return type.n <= 255 && bytes_find(type, '/') < type.n && chars_are_alnum_or(type, "/+-.");
}

static bool embed_medium_data(struct call *c, json_t *medium, struct bytes data)
{
	const bool is_photo = bytes_equal_str(json_get_bytes(medium, "kind"), "photo");
	struct bytes type = json_get_bytes(medium, "mediaType");
	struct buffer uri = { 0 };

	if (is_photo || type.n == 0)
		type = image_type_of(data);
	if (!is_plain_media_type(type))
		return jmap_refuse_property(c, "media", "%s",
		                            is_photo ? "a photo must be an image" : "a blob needs a mediaType");
	buffer_addf(&uri, "data:%.*s;base64,", BYTES_FMT(type));
	base64_encode(&uri, data);
	(void)json_object_set_new(medium, "uri", jmap_adopt_string(&uri));
	(void)json_object_set_new(medium, "mediaType", jmap_string(type));
	return true;
}

static bool embed_medium_blob(struct call *c, json_t *medium, struct bytes blob_id)
{
	struct buffer data = { 0 };
	const enum blob_result result = jmap_blob_read(c, blob_id, &data);
	bool ok = result == BLOB_FOUND;

	if (result == BLOB_NOT_FOUND)
		(void)jmap_refuse_property(c, "media", "there is no blob \"%.*s\"", TYPE_QUOTED(blob_id));
	else if (ok && (data.n > DAV_MAX_RESOURCE_BYTES || c->blob_bytes > JMAP_MAX_READ_BYTES))
		ok = jmap_refuse(c, "tooLarge", "the blob, or all blobs of the call, have too many bytes");
	ok = ok && embed_medium_data(c, medium, buffer_bytes(&data));
	buffer_fini(&data);
	return ok;
}

bool contact_media_from_blobs(struct call *c, json_t *object, const char *id, const json_t *stored)
{
	json_t *media = json_deep_copy(json_object_get(object, "media"));
	size_t size = 0;

	if (media != NULL)
		(void)json_object_set_new(object, "media", media);
	for (void *it = json_object_iter(media); it != NULL; it = json_object_iter_next(media, it)) {
		json_t *medium = json_object_iter_value(it), *old = NULL;
		const struct bytes blob_id = json_get_bytes(medium, "blobId");
		struct bytes base64;

		if (blob_id.p != NULL && jmap_is_null(json_object_get(medium, "uri"))) {
			if (bytes_starts(bytes_from(blob_id, 1), bytes_of(id)))
				old = find_medium_of_blob(stored, bytes_from(blob_id, 1), &base64);
			if (old != NULL)
				(void)json_object_set(medium, "uri", json_object_get(old, "uri"));
			else if (!embed_medium_blob(c, medium, blob_id))
				return false;
		}
		(void)json_object_del(medium, "blobId");
		size += json_string_length(json_object_get(medium, "uri"));
		if (size > DAV_MAX_RESOURCE_BYTES)
			return jmap_refuse(c, "tooLarge", "a card can have %u bytes", DAV_MAX_RESOURCE_BYTES);
	}
	return true;
}
