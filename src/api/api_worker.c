/* api_worker.c - the process of one request: it reads the request from the frontend, and sends the response. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "api_private.h"
#include "directory_link.h"
#include "file.h"
#include "kv.h"
#include "log.h"
#include "master_wait.h"
#include "policy.h"
#include "record_labels.h"
#include "registry.h"
#include "words.h"

#define READ_CHUNK 65536
#define MAX_ANSWER_S 300 /* a change that takes longer is a job */

static int worker_slot = -1;

struct api_request *api_request_of(struct api_call *call)
{
	return (struct api_request *)call;
}

void *api_fail(struct api_call *call, unsigned status, const char *format, ...)
{
	char text[FAULT_WHAT_MAX];
	va_list ap;

	va_start(ap, format);
	(void)vsnprintf(text, sizeof(text), format, ap);
	va_end(ap);
	call->error_status = status;
	(void)fault_set(&call->error, status < 500 ? FAULT_CLIENT : FAULT_OPERATOR, "%s", text);
	return NULL;
}

void *api_fail_with(struct api_call *call, const struct fault *why)
{
	const struct fault copy = *why;

	call->error_status = why->kind == FAULT_CLIENT      ? 422
	                     : why->kind == FAULT_LIMIT     ? 409
	                     : why->kind == FAULT_TRANSIENT ? 503
	                                                    : 500;
	call->error = copy;
	return NULL;
}

static void send_response(struct api_request *r, unsigned status)
{
	struct buffer out = { 0 };

	if (r->is_answered)
		return;
	r->is_answered = true;
	(void)alarm(0);
	r->out.at[API_FIELD_STATUS] = bytes_of(arena_printf(&r->arena, "%u", status));
	api_message_write(&r->out, &out);
	for (size_t sent = 0; sent < out.n;) {
		const ssize_t n = write(r->socket, out.p + sent, out.n - sent);

		if (n < 0 && errno != EINTR)
			break;
		sent += n > 0 ? (size_t)n : 0;
	}
	buffer_fini(&out);
	file_close(&r->socket);
	file_close(&worker_slot);
}

void api_respond_failure(struct api_request *r)
{
	r->out.at[API_FIELD_PROBLEM] = bytes_of(r->call.error.what);
	/* The frontend records a refusal in the audit log. */
	r->out.at[API_FIELD_CALLER] = r->in.at[API_FIELD_CALLER];
	r->out.at[API_FIELD_TOKEN] = r->in.at[API_FIELD_TOKEN];
	send_response(r, r->call.error_status);
}

void api_respond(struct api_request *r, unsigned status, const json_t *body)
{
	char *text = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
	const struct bytes content = r->call.route->download != NULL ? buffer_bytes(&r->download) : bytes_of(text);

	if (content.n <= API_MAX_RESPONSE) {
		r->out.at[API_FIELD_CONTENT_TYPE] = bytes_of(r->call.route->download);
		r->out.at[API_FIELD_BODY] = content;
		send_response(r, status);
	} else {
		(void)api_fail(&r->call, 500, "the response is larger than %u MiB", API_MAX_RESPONSE >> 20);
		api_respond_failure(r);
	}
	free(text);
}

static bool read_request(int socket, struct buffer *in)
{
	while (in->n < api_message_size(buffer_bytes(in))) {
		const ssize_t n = read(socket, buffer_reserve(in, READ_CHUNK), READ_CHUNK);

		if (n == 0 || (n < 0 && errno != EINTR))
			return false;
		in->n += n > 0 ? (size_t)n : 0;
	}
	return true;
}

/* The frontend's configuration, with which commands act as its first administrator. */
static struct config *command_config(struct api_request *r)
{
	const char *path = arena_str(&r->arena, r->in.at[API_FIELD_CONFIG_PATH]);
	struct config *config = config_unpack(r->in.at[API_FIELD_CONFIG], path);
	struct bytes admins = config_words(config, "admins"), admin;
	struct buffer packed = { 0 };

	while (words_next(&admins, &admin) && !auth_is_admin(config, admin))
		continue;
	config_pack_setting("mupdate_authzid", arena_str(&r->arena, admin), &packed);
	buffer_add(&packed, r->in.at[API_FIELD_CONFIG]);
	config_free(&config);
	config = config_unpack(buffer_bytes(&packed), path);
	buffer_fini(&packed);
	return config;
}

/* A request waits for a failover, and lets the spawner start another worker meanwhile. A job holds no place there, and
 * outlives the frontend's knowledge of which servers are down. */
static bool may_wait_for_master(void *request, struct bytes server)
{
	const struct api_request *r = request;
	struct bytes down = r->in.at[API_FIELD_DOWN_SERVERS], name;

	if (r->is_answered)
		return true;
	while (words_next(&down, &name)) {
		if (bytes_equal_nocase(name, server))
			return false;
	}
	return write(worker_slot, "w", 1) == 1 || errno == EPIPE;
}

/* A worker has no metrics, so tests and benchmarks read its costs from a file. It appends an empty line when it begins,
 * and a line with its records and its processor microseconds when it ends. */
static void serve_and_report_costs(struct api_request *r)
{
	const char *path = secure_getenv("ROOST_WORKER_COSTS");
	const int fd = path != NULL ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;

	if (fd >= 0)
		(void)dprintf(fd, "\n");
	api_request_serve(r);
	directory_link_disconnect(directory_link_shared());
	if (fd < 0)
		return;
	if (r->call.registry != NULL)
		registry_release(r->call.registry);
	(void)dprintf(fd, "%llu %ld\n", (unsigned long long)kv_total_reads(), (long)clock());
}

void api_worker_run(int socket, int slot)
{
	struct api_request r = { .socket = socket, .call.input = json_object() };
	struct buffer in = { 0 };

	worker_slot = slot;
	(void)alarm(MAX_ANSWER_S);
	(void)fcntl(socket, F_SETFL, 0);
	/* Standard input was the spawner's socket. */
	if (freopen("/dev/null", "r", stdin) == NULL || !read_request(socket, &in) ||
	    !api_message_read(buffer_bytes(&in), &r.in))
		return;
	r.config = command_config(&r);
	r.call.config = r.config;
	log_set_level(LOG_ERROR);
	log_set_identity(config_string(r.config, "member"));
	master_wait_set_policy(may_wait_for_master, &r);
	registry_set_labeller(&site_labeller);
	serve_and_report_costs(&r);
}
