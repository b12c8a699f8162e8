/* email_request.h - the arguments that Email/get and Email/parse share: which properties a client wants. Pure. */
#ifndef ROOST_PROTOCOL_JMAP_EMAIL_REQUEST_H
#define ROOST_PROTOCOL_JMAP_EMAIL_REQUEST_H

#include <jansson.h>

#include "email_header.h"

#define EMAIL_MAX_PROPERTIES 128 /* in each of the two lists */
#define EMAIL_MAX_PROPERTY_BYTES 256
#define EMAIL_REQUEST_ARGUMENTS \
	"properties bodyProperties fetchTextBodyValues fetchHTMLBodyValues fetchAllBodyValues maxBodyValueBytes"

enum email_property_kind {
	/* Metadata, which is not derived from the message. */
	EMAIL_ID,
	EMAIL_BLOB_ID,
	EMAIL_THREAD_ID,
	EMAIL_MAILBOX_IDS,
	EMAIL_KEYWORDS,
	EMAIL_SIZE,
	EMAIL_RECEIVED_AT,

	EMAIL_HAS_ATTACHMENT,
	EMAIL_PREVIEW,
	EMAIL_BODY_STRUCTURE,
	EMAIL_BODY_VALUES,
	EMAIL_TEXT_BODY,
	EMAIL_HTML_BODY,
	EMAIL_ATTACHMENTS,

	/* Of emails and of parts. */
	EMAIL_FIELD,
	EMAIL_HEADERS,

	EMAIL_PART_ID,
	EMAIL_PART_BLOB_ID,
	EMAIL_PART_SIZE,
	EMAIL_PART_NAME,
	EMAIL_PART_TYPE,
	EMAIL_PART_CHARSET,
	EMAIL_PART_DISPOSITION,
	EMAIL_PART_CID,
	EMAIL_PART_LANGUAGE,
	EMAIL_PART_LOCATION,
	EMAIL_PART_SUB_PARTS,
};

struct email_property {
	enum email_property_kind kind;
	struct bytes key;         /* the name as a JSON string, and a colon */
	struct email_field field; /* of EMAIL_FIELD */
};

/* Without duplicates. */
struct email_properties {
	struct email_property *at;
	size_t count;
};

/* How much of a message must be read. */
enum email_need { EMAIL_NEEDS_NOTHING, EMAIL_NEEDS_SUMMARY, EMAIL_NEEDS_HEADER, EMAIL_NEEDS_MESSAGE };

struct email_request {
	struct email_properties metadata, content, of_parts;
	unsigned value_lists; /* bodyValues has the text parts of these (enum email_list) */
	uint64_t max_value_bytes;
	enum email_need need;
};

/* Read ARGUMENTS, from which the result borrows. With IS_GET the defaults are those of Email/get, and "id" is always
 * included. Returns NULL, or the description of an invalidArguments error. Both results are in A. */
const char *email_request_read(const json_t *arguments, bool is_get, struct arena *a, struct email_request *request_r);

/* Append the key of P, with a comma if necessary. */
void email_write_key(struct buffer *to, const struct email_property *p);

#endif
