/* trace_port.c - limits the number of trace sessions, and runs their work on the pool in the order of its arrival.
 * trace_http.c, trace_legacy.c and copy_port.c implement the protocols. The admin port serves them because a replica
 * has no mail port. */
#include <stdlib.h>

#include "admin_private.h"
#include "trace.h"

#define MAX_TRACE_SESSIONS 32
#define MAX_TRACE_WORKERS 2 /* the pool also serves mail */

static struct {
	struct list queue;
	size_t sessions, workers;
} trace_port = { .queue = { &trace_port.queue, &trace_port.queue } };

bool trace_session_search(struct trace_session *s)
{
	const char *dir = trace_directory();

	s->lost = trace_flush();
	return dir != NULL ? trace_search_run(&s->search, dir, &s->why)
	                   : fault_set(&s->why, FAULT_OPERATOR, "it keeps no record: trace_size is 0");
}

static void run_trace_work(void *arg)
{
	struct trace_session *s = arg;

	s->has_succeeded = !s->port->is_stopped && s->work(s);
}

static void finish_trace_work(void *arg)
{
	struct trace_session *s = arg;
	struct list *next = list_shift(&trace_port.queue);

	trace_port.workers--;
	if (next != NULL)
		trace_session_work(LIST_OBJECT(next, struct trace_session, in_queue));
	s->is_on_pool = false;
	if (!s->is_closed && !s->port->is_stopped)
		s->worked(s);
	trace_search_fini(&s->search);
	if (s->is_closed)
		free(s);
}

void trace_session_work(struct trace_session *s)
{
	if (trace_port.workers == MAX_TRACE_WORKERS) {
		list_push(&trace_port.queue, &s->in_queue);
		return;
	}
	trace_port.workers++;
	s->is_on_pool = true;
	loop_work(s->port->loop, run_trace_work, finish_trace_work, s);
}

void trace_session_init(struct trace_session *s, struct admin *a, struct http_exchange *x)
{
	s->port = a;
	s->conn = http_conn(x);
	list_init(&s->in_queue);
	trace_port.sessions++;
	http_abort_at_eof(x);         /* or the queue would keep the work of clients that have given up */
	conn_set_timeout(s->conn, 0); /* the login has a deadline */
}

struct trace_session *trace_session_begin(struct admin *a, struct http_exchange *x)
{
	if (trace_port.sessions == MAX_TRACE_SESSIONS) {
		http_respond_line(x, 503, "too many traces are running");
		return NULL;
	}
	if (copy_port_has_route(a, http_request_of(x)))
		return copy_port_begin(a, x);
	return bytes_equal_str(http_field(x, "Upgrade"), "roost-trace") ? trace_legacy_begin(a, x)
	                                                                : trace_http_begin(a, x);
}

void trace_session_end(struct trace_session *s)
{
	if (s->closed != NULL)
		s->closed(s);
	list_remove(&s->in_queue);
	trace_port.sessions--;
	s->is_closed = true;
	if (!s->is_on_pool) {
		trace_search_fini(&s->search);
		free(s);
	}
}
