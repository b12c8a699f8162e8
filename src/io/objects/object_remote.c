/* object_remote.c - a read-only object store on another host, and the function that serves it.
 *
 * Requests and responses are sealed with the key of the backups, so the exchange needs neither a login nor TLS. A
 * response is sealed under the text of its request, which is random, so it fits no other request. */
#include "object_remote.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "base64.h"
#include "clock.h"
#include "http_client.h"
#include "keyring.h"
#include "object_private.h"
#include "thread.h"

#define REMOTE_REQUEST_NAME "request for a copy"
#define REMOTE_MAX_BODY (OBJECT_SIZE_MAX + 4096)
#define REMOTE_CONNECT_MS 3000
#define REMOTE_STALL_MS 30000
#define REMOTE_RETRY_MS 10000
#define REMOTE_PAUSE_US 250000

struct object_remote {
	char *url, *prefix; /* PREFIX is empty, or ends with a slash */
	struct keyring *keys;
	const atomic_bool *is_cancelled;
	atomic_bool has_answered;
};

/* ---- the client ---- */

struct object_remote *object_remote_open(struct bytes location, const struct config *c, const atomic_bool *is_cancelled,
                                         struct fault *why)
{
	const struct bytes address = bytes_cut(&location, '/');
	struct object_remote *s;
	struct keyring *keys;

	if (config_string(c, "archive_key_file") == NULL) {
		(void)fault_set(why, FAULT_OPERATOR, "another host's copy can be read only with archive_key_file");
		return NULL;
	}
	if ((keys = keyring_open(config_string(c, "archive_key_file"), false, why)) == NULL)
		return NULL;
	s = must_calloc(1, sizeof(*s));
	s->url = must_printf("http://%.*s" OBJECT_REMOTE_PATH, BYTES_FMT(address));
	s->prefix = must_printf("%.*s%s", BYTES_FMT(location), location.n > 0 ? "/" : "");
	s->keys = keys;
	s->is_cancelled = is_cancelled;
	return s;
}

void object_remote_close(struct object_remote **s)
{
	if (*s == NULL)
		return;
	keyring_close(&(*s)->keys);
	free((*s)->url);
	free((*s)->prefix);
	free(*s);
	*s = NULL;
}

struct remote_progress {
	const struct object_remote *store;
	uint64_t transferred, time_ms;
};

static bool is_remote_cancelled(void *arg)
{
	return *((const struct remote_progress *)arg)->store->is_cancelled;
}

static bool has_remote_stalled(void *arg, uint64_t transferred)
{
	struct remote_progress *p = arg;

	if (transferred != p->transferred)
		p->time_ms = clock_mono_ms();
	p->transferred = transferred;
	return clock_mono_ms() > p->time_ms + REMOTE_STALL_MS;
}

/* A member that is busy or restarting gets more attempts. One that has never answered is probably down. */
static void exchange_with_remote(struct object_remote *s, const char *request, struct http_response *response_r)
{
	char *field = must_printf(OBJECT_REMOTE_FIELD ": %s", request);

	for (const uint64_t end_ms = clock_mono_ms() + REMOTE_RETRY_MS;; thread_sleep_us(REMOTE_PAUSE_US)) {
		struct remote_progress progress = { .store = s, .time_ms = clock_mono_ms() };
		const struct http_request get = { .url = s->url,
			                          .headers = { field },
			                          .is_in_cluster = true,
			                          .connect_timeout_ms = REMOTE_CONNECT_MS,
			                          .max_body = REMOTE_MAX_BODY,
			                          .is_cancelled = is_remote_cancelled,
			                          .is_overdue = has_remote_stalled,
			                          .arg = &progress };

		if (http_client_send(NULL, &get, response_r))
			s->has_answered = true;
		if ((response_r->result == HTTP_ANSWERED && response_r->status != 503) || !s->has_answered ||
		    *s->is_cancelled || clock_mono_ms() > end_ms)
			break;
		http_response_fini(response_r);
	}
	free(field);
}

static char *seal_remote_request(struct object_remote *s, const struct object_request *r)
{
	struct buffer plain = { 0 }, sealed = { 0 }, text = { 0 };
	const char *method = r->method == OBJECT_LIST ? "list" : r->method == OBJECT_HEAD ? "head" : "get";
	char *request;

	buffer_addf(&plain, "%s %" PRIu64 " %" PRIu64 " %s%s", method, r->offset, r->length, s->prefix, r->name);
	keyring_seal(s->keys, REMOTE_REQUEST_NAME, buffer_bytes(&plain), &sealed);
	base64_encode(&text, buffer_bytes(&sealed));
	request = bytes_to_str(buffer_bytes(&text));
	buffer_fini(&plain);
	buffer_fini(&sealed);
	buffer_fini(&text);
	return request;
}

static bool read_remote_listing(const struct object_remote *s, struct bytes lines, const struct object_request *r)
{
	while (lines.n > 0) {
		struct bytes line = bytes_cut(&lines, '\n');
		struct object_info info = { 0 };
		uint64_t modified;
		char *name;

		if (!bytes_to_u64(bytes_cut(&line, ' '), UINT64_MAX, &info.size) ||
		    !bytes_to_u64(bytes_cut(&line, ' '), INT64_MAX, &modified) || !object_name_is_valid(line, false) ||
		    !bytes_starts(bytes_from(line, strlen(s->prefix)), bytes_of(r->name)))
			return false;
		info.name = name = bytes_to_str(bytes_from(line, strlen(s->prefix)));
		info.modified = (int64_t)modified;
		r->on_object(r->arg, &info);
		free(name);
	}
	return true;
}

static enum object_result read_remote_response(const struct object_remote *s, struct bytes body,
                                               struct object_request *r)
{
	const struct bytes result = bytes_cut(&body, ' ');

	if (!bytes_equal_str(result, "ok")) {
		(void)fault_set(&r->why, FAULT_OPERATOR, "%.*s", BYTES_FMT(body));
		return bytes_equal_str(result, "missing") ? OBJECT_MISSING : OBJECT_FAILED;
	}
	if (!bytes_to_u64(bytes_cut(&body, '\n'), UINT64_MAX, &r->size) ||
	    (r->method == OBJECT_GET && body.n != (r->length != 0 ? r->length : r->size)) ||
	    (r->method == OBJECT_LIST && !read_remote_listing(s, body, r))) {
		(void)fault_set(&r->why, FAULT_OPERATOR, "the response is malformed");
		return OBJECT_FAILED;
	}
	if (r->method == OBJECT_GET)
		buffer_add(r->to, body);
	return OBJECT_OK;
}

enum object_result object_remote_send(struct object_remote *s, struct object_request *r)
{
	enum object_result result = OBJECT_FAILED;
	struct http_response response;
	struct buffer plain = { 0 };
	char *request;

	if (r->method == OBJECT_PUT || r->method == OBJECT_DELETE) {
		(void)fault_set(&r->why, FAULT_OPERATOR, "another host's copy can only be read");
		return OBJECT_FAILED;
	}
	request = seal_remote_request(s, r);
	exchange_with_remote(s, request, &response);
	if (response.result != HTTP_ANSWERED)
		(void)fault_set(&r->why, FAULT_TRANSIENT, "%s", response.detail);
	else if (response.status == 404)
		(void)fault_set(&r->why, FAULT_OPERATOR, "this daemon is not one of its backup_holders");
	else if (response.status == 403)
		(void)fault_set(&r->why, FAULT_OPERATOR,
		                "the request was refused; check admin_networks and archive_key_file there");
	else if (response.status != 200)
		(void)fault_set(&r->why, FAULT_TRANSIENT, "the response has the status %ld", response.status);
	else if (!keyring_unseal(s->keys, request, buffer_bytes(&response.body), &plain, &r->why))
		(void)fault_set(&r->why, FAULT_OPERATOR,
		                "the response cannot be decrypted; give all hosts the same archive_key_file");
	else
		result = read_remote_response(s, buffer_bytes(&plain), r);
	http_response_fini(&response);
	buffer_fini(&plain);
	free(request);
	return result;
}

/* ---- the server ---- */

static void list_for_remote(void *lines, const struct object_info *info)
{
	buffer_addf(lines, "%" PRIu64 " %" PRId64 " %s\n", info->size, info->modified > 0 ? info->modified : 0,
	            info->name);
}

static void answer_remote_request(const struct config *c, struct bytes request, struct buffer *to)
{
	const struct bytes method = bytes_cut(&request, ' ');
	struct buffer content = { 0 };
	struct object_request r = { .method = bytes_equal_str(method, "list")   ? OBJECT_LIST
		                              : bytes_equal_str(method, "head") ? OBJECT_HEAD
		                                                                : OBJECT_GET,
		                    .to = &content,
		                    .on_object = list_for_remote,
		                    .arg = &content,
		                    .result = OBJECT_FAILED };
	const bool is_valid = bytes_has_word(BYTES_LIT("get head list"), method) &&
	                      bytes_to_u64(bytes_cut(&request, ' '), UINT64_MAX, &r.offset) &&
	                      bytes_to_u64(bytes_cut(&request, ' '), UINT64_MAX, &r.length);
	char *name = bytes_to_str(request);
	struct object_store *store = NULL;

	r.name = name;
	if (!is_valid || config_string(c, "backup_url") == NULL)
		(void)fault_set(&r.why, FAULT_CLIENT, "the request is not supported");
	else if ((store = object_store_open(config_string(c, "backup_url"), c, "backup_", &r.why)) != NULL)
		(void)object_store_send(store, &r);
	if (r.result == OBJECT_OK) {
		buffer_addf(to, "ok %" PRIu64 "\n", r.size);
		buffer_add(to, buffer_bytes(&content));
	} else {
		buffer_addf(to, "%s %s", r.result == OBJECT_MISSING ? "missing" : "failed", r.why.what);
	}
	object_store_close(&store);
	buffer_fini(&content);
	free(name);
}

bool object_remote_serve(const struct config *c, struct bytes request, struct buffer *to, struct fault *why)
{
	const char *key_file = config_string(c, "archive_key_file");
	struct keyring *keys = key_file != NULL ? keyring_open(key_file, false, why) : NULL;
	struct buffer sealed = { 0 }, plain = { 0 }, response = { 0 };
	const bool ok = keys != NULL && base64_decode(&sealed, request) &&
	                keyring_unseal(keys, REMOTE_REQUEST_NAME, buffer_bytes(&sealed), &plain, why);

	if (ok) {
		char *name = bytes_to_str(request);

		answer_remote_request(c, buffer_bytes(&plain), &response);
		keyring_seal(keys, name, buffer_bytes(&response), to);
		free(name);
	}
	keyring_close(&keys);
	buffer_fini(&sealed);
	buffer_fini(&plain);
	buffer_fini(&response);
	return ok || fault_set(why, FAULT_CLIENT, "the request needs the key of the backups");
}
