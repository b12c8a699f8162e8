/* http_server.h - serves HTTP/1.1 and HTTP/2 on a connection, and passes each complete request to a handler.
 *
 * All functions run on the connection's loop. An exchange is one request with its response. It is valid until
 * http_respond() is called or its abort function runs. */
#ifndef ROOST_HTTP_SERVER_H
#define ROOST_HTTP_SERVER_H

#include "login.h"

#define HTTP_PLAIN_TEXT "text/plain; charset=utf-8"

struct http_exchange;

/* All of it is borrowed from the exchange. */
struct http_request {
	struct bytes method; /* HEAD stays HEAD; the server drops the response's body */
	struct bytes path;   /* begins with a slash, except at the admin port, and is still percent-encoded */
	struct bytes query;  /* without the question mark, and still percent-encoded */
	struct bytes host;   /* Host or :authority, with its port if it has one */
	struct bytes body;
	/* The client is the one that a proxy in `trusted_proxies` has named, or else the connection's peer. */
	const char *peer; /* as conn_peer() */
	bool is_tls;
	bool is_local;     /* the client is on this host, and uses no proxy */
	bool is_forwarded; /* by one of `trusted_proxies` */
};

const struct http_request *http_request_of(const struct http_exchange *x);
/* The value of the field NAME, in any case; empty if there is none. Repeated fields are joined. */
struct bytes http_field(struct http_exchange *x, const char *name);
struct loop *http_loop(const struct http_exchange *x);
struct conn *http_conn(const struct http_exchange *x);

/* Count the connection's buffers against the share of USER. */
void http_set_user(struct http_exchange *x, const char *user);
/* Leave the path out of the log, because it contains a secret. */
void http_hide_path(struct http_exchange *x);

/* Add a field to the response. VALUE is copied; control characters in it are replaced. The server adds
 * Date, "Cache-Control: no-store" and nosniff, and Retry-After to 429 and 503, unless the handler has. The admin port
 * gets only the first two. */
void http_add_field(struct http_exchange *x, const char *name, struct bytes value);
/* Send the response and end X, from the handler or later. BODY is copied. TYPE is NULL if there is no body. */
void http_respond(struct http_exchange *x, unsigned status, const char *type, struct bytes body);
/* The same, but a large *BODY is moved out instead of copied. The caller still frees it. */
void http_respond_buffer(struct http_exchange *x, unsigned status, const char *type, struct buffer *body);
/* The same with TEXT and a line end, as plain text. */
void http_respond_line(struct http_exchange *x, unsigned status, const char *text);
/* The same with an RFC 9457 problem: { "type": "about:blank", "title", "status", "detail" }. The server uses this form
 * for its own errors too, except at the admin port. */
void http_respond_problem(struct http_exchange *x, unsigned status, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* FN(ARG) is called instead if the client leaves, or the daemon stops, before the response. X is gone afterwards. */
void http_on_abort(struct http_exchange *x, loop_fn *fn, void *arg);
/* From now on, a client that has only ended its direction of X's connection counts as having left. */
void http_abort_at_eof(struct http_exchange *x);
/* Accept a CONNECT request at the admin port, and end X. TLS starts, and one more request follows inside it. */
void http_accept_tunnel(struct http_exchange *x, struct tls_context *tls);
/* Stop waiting for that request: send an error on C, and close it. Does nothing if C is already closing. */
void http_fail_tunnel(struct conn *c, unsigned status, const char *reason);

/* Without IS_COMPLETE the body is too large, and FN must respond before it returns. */
typedef void http_body_fn(struct http_exchange *x, bool is_complete, void *arg);
/* For a handler that may get a request before its body (http_connection.h), once it knows who USER is: accept up to
 * MAX bytes within that user's memory budget. FN is called when they have arrived, perhaps from within this call. If
 * they stall or there is no memory, the server responds, and calls the abort function. */
void http_read_body(struct http_exchange *x, const char *user, uint64_t max, http_body_fn *fn, void *arg);

/* Whether a password or token may be accepted on this connection: under TLS, from loopback, or with `allowplaintext`.
 */
bool http_accepts_secrets(const struct http_exchange *x);
/* WHO is borrowed for the call. */
typedef void http_login_fn(struct http_exchange *x, const struct identity *who, void *arg);
/* Check a password as every other service does, with the throttle, the log and a short cache. After a success FN is
 * called, perhaps from within this call. After a failure the server responds (401, 403 without TLS, 429 or 503), and
 * calls the abort function. A 401 has a Basic challenge only if WANTS_CHALLENGE. NAME and PASSWORD are copied.
 * Application passwords are not accepted. */
void http_login(struct http_exchange *x, struct bytes name, struct bytes password, bool wants_challenge,
                http_login_fn *fn, void *arg);
/* The same for a login form. It also accepts the password of a user who needs a second factor, which FN must check. */
void http_login_before_factor(struct http_exchange *x, struct bytes name, struct bytes password, http_login_fn *fn,
                              void *arg);
enum http_mail_protocol { HTTP_JMAP, HTTP_DAV, HTTP_MAIL_PROTOCOLS };
/* The same with the credentials in the field Authorization, which must be present. It accepts application passwords
 * for PROTOCOL, OAuth tokens, and "NAME:PASSWORD" as a bearer token. */
void http_login_for_mail(struct http_exchange *x, enum http_mail_protocol protocol, http_login_fn *fn, void *arg);
/* If the URL has the parameter `access_token` (RFC 6750 section 2.3) or `basic`, let it replace the field
 * Authorization, and return true. */
bool http_use_url_credentials(struct http_exchange *x);
/* As http_login(), with a PROOF of login_sign_on.h. */
void http_login_by_sign_on(struct http_exchange *x, struct bytes proof, http_login_fn *fn, void *arg);
/* Add the challenges of a 401 for the credentials of http_login_for_mail(). */
void http_add_mail_challenges(struct http_exchange *x, bool has_bad_token);

#endif
