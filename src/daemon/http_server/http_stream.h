/* http_stream.h - a response whose body is written over time, or a connection that has changed its protocol.
 *
 * A stream replaces its exchange, so an idle one holds nothing of the request. Its owner writes only while
 * http_stream_is_full() is false. A client that reads nothing for http_idle_timeout_s loses the stream. All functions
 * run on the connection's loop, and none of them calls the class. */
#ifndef ROOST_HTTP_STREAM_H
#define ROOST_HTTP_STREAM_H

#include "http_server.h"

struct http_stream;

struct http_stream_class {
	/* The stream is no longer full or, after an upgrade, input has arrived. It may be called without a reason. */
	void (*proceed)(void *arg);
	/* The server wants to close the connection, so the owner should end the stream soon. Called at most once; may
	 * be NULL. */
	void (*retire)(void *arg);
	/* The stream has ended, for any reason, and is freed when this returns. Called exactly once, unless NULL. */
	void (*ended)(void *arg);
};

/* Send the head of a 200 response, and end X. The request is not HEAD. CLASS is static. */
struct http_stream *http_respond_stream(struct http_exchange *x, const char *type,
                                        const struct http_stream_class *class, void *arg);
/* The same with STATUS, for a body of LENGTH bytes, which is not 0. If the stream ends before they are written, the
 * client sees an error. */
struct http_stream *http_respond_sized_stream(struct http_exchange *x, unsigned status, const char *type,
                                              uint64_t length, const struct http_stream_class *class, void *arg);
/* Answer a HEAD request for such a body, and end X. */
void http_respond_head(struct http_exchange *x, const char *type, uint64_t length);
/* Whether X asks to change its connection to PROTOCOL, which only HTTP/1.1 can do. */
bool http_wants_upgrade(struct http_exchange *x, const char *protocol);
/* Agree with a 101 response, and end X. The owner then consumes the input of http_stream_conn(). */
struct http_stream *http_upgrade(struct http_exchange *x, const char *protocol, const struct http_stream_class *class,
                                 void *arg);

/* NULL once the stream is ending. The functions below do nothing then. */
struct conn *http_stream_conn(const struct http_stream *s);
/* Whether the server wants to close the connection. If it does when the stream begins, retire() is not called. */
bool http_stream_is_retiring(const struct http_stream *s);
/* Also true once the stream is ending. */
bool http_stream_is_full(struct http_stream *s);
/* DATA is copied. */
void http_stream_write(struct http_stream *s, struct bytes data);
/* End the response after what was written. An upgraded connection is closed. */
void http_stream_end(struct http_stream *s);

#endif
