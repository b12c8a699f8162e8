/* http_connection.h - how a daemon serves HTTP on a connection that it has accepted. Handlers need only http_server.h.
 * All functions run on the connection's loop. */
#ifndef ROOST_HTTP_CONNECTION_H
#define ROOST_HTTP_CONNECTION_H

#include <stdatomic.h>

#include "http_server.h"

struct http_connection;

/* What all HTTP connections of a daemon share. It outlives them. */
struct http_service {
	/* The admin port serves monitoring and tools, and needs only HANDLE and CLOSED. A connection carries one HTTP/1
	 * request, which is parsed leniently (http_parser.h) and handled before its body. Errors are plain text. No key
	 * applies and nothing is logged; the owner limits the time with conn_set_timeout(). */
	bool is_admin_port;
	const struct config *config;
	struct login_service *login_service;
	struct inflight *inflight;
	/* Both get the ARG of http_connection_new(). The connection is gone when CLOSED is called. */
	void (*handle)(void *arg, struct http_exchange *x);
	void (*closed)(void *arg);
	/* Append the URL at which the client of X finds the issuer of OAuth tokens (RFC 9728), if there is one. */
	void (*add_metadata_url)(void *arg, struct http_exchange *x, struct buffer *to);
	/* Whether the handler for PATH calls http_read_body(), so that it can get a request before its body. */
	bool (*reads_body)(void *arg, struct bytes path);
	/* Whether the connection is at the administrators' port. May be NULL. */
	bool (*is_console)(void *arg);
	atomic_uint_fast64_t responses;
	atomic_uint_fast64_t refusals; /* of requests that were malformed, too large or too slow */
};

/* Take over the events of C. The first bytes decide between HTTP/1.1 and HTTP/2. */
struct http_connection *http_connection_new(struct http_service *service, struct conn *c, void *arg);
/* Close the connection once the requests that have begun are answered. */
void http_connection_retire(struct http_connection *h);
/* Abort those requests with 503, and close it. */
void http_connection_stop(struct http_connection *h);

#endif
