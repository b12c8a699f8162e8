/* copy_port.c - GET /backups: another host reads this member's copy of the backups (object_remote.h). */
#include "admin_private.h"
#include "alloc.h"
#include "backup_copies.h"
#include "object_remote.h"

struct copy_request {
	struct trace_session session;   /* first */
	struct http_exchange *exchange; /* valid until the response, or the end of the connection */
	struct bytes text;              /* in the arena of the session's search */
};

bool copy_port_has_route(const struct admin *a, const struct http_request *r)
{
	return bytes_equal_str(r->method, "GET") && bytes_equal_str(r->path, OBJECT_REMOTE_PATH) &&
	       a->role->class->kind == ROSTER_MEMBER && backup_is_holder(a->role->config);
}

static bool read_copy_for_peer(struct trace_session *s)
{
	return object_remote_serve(s->port->role->config, ((struct copy_request *)s)->text, &s->search.found, &s->why);
}

static void send_copy_response(struct trace_session *s)
{
	struct http_exchange *x = ((struct copy_request *)s)->exchange;

	if (s->has_succeeded)
		http_respond_buffer(x, 200, "application/octet-stream", &s->search.found);
	else
		http_respond_line(x, 403, s->why.what);
}

struct trace_session *copy_port_begin(struct admin *a, struct http_exchange *x)
{
	struct copy_request *q = must_calloc(1, sizeof(*q));

	q->session = (struct trace_session){ .work = read_copy_for_peer, .worked = send_copy_response };
	q->exchange = x;
	q->text = arena_copy(&q->session.search.arena, http_field(x, OBJECT_REMOTE_FIELD));
	trace_session_init(&q->session, a, x);
	trace_session_work(&q->session);
	return &q->session;
}
