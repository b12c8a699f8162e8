/* http_message.h - a request as it is collected from HTTP/1.1 or HTTP/2, with the rules that both versions share
 * (RFC 9110). Pure. A function that returns false has set the message's refusal. */
#ifndef ROOST_HTTP_MESSAGE_H
#define ROOST_HTTP_MESSAGE_H

#include "buffer.h"

#define HTTP_MAX_TARGET 8192
#define HTTP_MAX_FIELD_BYTES (32 * 1024) /* of all names and values, with four more for each field */
#define HTTP_MAX_FIELDS 100
#define HTTP_BODY_TOO_LARGE "The body is too large (limit: http_max_body)."

/* Zero-initialize, and set MAX_BODY. */
struct http_message {
	uint64_t max_body;
	bool defers_length_check; /* the caller compares LENGTH with MAX_BODY, after the head */
	struct buffer method, target, host, body;
	struct buffer fields; /* for http_fields_next(); names are in lower case, unless the parser is lenient */
	size_t field_count, field_bytes;
	uint64_t length; /* Content-Length */
	bool has_host, has_length, expects_continue;
	unsigned refusal;   /* a status; 0: none */
	const char *reason; /* a static text that explains it */
};

/* Also wipes the fields and the body, which can contain passwords. */
void http_message_fini(struct http_message *m);
/* Returns false. The first refusal stays. */
bool http_message_refuse(struct http_message *m, unsigned status, const char *reason);

bool http_message_set_method(struct http_message *m, struct bytes method);
/* TARGET is a path with an optional query. */
bool http_message_set_target(struct http_message *m, struct bytes target);
/* The host may be named in the target and in a field, if both agree. */
bool http_message_set_host(struct http_message *m, struct bytes host);
/* VALUE has no white space around it. */
bool http_message_add_field(struct http_message *m, struct bytes name, struct bytes value);
/* Check and count a trailer field, which is then dropped. */
bool http_message_skip_field(struct http_message *m, struct bytes name, struct bytes value);
/* Whether N more bytes of body are within the limit. */
bool http_message_has_room(struct http_message *m, uint64_t n);
/* The bytes that M holds. */
size_t http_message_size(const struct http_message *m);

/* A list of fields has one line "name:value\n" for each. Control characters in VALUE become spaces. */
void http_fields_add(struct buffer *fields, struct bytes name, struct bytes value);
/* Remove the first field from *FIELDS. Returns false at the end. */
bool http_fields_next(struct bytes *fields, struct bytes *name_r, struct bytes *value_r);
/* Append the values of all fields called NAME, joined, to TO unless that is NULL. Returns their number. */
size_t http_fields_get(struct bytes fields, const char *name, struct buffer *to);
/* Whether the comma-separated LIST has ITEM, in any case. */
bool http_list_has(struct bytes list, struct bytes item);

bool http_is_token(struct bytes text);
/* The reason phrase, such as "Not Found". */
const char *http_status_text(unsigned status);

#endif
