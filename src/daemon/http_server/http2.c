/* http2.c - HTTP/2 (RFC 9113) on a connection. nghttp2 does the framing, HPACK and flow control.
 *
 * Its callbacks only collect requests. Handlers run and output is produced afterwards, in http2_proceed(), so nghttp2
 * is never entered twice. A request waits for its turn while earlier responses are queued, which bounds the memory
 * that a client can hold by not reading or by keeping its windows closed. */
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "http_private.h"

#define MAX_STREAMS 100
#define MAX_HANDLED 8        /* requests that handlers have at one time */
#define MAX_SIZED_STREAMS 16 /* further requests wait, so that they stay within a user's limit on downloads */
#define MAX_QUEUED_BYTES CONN_OUTPUT_HIGH
#define MAX_RESETS 200 /* in one period */
#define RESET_PERIOD_MS 10000
#define MAX_STREAMED_BYTES 16384 /* that wait in one open body */
#define UPLOAD_WINDOW (16 << 20)
#define INPUT_STEP 16384
#define SLICE_NS 1000000

struct http2_stream {
	struct list in_session;
	int32_t id;
	struct http_exchange *exchange; /* NULL once it has its response */
	struct buffer body;             /* of the response */
	size_t sent;
	struct http_stream *writer; /* adds to BODY; NULL: the body is complete */
	bool is_streamed;           /* BODY has only what is unsent, and does not count in queued_bytes */
	uint64_t waits_since_ms;    /* since then, the client has taken nothing of that */
	struct inflight_share share;
};

struct http2 {
	nghttp2_session *session;
	struct list streams;
	size_t queued_bytes;    /* in the bodies of all streams */
	bool is_short;          /* the memory budget has refused one of them */
	struct timer *later;    /* calls http2_proceed() */
	struct timer *progress; /* restarted by requests and responses, but not by other frames such as PING */
	uint64_t resets, period_began_ms;
	size_t late_streams; /* were opened after the connection was retired */
	bool has_announced_end;
	bool is_broken;        /* nghttp2 has reported a fatal error */
	const char *violation; /* why the connection has to end; NULL: it does not */
};

static struct http2_stream *stream_of(const struct http_connection *h, int32_t id)
{
	return nghttp2_session_get_stream_user_data(h->http2->session, id);
}

static struct http_exchange *exchange_of(const struct http_connection *h, int32_t id)
{
	const struct http2_stream *s = stream_of(h, id);

	return s != NULL ? s->exchange : NULL;
}

static void note_progress(struct http_connection *h)
{
	timer_start(h->http2->progress, http_timeout_ms(h, "http_idle_timeout_s"), 0);
}

static int fail_session(struct http_connection *h, const char *violation)
{
	h->http2->violation = violation;
	return NGHTTP2_ERR_CALLBACK_FAILURE;
}

static void free_stream(struct http_connection *h, struct http2_stream *s)
{
	if (s->writer != NULL)
		http_stream_detach(s->writer);
	if (!s->is_streamed)
		h->http2->queued_bytes -= s->body.n;
	(void)inflight_set(h->service->inflight, &s->share, 0);
	list_remove(&s->in_session);
	buffer_fini(&s->body);
	free(s);
}

/* ---- receiving ---- */

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	struct http_connection *h = arg;
	struct http2_stream *s;

	if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
		return 0;
	s = must_calloc(1, sizeof(*s));
	s->id = frame->hd.stream_id;
	s->exchange = http_exchange_new(h);
	s->exchange->stream = s;
	list_push(&h->http2->streams, &s->in_session);
	h->http2->late_streams += h->is_retiring;
	note_progress(h);
	return nghttp2_session_set_stream_user_data(session, s->id, s);
}

/* nghttp2 has checked the order of the pseudo-fields, and that none is missing or repeated. */
static bool add_request_field(struct http_message *m, struct bytes name, struct bytes value)
{
	if (bytes_equal_str(name, ":method"))
		return http_message_set_method(m, value);
	if (bytes_equal_str(name, ":path"))
		return http_message_set_target(m, value);
	if (bytes_equal_str(name, ":authority"))
		return http_message_set_host(m, value);
	return bytes_equal_str(name, ":scheme") || http_message_add_field(m, name, value);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_length,
                     const uint8_t *value, size_t value_length, uint8_t flags, void *arg)
{
	struct http_exchange *x = exchange_of(arg, frame->hd.stream_id);
	const struct bytes n = bytes_make(name, name_length), v = bytes_make(value, value_length);

	if (x == NULL)
		return 0;
	if (x->message.refusal != 0) {
		x->message.field_bytes += n.n + v.n + 4;
		return x->message.field_bytes <= 4 * HTTP_MAX_FIELD_BYTES
		               ? 0
		               : fail_session(arg, "A request has more than 128 KiB of fields.");
	}
	if (x->stage != HTTP_STAGE_HEAD)
		(void)http_message_skip_field(&x->message, n, v);
	else if (add_request_field(&x->message, n, v))
		(void)http_exchange_charge(x);
	return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t n, void *arg)
{
	struct http_exchange *x = exchange_of(arg, id);

	if (x == NULL)
		return 0;
	if (http_message_has_room(&x->message, n)) {
		buffer_add(&x->message.body, bytes_make(data, n));
		if (http_exchange_charge(x))
			return 0;
	}
	http_exchange_refuse(x);
	return 0;
}

static nghttp2_nv make_field(struct bytes name, struct bytes value)
{
	return (nghttp2_nv){ (uint8_t *)(uintptr_t)name.p, (uint8_t *)(uintptr_t)value.p, name.n, value.n,
		             NGHTTP2_NV_FLAG_NONE };
}

/* The windows grow only for a body that a handler has accepted from a known user. They reserve no memory: the bytes
 * count against the user's budget as they arrive. */
static void http2_invite(struct http_exchange *x)
{
	const nghttp2_nv status = make_field(BYTES_LIT(":status"), BYTES_LIT("100"));
	struct http2 *t = x->connection->http2;

	if (x->message.expects_continue)
		(void)nghttp2_submit_headers(t->session, NGHTTP2_FLAG_NONE, x->stream->id, NULL, &status, 1, NULL);
	if (x->on_body == NULL || x->connection->is_closing)
		return;
	(void)nghttp2_session_set_local_window_size(t->session, NGHTTP2_FLAG_NONE, 0, UPLOAD_WINDOW);
	(void)nghttp2_session_set_local_window_size(t->session, NGHTTP2_FLAG_NONE, x->stream->id, UPLOAD_WINDOW);
	timer_start(t->later, 0, 0);
}

static int on_frame_received(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	struct http_exchange *x = exchange_of(arg, frame->hd.stream_id);

	if (x == NULL || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA))
		return 0;
	if (x->message.refusal != 0)
		http_exchange_refuse(x);
	else if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0)
		http_exchange_set_ready(x);
	else if (x->stage == HTTP_STAGE_HEAD)
		http_exchange_await_body(x);
	return 0;
}

static void note_violation(struct http_connection *h, const char *reason)
{
	const struct conn_client real = http_real_peer(h);

	http_note_refusal(h, real.peer, 0, reason);
}

static int on_invalid_frame(nghttp2_session *session, const nghttp2_frame *frame, int error, void *arg)
{
	note_violation(arg, nghttp2_strerror(error));
	return 0;
}

/* Streams that end early do not count against MAX_STREAMS, though each may have started a handler. */
static bool count_reset(struct http_connection *h)
{
	struct http2 *t = h->http2;
	const uint64_t now_ms = loop_now_ms(conn_loop(h->conn));

	if (now_ms - t->period_began_ms >= RESET_PERIOD_MS) {
		t->period_began_ms = now_ms;
		t->resets = 0;
	}
	return ++t->resets <= MAX_RESETS;
}

static int on_stream_closed(nghttp2_session *session, int32_t id, uint32_t error, void *arg)
{
	struct http_connection *h = arg;
	struct http2_stream *s = stream_of(h, id);
	const bool was_reset = s == NULL || s->exchange != NULL || s->sent < s->body.n || error != NGHTTP2_NO_ERROR;

	if (s != NULL) {
		(void)nghttp2_session_set_stream_user_data(session, id, NULL);
		if (s->exchange != NULL)
			http_exchange_abort(s->exchange);
		free_stream(h, s);
	}
	if (was_reset && !count_reset(h) && h->http2->violation == NULL)
		h->http2->violation = "More than 200 streams were reset within 10 seconds.";
	return 0;
}

/* ---- sending ---- */

/* A request that was refused early is still open in the client's direction (RFC 9113 section 8.1). */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	const int32_t id = frame->hd.stream_id;

	if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.error_code != NGHTTP2_NO_ERROR &&
	    !((struct http_connection *)arg)->is_closing)
		note_violation(arg, nghttp2_http2_strerror(frame->goaway.error_code));
	if ((frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
	    (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 &&
	    nghttp2_session_get_stream_remote_close(session, id) == 0)
		(void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
	return 0;
}

static ssize_t read_body(nghttp2_session *session, int32_t id, uint8_t *to, size_t room, uint32_t *flags,
                         nghttp2_data_source *source, void *arg)
{
	struct http2_stream *s = source->ptr;
	const struct bytes piece = bytes_sub(buffer_bytes(&s->body), s->sent, room);

	memcpy(to, piece.p, piece.n);
	/* A window of a few bytes at a time must not keep the connection alive. */
	if ((s->sent + piece.n) / INPUT_STEP > s->sent / INPUT_STEP)
		note_progress(arg);
	s->sent += piece.n;
	if (s->sent == s->body.n)
		*flags |= NGHTTP2_DATA_FLAG_EOF;
	return (ssize_t)piece.n;
}

static void submit_response(struct http_exchange *x, unsigned status, const nghttp2_data_provider *body)
{
	struct bytes fields = buffer_bytes(&x->fields), name, value;
	struct buffer list = { 0 };
	char digits[16];
	nghttp2_nv field;

	(void)snprintf(digits, sizeof(digits), "%u", status);
	name = BYTES_LIT(":status");
	value = bytes_of(digits);
	do {
		field = make_field(name, bytes_trim(value)); /* nghttp2 copies it, with the name in lower case */
		buffer_add(&list, bytes_make(&field, sizeof(field)));
	} while (http_fields_next(&fields, &name, &value));
	(void)nghttp2_submit_response(x->connection->http2->session, x->stream->id, (const void *)list.p,
	                              list.n / sizeof(field), body);
	buffer_fini(&list);
}

static void http2_send(struct http_exchange *x, unsigned status, struct bytes body)
{
	struct http_connection *h = x->connection;
	struct http2_stream *s = x->stream;
	const nghttp2_data_provider provider = { .source.ptr = s, .read_callback = read_body };

	s->exchange = NULL;
	if (h->is_closing)
		return;
	if (body.n > 0 && x->body.n > 0) {
		s->body = x->body;
		x->body = (struct buffer){ 0 };
	} else {
		buffer_add(&s->body, body);
	}
	h->http2->queued_bytes += body.n;
	if (body.n > INPUT_STEP && !conn_charge(h->conn, &s->share, body.n))
		h->http2->is_short = true;
	submit_response(x, status, body.n > 0 ? &provider : NULL);
	note_progress(h);
	timer_start(h->http2->later, 0, 0);
}

static ssize_t read_streamed_body(nghttp2_session *session, int32_t id, uint8_t *to, size_t room, uint32_t *flags,
                                  nghttp2_data_source *source, void *arg)
{
	const struct http_connection *h = arg;
	struct http2_stream *s = source->ptr;
	const size_t n = s->body.n < room ? s->body.n : room;

	if (n == 0 && s->writer != NULL)
		return NGHTTP2_ERR_DEFERRED;
	if (n > 0)
		memcpy(to, s->body.p, n);
	buffer_drop_front(&s->body, n);
	s->waits_since_ms = loop_now_ms(conn_loop(h->conn));
	if (s->body.n == 0)
		buffer_fini(&s->body);
	if (s->body.n == 0 && s->writer == NULL)
		*flags |= NGHTTP2_DATA_FLAG_EOF;
	return (ssize_t)n;
}

static void http2_open_stream(struct http_exchange *x, unsigned status, struct http_stream *writer)
{
	struct http_connection *h = x->connection;
	struct http2_stream *s = x->stream;
	const nghttp2_data_provider provider = { .source.ptr = s, .read_callback = read_streamed_body };

	s->exchange = NULL;
	s->writer = writer;
	s->is_streamed = true;
	writer->http2 = s;
	if (h->is_closing)
		return;
	submit_response(x, status, &provider);
	note_progress(h);
	timer_start(h->http2->later, 0, 0);
}

/* A body with a length comes in large pieces, of which only one waits here. */
static bool http2_is_stream_full(struct http_stream *writer)
{
	return writer->http2->body.n >= (writer->length > 0 ? 1 : MAX_STREAMED_BYTES);
}

static void resume_body(struct http_connection *h, const struct http2_stream *s)
{
	if (h->is_closing)
		return;
	(void)nghttp2_session_resume_data(h->http2->session, s->id);
	timer_start(h->http2->later, 0, 0);
}

static void http2_write_stream(struct http_stream *writer, struct bytes data)
{
	struct http2_stream *s = writer->http2;

	if (s->body.n == 0)
		s->waits_since_ms = loop_now_ms(conn_loop(writer->connection->conn));
	buffer_add(&s->body, data);
	resume_body(writer->connection, s);
}

static void http2_end_stream(struct http_connection *h, struct http_stream *writer)
{
	writer->http2->writer = NULL;
	if (writer->written < writer->length && !h->is_closing)
		(void)nghttp2_submit_rst_stream(h->http2->session, NGHTTP2_FLAG_NONE, writer->http2->id,
		                                NGHTTP2_INTERNAL_ERROR);
	resume_body(h, writer->http2);
	if (!h->is_closing)
		note_progress(h);
}

static void write_frames(struct http_connection *h)
{
	const uint8_t *data;
	ssize_t n = 0;

	while (!conn_is_full(h->conn) && (n = nghttp2_session_mem_send(h->http2->session, &data)) > 0)
		conn_write(h->conn, bytes_make(data, (size_t)n));
	if (n < 0)
		conn_abort(h->conn);
}

/* ---- the connection ---- */

static void http2_close(struct http_connection *h)
{
	struct http2 *t = h->http2;

	/* After a fatal error, nghttp2 must not be called again. */
	if (!t->is_broken) {
		write_frames(h);
		(void)nghttp2_session_terminate_session(t->session, t->violation != NULL ? NGHTTP2_ENHANCE_YOUR_CALM
		                                                                         : NGHTTP2_NO_ERROR);
		write_frames(h);
	}
	conn_close(h->conn);
}

static void read_frames(struct http_connection *h)
{
	struct http2 *t = h->http2;
	const struct bytes in = bytes_sub(conn_input(h->conn), 0, INPUT_STEP);
	const ssize_t n = nghttp2_session_mem_recv(t->session, in.p, in.n);

	conn_consume(h->conn, in.n);
	t->is_broken = n < 0;
	if (t->is_broken && t->violation == NULL)
		t->violation = nghttp2_strerror((int)n);
	if (t->violation != NULL) {
		note_violation(h, t->violation);
		http_connection_close(h);
	}
}

/* Returns NULL if there is none. */
static struct http_exchange *exchange_at_stage(struct http_connection *h, enum http_stage stage)
{
	LIST_EACH(m, &h->exchanges)
	{
		struct http_exchange *x = LIST_OBJECT(m, struct http_exchange, in_connection);

		if (x->stage == stage)
			return x;
	}
	return NULL;
}

/* Returns NULL if no request may be handled now. */
static struct http_exchange *next_exchange(struct http_connection *h)
{
	struct http2 *t = h->http2;
	size_t handled = 0, sized = 0;

	t->is_short = t->is_short && t->queued_bytes > 0;
	if (t->is_short || t->queued_bytes >= MAX_QUEUED_BYTES || conn_is_full(h->conn))
		return NULL;
	LIST_EACH(m, &h->exchanges)
	{
		handled += LIST_OBJECT(m, struct http_exchange, in_connection)->stage == HTTP_STAGE_HANDLED;
	}
	LIST_EACH(m, &h->streams)
	{
		sized += LIST_OBJECT(m, struct http_stream, in_connection)->length > 0;
	}
	return handled < MAX_HANDLED && sized < MAX_SIZED_STREAMS ? exchange_at_stage(h, HTTP_STAGE_READY) : NULL;
}

/* Some clients cannot read responses after a GOAWAY, so it waits until no stream is open, unless the client keeps
 * opening new ones. The client repeats the streams that it opens meanwhile on another connection. */
static void announce_end(struct http_connection *h)
{
	struct http2 *t = h->http2;

	if (!h->is_retiring || t->has_announced_end || (!list_is_empty(&t->streams) && t->late_streams < MAX_STREAMS))
		return;
	t->has_announced_end = true;
	(void)nghttp2_submit_goaway(t->session, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(t->session),
	                            NGHTTP2_NO_ERROR, NULL, 0);
	write_frames(h);
}

static void http2_proceed(struct http_connection *h)
{
	const uint64_t until_ns = clock_mono_ns() + SLICE_NS;
	nghttp2_session *session = h->http2->session;

	while (!h->is_closing) {
		struct http_exchange *x;

		write_frames(h);
		announce_end(h);
		if ((x = exchange_at_stage(h, HTTP_STAGE_ANNOUNCED)) != NULL || (x = next_exchange(h)) != NULL)
			http_exchange_handle(x);
		else if (exchange_at_stage(h, HTTP_STAGE_DECIDING) != NULL)
			return;
		else if (conn_input(h->conn).n > 0 && !conn_is_full(h->conn) && conn_has_time(h->conn, until_ns, NULL))
			read_frames(h);
		else if (nghttp2_session_want_read(session) == 0 && nghttp2_session_want_write(session) == 0)
			http_connection_close(h);
		else
			break;
	}
	http_streams_proceed(h);
}

static void proceed_later(void *arg)
{
	http2_proceed(arg);
}

/* Whether the client still reads, or waits for, an open body. */
static bool has_live_body(struct http_connection *h)
{
	const uint64_t now_ms = loop_now_ms(conn_loop(h->conn));

	LIST_EACH(m, &h->streams)
	{
		const struct http2_stream *s = LIST_OBJECT(m, struct http_stream, in_connection)->http2;

		if (s->body.n == 0 || now_ms - s->waits_since_ms < http_timeout_ms(h, "http_idle_timeout_s"))
			return true;
	}
	return false;
}

static void on_no_progress(void *arg)
{
	struct http_connection *h = arg;

	if (h->http2->queued_bytes == 0 && has_live_body(h)) {
		note_progress(h);
		return;
	}
	LIST_EACH(m, &h->exchanges)
	{
		const struct http_exchange *x = LIST_OBJECT(m, struct http_exchange, in_connection);

		if (x->stage == HTTP_STAGE_DECIDING || x->stage == HTTP_STAGE_HANDLED ||
		    (x->stage == HTTP_STAGE_BODY && x->on_body != NULL)) {
			note_progress(h);
			return;
		}
	}
	http_connection_close(h);
}

static void http2_retire(struct http_connection *h)
{
	timer_start(h->http2->later, 0, 0);
}

static void http2_fini(struct http_connection *h)
{
	struct http2 *t = h->http2;

	nghttp2_session_del(t->session);
	LIST_EACH(m, &t->streams)
	{
		free_stream(h, LIST_OBJECT(m, struct http2_stream, in_session));
	}
	timer_free(&t->later);
	timer_free(&t->progress);
	free(t);
}

const struct http_version http2_version = {
	.name = "2",
	.proceed = http2_proceed,
	.send = http2_send,
	.invite = http2_invite,
	.open_stream = http2_open_stream,
	.is_stream_full = http2_is_stream_full,
	.write_stream = http2_write_stream,
	.end_stream = http2_end_stream,
	.retire = http2_retire,
	.close = http2_close,
	.fini = http2_fini,
};

/* These calls fail only for lack of memory, which ends the process everywhere else too. */
static nghttp2_session *new_session(struct http_connection *h)
{
	nghttp2_session_callbacks *callbacks;
	nghttp2_session *session;
	nghttp2_option *options;

	if (nghttp2_session_callbacks_new(&callbacks) != 0 || nghttp2_option_new(&options) != 0)
		abort();
	nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
	nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
	nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
	nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame_received);
	nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid_frame);
	nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
	nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
	nghttp2_option_set_no_closed_streams(options, 1);
	if (nghttp2_session_server_new2(&session, callbacks, h, options) != 0)
		abort();
	nghttp2_option_del(options);
	nghttp2_session_callbacks_del(callbacks);
	return session;
}

void http2_begin(struct http_connection *h)
{
	static const nghttp2_settings_entry settings[] = {
		{ NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, MAX_STREAMS },
		{ NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HTTP_MAX_FIELD_BYTES },
	};
	struct http2 *t = must_calloc(1, sizeof(*t));

	h->version = &http2_version;
	h->http2 = t;
	list_init(&t->streams);
	t->session = new_session(h);
	t->later = timer_new(conn_loop(h->conn), proceed_later, h);
	t->progress = timer_new(conn_loop(h->conn), on_no_progress, h);
	timer_start(t->progress, http_timeout_ms(h, "http_request_timeout_s"), 0);
	(void)nghttp2_submit_settings(t->session, NGHTTP2_FLAG_NONE, settings, sizeof(settings) / sizeof(settings[0]));
}
