/* http1.c - HTTP/1.1 on a connection. The next request is read only when the previous one has its response and the
 * output has room, so a client that pipelines and never reads holds little memory. */
#include <stdio.h>
#include <stdlib.h>

#include "clock.h"
#include "http_private.h"

#define SLICE_NS 1000000 /* for pipelined requests, before other connections get their turn */

static struct http_exchange *current_exchange(const struct http_connection *h)
{
	return list_is_empty(&h->exchanges) ? NULL
	                                    : LIST_OBJECT(h->exchanges.next, struct http_exchange, in_connection);
}

static void read_request(struct http_connection *h, struct http_exchange *x)
{
	struct bytes in = conn_input(h->conn);
	const enum http_parse result = http_parser_feed(&x->parser, &x->message, &in);

	conn_consume(h->conn, conn_input(h->conn).n - in.n);
	if (result == HTTP_PARSE_REFUSED || !http_exchange_charge(x)) {
		http_exchange_refuse(x);
	} else if (result == HTTP_PARSE_HEAD) {
		http_exchange_await_body(x);
	} else if (result == HTTP_PARSE_DONE) {
		http_exchange_set_ready(x);
		http_exchange_handle(x);
	}
}

static void http1_proceed(struct http_connection *h)
{
	const uint64_t until_ns = clock_mono_ns() + SLICE_NS;

	while (!h->is_closing) {
		struct http_exchange *x = current_exchange(h);

		if (x != NULL && x->stage == HTTP_STAGE_ANNOUNCED) {
			http_exchange_handle(x);
			continue;
		}
		if (x != NULL && (x->stage == HTTP_STAGE_DECIDING || x->stage == HTTP_STAGE_HANDLED))
			return;
		if (!list_is_empty(&h->streams)) {
			const bool is_endless =
				LIST_OBJECT(h->streams.next, struct http_stream, in_connection)->length == 0;

			http_streams_proceed(h);
			if (is_endless && conn_input_has_ended(h->conn))
				http_connection_close(h);
			return;
		}
		if (conn_input(h->conn).n == 0) {
			if (conn_input_has_ended(h->conn))
				http_connection_close(h);
			return;
		}
		if (conn_is_full(h->conn) || !conn_has_time(h->conn, until_ns, NULL))
			return;
		read_request(h, x != NULL ? x : http_exchange_new(h));
	}
}

static void write_response_head(struct http_exchange *x, unsigned status, bool is_last)
{
	struct bytes fields = buffer_bytes(&x->fields), name, value;
	struct buffer head = { 0 };

	buffer_addf(&head, "HTTP/1.1 %u %s\r\n", status, http_status_text(status));
	while (http_fields_next(&fields, &name, &value))
		buffer_addf(&head, "%.*s: %.*s\r\n", BYTES_FMT(name), BYTES_FMT(value));
	buffer_add_str(&head, is_last ? "Connection: close\r\n\r\n" : "\r\n");
	conn_write_buffer(x->connection->conn, &head);
}

void http_accept_tunnel(struct http_exchange *x, struct tls_context *tls)
{
	write_response_head(x, 200, false);
	conn_start_tls_server_for(x->connection->conn, tls, TLS_FOR_CLUSTER);
	http_exchange_free(x);
}

void http_fail_tunnel(struct conn *c, unsigned status, const char *reason)
{
	struct http_connection *h = conn_arg(c);
	struct http_exchange *x = current_exchange(h);

	if (!h->is_closing)
		http_exchange_fail(x != NULL ? x : http_exchange_new(h), status, reason);
}

static void finish_response(struct http_connection *h, bool is_last)
{
	if (is_last)
		http_connection_close(h);
	else if (conn_input(h->conn).n > 0)
		conn_kick(h->conn);
}

static void http1_invite(struct http_exchange *x)
{
	struct http_connection *h = x->connection;

	if (x->message.expects_continue)
		conn_write(h->conn, BYTES_LIT("HTTP/1.1 100 Continue\r\n\r\n"));
	if (x->on_body != NULL)
		conn_kick(h->conn);
}

static void http1_send(struct http_exchange *x, unsigned status, struct bytes body)
{
	struct http_connection *h = x->connection;
	const bool is_last = x->stage != HTTP_STAGE_HANDLED || x->parser.wants_close || h->is_retiring ||
	                     (conn_input_has_ended(h->conn) && conn_input(h->conn).n == 0);

	write_response_head(x, status, is_last);
	if (body.n > 0 && x->body.n > 0) {
		conn_write_lent(h->conn, body, free, x->body.p);
		x->body = (struct buffer){ 0 };
	} else {
		conn_write(h->conn, body);
	}
	finish_response(h, is_last);
}

/* HTTP/1.0 has no chunks, so there the body ends with the connection. */
static void http1_open_stream(struct http_exchange *x, unsigned status, struct http_stream *s)
{
	struct http_connection *h = x->connection;

	s->is_chunked = !s->is_upgrade && s->length == 0 && !x->parser.is_version_1_0;
	s->is_last = s->is_upgrade || x->parser.is_version_1_0 || x->parser.wants_close || h->is_retiring;
	if (s->is_chunked)
		http_add_field(x, "Transfer-Encoding", BYTES_LIT("chunked"));
	write_response_head(x, status, s->is_last && !s->is_upgrade);
	if (s->length == 0 && conn_input_has_ended(h->conn))
		http_connection_close(h);
	else
		conn_kick(h->conn);
}

static bool http1_is_stream_full(struct http_stream *s)
{
	return conn_is_full(s->connection->conn);
}

static void http1_write_stream(struct http_stream *s, struct bytes data)
{
	struct conn *c = s->connection->conn;
	char size[24];

	if (!s->is_chunked) {
		conn_write(c, data);
		return;
	}
	(void)snprintf(size, sizeof(size), "%zx\r\n", data.n);
	conn_write(c, bytes_of(size));
	conn_write(c, data);
	conn_write(c, BYTES_LIT("\r\n"));
}

static void http1_end_stream(struct http_connection *h, struct http_stream *s)
{
	if (s->is_chunked)
		conn_write(h->conn, BYTES_LIT("0\r\n\r\n"));
	finish_response(h, s->is_last || h->is_retiring || s->written < s->length ||
	                           (conn_input_has_ended(h->conn) && conn_input(h->conn).n == 0));
}

static void http1_retire(struct http_connection *h)
{
	if (current_exchange(h) == NULL && list_is_empty(&h->streams) && conn_input(h->conn).n == 0 &&
	    !conn_has_unread(h->conn))
		http_connection_close(h);
}

static void http1_close(struct http_connection *h)
{
	conn_close(h->conn);
}

const struct http_version http1_version = {
	.name = "1.1",
	.proceed = http1_proceed,
	.send = http1_send,
	.invite = http1_invite,
	.open_stream = http1_open_stream,
	.is_stream_full = http1_is_stream_full,
	.write_stream = http1_write_stream,
	.end_stream = http1_end_stream,
	.retire = http1_retire,
	.close = http1_close,
};
