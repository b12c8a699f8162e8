/* http1.c - HTTP/1.1 on a connection. The next request is read only when the previous one has its response and the
 * output has room, so a client that pipelines and never reads holds little memory. */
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
		if (conn_input(h->conn).n == 0) {
			if (h->has_eof)
				http_connection_close(h);
			return;
		}
		if (conn_is_full(h->conn) || !conn_has_time(h->conn, until_ns, NULL))
			return;
		read_request(h, x != NULL ? x : http_exchange_new(h));
	}
}

static void http1_send(struct http_exchange *x, unsigned status, struct bytes body)
{
	struct http_connection *h = x->connection;
	const bool is_last = x->stage != HTTP_STAGE_HANDLED || x->parser.wants_close || h->is_retiring ||
	                     (h->has_eof && conn_input(h->conn).n == 0);
	struct bytes fields = buffer_bytes(&x->fields), name, value;
	struct buffer head = { 0 };

	buffer_addf(&head, "HTTP/1.1 %u %s\r\n", status, http_status_text(status));
	while (http_fields_next(&fields, &name, &value))
		buffer_addf(&head, "%.*s: %.*s\r\n", BYTES_FMT(name), BYTES_FMT(value));
	buffer_add_str(&head, is_last ? "Connection: close\r\n\r\n" : "\r\n");
	conn_write(h->conn, buffer_bytes(&head));
	conn_write(h->conn, body);
	buffer_fini(&head);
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

static void http1_retire(struct http_connection *h)
{
	if (current_exchange(h) == NULL && conn_input(h->conn).n == 0 && !conn_has_unread(h->conn))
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
	.retire = http1_retire,
	.close = http1_close,
};
