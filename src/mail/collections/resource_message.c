/* resource_message.c - a resource as a message in Cyrus's form, and the record of its facts. */
#include <string.h>

#include <openssl/evp.h>

#include "collection_private.h"
#include "cursor.h"
#include "dav_condition.h"
#include "dav_limits.h"
#include "ical_cyrus.h"
#include "mime.h"
#include "mime_encode.h"
#include "mime_syntax.h"
#include "utc.h"
#include "vcard.h"

#define SUBJECT_MAX 200
#define SHA1_SIZE 20

static void write_sha1_of(struct bytes data, char text[RESOURCE_ETAG_SIZE])
{
	uint8_t hash[EVP_MAX_MD_SIZE] = { 0 };

	(void)EVP_Digest(data.p, data.n, hash, NULL, EVP_sha1(), NULL);
	bytes_write_hex(text, bytes_make(hash, SHA1_SIZE));
}

/* ---- writing ---- */

/* Cyrus reads only the quoted form, with raw UTF-8. The form of RFC 2231 is added where that would be read wrongly. */
static void add_disposition_parameter(struct buffer *to, const char *name, struct bytes value)
{
	bool is_exact = !bytes_starts(value, BYTES_LIT("=?"));

	buffer_addf(to, ";\r\n\t%s=\"", name);
	for (size_t i = 0; i < value.n; i++) {
		const bool is_control = value.p[i] < ' ' || value.p[i] == 0x7f;

		if (value.p[i] == '"' || value.p[i] == '\\')
			buffer_add_u8(to, '\\');
		buffer_add_u8(to, is_control ? '_' : value.p[i]);
		is_exact = is_exact && !is_control;
	}
	buffer_add_u8(to, '"');
	if (!is_exact)
		mime_encode_parameter(to, bytes_of(name), value);
}

static const char *content_type_of_kind(enum resource_kind kind)
{
	return kind == RESOURCE_CARD      ? "text/vcard; charset=utf-8"
	       : kind == RESOURCE_EVENT   ? ICAL_TYPE "; component=VEVENT"
	       : kind == RESOURCE_TASK    ? ICAL_TYPE "; component=VTODO"
	       : kind == RESOURCE_JOURNAL ? ICAL_TYPE "; component=VJOURNAL"
	                                  : ICAL_TYPE;
}

/* `roost undelete` shows it. */
static void add_resource_subject(struct buffer *to, struct bytes data)
{
	struct arena a = { 0 };
	struct fault why;
	const struct vcomponent *object = vobject_next(&data, &a, &why);
	struct bytes subject = vobject_value(object, "FN");

	for (const struct vcomponent *c = object != NULL ? object->children : NULL; c != NULL && subject.n == 0;
	     c = c->next)
		subject = vobject_value(c, "SUMMARY");
	if (subject.n > 0) {
		buffer_add_str(to, "Subject:");
		mime_encode_words(to, mime_cut(vobject_unescape(subject, &a), SUBJECT_MAX), "\r\n");
		buffer_add_str(to, "\r\n");
	}
	arena_fini(&a);
}

struct bytes resource_message_write(const struct resource_put *put, const char *server, int64_t now,
                                    struct resource *r_r, struct arena *a)
{
	char date[UTC_TEXT], id[RESOURCE_ETAG_SIZE];
	struct buffer header = { 0 };
	uint8_t *message;
	size_t size;

	utc_text(now, "%a, %d %b %Y %H:%M:%S +0000", date);
	write_sha1_of(put->facts.uid.n > 0 ? put->facts.uid : put->name, id);
	buffer_addf(&header, "From: <dav@%s>\r\nDate: %s\r\nMessage-ID: <%s@%s>\r\n", server, date, id, server);
	add_resource_subject(&header, put->data);
	buffer_addf(&header, "Content-Type: %s\r\n", content_type_of_kind(put->facts.kind));
	buffer_add_str(&header, "Content-Transfer-Encoding: 8bit\r\nContent-Disposition: attachment");
	add_disposition_parameter(&header, "filename", put->name);
	if (put->schedule_tag.n > 0)
		add_disposition_parameter(&header, "schedule-tag", put->schedule_tag);
	buffer_addf(&header, "\r\nContent-Length: %zu\r\nMIME-Version: 1.0\r\n\r\n", put->data.n);
	*r_r = (struct resource){ .name = put->name,
		                  .schedule_tag = put->schedule_tag,
		                  .facts = put->facts,
		                  .size = (uint32_t)put->data.n,
		                  .request = put->request,
		                  .data_offset = (uint32_t)header.n };
	size = header.n + put->data.n;
	message = memcpy(arena_alloc(a, size), header.p, header.n);
	if (put->data.n > 0)
		memcpy(message + header.n, put->data.p, put->data.n);
	buffer_fini(&header);
	write_sha1_of(bytes_make(message, size), r_r->etag);
	if (put->keeps_etag_stem)
		memcpy(r_r->etag, put->replaced->etag, DAV_ETAG_STEM_DIGITS);
	return bytes_make(message, size);
}

/* ---- reading messages that came without a record ---- */

static struct mime_params disposition_of(struct bytes header, struct arena *a)
{
	struct cursor c = cursor_of(mime_field(header, "Content-Disposition"));
	struct mime_params params = { 0 };

	mime_skip_cfws(&c);
	(void)mime_take_token(&c);
	mime_take_params(&c, a, &params);
	return params;
}

static struct bytes resource_name_in(const struct mime_params *disposition, struct arena *a)
{
	struct bytes name = mime_param(disposition, "filename", a);
	struct buffer text = { 0 };

	if (!disposition->has_rfc2231 && bytes_starts(name, BYTES_LIT("=?")))
		charset_decode_header(name, &text);
	else
		(void)charset_to_utf8(BYTES_NONE, name, &text);
	name = arena_adopt(a, &text);
	return name.n <= DAV_MAX_NAME_BYTES && bytes_find(name, '\0') == name.n ? name : BYTES_NONE;
}

static bool has_true_parameter(const struct mime_params *disposition, const char *name, struct arena *a)
{
	return bytes_equal_nocase_str(mime_param(disposition, name, a), "true");
}

bool resource_message_is_personal(struct bytes message)
{
	struct arena a = { 0 };
	const struct mime_params disposition = disposition_of(mime_header_of(message), &a);
	const bool is = has_true_parameter(&disposition, "per-user-data", &a);

	arena_fini(&a);
	return is;
}

/* Append the data as Cyrus serves it if that differs from the message's body, and return whether it does. */
static bool convert_resource_body(struct stored_resource stored, struct buffer *to)
{
	struct arena a = { 0 };
	const struct bytes header = mime_header_of(stored.message), body = bytes_from(stored.message, header.n);
	const struct mime_params disposition = disposition_of(header, &a);
	const bool lacks_zones = has_true_parameter(&disposition, "tz-by-ref", &a);
	struct buffer decoded = { 0 };
	const bool is_encoded = mime_decode_transfer(mime_encoding_of(mime_field(header, "Content-Transfer-Encoding")),
	                                             body, &decoded);
	struct vcomponent *calendar = lacks_zones || stored.personal.n > 0
	                                      ? vobject_parse(is_encoded ? buffer_bytes(&decoded) : body, &a, NULL)
	                                      : NULL;

	if (calendar != NULL) {
		ical_add_personal_data(calendar, stored.personal, &a);
		if (lacks_zones)
			ical_add_missing_zones(calendar, &a);
		vobject_write(to, calendar);
	} else {
		buffer_add(to, buffer_bytes(&decoded));
	}
	buffer_fini(&decoded);
	arena_fini(&a);
	return is_encoded || calendar != NULL;
}

void resource_message_data(struct stored_resource stored, struct buffer *to)
{
	if (!convert_resource_body(stored, to))
		buffer_add(to, bytes_from(stored.message, mime_header_of(stored.message).n));
}

/* Cyrus's ETag for a user with personal data is the SHA-1 of two hashes: the message's, and the GUID in PERSONAL. */
static void personalize_etag(struct bytes personal, char etag[RESOURCE_ETAG_SIZE])
{
	const struct bytes key = BYTES_LIT(" GUID ");
	const struct bytes guid = bytes_sub(personal, bytes_search(personal, key) + key.n, 2 * SHA1_SIZE);
	uint8_t hashes[2 * SHA1_SIZE];

	if (bytes_read_hex(bytes_of(etag), hashes, SHA1_SIZE) && bytes_read_hex(guid, hashes + SHA1_SIZE, SHA1_SIZE))
		write_sha1_of(bytes_make(hashes, sizeof(hashes)), etag);
}

static struct resource_facts facts_of_data(struct bytes data, enum mailbox_type type, struct arena *a)
{
	const struct resource_facts unknown = { .kind = type == MAILBOX_CALENDAR ? RESOURCE_OTHER : RESOURCE_CARD,
		                                .first = INT64_MIN,
		                                .last = INT64_MAX };
	struct resource_facts facts = unknown;
	struct dav_refusal refusal;
	const struct vcomponent *object = vobject_next(&data, a, &refusal.why);

	if (object == NULL) /* it cannot be known that others may see it */
		facts.flags = type == MAILBOX_CALENDAR ? RESOURCE_IS_PRIVATE : 0;
	else if (type == MAILBOX_ADDRESSBOOK)
		(void)vcard_examine(object, &facts, &refusal);
	else
		(void)ical_examine(ical_context_new(BYTES_NONE, a), object, vobject_property(object, "METHOD") != NULL,
		                   &facts, &refusal);
	if (facts.kind == 0)
		facts.kind = unknown.kind;
	if (facts.uid.n > DAV_MAX_UID_BYTES)
		facts.uid = BYTES_NONE;
	return facts;
}

bool resource_message_read(struct stored_resource stored, enum mailbox_type type, struct resource *r_r, struct arena *a)
{
	const struct bytes message = stored.message, header = mime_header_of(message);
	struct arena scratch = { 0 };
	struct buffer converted = { 0 };
	struct mime_params disposition;
	struct bytes data = bytes_from(message, header.n);
	struct resource r = { .data_offset = (uint32_t)header.n };

	if (bytes_starts(message, BYTES_LIT(JOB_PREFIX)))
		return false;
	disposition = disposition_of(header, &scratch);
	if (convert_resource_body(stored, &converted)) {
		data = buffer_bytes(&converted);
		r.data_offset = 0;
	}
	r.name = resource_name_in(&disposition, &scratch);
	r.schedule_tag = bytes_sub(mime_param(&disposition, "schedule-tag", &scratch), 0, DAV_MAX_NAME_BYTES);
	r.facts = facts_of_data(data, type, &scratch);
	r.size = (uint32_t)data.n;
	write_sha1_of(message, r.etag);
	personalize_etag(stored.personal, r.etag);
	*r_r = resource_copy(&r, a);
	buffer_fini(&converted);
	arena_fini(&scratch);
	return true;
}

/* ---- the record ---- */

static void add_record_text(struct buffer *to, struct bytes text)
{
	buffer_add_varint(to, text.n);
	buffer_add(to, text);
}

struct attribute_change resource_record_write(const struct resource *r, struct arena *a)
{
	struct buffer to = { 0 };
	uint8_t hash[SHA1_SIZE];
	struct bytes record;

	(void)bytes_read_hex(bytes_of(r->etag), hash, sizeof(hash));
	buffer_add_u8(&to, DAV_FACTS_VERSION);
	add_record_text(&to, r->name);
	buffer_add_u8(&to, (uint8_t)r->facts.kind);
	buffer_add_u8(&to, (uint8_t)r->facts.flags);
	buffer_add(&to, bytes_make(hash, sizeof(hash)));
	buffer_add_u64le(&to, (uint64_t)r->facts.first);
	buffer_add_u64le(&to, (uint64_t)r->facts.last);
	buffer_add_u64le(&to, r->request);
	buffer_add_u32le(&to, r->data_offset);
	buffer_add_u32le(&to, r->size);
	add_record_text(&to, r->facts.uid);
	add_record_text(&to, r->schedule_tag);
	record = arena_adopt(a, &to);
	return collection_own_attribute(DAV_FACTS, record);
}

bool resource_record_read(struct bytes record, struct resource *r_r)
{
	struct cursor c = cursor_of(record);
	uint8_t kind, flags;
	uint64_t first, last;
	struct bytes hash;

	if (!dav_take_resource_name(&c, &r_r->name) || !cursor_u8(&c, &kind) || !cursor_u8(&c, &flags) ||
	    !cursor_bytes(&c, SHA1_SIZE, &hash) || !cursor_u64le(&c, &first) || !cursor_u64le(&c, &last) ||
	    !cursor_u64le(&c, &r_r->request) || !cursor_u32le(&c, &r_r->data_offset) || !cursor_u32le(&c, &r_r->size))
		return false;
	r_r->facts = (struct resource_facts){
		.kind = (enum resource_kind)kind, .flags = flags, .first = (int64_t)first, .last = (int64_t)last
	};
	bytes_write_hex(r_r->etag, bytes_make(hash.p, SHA1_SIZE));
	return dav_take_text(&c, &r_r->facts.uid) && dav_take_text(&c, &r_r->schedule_tag);
}
