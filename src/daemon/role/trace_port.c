/* trace_port.c - takes over connections from the admin port, limits their number, and runs their searches on the pool.
 * trace_http.c and trace_legacy.c implement the protocols. */
#include "trace_port.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "http_head.h"
#include "trace.h"
#include "trace_private.h"

#define TRACE_SESSIONS_MAX 32
#define TRACE_SEARCHES_MAX 2 /* the pool also serves mail */

static struct {
	struct list sessions;
	size_t count, searches;
} trace_port = { .sessions = { &trace_port.sessions, &trace_port.sessions } };

static void free_trace_session(struct trace_session *s)
{
	trace_search_fini(&s->search);
	free(s);
}

static void search_record(void *arg)
{
	struct trace_session *s = arg;
	const char *dir = trace_directory();

	if (s->work != NULL) {
		s->work(s);
		return;
	}
	s->lost = trace_flush();
	s->is_read = dir != NULL ? trace_search_run(&s->search, dir, &s->why)
	                         : fault_set(&s->why, FAULT_OPERATOR, "it keeps no record: trace_size is 0");
}

static void begin_searches(void);

static void record_searched(void *arg)
{
	struct trace_session *s = arg;

	s->is_on_pool = false;
	trace_port.searches--;
	if (s->is_closed) {
		free_trace_session(s);
	} else if (!s->is_aborted) {
		s->searched(s);
		trace_search_fini(&s->search);
	}
	begin_searches();
}

static void begin_searches(void)
{
	LIST_EACH(at, &trace_port.sessions)
	{
		struct trace_session *s = LIST_OBJECT(at, struct trace_session, in_port);

		if (!s->is_waiting || s->is_aborted || trace_port.searches == TRACE_SEARCHES_MAX)
			continue;
		s->is_waiting = false;
		s->is_on_pool = true;
		trace_port.searches++;
		loop_work(loop_current(), search_record, record_searched, s);
	}
}

void trace_session_search(struct trace_session *s)
{
	s->is_waiting = true;
	begin_searches();
}

bool trace_session_begin(struct trace_session *s, struct conn *c, void (*searched)(struct trace_session *s))
{
	s->conn = c;
	s->searched = searched;
	list_push(&trace_port.sessions, &s->in_port);
	if (++trace_port.count <= TRACE_SESSIONS_MAX)
		return true;
	conn_write(c, BYTES_LIT("HTTP/1.1 503 Too many traces\r\nConnection: close\r\n\r\n"
	                        "too many traces are running\n"));
	conn_close(c);
	return false;
}

void trace_session_end(struct trace_session *s)
{
	list_remove(&s->in_port);
	trace_port.count--;
	s->is_closed = true;
	if (!s->is_on_pool)
		free_trace_session(s);
}

struct trace_arrival {
	struct role *role;
	int fd;
	struct buffer head;
};

static void serve_trace_arrival(void *arg)
{
	struct trace_arrival *a = arg;
	const struct bytes head = buffer_bytes(&a->head);
	struct conn *c = conn_of_socket(a->fd);

	if (c != NULL && bytes_equal_str(http_head_field(head, "Upgrade"), "roost-trace"))
		trace_legacy_serve(a->role, c);
	else if (c != NULL)
		trace_http_serve(a->role, c, head);
	explicit_bzero(a->head.p, a->head.n);
	buffer_fini(&a->head);
	free(a);
}

void trace_port_accept(void *role, int fd, struct buffer head)
{
	struct trace_arrival *a = must_alloc(sizeof(*a));

	*a = (struct trace_arrival){ .role = role, .fd = fd, .head = head };
	loop_post(a->role->loops.at[0], serve_trace_arrival, a);
}

static void end_trace_sessions(void *arg)
{
	(void)arg;
	LIST_EACH(at, &trace_port.sessions)
	{
		struct trace_session *s = LIST_OBJECT(at, struct trace_session, in_port);

		s->is_aborted = true;
		conn_abort(s->conn);
	}
}

void trace_port_close(struct role *r)
{
	if (r->class->has_loops && r->loops.count > 0)
		loop_post(r->loops.at[0], end_trace_sessions, NULL);
}
