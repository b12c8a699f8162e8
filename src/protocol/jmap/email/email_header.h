/* email_header.h - header fields in the forms of RFC 8621 section 4.1.2, written as JSON. Pure. */
#ifndef ROOST_PROTOCOL_JMAP_EMAIL_HEADER_H
#define ROOST_PROTOCOL_JMAP_EMAIL_HEADER_H

#include "arena.h"
#include "buffer.h"
#include "mime_forms.h"

enum email_form {
	EMAIL_AS_RAW,
	EMAIL_AS_TEXT,
	EMAIL_AS_ADDRESSES,
	EMAIL_AS_GROUPED_ADDRESSES,
	EMAIL_AS_MESSAGE_IDS,
	EMAIL_AS_DATE,
	EMAIL_AS_URLS,
};

/* What a property such as "header:To:asAddresses:all" or "subject" stands for. */
struct email_field {
	struct bytes name; /* borrowed from the property's name, or static */
	enum email_form form;
	bool is_all;
};

/* Read a property that begins with "header:". Returns NULL, or a static reason why it is invalid. */
const char *email_field_parse(struct bytes property, struct email_field *field_r);
/* False unless PROPERTY is one of the convenience properties of section 4.1.3, such as "from". */
bool email_field_of_shorthand(struct bytes property, struct email_field *field_r);
bool email_is_field_name(struct bytes name);

/* Append the value of FIELD in HEADER. */
void email_write_field(struct buffer *to, struct bytes header, const struct email_field *field);
/* Append all fields of HEADER as a list of EmailHeader objects. */
void email_write_headers(struct buffer *to, struct bytes header);

#endif
