/* http_message.c - checks the parts of a request as they are added, and keeps lists of fields. */
#include "http_message.h"

#include <string.h>

#include "chars.h"

#define MAX_METHOD 32
#define MAX_HOST 262 /* a domain name and a port */

void http_message_fini(struct http_message *m)
{
	if (m->fields.n > 0)
		explicit_bzero(m->fields.p, m->fields.n);
	if (m->body.n > 0)
		explicit_bzero(m->body.p, m->body.n);
	buffer_fini(&m->method);
	buffer_fini(&m->target);
	buffer_fini(&m->host);
	buffer_fini(&m->fields);
	buffer_fini(&m->body);
}

bool http_message_refuse(struct http_message *m, unsigned status, const char *reason)
{
	if (m->refusal == 0) {
		m->refusal = status;
		m->reason = reason;
	}
	return false;
}

static bool is_control_byte(uint8_t c)
{
	return (c < ' ' && c != '\t') || c == 0x7f;
}

bool http_is_token(struct bytes text)
{
	return text.n > 0 && chars_are_alnum_or(text, "!#$%&'*+-.^_`|~");
}

bool http_message_set_method(struct http_message *m, struct bytes method)
{
	if (!http_is_token(method))
		return http_message_refuse(m, 400, "The method is malformed.");
	if (method.n > MAX_METHOD || bytes_equal_str(method, "CONNECT"))
		return http_message_refuse(m, 501, "The method is not supported.");
	buffer_add(&m->method, method);
	return true;
}

bool http_message_set_target(struct http_message *m, struct bytes target)
{
	if (target.n > HTTP_MAX_TARGET)
		return http_message_refuse(m, 414, "The URL is longer than 8 KiB.");
	if (!bytes_starts(target, BYTES_LIT("/")))
		return http_message_refuse(m, 400, "The path does not begin with a slash.");
	for (size_t i = 0; i < target.n; i++) {
		if (target.p[i] <= ' ' || target.p[i] >= 0x7f || target.p[i] == '#')
			return http_message_refuse(m, 400, "The URL has a character that must be percent-encoded.");
	}
	buffer_add(&m->target, target);
	return true;
}

static bool is_host_with_port(struct bytes text)
{
	const bool is_ipv6 = bytes_starts(text, BYTES_LIT("["));
	const size_t end = is_ipv6 ? bytes_find(text, ']') + 1 : bytes_find(text, ':');
	const struct bytes port = bytes_from(text, end);
	uint64_t number;

	if (end == 0 || end > text.n || text.n > MAX_HOST)
		return false;
	if (port.n > 0 && (port.p[0] != ':' || !bytes_to_u64(bytes_from(port, 1), UINT16_MAX, &number)))
		return false;
	return is_ipv6 ? end > 2 && chars_are_alnum_or(bytes_sub(text, 1, end - 2), ":.")
	               : chars_are_alnum_or(bytes_sub(text, 0, end), "-._");
}

bool http_message_set_host(struct http_message *m, struct bytes host)
{
	if (!is_host_with_port(host))
		return http_message_refuse(m, 400, "The host is malformed.");
	if (m->host.n == 0)
		buffer_add(&m->host, host);
	return bytes_equal_nocase(buffer_bytes(&m->host), host) ||
	       http_message_refuse(m, 400, "The URL and the Host field name different hosts.");
}

bool http_message_has_room(struct http_message *m, uint64_t n)
{
	return n <= m->max_body - m->body.n || http_message_refuse(m, 413, HTTP_BODY_TOO_LARGE);
}

static bool set_content_length(struct http_message *m, struct bytes value)
{
	if (m->has_length)
		return http_message_refuse(m, 400, "Content-Length is repeated.");
	if (!bytes_to_u64(value, UINT64_MAX, &m->length))
		return http_message_refuse(m, 400, "Content-Length is not a number.");
	m->has_length = true;
	return true;
}

static bool interpret_field(struct http_message *m, struct bytes name, struct bytes value)
{
	if (bytes_equal_nocase_str(name, "Content-Length"))
		return set_content_length(m, value);
	if (bytes_equal_nocase_str(name, "Host")) {
		if (m->has_host)
			return http_message_refuse(m, 400, "Host is repeated.");
		m->has_host = true;
		return http_message_set_host(m, value);
	}
	if (bytes_equal_nocase_str(name, "Expect")) {
		m->expects_continue = bytes_equal_nocase_str(value, "100-continue");
		return m->expects_continue || http_message_refuse(m, 417, "Only 100-continue can be expected.");
	}
	return true;
}

bool http_message_skip_field(struct http_message *m, struct bytes name, struct bytes value)
{
	m->field_bytes += name.n + value.n + 4;
	if (++m->field_count > HTTP_MAX_FIELDS || m->field_bytes > HTTP_MAX_FIELD_BYTES)
		return http_message_refuse(m, 431,
		                           "The request has more than 100 fields, or more than 32 KiB of them.");
	if (!http_is_token(name))
		return http_message_refuse(m, 400, "A field's name is malformed, or has white space around it.");
	for (size_t i = 0; i < value.n; i++) {
		if (is_control_byte(value.p[i]))
			return http_message_refuse(m, 400, "A field's value has a control character.");
	}
	return true;
}

bool http_message_add_field(struct http_message *m, struct bytes name, struct bytes value)
{
	const size_t start = m->fields.n;

	if (!http_message_skip_field(m, name, value) || !interpret_field(m, name, value))
		return false;
	http_fields_add(&m->fields, name, value);
	bytes_lower(m->fields.p + start, name);
	return true;
}

size_t http_message_size(const struct http_message *m)
{
	return m->target.n + m->fields.n + m->body.n;
}

void http_fields_add(struct buffer *fields, struct bytes name, struct bytes value)
{
	buffer_add(fields, name);
	buffer_add_u8(fields, ':');
	buffer_add(fields, value);
	for (size_t i = fields->n - value.n; i < fields->n; i++) {
		if (is_control_byte(fields->p[i]))
			fields->p[i] = ' ';
	}
	buffer_add_u8(fields, '\n');
}

bool http_fields_next(struct bytes *fields, struct bytes *name_r, struct bytes *value_r)
{
	const struct bytes line = bytes_cut(fields, '\n');

	*name_r = bytes_sub(line, 0, bytes_find(line, ':'));
	*value_r = bytes_from(line, name_r->n + 1);
	return line.n > 0;
}

size_t http_fields_get(struct bytes fields, const char *name, struct buffer *to)
{
	struct bytes other, value;
	size_t count = 0;

	while (http_fields_next(&fields, &other, &value)) {
		if (!bytes_equal_nocase_str(other, name))
			continue;
		if (to != NULL && count > 0)
			buffer_add_str(to, bytes_equal_nocase_str(other, "Cookie") ? "; " : ", ");
		if (to != NULL)
			buffer_add(to, value);
		count++;
	}
	return count;
}

bool http_list_has(struct bytes list, struct bytes item)
{
	while (list.n > 0) {
		const size_t comma = bytes_find(list, ',');

		if (bytes_equal_nocase(bytes_trim(bytes_sub(list, 0, comma)), item))
			return true;
		list = bytes_from(list, comma + 1);
	}
	return false;
}

const char *http_status_text(unsigned status)
{
	static const struct {
		unsigned status;
		const char *text;
	} texts[] = {
		{ 101, "Switching Protocols" },
		{ 200, "OK" },
		{ 201, "Created" },
		{ 202, "Accepted" },
		{ 204, "No Content" },
		{ 206, "Partial Content" },
		{ 207, "Multi-Status" },
		{ 301, "Moved Permanently" },
		{ 302, "Found" },
		{ 303, "See Other" },
		{ 304, "Not Modified" },
		{ 307, "Temporary Redirect" },
		{ 308, "Permanent Redirect" },
		{ 400, "Bad Request" },
		{ 401, "Unauthorized" },
		{ 403, "Forbidden" },
		{ 404, "Not Found" },
		{ 405, "Method Not Allowed" },
		{ 406, "Not Acceptable" },
		{ 408, "Request Timeout" },
		{ 409, "Conflict" },
		{ 410, "Gone" },
		{ 411, "Length Required" },
		{ 412, "Precondition Failed" },
		{ 413, "Content Too Large" },
		{ 414, "URI Too Long" },
		{ 415, "Unsupported Media Type" },
		{ 416, "Range Not Satisfiable" },
		{ 417, "Expectation Failed" },
		{ 421, "Misdirected Request" },
		{ 422, "Unprocessable Content" },
		{ 424, "Failed Dependency" },
		{ 429, "Too Many Requests" },
		{ 431, "Request Header Fields Too Large" },
		{ 500, "Internal Server Error" },
		{ 501, "Not Implemented" },
		{ 502, "Bad Gateway" },
		{ 503, "Service Unavailable" },
		{ 504, "Gateway Timeout" },
		{ 505, "HTTP Version Not Supported" },
		{ 507, "Insufficient Storage" },
	};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (texts[i].status == status)
			return texts[i].text;
	}
	return status < 400 ? "OK" : "Error";
}
