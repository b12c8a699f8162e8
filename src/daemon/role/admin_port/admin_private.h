/* admin_private.h - what the admin port shares with its handlers. All functions run on the port's loop. */
#ifndef ROOST_ROLE_ADMIN_PRIVATE_H
#define ROOST_ROLE_ADMIN_PRIVATE_H

#include "admin_port.h"
#include "http_connection.h"
#include "list.h"
#include "overview.h"
#include "trace_search.h"

#define TRACE_IDLE_MS 300000 /* after the login */
#define TRACE_MAX_TERM_LINE (4 * TRACE_VALUE_MAX)
#define TRACE_LOGIN_REFUSED_TEXT "wrong name or password, or not one of admins"
#define TRACE_NEEDS_LOGIN_TEXT "the record is for administrators: use `roost trace`"

struct admin {
	int fds[NET_LISTEN_MAX]; /* the listeners own them once there is a loop */
	struct listener *listeners[NET_LISTEN_MAX];
	size_t count; /* of both */
	char address[NET_ADDRESS_MAX];
	bool is_local;
	const struct role *role;
	struct loop *loop;  /* NULL before admin_serve() */
	struct loops loops; /* only that one */
	pthread_t thread;
	struct http_service service;
	struct list clients;
	struct overview *overview;
	pthread_mutex_t lock;   /* lets one thread at a time call the role's source */
	atomic_bool is_stopped; /* set under the lock */
	atomic_bool has_left;   /* another process answers at the address */
};

/* A connection that needs a login or a token. It is the first member of its protocol's own structure, which is
 * allocated with must_calloc(). */
struct trace_session {
	struct admin *port;
	struct conn *conn;
	bool (*work)(struct trace_session *s);   /* runs on the pool, and sets WHY if it fails */
	void (*worked)(struct trace_session *s); /* not called once the connection is gone */
	void (*closed)(struct trace_session *s); /* may be NULL */

	/* The pool owns these during the work: */
	struct trace_search search;
	uint64_t lost;
	bool has_succeeded;
	struct fault why;

	/* trace_port.c's: */
	struct list in_queue;
	bool is_on_pool, is_closed;
};

/* admin_pages.c. Respond to a GET or HEAD request, now or later. */
void admin_serve_page(struct admin *a, struct http_exchange *x);

/* trace_port.c */
/* Begin a session for the request X. Returns NULL, after responding, if there are too many. */
struct trace_session *trace_session_begin(struct admin *a, struct http_exchange *x);
/* Count the new session S, whose protocol sets its functions. */
void trace_session_init(struct trace_session *s, struct admin *a, struct http_exchange *x);
/* Run the work of S as soon as a thread of the pool is available for it. */
void trace_session_work(struct trace_session *s);
/* The usual work: search the record for the terms of S. */
bool trace_session_search(struct trace_session *s);
/* The connection is gone. Free S, now or when its work has ended. */
void trace_session_end(struct trace_session *s);

/* copy_port.c, trace_http.c and trace_legacy.c. Each allocates a session, and serves X. */
struct trace_session *copy_port_begin(struct admin *a, struct http_exchange *x);
struct trace_session *trace_http_begin(struct admin *a, struct http_exchange *x);
struct trace_session *trace_legacy_begin(struct admin *a, struct http_exchange *x);
/* Whether R asks for the copy of the backups, and this daemon has one. */
bool copy_port_has_route(const struct admin *a, const struct http_request *r);
/* Whether R is a POST request that trace_http.c serves. */
bool trace_http_has_route(const struct http_request *r);
/* Serve the request that follows CONNECT. */
void trace_http_continue(struct trace_session *s, struct http_exchange *x);

#endif
