/* trace_private.h - what the two protocols of the trace port share. Everything runs on the role's first loop. */
#ifndef ROOST_ROLE_TRACE_PRIVATE_H
#define ROOST_ROLE_TRACE_PRIVATE_H

#include "conn.h"
#include "list.h"
#include "role.h"
#include "trace_search.h"

#define TRACE_IDLE_MS 300000 /* after the login */
#define TRACE_MAX_TERM_LINE (4 * TRACE_VALUE_MAX)
#define TRACE_LOGIN_REFUSED_TEXT "wrong name or password, or not one of admins"

/* The first member of each protocol's own structure, which is allocated with must_calloc(). */
struct trace_session {
	struct conn *conn;
	struct trace_search search;                /* the protocol adds the terms; the pool owns it during a search */
	void (*searched)(struct trace_session *s); /* not called once the connection is ending */
	void (*work)(struct trace_session *s);     /* if set, it runs on the pool instead of the search */

	/* Results for SEARCHED, beside those in SEARCH: */
	uint64_t lost;
	bool is_read;
	struct fault why; /* unless IS_READ */

	/* trace_port.c's: */
	struct list in_port;
	bool is_waiting, is_on_pool, is_closed;
	atomic_bool is_aborted;
};

/* Each serves the connection C, on which the request with HEAD (borrowed) has arrived. */
void trace_http_serve(struct role *r, struct conn *c, struct bytes head);
void trace_legacy_serve(struct role *r, struct conn *c);

/* Register S. Returns false if there are too many sessions; the response is then sent, and the connection closes. */
bool trace_session_begin(struct trace_session *s, struct conn *c, void (*searched)(struct trace_session *s));
/* Search the record for the terms of S, as soon as a thread of the pool is available for it. */
void trace_session_search(struct trace_session *s);
/* From on_closed: free S, now or when its search has ended. */
void trace_session_end(struct trace_session *s);

#endif
