/* email_request.c - each name is looked up once for a call, and not for each email. */
#include "email_request.h"

#include "email_parts.h"
#include "jmap_json.h"
#include "json.h"
#include "words.h"

#define DEFAULT_METADATA "blobId threadId mailboxIds keywords size receivedAt "
#define DEFAULT_CONTENT \
	"messageId inReplyTo references sender from to cc bcc replyTo subject sentAt hasAttachment preview " \
	"bodyValues textBody htmlBody attachments"
#define DEFAULT_OF_PARTS "partId blobId size name type charset disposition cid language location"

static const char *const email_property_names[] = {
	[EMAIL_ID] = "id",
	[EMAIL_BLOB_ID] = "blobId",
	[EMAIL_THREAD_ID] = "threadId",
	[EMAIL_MAILBOX_IDS] = "mailboxIds",
	[EMAIL_KEYWORDS] = "keywords",
	[EMAIL_SIZE] = "size",
	[EMAIL_RECEIVED_AT] = "receivedAt",
	[EMAIL_HAS_ATTACHMENT] = "hasAttachment",
	[EMAIL_PREVIEW] = "preview",
	[EMAIL_BODY_STRUCTURE] = "bodyStructure",
	[EMAIL_BODY_VALUES] = "bodyValues",
	[EMAIL_TEXT_BODY] = "textBody",
	[EMAIL_HTML_BODY] = "htmlBody",
	[EMAIL_ATTACHMENTS] = "attachments",
	[EMAIL_HEADERS] = "headers",
	[EMAIL_PART_ID] = "partId",
	[EMAIL_PART_BLOB_ID] = "blobId",
	[EMAIL_PART_SIZE] = "size",
	[EMAIL_PART_NAME] = "name",
	[EMAIL_PART_TYPE] = "type",
	[EMAIL_PART_CHARSET] = "charset",
	[EMAIL_PART_DISPOSITION] = "disposition",
	[EMAIL_PART_CID] = "cid",
	[EMAIL_PART_LANGUAGE] = "language",
	[EMAIL_PART_LOCATION] = "location",
	[EMAIL_PART_SUB_PARTS] = "subParts",
};

/* This and the functions below return NULL, or why the arguments are invalid. */
static const char *look_up_property(struct bytes name, bool is_of_part, struct email_property *p)
{
	const unsigned last = is_of_part ? EMAIL_PART_SUB_PARTS : EMAIL_HEADERS;

	p->kind = EMAIL_FIELD;
	if (name.n > EMAIL_MAX_PROPERTY_BYTES)
		return "its name is too long";
	if (bytes_starts(name, BYTES_LIT("header:")))
		return email_field_parse(name, &p->field);
	for (unsigned kind = is_of_part ? EMAIL_HEADERS : EMAIL_ID; kind <= last; kind++) {
		if (kind != EMAIL_FIELD && bytes_equal_str(name, email_property_names[kind])) {
			p->kind = kind;
			return NULL;
		}
	}
	return !is_of_part && email_field_of_shorthand(name, &p->field) ? NULL : "it does not exist";
}

static const char *request_property(struct email_request *r, struct bytes name, bool is_of_part, struct arena *a)
{
	struct email_property p = { 0 };
	const char *why = look_up_property(name, is_of_part, &p);
	struct email_properties *to = is_of_part                    ? &r->of_parts
	                              : p.kind <= EMAIL_RECEIVED_AT ? &r->metadata
	                                                            : &r->content;
	struct buffer key = { 0 };

	if (why != NULL)
		return arena_printf(a, "the %s \"%.*s\" is invalid: %s", is_of_part ? "body property" : "property",
		                    BYTES_FMT(bytes_sub(name, 0, EMAIL_MAX_PROPERTY_BYTES)), why);
	json_add_text(&key, name);
	buffer_add_u8(&key, ':');
	p.key = arena_adopt(a, &key);
	for (size_t i = 0; i < to->count; i++) {
		if (bytes_equal(to->at[i].key, p.key))
			return NULL;
	}
	to->at[to->count++] = p;
	return NULL;
}

static const char *read_email_properties(struct email_request *r, const json_t *arguments, bool is_of_part,
                                         struct bytes defaults, struct arena *a)
{
	const char *argument = is_of_part ? "bodyProperties" : "properties", *why = NULL;
	const json_t *names = json_object_get(arguments, argument);
	struct bytes name;

	if (jmap_is_null(names)) {
		while (words_next(&defaults, &name))
			(void)request_property(r, name, is_of_part, a);
		return NULL;
	}
	if (!json_is_array(names) || json_array_size(names) > EMAIL_MAX_PROPERTIES)
		return arena_printf(a, "%s must be an array of at most %d strings", argument, EMAIL_MAX_PROPERTIES);
	for (size_t i = 0; why == NULL && i < json_array_size(names); i++) {
		name = jmap_bytes(json_array_get(names, i));
		why = name.p != NULL ? request_property(r, name, is_of_part, a)
		                     : arena_printf(a, "%s must contain only strings", argument);
	}
	return why;
}

static const char *read_value_arguments(struct email_request *r, const json_t *arguments, struct arena *a)
{
	static const struct {
		const char *name;
		unsigned lists;
	} switches[] = {
		{ "fetchTextBodyValues", EMAIL_IN_TEXT },
		{ "fetchHTMLBodyValues", EMAIL_IN_HTML },
		{ "fetchAllBodyValues", EMAIL_IN_TEXT | EMAIL_IN_HTML | EMAIL_IN_ATTACHMENTS },
	};
	const json_t *max = json_object_get(arguments, "maxBodyValueBytes");
	int64_t bytes = 0;

	for (size_t i = 0; i < sizeof(switches) / sizeof(switches[0]); i++) {
		const json_t *value = json_object_get(arguments, switches[i].name);

		if (!jmap_is_null(value) && !json_is_boolean(value))
			return arena_printf(a, "%s must be true or false", switches[i].name);
		r->value_lists |= json_is_true(value) ? switches[i].lists : 0;
	}
	if (!jmap_is_null(max) && !jmap_read_int(max, 0, &bytes))
		return "maxBodyValueBytes must be an integer that is not negative";
	r->max_value_bytes = (uint64_t)bytes;
	return NULL;
}

static enum email_need need_of_property(const struct email_request *r, const struct email_property *p)
{
	switch (p->kind) {
	case EMAIL_FIELD:
		return mime_is_kept_field(p->field.name) ? EMAIL_NEEDS_SUMMARY : EMAIL_NEEDS_HEADER;
	case EMAIL_HEADERS:
		return EMAIL_NEEDS_HEADER;
	case EMAIL_HAS_ATTACHMENT:
	case EMAIL_PREVIEW:
		return EMAIL_NEEDS_SUMMARY;
	case EMAIL_BODY_VALUES:
		return r->value_lists == 0 ? EMAIL_NEEDS_SUMMARY : EMAIL_NEEDS_MESSAGE;
	default:
		return EMAIL_NEEDS_MESSAGE;
	}
}

const char *email_request_read(const json_t *arguments, bool is_get, struct arena *a, struct email_request *r)
{
	const char *why;

	*r = (struct email_request){ .metadata.at = arena_array(a, EMAIL_RECEIVED_AT + 1, sizeof(*r->metadata.at)),
		                     .content.at = arena_array(a, EMAIL_MAX_PROPERTIES, sizeof(*r->content.at)),
		                     .of_parts.at = arena_array(a, EMAIL_MAX_PROPERTIES, sizeof(*r->of_parts.at)) };
	if (is_get)
		(void)request_property(r, BYTES_LIT("id"), false, a);
	why = read_email_properties(r, arguments, false,
	                            bytes_of(is_get ? DEFAULT_METADATA DEFAULT_CONTENT : DEFAULT_CONTENT), a);
	if (why == NULL)
		why = read_email_properties(r, arguments, true, BYTES_LIT(DEFAULT_OF_PARTS), a);
	if (why == NULL)
		why = read_value_arguments(r, arguments, a);
	for (size_t i = 0; i < r->content.count; i++) {
		const enum email_need need = need_of_property(r, &r->content.at[i]);

		r->need = need > r->need ? need : r->need;
	}
	return why;
}

void email_write_key(struct buffer *to, const struct email_property *p)
{
	json_sep(to);
	buffer_add(to, p->key);
}
