/* admin.c - HTTP by libmicrohttpd, on a thread of its own for each address, which polls: a slow reader cannot hold the
 * others up, and connections and their time are bounded. */
#include "admin.h"

#include <fcntl.h>
#include <microhttpd.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "admin_clients.h"
#include "alloc.h"
#include "file.h"
#include "graphs.h"
#include "local_socket.h"
#include "overview.h"
#include "status_page.h"

#define CONNECTIONS_MAX 256
#define TIMEOUT_S 10
#define TYPE_TEXT "text/plain; charset=utf-8"
#define PAGE_POLICY "default-src 'self'; img-src data:; base-uri 'none'; form-action 'none'"

struct admin {
	int fds[NET_LISTEN_MAX];                    /* of each daemon, which closes its own as long as it accepts */
	struct MHD_Daemon *daemons[NET_LISTEN_MAX]; /* NULL before admin_serve() */
	size_t count;                               /* of both */
	atomic_bool has_left;                       /* another process answers at the address */
	pthread_mutex_t lock;                       /* the source is asked by one thread at a time */
	const struct admin_source *source;
	struct overview *overview;
	char address[NET_ADDRESS_MAX];
};

static enum MHD_Result reply(const struct admin *a, struct MHD_Connection *conn, unsigned status, const char *type,
                             struct buffer *body)
{
	struct MHD_Response *r;
	enum MHD_Result result;

	r = MHD_create_response_from_buffer(body->n, body->p, MHD_RESPMEM_MUST_COPY);
	buffer_fini(body);
	if (r == NULL)
		return MHD_NO;
	(void)MHD_add_response_header(r, MHD_HTTP_HEADER_CONTENT_TYPE, type);
	(void)MHD_add_response_header(r, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
	if (bytes_starts(bytes_of(type), BYTES_LIT("text/html")))
		(void)MHD_add_response_header(r, "Content-Security-Policy", PAGE_POLICY);
	if (atomic_load(&a->has_left))
		(void)MHD_add_response_header(r, MHD_HTTP_HEADER_CONNECTION, "close");
	result = MHD_queue_response(conn, status, r);
	MHD_destroy_response(r);
	return result;
}

static enum MHD_Result reply_text(const struct admin *a, struct MHD_Connection *conn, unsigned status, const char *text)
{
	struct buffer body = { 0 };

	buffer_add_str(&body, text);
	buffer_add_u8(&body, '\n');
	return reply(a, conn, status, TYPE_TEXT, &body);
}

static enum MHD_Result reply_role(const struct admin *a, struct MHD_Connection *conn, const char *role)
{
	bool is_up = strcmp(role, "replica") != 0 && strcmp(role, "unknown") != 0;

	return reply_text(a, conn, is_up ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE, role);
}

static bool has_argument(struct MHD_Connection *conn, const char *name)
{
	return MHD_lookup_connection_value_n(conn, MHD_GET_ARGUMENT_KIND, name, strlen(name), NULL, NULL) == MHD_YES;
}

static struct readiness take_snapshot(const struct admin *a)
{
	struct readiness r = { 0 };

	a->source->daemon.conditions(a->source->daemon.arg, &r);
	return r;
}

static enum MHD_Result reply_own_role(const struct admin *a, struct MHD_Connection *conn)
{
	const struct readiness r = take_snapshot(a);

	return reply_role(a, conn, a->source->role(&r));
}

static enum MHD_Result reply_ready(const struct admin *a, struct MHD_Connection *conn)
{
	const struct readiness r = take_snapshot(a);
	/* In this order: a process that has left is not ready any more. */
	const bool is_ready = readiness_allows(&r, GATE_READY) || atomic_load(&a->has_left);
	struct buffer body = { 0 };

	buffer_add_str(&body, is_ready ? "ready\n" : "not ready\n");
	if (!is_ready)
		readiness_text(&r, &body);
	if (has_argument(conn, "verbose"))
		(void)overview_read(a->overview, OVERVIEW_TEXT, &body);
	return reply(a, conn, is_ready ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE, TYPE_TEXT, &body);
}

static enum MHD_Result reply_overview(const struct admin *a, struct MHD_Connection *conn, enum overview_form form,
                                      const char *type)
{
	struct buffer body = { 0 };

	if (!overview_read(a->overview, form, &body))
		return reply_text(a, conn, MHD_HTTP_SERVICE_UNAVAILABLE, "this daemon cannot ask the others now");
	return reply(a, conn, MHD_HTTP_OK, type, &body);
}

static bool needs_overview(struct MHD_Connection *conn, const char *url)
{
	return strcmp(url, "/") == 0 || strcmp(url, "/health.json") == 0 ||
	       (strcmp(url, "/readyz") == 0 && has_argument(conn, "verbose"));
}

/* The paths that tell of the complete murder. */
static enum MHD_Result answer_of_murder(const struct admin *a, struct MHD_Connection *conn, const char *url)
{
	struct buffer body = { 0 };
	bool is_style = strcmp(url, "/status.css") == 0;

	if (strcmp(url, "/") == 0)
		return reply_overview(a, conn, OVERVIEW_PAGE, "text/html; charset=utf-8");
	if (strcmp(url, "/health.json") == 0)
		return reply_overview(a, conn, OVERVIEW_JSON, "application/json");
	if (strcmp(url, "/roster.json") == 0) {
		a->source->daemon.roster_json(a->source->daemon.arg, &body);
		return reply(a, conn, MHD_HTTP_OK, "application/json", &body);
	}
	if (is_style || strcmp(url, "/status.js") == 0) {
		buffer_add(&body, embedded_find(status_files, bytes_of(url + 1))->content);
		return reply(a, conn, MHD_HTTP_OK, is_style ? "text/css" : "text/javascript", &body);
	}
	return reply_text(a, conn, MHD_HTTP_NOT_FOUND,
	                  "not here: try /healthz /readyz /role /metrics /status.json /health.json /");
}

static bool is_trace_request(struct MHD_Connection *conn, const char *method, const char *url)
{
	const char *upgrade = MHD_lookup_connection_value(conn, MHD_HEADER_KIND, MHD_HTTP_HEADER_UPGRADE);

	if (strcmp(method, "CONNECT") == 0)
		return strcmp(url, ADMIN_TRACE_TUNNEL) == 0;
	if (strcmp(url, "/queue") == 0 || strcmp(url, "/learn") == 0)
		return strcmp(method, "POST") == 0;
	return strcmp(url, "/trace") == 0 &&
	       (strcmp(method, "POST") == 0 || bytes_equal_str(bytes_of(upgrade), "roost-trace"));
}

static enum MHD_Result copy_header_field(void *head, enum MHD_ValueKind kind, const char *name, const char *value)
{
	(void)kind;
	buffer_addf(head, "%s: %s\r\n", name, value != NULL ? value : "");
	return MHD_YES;
}

/* libmicrohttpd shuts down the socket of a connection that it ends, so it is given another file in its place. */
static enum MHD_Result hand_over_trace(const struct admin *a, struct MHD_Connection *conn, const char *method,
                                       const char *url, const char *version)
{
	const int fd = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
	int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0), nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
	struct buffer head = { 0 };

	if (copy >= 0 && nothing >= 0 && dup3(nothing, fd, O_CLOEXEC) >= 0) {
		buffer_addf(&head, "%s %s %s\r\n", method, url, version);
		(void)MHD_get_connection_values(conn, MHD_HEADER_KIND, copy_header_field, &head);
		buffer_add_str(&head, "\r\n");
		a->source->trace(a->source->trace_arg, copy, head);
	} else {
		file_close(&copy);
	}
	file_close(&nothing);
	return MHD_NO;
}

static enum MHD_Result answer(const struct admin *a, struct MHD_Connection *conn, const char *url)
{
	const struct admin_source *s = a->source;
	struct buffer body = { 0 };
	const char *role;

	if (strcmp(url, "/healthz") == 0)
		return reply_text(a, conn, MHD_HTTP_OK, "ok");
	if (strcmp(url, "/readyz") == 0)
		return reply_ready(a, conn);
	if (strcmp(url, "/trace") == 0 && s->trace != NULL)
		return reply_text(a, conn, MHD_HTTP_FORBIDDEN, "the record is for administrators: use `roost trace`");
	if (strcmp(url, "/role") == 0)
		return reply_own_role(a, conn);
	if (strncmp(url, "/role/", 6) == 0 && s->role_of != NULL && (role = s->role_of(s->arg, url + 6)) != NULL)
		return reply_role(a, conn, role);
	if (strcmp(url, "/metrics") == 0) {
		s->metrics(s->arg, &body);
		overview_metrics(a->overview, &body);
		s->finish_metrics(&body);
		return reply(a, conn, MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8", &body);
	}
	if (strcmp(url, "/status.json") == 0) {
		if (s->probe != NULL && has_argument(conn, "probe"))
			s->probe(s->arg);
		s->status_json(s->arg, &body);
		buffer_add_u8(&body, '\n');
		return reply(a, conn, MHD_HTTP_OK, "application/json", &body);
	}
	if (strcmp(url, GRAPHS_PATH) == 0 && graphs_json(&body))
		return reply(a, conn, MHD_HTTP_OK, "application/json", &body);
	return answer_of_murder(a, conn, url);
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *conn, const char *url, const char *method,
                                  const char *version, const char *data, size_t *data_size, void **state)
{
	struct admin *a = arg;
	const struct sockaddr *peer = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
	enum MHD_Result result;

	(void)data;
	if (a->source->config != NULL && !admin_client_is_admitted(a->source->config, peer))
		return reply_text(a, conn, MHD_HTTP_FORBIDDEN, "your address is not in admin_networks");
	if (a->source->trace != NULL && is_trace_request(conn, method, url))
		return hand_over_trace(a, conn, method, url, version);
	if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0) {
		*data_size = 0;
		return reply_text(a, conn, MHD_HTTP_METHOD_NOT_ALLOWED, "only GET is served here");
	}
	if (*state == NULL && needs_overview(conn, url) && overview_await(a->overview, conn)) {
		*state = a; /* the request comes here again, and waits only once */
		return MHD_YES;
	}
	(void)pthread_mutex_lock(&a->lock);
	result = answer(a, conn, url);
	(void)pthread_mutex_unlock(&a->lock);
	return result;
}

struct admin *admin_open(const char *addresses, struct fault *why)
{
	struct admin *a = must_calloc(1, sizeof(*a));

	a->count = net_address_listen(addresses, a->fds, why);
	if (a->count == 0) {
		free(a);
		return NULL;
	}
	(void)pthread_mutex_init(&a->lock, NULL);
	net_address_of(a->fds[0], a->address);
	return a;
}

struct admin *admin_open_local(const char *path, struct fault *why)
{
	int fd = local_listen(path, SOCK_STREAM, why);
	struct admin *a;

	if (fd < 0)
		return NULL;
	a = must_calloc(1, sizeof(*a));
	a->fds[0] = fd;
	a->count = 1;
	(void)pthread_mutex_init(&a->lock, NULL);
	return a;
}

/* libmicrohttpd takes one socket for each of its daemons. With ITC a daemon can be told to accept nobody. */
bool admin_serve(struct admin *a, const struct admin_source *source, struct fault *why)
{
	a->source = source;
	a->overview = overview_new(source, &a->lock);
	for (size_t i = 0; i < a->count; i++) {
		a->daemons[i] = MHD_start_daemon(MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_POLL | MHD_USE_ITC |
		                                         MHD_ALLOW_SUSPEND_RESUME,
		                                 0, NULL, NULL, on_request, a, MHD_OPTION_LISTEN_SOCKET, a->fds[i],
		                                 MHD_OPTION_CONNECTION_LIMIT, (unsigned)CONNECTIONS_MAX,
		                                 MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)TIMEOUT_S, MHD_OPTION_END);
		if (a->daemons[i] == NULL)
			return fault_set(why, FAULT_OPERATOR, "%s: the HTTP server cannot start", a->address);
	}
	return true;
}

size_t admin_sockets(const struct admin *a, int fds_r[NET_LISTEN_MAX])
{
	memcpy(fds_r, a->fds, a->count * sizeof(*fds_r));
	return a->count;
}

/* The daemon may look at its descriptor until it has stopped, so the number stays in use, for something else: the
 * socket itself must not outlive the process that answers there now. */
void admin_leave(struct admin *a)
{
	atomic_store(&a->has_left, true);
	for (size_t i = 0; i < a->count; i++) {
		int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);

		(void)MHD_quiesce_daemon(a->daemons[i]);
		if (nothing >= 0) {
			(void)dup3(nothing, a->fds[i], O_CLOEXEC);
			(void)close(nothing);
		}
	}
}

const char *admin_address(const struct admin *a)
{
	return a->address;
}

void admin_stop(struct admin **a)
{
	if (*a == NULL)
		return;
	overview_stop((*a)->overview);
	for (size_t i = 0; i < (*a)->count; i++) {
		bool is_closed = (*a)->daemons[i] != NULL && !atomic_load(&(*a)->has_left);

		if ((*a)->daemons[i] != NULL)
			MHD_stop_daemon((*a)->daemons[i]);
		if (!is_closed)
			(void)close((*a)->fds[i]);
	}
	overview_free(&(*a)->overview);
	(void)pthread_mutex_destroy(&(*a)->lock);
	free(*a);
	*a = NULL;
}
