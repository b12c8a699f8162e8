/* http_connection.c - the life of a connection: the choice of the version, idle time, and the end. */
#include <stdlib.h>

#include "alloc.h"
#include "http_private.h"
#include "log.h"

uint64_t http_timeout_ms(const struct http_connection *h, const char *key)
{
	return config_number(h->service->config, key) * 1000;
}

void http_note_refusal(struct http_connection *h, const char *peer, unsigned status, const char *reason)
{
	atomic_fetch_add(&h->service->refusals, 1);
	if (!h->service->is_admin_port)
		log_event(LOG_INFO, "http.request.refused", LOG_U64("conn", conn_id(h->conn)), LOG_STR("peer", peer),
		          LOG_U64("status", status), LOG_STR("why", reason));
}

void http_connection_close(struct http_connection *h)
{
	if (h->is_closing)
		return;
	h->is_closing = true;
	if (h->version != NULL)
		h->version->close(h);
	else
		conn_close(h->conn);
}

/* A client that negotiated HTTP/2 with ALPN sends the same preface as one with prior knowledge. */
static bool choose_version(struct http_connection *h)
{
	const struct bytes in = conn_input(h->conn), preface = BYTES_LIT(HTTP2_PREFACE_START);

	if (bytes_starts(in, preface))
		http2_begin(h);
	else if (!bytes_starts(preface, in))
		h->version = &http1_version;
	else
		return false;
	conn_clear_deadline(h->conn);
	conn_set_timeout(h->conn, http_timeout_ms(h, "http_idle_timeout_s"));
	return true;
}

static void on_http_traffic(struct conn *c, void *arg)
{
	struct http_connection *h = arg;

	if (h->is_closing)
		return;
	if (h->version != NULL || choose_version(h))
		h->version->proceed(h);
}

static void on_http_eof(struct conn *c, void *arg)
{
	struct http_connection *h = arg;

	if (h->version == &http1_version && !h->aborts_at_eof)
		on_http_traffic(c, h);
	else
		http_connection_close(h);
}

/* An exchange has its own deadline, or its handler has, except at the admin port. */
static void on_http_silence(struct conn *c, void *arg)
{
	struct http_connection *h = arg;

	if (conn_pending(c) > 0 || h->service->is_admin_port)
		conn_abort(c);
	else if (list_is_empty(&h->exchanges) && list_is_empty(&h->streams))
		http_connection_close(h);
}

static struct http_exchange *oldest_exchange(struct http_connection *h)
{
	return LIST_OBJECT(h->exchanges.next, struct http_exchange, in_connection);
}

static void on_http_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct http_connection *h = arg;

	h->is_closing = true;
	while (!list_is_empty(&h->exchanges))
		http_exchange_abort(oldest_exchange(h));
	http_logins_free(h);
	if (h->version != NULL && h->version->fini != NULL)
		h->version->fini(h);
	while (!list_is_empty(&h->streams))
		http_stream_detach(LIST_OBJECT(h->streams.next, struct http_stream, in_connection));
	h->service->closed(h->arg);
	free(h->proxy);
	free(h);
}

struct http_connection *http_connection_new(struct http_service *service, struct conn *c, void *arg)
{
	static const struct conn_events events = { .on_input = on_http_traffic,
		                                   .on_drained = on_http_traffic,
		                                   .on_timeout = on_http_silence,
		                                   .on_deadline = on_http_silence,
		                                   .on_eof = on_http_eof,
		                                   .on_closed = on_http_closed };
	struct http_connection *h = must_alloc(sizeof(*h));

	*h = (struct http_connection){ .service = service, .conn = c, .arg = arg };
	list_init(&h->exchanges);
	list_init(&h->streams);
	conn_set_events(c, &events, h);
	if (service->is_admin_port) {
		h->version = &http1_version;
		return h;
	}
	conn_serve_client(c, service->inflight);
	conn_set_deadline(c, conn_time_left(c, http_timeout_ms(h, "http_request_timeout_s")));
	return h;
}

/* A new connection still gets its first request, which a client would not repeat. */
void http_connection_retire(struct http_connection *h)
{
	if (h->is_retiring || h->is_closing)
		return;
	h->is_retiring = true;
	http_streams_retire(h);
	if (h->version != NULL)
		h->version->retire(h);
}

void http_connection_stop(struct http_connection *h)
{
	const bool was_retiring = h->is_retiring;

	h->is_retiring = true;
	if (!was_retiring)
		http_streams_retire(h);
	while (!list_is_empty(&h->exchanges))
		http_exchange_fail(oldest_exchange(h), 503, "The server is stopping.");
	LIST_EACH(m, &h->streams)
	{
		struct http_stream *s = LIST_OBJECT(m, struct http_stream, in_connection);

		if (s->length > 0)
			http_stream_end(s);
	}
	http_connection_close(h);
}
