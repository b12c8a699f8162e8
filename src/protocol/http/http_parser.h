/* http_parser.h - reads one HTTP/1.1 request (RFC 9112) from input that arrives in pieces. Pure.
 *
 * Everything that two programs could frame differently is refused. The result does not depend on how the input is
 * split.
 *
 * The lenient mode is for connections that carry only one request, so that no second one can be smuggled in. It accepts
 * the hand-written requests of health checks: bare LFs, any method and target, and any fields. Only Content-Length and
 * Expect are interpreted, and only if they are valid. */
#ifndef ROOST_HTTP_PARSER_H
#define ROOST_HTTP_PARSER_H

#include "http_message.h"

enum http_parse {
	HTTP_PARSE_MORE,    /* all input is consumed */
	HTTP_PARSE_HEAD,    /* the head is complete, and a body follows: call again */
	HTTP_PARSE_DONE,    /* the rest of the input belongs to the next request */
	HTTP_PARSE_REFUSED, /* see the message's refusal; the connection must be closed */
};

enum http_parser_state {
	HTTP_AT_REQUEST_LINE,
	HTTP_AT_FIELD,
	HTTP_AT_DATA,
	HTTP_AT_CHUNK_SIZE,
	HTTP_AT_CHUNK_END,
	HTTP_AT_TRAILER,
	HTTP_AT_END,
};

/* Zero-initialize for each request. */
struct http_parser {
	size_t max_lenient_head; /* in bytes; the caller sets it to select the lenient mode */
	size_t line_bytes;       /* of all complete lines */
	enum http_parser_state state;
	struct buffer line; /* incomplete */
	uint64_t data_left; /* of the body or the chunk */
	size_t extension_bytes;
	bool has_skipped_line, is_version_1_0, is_chunked;
	bool wants_close; /* no request follows this one */
};

/* Consume input from *IN, and add it to M. Do not call again after HTTP_PARSE_DONE or HTTP_PARSE_REFUSED. */
enum http_parse http_parser_feed(struct http_parser *p, struct http_message *m, struct bytes *in);
/* Whether more than an empty line has arrived. */
bool http_parser_has_begun(const struct http_parser *p);
void http_parser_fini(struct http_parser *p);

#endif
