/* http_stream.c - what streams have in common in both versions of HTTP. */
#include <stdlib.h>

#include "alloc.h"
#include "http_private.h"

static struct http_stream *replace_exchange(struct http_exchange *x, unsigned status, uint64_t length,
                                            const struct http_stream_class *class, void *arg)
{
	struct http_connection *h = x->connection;
	struct http_stream *s = must_alloc(sizeof(*s));

	*s = (struct http_stream){
		.connection = h, .class = class, .arg = arg, .length = length, .is_upgrade = status == 101
	};
	list_push(&h->streams, &s->in_connection);
	http_exchange_note_response(x, status);
	h->version->open_stream(x, status, s);
	http_exchange_free(x);
	return s;
}

struct http_stream *http_respond_stream(struct http_exchange *x, const char *type,
                                        const struct http_stream_class *class, void *arg)
{
	http_add_field(x, "Content-Type", bytes_of(type));
	return replace_exchange(x, 200, 0, class, arg);
}

static void describe_content(struct http_exchange *x, const char *type, uint64_t length)
{
	http_add_field(x, "Content-Type", bytes_of(type));
	buffer_addf(&x->fields, "Content-Length:%llu\n", (unsigned long long)length);
}

struct http_stream *http_respond_sized_stream(struct http_exchange *x, unsigned status, const char *type,
                                              uint64_t length, const struct http_stream_class *class, void *arg)
{
	describe_content(x, type, length);
	return replace_exchange(x, status, length, class, arg);
}

void http_respond_head(struct http_exchange *x, const char *type, uint64_t length)
{
	describe_content(x, type, length);
	http_exchange_note_response(x, 200);
	x->connection->version->send(x, 200, BYTES_NONE);
	http_exchange_free(x);
}

bool http_wants_upgrade(struct http_exchange *x, const char *protocol)
{
	return x->connection->version == &http1_version && !x->parser.is_version_1_0 &&
	       http_list_has(http_field(x, "Connection"), BYTES_LIT("upgrade")) &&
	       http_list_has(http_field(x, "Upgrade"), bytes_of(protocol));
}

struct http_stream *http_upgrade(struct http_exchange *x, const char *protocol, const struct http_stream_class *class,
                                 void *arg)
{
	http_add_field(x, "Connection", BYTES_LIT("Upgrade"));
	http_add_field(x, "Upgrade", bytes_of(protocol));
	return replace_exchange(x, 101, 0, class, arg);
}

struct conn *http_stream_conn(const struct http_stream *s)
{
	return s->connection != NULL ? s->connection->conn : NULL;
}

bool http_stream_is_retiring(const struct http_stream *s)
{
	return s->connection != NULL && s->connection->is_retiring;
}

bool http_stream_is_full(struct http_stream *s)
{
	return s->connection == NULL || s->connection->is_closing || s->connection->version->is_stream_full(s);
}

void http_stream_write(struct http_stream *s, struct bytes data)
{
	s->written += data.n;
	if (s->connection != NULL && !s->connection->is_closing && data.n > 0)
		s->connection->version->write_stream(s, data);
}

static void report_stream_end(void *arg)
{
	struct http_stream *s = arg;

	if (s->class->ended != NULL)
		s->class->ended(s->arg);
	loop_release(loop_current());
	free(s);
}

void http_stream_detach(struct http_stream *s)
{
	struct loop *loop = conn_loop(s->connection->conn);

	list_remove(&s->in_connection);
	s->connection = NULL;
	loop_hold(loop);
	loop_post(loop, report_stream_end, s);
}

void http_stream_end(struct http_stream *s)
{
	struct http_connection *h = s->connection;

	if (h == NULL)
		return;
	http_stream_detach(s);
	h->version->end_stream(h, s);
}

void http_streams_proceed(struct http_connection *h)
{
	LIST_EACH(m, &h->streams)
	{
		struct http_stream *s = LIST_OBJECT(m, struct http_stream, in_connection);

		s->class->proceed(s->arg);
	}
}

void http_streams_retire(struct http_connection *h)
{
	LIST_EACH(m, &h->streams)
	{
		struct http_stream *s = LIST_OBJECT(m, struct http_stream, in_connection);

		if (s->class->retire != NULL)
			s->class->retire(s->arg);
	}
}
