/* http_parser.c - see http_parser.h. A line is judged only when it is complete or has reached its limit. */
#include "http_parser.h"

#include <string.h>

#define MAX_REQUEST_LINE (HTTP_MAX_TARGET + 512)
#define MAX_CHUNK_LINE 256
#define MAX_CHUNK_DIGITS 15
#define MAX_EXTENSION_BYTES 4096 /* in all chunks of a request */

static bool is_lenient(const struct http_parser *p)
{
	return p->max_lenient_head > 0;
}

static void clear_line(struct http_parser *p)
{
	if (p->line.n > 0)
		explicit_bzero(p->line.p, p->line.n);
	buffer_clear(&p->line);
}

void http_parser_fini(struct http_parser *p)
{
	clear_line(p);
	buffer_fini(&p->line);
}

bool http_parser_has_begun(const struct http_parser *p)
{
	return p->state != HTTP_AT_REQUEST_LINE || p->line.n > 0;
}

/* The absolute form is meant for proxies, but servers must accept it. */
static bool parse_request_target(struct http_message *m, struct bytes target)
{
	size_t end;

	if (!bytes_starts_nocase(target, BYTES_LIT("http://")) && !bytes_starts_nocase(target, BYTES_LIT("https://")))
		return http_message_set_target(m, target);
	target = bytes_from(target, bytes_find(target, '/') + 2);
	end = bytes_find(target, '/');
	return http_message_set_host(m, bytes_sub(target, 0, end)) &&
	       http_message_set_target(m, end < target.n ? bytes_from(target, end) : BYTES_LIT("/"));
}

static bool parse_request_line(struct http_parser *p, struct http_message *m, struct bytes line)
{
	const size_t first = bytes_find(line, ' '), last = bytes_rfind(line, ' ');
	const struct bytes method = bytes_sub(line, 0, first), target = bytes_sub(line, first + 1, last - first - 1);
	const struct bytes version = bytes_from(line, last + 1);

	/* Some clients send an empty line after a body. */
	if (line.n == 0 && (!p->has_skipped_line || is_lenient(p))) {
		p->has_skipped_line = true;
		return true;
	}
	if (first == last || version.n != 8 || !bytes_starts(version, BYTES_LIT("HTTP/")) ||
	    !ascii_is_digit(version.p[5]) || version.p[6] != '.' || !ascii_is_digit(version.p[7]))
		return http_message_refuse(m, 400, "The request line is malformed.");
	if (version.p[5] != '1')
		return http_message_refuse(m, 505, "The version of HTTP is not supported.");
	p->wants_close = p->is_version_1_0 = version.p[7] == '0';
	p->state = HTTP_AT_FIELD;
	if (!is_lenient(p))
		return http_message_set_method(m, method) && parse_request_target(m, target);
	p->wants_close = true;
	buffer_add(&m->method, method);
	buffer_add(&m->target, bytes_trim(target));
	return true;
}

static bool parse_transfer_coding(struct http_parser *p, struct http_message *m, struct bytes value)
{
	if (p->is_chunked || p->is_version_1_0)
		return http_message_refuse(m, 400, "Transfer-Encoding is repeated, or is used with HTTP/1.0.");
	p->is_chunked = bytes_equal_nocase_str(value, "chunked");
	if (p->is_chunked)
		return true;
	/* RFC 9112 section 6.3: unless chunked comes last, the length of the body is unknown. */
	value = bytes_trim(bytes_from(value, bytes_rfind(value, ',') + 1));
	return http_message_refuse(m, bytes_equal_nocase_str(value, "chunked") ? 501 : 400,
	                           "The only supported Transfer-Encoding is chunked.");
}

static bool add_lenient_field(struct http_message *m, struct bytes name, struct bytes value)
{
	if (bytes_equal_nocase_str(name, "Content-Length") && !m->has_length)
		m->has_length = bytes_to_u64(value, UINT64_MAX, &m->length);
	if (bytes_equal_nocase_str(name, "Expect"))
		m->expects_continue = bytes_equal_nocase_str(value, "100-continue");
	http_fields_add(&m->fields, name, value);
	return true;
}

static bool parse_field_line(struct http_parser *p, struct http_message *m, struct bytes line)
{
	const struct bytes name = bytes_sub(line, 0, bytes_find(line, ':'));
	const struct bytes value = bytes_trim(bytes_from(line, name.n + 1));

	if (line.p[0] == ' ' || line.p[0] == '\t')
		return is_lenient(p) || http_message_refuse(m, 400, "A field is folded over several lines.");
	if (name.n == line.n)
		return http_message_refuse(m, 400, "A field has no colon.");
	if (is_lenient(p))
		return add_lenient_field(m, name, value);
	if (p->state == HTTP_AT_TRAILER)
		return http_message_skip_field(m, name, value);
	if (!http_message_add_field(m, name, value))
		return false;
	if (bytes_equal_nocase_str(name, "Connection") && http_list_has(value, BYTES_LIT("close")))
		p->wants_close = true;
	return !bytes_equal_nocase_str(name, "Transfer-Encoding") || parse_transfer_coding(p, m, value);
}

static bool finish_head(struct http_parser *p, struct http_message *m)
{
	if (!m->has_host && !p->is_version_1_0 && !is_lenient(p))
		return http_message_refuse(m, 400, "Host is missing.");
	if (m->has_length && p->is_chunked)
		return http_message_refuse(m, 400, "The request has both Content-Length and Transfer-Encoding.");
	if (p->is_version_1_0)
		m->expects_continue = false;
	p->data_left = m->length;
	p->state = p->is_chunked ? HTTP_AT_CHUNK_SIZE : m->length > 0 ? HTTP_AT_DATA : HTTP_AT_END;
	return m->defers_length_check || http_message_has_room(m, m->length);
}

/* Extensions are ignored. Their values must be tokens, because programs disagree about quoted strings. */
static bool are_chunk_extensions(struct bytes text)
{
	while (text.n > 0) {
		const struct bytes one = bytes_sub(text, 1, bytes_find(bytes_from(text, 1), ';'));
		const size_t equals = bytes_find(one, '=');

		if (text.p[0] != ';' || !http_is_token(bytes_sub(one, 0, equals)) ||
		    (equals < one.n && !http_is_token(bytes_from(one, equals + 1))))
			return false;
		text = bytes_from(text, one.n + 1);
	}
	return true;
}

static bool parse_chunk_size(struct http_parser *p, struct http_message *m, struct bytes line)
{
	size_t digits = 0;

	for (; digits < line.n && digits < MAX_CHUNK_DIGITS && ascii_hex_value(line.p[digits]) >= 0; digits++)
		p->data_left = p->data_left * 16 + (uint64_t)ascii_hex_value(line.p[digits]);
	p->extension_bytes += line.n - digits;
	if (digits == 0 || !are_chunk_extensions(bytes_from(line, digits)))
		return http_message_refuse(m, 400, "The size of a chunk is malformed.");
	if (p->extension_bytes > MAX_EXTENSION_BYTES)
		return http_message_refuse(m, 400, "The chunks have more than 4 KiB of extensions.");
	p->state = p->data_left > 0 ? HTTP_AT_DATA : HTTP_AT_TRAILER;
	return http_message_has_room(m, p->data_left);
}

/* LINE has no line end. */
static bool parse_line(struct http_parser *p, struct http_message *m, struct bytes line)
{
	switch (p->state) {
	case HTTP_AT_REQUEST_LINE:
		return parse_request_line(p, m, line);
	case HTTP_AT_CHUNK_SIZE:
		return parse_chunk_size(p, m, line);
	case HTTP_AT_CHUNK_END:
		p->state = HTTP_AT_CHUNK_SIZE;
		return true;
	default:
		if (line.n > 0)
			return parse_field_line(p, m, line);
		if (p->state == HTTP_AT_FIELD)
			return finish_head(p, m);
		p->state = HTTP_AT_END;
		return true;
	}
}

/* The longest line that may come next, with its CRLF, and the refusal of a longer one. */
struct line_limit {
	size_t bytes;
	unsigned status;
	const char *reason;
};

static struct line_limit next_line_limit(const struct http_parser *p, const struct http_message *m)
{
	if (is_lenient(p))
		return (struct line_limit){ p->max_lenient_head - p->line_bytes, p->state == HTTP_AT_FIELD ? 431 : 414,
			                    "the head is too long" };
	switch (p->state) {
	case HTTP_AT_REQUEST_LINE:
		return (struct line_limit){ MAX_REQUEST_LINE, 414, "The URL is longer than 8 KiB." };
	case HTTP_AT_CHUNK_SIZE:
		return (struct line_limit){ MAX_CHUNK_LINE, 400, "The size of a chunk is malformed." };
	case HTTP_AT_CHUNK_END:
		return (struct line_limit){ 2, 400, "A chunk is longer than its size." };
	default:
		return (struct line_limit){ HTTP_MAX_FIELD_BYTES - m->field_bytes + 2, 431,
			                    "The request has more than 32 KiB of fields." };
	}
}

static bool feed_line(struct http_parser *p, struct http_message *m, struct bytes *in)
{
	const struct line_limit limit = next_line_limit(p, m);
	struct bytes line = bytes_sub(*in, 0, limit.bytes - p->line.n);
	const bool is_at_line_end = in->p[0] == '\r' || (in->p[0] == '\n' && is_lenient(p));
	bool ok;

	/* A TLS client would otherwise wait for its timeout. */
	if (!http_parser_has_begun(p) && !is_at_line_end && !http_is_token(bytes_sub(*in, 0, 1)))
		return http_message_refuse(m, 400, "The input is not an HTTP request without TLS.");
	line = bytes_sub(line, 0, bytes_find(line, '\n') + 1);
	*in = bytes_from(*in, line.n);
	buffer_add(&p->line, line);
	line = buffer_bytes(&p->line);
	if (!bytes_ends(line, BYTES_LIT("\n")))
		return line.n < limit.bytes || http_message_refuse(m, limit.status, limit.reason);
	if (!is_lenient(p) && (line.n < 2 || bytes_find(line, '\r') != line.n - 2))
		return http_message_refuse(m, 400, "A line has a bare CR or LF.");
	p->line_bytes += line.n;
	ok = parse_line(p, m, bytes_sub(line, 0, line.n - (bytes_ends(line, BYTES_LIT("\r\n")) ? 2 : 1)));
	clear_line(p);
	return ok;
}

static void feed_data(struct http_parser *p, struct http_message *m, struct bytes *in)
{
	const struct bytes data = bytes_sub(*in, 0, (size_t)p->data_left);

	buffer_add(&m->body, data);
	*in = bytes_from(*in, data.n);
	p->data_left -= data.n;
	if (p->data_left == 0)
		p->state = p->is_chunked ? HTTP_AT_CHUNK_END : HTTP_AT_END;
}

enum http_parse http_parser_feed(struct http_parser *p, struct http_message *m, struct bytes *in)
{
	while (in->n > 0) {
		const bool was_in_head = p->state == HTTP_AT_FIELD;

		if (p->state == HTTP_AT_DATA)
			feed_data(p, m, in);
		else if (!feed_line(p, m, in))
			return HTTP_PARSE_REFUSED;
		if (p->state == HTTP_AT_END)
			return HTTP_PARSE_DONE;
		if (was_in_head && p->state != HTTP_AT_FIELD)
			return HTTP_PARSE_HEAD;
	}
	return HTTP_PARSE_MORE;
}
