/* http_private.h - between a connection, its version of HTTP, and its exchanges. */
#ifndef ROOST_HTTP_PRIVATE_H
#define ROOST_HTTP_PRIVATE_H

#include "arena.h"
#include "conn_relay.h"
#include "http_connection.h"
#include "http_parser.h"
#include "http_stream.h"
#include "inflight.h"
#include "list.h"

/* What HTTP/1.1 and HTTP/2 do differently. */
struct http_version {
	const char *name;
	/* Input has arrived, or the output has drained. */
	void (*proceed)(struct http_connection *h);
	/* Send the response to X, whose fields are complete. X is freed afterwards. */
	void (*send)(struct http_exchange *x, unsigned status, struct bytes body);
	/* Read the body of X, whose head is complete. */
	void (*invite)(struct http_exchange *x);
	/* Send only the head, and connect S to the body. X is freed afterwards. */
	void (*open_stream)(struct http_exchange *x, unsigned status, struct http_stream *s);
	bool (*is_stream_full)(struct http_stream *s);
	void (*write_stream)(struct http_stream *s, struct bytes data);
	/* S has just been detached from H. */
	void (*end_stream)(struct http_connection *h, struct http_stream *s);
	/* The connection is to end after the requests that have begun. */
	void (*retire)(struct http_connection *h);
	/* Close it now. */
	void (*close)(struct http_connection *h);
	/* It is gone, and so are its exchanges. May be NULL. */
	void (*fini)(struct http_connection *h);
};

extern const struct http_version http1_version, http2_version, http_relayed_version;

/* An idle HTTP/1.1 connection has nothing but this, and the state of its logins if it had any. */
struct http_connection {
	struct http_service *service;
	struct conn *conn;
	void *arg;
	const struct http_version *version; /* NULL until the first bytes have arrived */
	struct list exchanges;              /* oldest first; at most one with HTTP/1.1 */
	struct list streams;                /* with HTTP/1.1, one takes the place of the exchange */
	struct http_logins *logins;         /* NULL before the first login */
	struct conn_client *proxy;          /* owned; the real peer, from the first forwarded request on */
	struct http2 *http2;
	bool is_retiring, is_closing;
	bool aborts_at_eof;
};

enum http_stage {
	HTTP_STAGE_HEAD,
	HTTP_STAGE_ANNOUNCED, /* its handler is to decide whether the body is read */
	HTTP_STAGE_DECIDING,  /* the handler has it, and the connection reads nothing */
	HTTP_STAGE_BODY,
	HTTP_STAGE_READY,   /* complete, and waiting for its turn */
	HTTP_STAGE_HANDLED, /* the handler has it */
};

struct http_exchange {
	struct list in_connection;
	struct http_connection *connection;
	enum http_stage stage;
	struct http_message message;
	struct http_parser parser;   /* HTTP/1.1 */
	struct http2_stream *stream; /* HTTP/2 */
	struct inflight_share share;
	struct timer *deadline; /* while the request arrives */
	uint64_t began_ns;
	uint64_t position; /* of http_relay_position() */
	uint64_t frontend_position;
	loop_fn *on_confirmed; /* of http_relay_confirm() */
	void *confirmed_arg;
	struct http_request request;
	struct conn_client client; /* the connection's real peer, until the head is complete */
	bool is_forwarded;
	bool hides_path;
	struct bytes url_credentials; /* in JOINED; they replace the field Authorization */
	struct arena joined;          /* the values of repeated fields */
	struct buffer fields;         /* of the response, for http_fields_next() */
	struct buffer body;           /* of the response, if the version may move it out */
	loop_fn *on_abort;
	void *abort_arg;
	http_body_fn *on_body; /* of http_read_body(), until it is called */
	void *body_arg;
	size_t body_steps;            /* that have restarted the deadline */
	struct http_attempt *attempt; /* of http_login(); NULL: none is under way */
};

struct http_stream {
	struct list in_connection;
	struct http_connection *connection; /* NULL: it is ending */
	const struct http_stream_class *class;
	void *arg;
	struct http2_stream *http2;
	uint64_t length, written; /* LENGTH is 0 if the response has no Content-Length */
	bool is_upgrade;
	bool is_chunked, is_last; /* HTTP/1.1; the connection ends with the last one */
};

/* http_connection.c */
/* The value of a key that is in seconds. */
uint64_t http_timeout_ms(const struct http_connection *h, const char *key);
void http_connection_close(struct http_connection *h);
/* Count and log bad input. STATUS is 0 if it ends the connection without a response. */
void http_note_refusal(struct http_connection *h, const char *peer, unsigned status, const char *reason);

/* http_exchange.c */
/* A request begins, and the deadline for its head starts. */
struct http_exchange *http_exchange_new(struct http_connection *h);
/* The head is complete, and a body follows. This may end X, or lead to HTTP_STAGE_ANNOUNCED. */
void http_exchange_await_body(struct http_exchange *x);
/* Count the request against the memory budget. Returns false, with the message's refusal set, if it does not fit. */
bool http_exchange_charge(struct http_exchange *x);
/* The request is complete. */
void http_exchange_set_ready(struct http_exchange *x);
/* Pass it, complete or announced, to the handler, which may end X before this returns. */
void http_exchange_handle(struct http_exchange *x);
/* Respond with the message's refusal, and end X. */
void http_exchange_refuse(struct http_exchange *x);
/* Call the handler's abort function and respond with a problem in its place, which ends X. */
void http_exchange_fail(struct http_exchange *x, unsigned status, const char *detail);
/* Call the handler's abort function, and end X without a response. */
void http_exchange_abort(struct http_exchange *x);
/* Complete the response's fields, count and log it, and take X off its connection's list. */
void http_exchange_note_response(struct http_exchange *x, unsigned status);
void http_exchange_free(struct http_exchange *x);

/* http_stream.c */
/* Take S off its connection. Its owner is informed in a later turn. */
void http_stream_detach(struct http_stream *s);
/* Call that function of each stream's class. */
void http_streams_proceed(struct http_connection *h);
void http_streams_retire(struct http_connection *h);

/* http_proxy.c */
/* The other end of the connection, whoever its requests are from. */
struct conn_client http_real_peer(const struct http_connection *h);
/* The head is complete: believe its fields about the client, if they are from a listed proxy. */
void http_find_client(struct http_exchange *x);
/* Make the connection that of X's client. False: that address has too many connections, and nothing is changed. */
bool http_serve_client(struct http_exchange *x);
#define HTTP_ADDRESS_IS_FULL "This address has too many connections (limit: max_connections_per_address)."

/* http_login.c */
/* Whether a password is being checked, or a refusal is being delayed. */
bool http_is_logging_in(const struct http_connection *h);
/* Forget the failures and the proven credentials of the previous client. No check is under way. */
void http_logins_reset(struct http_connection *h);
/* A relayed request has a new connection, so the frontend keeps the state of the logins of its client's connection. */
struct login_message;
void http_logins_export(const struct http_connection *h, struct login_message *m);
void http_logins_import(struct http_connection *h, const struct login_message *m);
void http_login_cancel(struct http_exchange *x);
void http_logins_free(struct http_connection *h);

/* http2.c */
#define HTTP2_PREFACE_START "PRI * HTTP/2.0\r\n"
void http2_begin(struct http_connection *h);

#endif
