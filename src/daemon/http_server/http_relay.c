/* http_relay.c - a version of HTTP whose requests arrive already parsed. A connection carries one. The frontend applies
 * the deadlines, and reads a large body only when the handler here asks for it. */
#include "http_relay.h"

#include "http_private.h"

struct login_message http_relay_request(const struct http_exchange *x)
{
	const bool has_body = x->stage == HTTP_STAGE_HANDLED;
	struct login_message m = { .kind = WIRE_HTTP,
		                   .flags = (has_body ? WIRE_HAS_DATA : 0u) |
		                            (x->is_forwarded ? WIRE_IS_FORWARDED : 0u),
		                   .service = x->request.method,
		                   .name = buffer_bytes(&x->message.target),
		                   .account = x->request.host,
		                   .detail = buffer_bytes(&x->message.fields),
		                   .data = has_body ? x->request.body : BYTES_NONE };

	login_message_set_client(&m, &x->client);
	http_logins_export(x->connection, &m);
	return m;
}

void http_relay_respond(struct http_exchange *x, const struct login_message *response)
{
	http_logins_import(x->connection, response);
	buffer_add(&x->fields, response->detail);
	http_exchange_note_response(x, (unsigned)response->code);
	x->connection->version->send(x, (unsigned)response->code, response->data);
	http_exchange_free(x);
}

static struct http_exchange *read_relayed_head(struct http_connection *h, const struct login_message *m)
{
	const struct conn_client client = login_message_client(m);
	struct http_exchange *x;

	conn_set_client(h->conn, &client);
	http_logins_import(h, m);
	x = http_exchange_new(h);
	timer_stop(x->deadline);
	x->position = m->position;
	x->frontend_position = m->code;
	x->is_forwarded = (m->flags & WIRE_IS_FORWARDED) != 0;
	x->stage = (m->flags & WIRE_HAS_DATA) != 0 ? HTTP_STAGE_READY : HTTP_STAGE_ANNOUNCED;
	buffer_add(&x->message.method, m->service);
	buffer_add(&x->message.target, m->name);
	buffer_add(&x->message.host, m->account);
	buffer_add(&x->message.fields, m->detail);
	return x;
}

static void read_relayed_message(struct http_connection *h)
{
	struct http_exchange *x = list_is_empty(&h->exchanges)
	                                  ? NULL
	                                  : LIST_OBJECT(h->exchanges.next, struct http_exchange, in_connection);
	const uint64_t max_body = x != NULL ? x->message.max_body : config_number(h->service->config, "http_max_body");
	struct login_message m;
	size_t size;

	if ((x != NULL && x->stage != HTTP_STAGE_BODY && x->on_confirmed == NULL) ||
	    (size = login_message_receive(h->conn, LOGIN_WIRE_MAX_REQUEST + max_body, &m)) == 0)
		return;
	if (x != NULL && x->on_confirmed != NULL) {
		loop_fn *fn = x->on_confirmed;

		x->on_confirmed = NULL;
		conn_consume(h->conn, size);
		fn(x->confirmed_arg);
		return;
	}
	if (x == NULL)
		x = read_relayed_head(h, &m);
	buffer_add(&x->message.body, m.data);
	conn_consume(h->conn, size);
	http_exchange_handle(x);
}

static void send_relayed_response(struct http_exchange *x, unsigned status, struct bytes body)
{
	struct login_message m = {
		.kind = WIRE_HTTP, .code = status, .detail = buffer_bytes(&x->fields), .data = body
	};

	http_logins_export(x->connection, &m);
	login_message_send(x->connection->conn, &m);
	http_connection_close(x->connection);
}

static void invite_relayed_body(struct http_exchange *x)
{
	timer_stop(x->deadline);
	login_message_send(x->connection->conn,
	                   &(struct login_message){ .kind = WIRE_HTTP_BODY, .count = x->message.max_body });
}

static void retire_relayed_connection(struct http_connection *h)
{
	/* It ends after its only request in any case. */
}

static void close_relayed_connection(struct http_connection *h)
{
	conn_close(h->conn);
}

const struct http_version http_relayed_version = { .name = "relayed",
	                                           .proceed = read_relayed_message,
	                                           .send = send_relayed_response,
	                                           .invite = invite_relayed_body,
	                                           .retire = retire_relayed_connection,
	                                           .close = close_relayed_connection };

uint64_t http_relay_position(const struct http_exchange *x)
{
	return x->position;
}

uint64_t http_relay_frontend_position(const struct http_exchange *x)
{
	return x->frontend_position;
}

void http_relay_confirm(struct http_exchange *x, struct bytes batch, loop_fn *fn, void *arg)
{
	x->on_confirmed = fn;
	x->confirmed_arg = arg;
	login_message_send(x->connection->conn, &(struct login_message){ .kind = WIRE_HTTP_VERSIONS, .data = batch });
}

void http_relay_begin(struct http_connection *h)
{
	h->version = &http_relayed_version;
	conn_clear_deadline(h->conn);
	read_relayed_message(h);
}
