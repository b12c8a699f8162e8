/* admin_port.c - the thread, the sockets and the routes of the admin port.
 *
 * Monitoring needs its answers most when the daemon is in trouble. The port therefore runs the common HTTP server on a
 * loop of its own, which never waits for another loop, and it may use the reserve of descriptors. The watchdog ignores
 * this loop, because a page that waits for a disk is no reason to restart the daemon.
 *
 * A connection carries one request. A request for a page goes to admin_pages.c. One that needs a login or a token
 * begins a trace session (trace_port.c), which lasts as long as the connection.
 *
 * The port stops in two steps. The first drops the connections and waits only for the page that is being written, so
 * the role can end without delay. The second waits until the pools have returned their work to the loop. */
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "admin_private.h"
#include "alerts.h"
#include "alloc.h"
#include "local_socket.h"
#include "network_list.h"
#include "thread.h"
#include "trace.h"

#define MAX_ADMIN_CONNECTIONS 256 /* at each address */
#define ADMIN_IDLE_MS 10000

struct admin_client {
	struct list in_port;
	struct admin *port;
	struct conn *conn;
	struct trace_session *session; /* NULL: none */
	struct http_exchange *waiting; /* for the lookup of admin_networks; NULL: none */
	struct timer *retry;           /* for WAITING; NULL before the first wait */
};

static bool needs_trace_session(struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);

	if (bytes_equal_str(r->method, "CONNECT"))
		return bytes_equal_str(r->path, ADMIN_TRACE_TUNNEL);
	return trace_http_has_route(r) ||
	       (bytes_equal_str(r->path, "/trace") && bytes_equal_str(http_field(x, "Upgrade"), "roost-trace"));
}

static void resume_admin_client(void *arg);

static void await_admin_lookup(struct admin_client *client, struct http_exchange *x)
{
	client->waiting = x;
	conn_set_timeout(client->conn, 0);
	if (client->retry == NULL)
		client->retry = timer_new(conn_loop(client->conn), resume_admin_client, client);
	timer_start(client->retry, NETWORK_LIST_POLL_MS, 0);
}

static void route_admin_request(void *arg, struct http_exchange *x)
{
	struct admin_client *client = arg;
	struct admin *a = client->port;
	const struct http_request *r = http_request_of(x);

	if (client->session != NULL)
		trace_http_continue(client->session, x);
	else if (network_list_is_pending(a->role->config, ADMIN_NETWORKS, r->peer, false))
		await_admin_lookup(client, x);
	else if (!network_list_has(a->role->config, ADMIN_NETWORKS, r->peer, false))
		http_respond_line(x, 403, "your address is not in admin_networks");
	else if (!a->is_local && (copy_port_has_route(a, r) || (trace_is_on() && needs_trace_session(x))))
		client->session = trace_session_begin(a, x);
	else if (bytes_equal_str(r->method, "GET") || bytes_equal_str(r->method, "HEAD"))
		admin_serve_page(a, x);
	else
		http_respond_line(x, 405, "only GET is served here");
}

static void resume_admin_client(void *arg)
{
	struct admin_client *client = arg;
	struct http_exchange *x = client->waiting;

	client->waiting = NULL;
	if (!client->port->is_stopped)
		route_admin_request(client, x);
}

static void free_admin_client(void *arg)
{
	struct admin_client *client = arg;

	if (client->session != NULL)
		trace_session_end(client->session);
	timer_free(&client->retry);
	list_remove(&client->in_port);
	free(client);
}

static void accept_admin_client(struct conn *c, void *arg)
{
	struct admin *a = arg;
	struct admin_client *client = must_alloc(sizeof(*client));

	*client = (struct admin_client){ .port = a, .conn = c };
	list_push(&a->clients, &client->in_port);
	(void)http_connection_new(&a->service, c, client);
	conn_set_timeout(c, ADMIN_IDLE_MS);
	if (a->is_stopped)
		conn_abort(c);
}

static struct admin *new_admin(const int *fds, size_t count, bool is_local)
{
	struct admin *a = must_calloc(1, sizeof(*a));

	memcpy(a->fds, fds, count * sizeof(*fds));
	a->count = count;
	a->is_local = is_local;
	a->loops = (struct loops){ &a->loop, 1 };
	a->service = (struct http_service){ .is_admin_port = true,
		                            .handle = route_admin_request,
		                            .closed = free_admin_client };
	net_address_of(fds[0], a->address);
	list_init(&a->clients);
	(void)pthread_mutex_init(&a->lock, NULL);
	return a;
}

struct admin *admin_open(const char *addresses, struct fault *why)
{
	int fds[NET_LISTEN_MAX];
	const size_t count = net_address_listen(addresses, fds, why);

	return count > 0 ? new_admin(fds, count, false) : NULL;
}

struct admin *admin_open_local(const char *path, struct fault *why)
{
	const int fd = local_listen(path, SOCK_STREAM, why);

	return fd >= 0 ? new_admin(&fd, 1, true) : NULL;
}

static void *run_admin_loop(void *arg)
{
	struct admin *a = arg;

	for (size_t i = 0; i < a->count; i++)
		a->listeners[i] = listener_open_patient(&a->loops, a->fds[i], MAX_ADMIN_CONNECTIONS, &a->has_left,
		                                        accept_admin_client, a);
	loop_run(a->loop);
	return NULL;
}

bool admin_serve(struct admin *a, const struct role *r, struct fault *why)
{
	a->role = r;
	a->overview = overview_new(&r->source, &a->lock);
	if (r->class->kind == ROSTER_MEMBER || r->class->kind == ROSTER_MUPDATE)
		alerts_start(r->config, a->overview, r->class->kind == ROSTER_MUPDATE);
	a->loop = loop_new(why);
	if (a->loop != NULL && !thread_start(&a->thread, "admin", run_admin_loop, a, why))
		loop_join(&a->loop);
	return a->loop != NULL;
}

const char *admin_address(const struct admin *a)
{
	return a->address;
}

size_t admin_sockets(const struct admin *a, int fds_r[NET_LISTEN_MAX])
{
	memcpy(fds_r, a->fds, a->count * sizeof(*fds_r));
	return a->count;
}

static void close_admin_listeners(void *arg)
{
	struct admin *a = arg;

	for (size_t i = 0; i < a->count; i++)
		listener_close(&a->listeners[i]);
}

/* The flag holds the listeners immediately. The sockets are closed too, because they must not outlive the successor. */
void admin_leave(struct admin *a)
{
	a->has_left = true;
	loop_post(a->loop, close_admin_listeners, a);
}

static void drop_admin_clients(void *arg)
{
	struct admin *a = arg;

	close_admin_listeners(a);
	LIST_EACH(at, &a->clients)
	{
		conn_abort(LIST_OBJECT(at, struct admin_client, in_port)->conn);
	}
}

void admin_stop(struct admin *a)
{
	alerts_stop();
	if (a == NULL || a->loop == NULL || a->is_stopped)
		return;
	overview_stop(a->overview);
	(void)pthread_mutex_lock(&a->lock);
	a->is_stopped = true;
	(void)pthread_mutex_unlock(&a->lock);
	loop_post(a->loop, drop_admin_clients, a);
}

void admin_close(struct admin **ap)
{
	struct admin *a = *ap;

	if (a == NULL)
		return;
	if (a->loop != NULL) {
		admin_stop(a);
		loop_stop(a->loop);
		(void)pthread_join(a->thread, NULL);
		loop_join(&a->loop);
	} else {
		for (size_t i = 0; i < a->count; i++)
			(void)close(a->fds[i]);
	}
	overview_free(&a->overview);
	(void)pthread_mutex_destroy(&a->lock);
	free(a);
	*ap = NULL;
}
