/* fe_api_worker.c - each request gets a pair of sockets. One end goes to the spawner process, which forks a worker for
 * it. The spawner starts with the first request, and ends when this process does. */
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "alloc.h"
#include "audit_event.h"
#include "fair_load.h"
#include "fe_api.h"
#include "file.h"
#include "http_url.h"
#include "local_socket.h"
#include "log.h"
#include "process.h"
#include "registry.h"

#define API_SMALL_RESPONSE (64u << 10) /* is never refused */

static struct {
	pthread_mutex_t lock;
	int socket;
	pid_t pid;
} spawner = { .lock = PTHREAD_MUTEX_INITIALIZER, .socket = -1 };

struct worker_link {
	struct http_exchange *x; /* NULL once it has ended */
	struct conn *conn;
	struct buffer set_cookie;
	struct inflight *budget;
	struct inflight_share share; /* of a large response, while it is received */
};

/* The executable is this process's own, even if an upgrade has replaced the file. Returns 0 or an errno. */
static int spawn_with_socket(int socket)
{
	const struct process_options o = { .program = PROCESS_SELF,
		                           .argv = (const char *const[]){ "roost", API_SPAWNER_COMMAND, NULL },
		                           .fds = &socket,
		                           .fd_count = 1,
		                           .closes_other_fds = true };

	return process_start(&o, &spawner.pid);
}

/* False with errno. */
static bool restart_spawner(void)
{
	int pair[2], error;

	if (spawner.socket >= 0)
		(void)waitpid(spawner.pid, NULL, WNOHANG);
	file_close(&spawner.socket);
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0)
		return false;
	error = spawn_with_socket(pair[1]);
	(void)close(pair[1]);
	spawner.socket = pair[0];
	if (error != 0)
		file_close(&spawner.socket);
	errno = error;
	return error == 0;
}

/* False with errno. */
static bool pass_to_spawner(const struct api_message *m, int fd)
{
	char *caller = must_printf("%.*s%d%.*s", BYTES_FMT(m->at[API_FIELD_PORT]), fair_load_is_contested(),
	                           BYTES_FMT(m->at[API_FIELD_CALLER]));
	bool ok;

	(void)pthread_mutex_lock(&spawner.lock);
	errno = EPIPE;
	ok = spawner.socket >= 0 && local_send(spawner.socket, caller, &fd, 1);
	if (!ok && (errno == EPIPE || errno == ECONNRESET))
		ok = restart_spawner() && local_send(spawner.socket, caller, &fd, 1);
	(void)pthread_mutex_unlock(&spawner.lock);
	free(caller);
	return ok;
}

static void add_field_if_set(struct http_exchange *x, const char *name, struct bytes value)
{
	if (value.n > 0)
		http_add_field(x, name, value);
}

static void respond_with_download(struct http_exchange *x, const struct api_message *m)
{
	char *type = must_printf("%.*s; charset=utf-8", BYTES_FMT(m->at[API_FIELD_CONTENT_TYPE]));

	http_add_field(x, "Content-Disposition", BYTES_LIT("attachment"));
	http_respond(x, 200, type, m->at[API_FIELD_BODY]);
	free(type);
}

/* The path is decoded, so that a purge finds the user's name in it. */
static void audit_refused_request(struct http_exchange *x, const struct api_message *response)
{
	const struct http_request *r = http_request_of(x);
	struct buffer request = { 0 };

	buffer_addf(&request, "%.*s ", BYTES_FMT(r->method));
	(void)http_percent_decode(r->path, false, &request);
	audit_event(&(struct audit_event){ .operation = "refuseRequest",
	                                   .summary = "Make a request without the rights for it",
	                                   .caller = response->at[API_FIELD_CALLER],
	                                   .address = bytes_of(r->peer),
	                                   .token = response->at[API_FIELD_TOKEN],
	                                   .protocol = BYTES_LIT("api"),
	                                   .detail = buffer_bytes(&request),
	                                   .error = response->at[API_FIELD_PROBLEM],
	                                   .is_failed_login = response->at[API_FIELD_CALLER].n == 0 });
	buffer_fini(&request);
}

static void relay_worker_response(const struct worker_link *l, const struct api_message *m)
{
	const struct bytes body = m->at[API_FIELD_BODY];
	uint64_t status = 500;

	(void)bytes_to_u64(m->at[API_FIELD_STATUS], 599, &status);
	add_field_if_set(l->x, "Location", m->at[API_FIELD_LOCATION]);
	add_field_if_set(l->x, "Roost-Confirm-By", m->at[API_FIELD_CONFIRM_BY]);
	add_field_if_set(l->x, "Allow", m->at[API_FIELD_ALLOW]);
	add_field_if_set(l->x, "Idempotent-Replayed", m->at[API_FIELD_REPLAYED]);
	add_field_if_set(l->x, "Roost-Warning", m->at[API_FIELD_WARNING]);
	if (status == 403)
		audit_refused_request(l->x, m);
	if (status >= 400) {
		http_respond_problem(l->x, (unsigned)status, "%.*s", BYTES_FMT(m->at[API_FIELD_PROBLEM]));
		return;
	}
	add_field_if_set(l->x, "Set-Cookie", buffer_bytes(&l->set_cookie));
	if (m->at[API_FIELD_CONTENT_TYPE].n > 0)
		respond_with_download(l->x, m);
	else
		http_respond(l->x, (unsigned)status, body.n > 0 ? "application/json" : NULL, body);
}

/* A change that has begun continues without its client. */
static void end_worker_link(void *arg)
{
	struct worker_link *l = arg;

	l->x = NULL;
	conn_abort(l->conn);
}

/* False: a large response does not fit into max_inflight. The response to a change is never refused, because the client
 * could not ask for it again. Any user may receive one response, however large it is. */
static bool has_room_for_response(const struct http_request *r, struct conn *from, struct inflight *budget,
                                  struct inflight_share *share, size_t size)
{
	const uint64_t max = atomic_load(&budget->message_max);

	if (size <= API_SMALL_RESPONSE || share->bytes > 0 ||
	    !(bytes_equal_str(r->method, "GET") || bytes_ends(r->path, BYTES_LIT("/export"))))
		return true;
	return !conn_is_short_of_memory(from) && conn_charge(from, share, size < max ? size : max);
}

bool fe_api_admit_response(struct http_exchange *x, struct conn *from, struct inflight *budget,
                           struct inflight_share *share, size_t size)
{
	if (has_room_for_response(http_request_of(x), from, budget, share, size))
		return true;
	http_respond_problem(
		x, 503, "too much data is in transit, try later (limit: max_inflight or max_inflight_user_percent)");
	return false;
}

static void on_worker_input(struct conn *c, void *arg)
{
	struct worker_link *l = arg;
	struct api_message m;

	if (l->x == NULL)
		return;
	if (!fe_api_admit_response(l->x, c, l->budget, &l->share, api_message_size(conn_input(c)))) {
		end_worker_link(l);
		return;
	}
	if (!api_message_read(conn_input(c), &m)) {
		conn_want(c, api_message_size(conn_input(c)));
		return;
	}
	relay_worker_response(l, &m);
	end_worker_link(l);
}

static void on_worker_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct worker_link *l = arg;

	if (l->x != NULL) {
		log_event(LOG_ERROR, "api.worker.lost", LOG_BYTES("method", http_request_of(l->x)->method),
		          LOG_BYTES("path", http_request_of(l->x)->path));
		http_respond_problem(l->x, 503, "the request was interrupted; a change may or may not have been made");
	}
	(void)inflight_set(l->budget, &l->share, 0);
	buffer_fini(&l->set_cookie);
	free(l);
}

static void write_worker_request(const struct frontend *fe, struct http_exchange *x, struct api_message m,
                                 struct buffer *to)
{
	const struct http_request *r = http_request_of(x);
	struct buffer config = { 0 }, down = { 0 };

	config_pack(fe->config, &config);
	m.at[API_FIELD_CONFIG_PATH] = bytes_of(config_path(fe->config));
	m.at[API_FIELD_CONFIG] = buffer_bytes(&config);
	m.at[API_FIELD_IS_CURRENT] = bytes_of(registry_can_update() ? "yes" : "");
	locations_list_down(fe->locations, &down);
	m.at[API_FIELD_DOWN_SERVERS] = buffer_bytes(&down);
	m.at[API_FIELD_ADDRESS] = bytes_of(r->peer);
	m.at[API_FIELD_METHOD] = r->method;
	m.at[API_FIELD_PATH] = bytes_from(r->path, strlen(API_PREFIX));
	m.at[API_FIELD_QUERY] = r->query;
	m.at[API_FIELD_IDEMPOTENCY_KEY] = http_field(x, "Idempotency-Key");
	m.at[API_FIELD_CONTENT_TYPE] = http_field(x, "Content-Type");
	m.at[API_FIELD_BODY] = r->body;
	api_message_write(&m, to);
	buffer_fini(&config);
	buffer_fini(&down);
}

/* NULL with errno. As much as possible is sent first, because a write would fail after a refusal, and hide it. */
static struct conn *connect_to_worker(const struct api_message *who, struct bytes request)
{
	struct conn *c = NULL;
	ssize_t sent;
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0)
		return NULL;
	sent = send(pair[0], request.p, request.n, MSG_NOSIGNAL);
	if (sent >= 0 && pass_to_spawner(who, pair[1]))
		c = conn_of_socket(pair[0]);
	else
		(void)close(pair[0]);
	(void)close(pair[1]);
	if (c != NULL)
		conn_write(c, bytes_from(request, (size_t)sent));
	return c;
}

/* Otherwise a caller's requests and responses would use up the share of all clients that have not logged in. */
static void charge_caller(struct frontend *fe, struct http_exchange *x, struct conn *worker, struct bytes caller)
{
	char *user = bytes_to_str(caller);

	if (caller.n > 0)
		http_set_user(x, user);
	conn_join_budget(worker, &fe->inflight, user);
	free(user);
}

/* The operator's requests do not count, so that monitoring does not slow down a site with one domain. */
static void note_domain_of_caller(const struct api_message *who)
{
	const struct bytes caller = who->at[API_FIELD_CALLER];
	const uint32_t domain = fair_domain_of(fair_key(caller));

	if (domain != FAIR_OPERATOR || (caller.n > 0 && bytes_equal_str(who->at[API_FIELD_PORT], API_USER_PORT)))
		fair_load_note_request(domain);
}

static void start_api_worker(struct frontend *fe, struct http_exchange *x, const struct api_message *who,
                             struct bytes set_cookie)
{
	static const struct conn_events events = { .on_input = on_worker_input, .on_closed = on_worker_closed };
	struct buffer request = { 0 };
	struct worker_link *l;
	struct conn *c;
	struct fault why;

	note_domain_of_caller(who);
	write_worker_request(fe, x, *who, &request);
	c = connect_to_worker(who, buffer_bytes(&request));
	if (c == NULL)
		(void)fault_errno(&why, FAULT_TRANSIENT, errno, "the request cannot be passed to a worker");
	buffer_fini(&request);
	if (c == NULL) {
		log_event(LOG_ERROR, "api.worker.unavailable", LOG_FAULT(&why));
		http_respond_problem(x, 503, "%s", why.what);
		return;
	}
	l = must_alloc(sizeof(*l));
	*l = (struct worker_link){ .x = x, .conn = c, .budget = &fe->inflight };
	buffer_add(&l->set_cookie, set_cookie);
	charge_caller(fe, x, c, who->at[API_FIELD_CALLER]);
	conn_set_events(c, &events, l);
	http_on_abort(x, end_worker_link, l);
}

void fe_api_refuse_large_body(struct http_exchange *x)
{
	http_respond_problem(x, 413, "the body is too large (limit: %u MiB for a file)", API_MAX_UPLOAD >> 20);
}

struct api_upload {
	struct frontend *fe;
	struct buffer who; /* an api_message */
};

static void free_api_upload(void *arg)
{
	struct api_upload *u = arg;

	buffer_fini(&u->who);
	free(u);
}

static void forward_api_upload(struct http_exchange *x, bool is_complete, void *arg)
{
	struct api_upload *u = arg;
	struct api_message who;

	http_on_abort(x, NULL, NULL);
	if (is_complete && api_message_read(buffer_bytes(&u->who), &who))
		start_api_worker(u->fe, x, &who, BYTES_NONE);
	else
		fe_api_refuse_large_body(x);
	free_api_upload(u);
}

void fe_api_forward(struct frontend *fe, struct http_exchange *x, const struct api_message *who,
                    struct bytes set_cookie)
{
	const struct http_request *r = http_request_of(x);
	struct api_upload *u;
	char *user;

	if (!bytes_ends(r->path, BYTES_LIT(API_UPLOAD_SUFFIX))) {
		start_api_worker(fe, x, who, set_cookie);
		return;
	}
	u = must_alloc(sizeof(*u));
	*u = (struct api_upload){ .fe = fe };
	api_message_write(who, &u->who);
	user = bytes_to_str(who->at[API_FIELD_CALLER]);
	http_on_abort(x, free_api_upload, u);
	http_read_body(x, user,
	               bytes_equal_str(r->method, "POST") ? API_MAX_UPLOAD : config_number(fe->config, "http_max_body"),
	               forward_api_upload, u);
	free(user);
}
