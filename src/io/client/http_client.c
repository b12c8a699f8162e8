/* http_client.c - requests run through libcurl's multi interface, which holds the connections and lets a wait be
 * interrupted. Each request has a handle of its own, so no option or secret outlives it. */
#include "http_client.h"

#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "client_private.h"
#include "host_lookup.h"
#include "ip_address.h"
#include "list.h"
#include "net_address.h"
#include "thread.h"

#define MAX_CONCURRENT_REQUESTS 128
#define DEFAULT_MAX_BODY ((size_t)1 << 20)
#define MAX_STORED_HEAD 65536 /* later header fields are ignored */
#define DEFAULT_CHECK_MS 1000

static_assert(HTTP_DETAIL_SIZE >= CURL_ERROR_SIZE, "libcurl writes its errors into http_response.detail");

struct http_client {
	CURLM *_Atomic multi; /* NULL: libcurl could not be used so far */
	atomic_bool is_cancelled;
	struct client_ca_cache ca_cache;
	struct list started; /* by http_client_start() */
};

struct http_transfer {
	struct list in_client;
	const struct http_request *request;
	struct http_response *response;
	CURL *curl; /* NULL: not running */
	struct curl_slist *headers, *connect_to, *resolved;
	char *named_address; /* NULL: host_lookup.h is not used */
	struct bytes unsent;
	bool omits_ca_directory;
};

bool http_client_load(struct fault *why)
{
	return client_curl_load() || fault_set(why, FAULT_OPERATOR, "%s", client_curl_error(CURLE_FAILED_INIT));
}

struct http_client *http_client_new(void)
{
	struct http_client *c = must_calloc(1, sizeof(*c));

	c->multi = client_curl_new_multi();
	list_init(&c->started);
	return c;
}

void http_client_free(struct http_client **c)
{
	if (*c != NULL && (*c)->multi != NULL)
		(void)libcurl.curl_multi_cleanup((*c)->multi);
	free(*c);
	*c = NULL;
}

void http_client_cancel(struct http_client *c)
{
	if (!atomic_exchange(&c->is_cancelled, true) && c->multi != NULL)
		(void)libcurl.curl_multi_wakeup(c->multi);
}

void http_response_fini(struct http_response *r)
{
	buffer_fini(&r->head);
	buffer_fini(&r->body);
}

static size_t receive_http_head(char *data, size_t size, size_t count, void *arg)
{
	const struct bytes line = bytes_make(data, size * count);
	struct buffer *head = arg;

	if (bytes_starts(line, BYTES_LIT("HTTP/")))
		buffer_clear(head); /* the previous response was an interim one */
	if (line.n <= MAX_STORED_HEAD - head->n)
		buffer_add(head, line);
	return line.n;
}

static size_t receive_http_body(char *data, size_t size, size_t count, void *arg)
{
	const struct http_transfer *t = arg;
	const struct http_request *r = t->request;
	const struct bytes piece = bytes_make(data, size * count);
	const size_t room = (r->max_body != 0 ? r->max_body : DEFAULT_MAX_BODY) - t->response->body.n;

	if (r->on_body != NULL)
		return r->on_body(r->arg, piece) ? piece.n : 0;
	if (piece.n > room && !r->truncates_body)
		return 0;
	buffer_add(&t->response->body, bytes_sub(piece, 0, room));
	return piece.n;
}

static size_t supply_http_body(char *to, size_t size, size_t count, void *arg)
{
	struct bytes *unsent = arg;
	const struct bytes piece = bytes_sub(*unsent, 0, size * count);

	if (piece.n > 0)
		memcpy(to, piece.p, piece.n);
	*unsent = bytes_from(*unsent, piece.n);
	return piece.n;
}

static void set_post_options(struct http_transfer *t)
{
	const struct http_request *r = t->request;

	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_POST, 1L);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)r->body.n);
	if (r->is_never_repeated) {
		/* libcurl silently repeats a request whose body it can rewind. It cannot rewind a callback. */
		t->unsent = r->body;
		(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_READFUNCTION, supply_http_body);
		(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_READDATA, &t->unsent);
	} else {
		(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_POSTFIELDS,
		                               r->body.n > 0 ? (const char *)r->body.p : "");
	}
	/* Without the empty field, libcurl would decide by the size of the body. */
	t->headers = libcurl.curl_slist_append(t->headers, r->waits_for_continue ? "Expect: 100-continue" : "Expect:");
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_EXPECT_100_TIMEOUT_MS,
	                               r->timeout_ms != 0 ? (long)r->timeout_ms : (long)CLIENT_DEFAULT_TIMEOUT_MS);
}

/* The server acts as its own proxy. The certificate is still checked against the URL's host. */
static void set_tunnel_options(struct http_transfer *t)
{
	const struct bytes url = bytes_of(t->request->url);
	const struct bytes rest = bytes_from(url, bytes_search(url, BYTES_LIT("://")) + 3);
	char *server = must_printf("http://%.*s", BYTES_FMT(bytes_sub(rest, 0, bytes_find(rest, '/'))));
	char *target = must_printf("::%s", t->request->tunnel);

	t->connect_to = libcurl.curl_slist_append(NULL, target);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_PROXY, server);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_NOPROXY, "");
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_HTTPPROXYTUNNEL, 1L);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_CONNECT_TO, t->connect_to);
	free(server);
	free(target);
}

static curl_socket_t open_permitted_socket(void *arg, curlsocktype purpose, struct curl_sockaddr *to)
{
	const struct http_request *r = ((const struct http_transfer *)arg)->request;
	const uint8_t *raw = (const uint8_t *)to + offsetof(struct curl_sockaddr, addr);
	struct ip_address address;

	if (to->family == AF_INET)
		address = ip_address_of(bytes_make(raw + offsetof(struct sockaddr_in, sin_addr), 4));
	else if (to->family == AF_INET6)
		address = ip_address_of(bytes_make(raw + offsetof(struct sockaddr_in6, sin6_addr), 16));
	else
		return CURL_SOCKET_BAD;
	return r->may_connect(r->arg, &address) ? socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol)
	                                        : CURL_SOCKET_BAD;
}

static void set_request_options(struct http_transfer *t)
{
	const struct http_request *r = t->request;

	for (size_t i = 0; i < HTTP_MAX_HEADERS; i++) {
		if (r->headers[i] != NULL)
			t->headers = libcurl.curl_slist_append(t->headers, r->headers[i]);
	}
	if (r->is_post)
		set_post_options(t);
	if (r->method != NULL && strcmp(r->method, "HEAD") == 0)
		(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_NOBODY, 1L);
	else if (r->method != NULL)
		(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_CUSTOMREQUEST, r->method);
	if (r->avoids_http2)
		(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	if (r->unix_socket != NULL)
		(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_UNIX_SOCKET_PATH, r->unix_socket);
	if (r->tunnel != NULL)
		set_tunnel_options(t);
	if (r->may_connect != NULL) {
		(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_OPENSOCKETFUNCTION, open_permitted_socket);
		(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_OPENSOCKETDATA, t);
	}
	if (r->on_body != NULL || r->is_overdue != NULL)
		(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_TIMEOUT_MS, 0L);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_HTTPHEADER, t->headers);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_FORBID_REUSE, r->closes_connection ? 1L : 0L);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_HEADERFUNCTION, receive_http_head);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_HEADERDATA, &t->response->head);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_WRITEFUNCTION, receive_http_body);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_WRITEDATA, t);
	(void)libcurl.curl_easy_setopt(t->curl, CURLOPT_PRIVATE, t);
}

static enum http_result classify_curl_code(const struct http_request *r, CURLcode code)
{
	switch (code) {
	case CURLE_OK:
		return HTTP_ANSWERED;
	case CURLE_FAILED_INIT:
	case CURLE_COULDNT_CONNECT:
	case CURLE_COULDNT_RESOLVE_HOST:
	case CURLE_COULDNT_RESOLVE_PROXY:
	case CURLE_SSL_CONNECT_ERROR:
	case CURLE_SSL_CERTPROBLEM:
	case CURLE_SSL_CACERT_BADFILE:
		return HTTP_NOT_SENT;
	case CURLE_PEER_FAILED_VERIFICATION:
		return HTTP_UNTRUSTED;
	case CURLE_WRITE_ERROR:
		return r->on_body != NULL ? HTTP_CANCELLED : HTTP_TOO_LARGE;
	case CURLE_ABORTED_BY_CALLBACK:
		return HTTP_CANCELLED;
	case CURLE_OPERATION_TIMEDOUT:
		return HTTP_TIMED_OUT;
	default:
		return HTTP_FAILED;
	}
}

static void end_http_transfer(struct http_client *c, struct http_transfer *t, CURLcode code)
{
	struct http_response *r = t->response;
	curl_off_t retry_after_s = 0;
	bool is_ours;

	if (t->curl != NULL) {
		(void)libcurl.curl_easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &r->status);
		(void)libcurl.curl_easy_getinfo(t->curl, CURLINFO_HTTP_CONNECTCODE, &r->tunnel_status);
		(void)libcurl.curl_easy_getinfo(t->curl, CURLINFO_RETRY_AFTER, &retry_after_s);
		(void)libcurl.curl_multi_remove_handle(c->multi, t->curl);
		libcurl.curl_easy_cleanup(t->curl);
		t->curl = NULL;
		libcurl.curl_slist_free_all(t->headers);
		libcurl.curl_slist_free_all(t->connect_to);
		libcurl.curl_slist_free_all(t->resolved);
	}
	r->retry_after_s = retry_after_s > 0 ? (uint64_t)retry_after_s : 0;
	r->result = classify_curl_code(t->request, code);
	r->is_unresolved = code == CURLE_COULDNT_RESOLVE_HOST;
	is_ours = r->result == HTTP_TOO_LARGE || r->result == HTTP_CANCELLED;
	r->error = !is_ours                      ? client_curl_error(code)
	           : r->result == HTTP_TOO_LARGE ? "the answer is too long"
	                                         : "the request was cancelled";
	if (is_ours || r->detail[0] == '\0')
		(void)snprintf(r->detail, sizeof(r->detail), "%s", r->error);
}

/* Returns whether T is running; otherwise its response is final. */
static bool begin_http_transfer(struct http_client *c, struct http_transfer *t)
{
	const struct http_request *r = t->request;
	const struct client_curl_options options = { .url = r->url,
		                                     .protocols = "http,https",
		                                     .tls = r->tls,
		                                     .ca_cache = &c->ca_cache,
		                                     .user = r->user,
		                                     .password = r->password,
		                                     .timeout_ms = r->timeout_ms,
		                                     .connect_timeout_ms = r->connect_timeout_ms,
		                                     .error = t->response->detail };

	*t->response = (struct http_response){ 0 };
	t->headers = t->connect_to = t->resolved = NULL;
	t->omits_ca_directory = client_curl_omits_ca_directory(&r->tls, &c->ca_cache);
	if (c->multi == NULL)
		c->multi = client_curl_new_multi();
	if (!c->is_cancelled && c->multi != NULL && (t->curl = client_curl_new(&options)) != NULL) {
		struct fault why;

		if (t->named_address != NULL &&
		    !client_curl_set_addresses(t->curl, t->named_address, &t->resolved, &why)) {
			(void)snprintf(t->response->detail, HTTP_DETAIL_SIZE, "%.*s", HTTP_DETAIL_SIZE - 1, why.what);
			end_http_transfer(c, t, CURLE_COULDNT_RESOLVE_HOST);
			return false;
		}
		set_request_options(t);
		if (libcurl.curl_multi_add_handle(c->multi, t->curl) == CURLM_OK)
			return true;
	}
	end_http_transfer(c, t, c->is_cancelled ? CURLE_ABORTED_BY_CALLBACK : CURLE_FAILED_INIT);
	return false;
}

static uint64_t transferred_http_bytes(const struct http_transfer *t)
{
	curl_off_t sent = 0, received = 0;

	(void)libcurl.curl_easy_getinfo(t->curl, CURLINFO_SIZE_UPLOAD_T, &sent);
	(void)libcurl.curl_easy_getinfo(t->curl, CURLINFO_SIZE_DOWNLOAD_T, &received);
	return (uint64_t)(sent + received);
}

/* A request that has failed to verify the server has not been sent, so it can be repeated with all of the system's CAs.
 */
static void conclude_http_transfer(struct http_client *c, struct http_transfer *t, CURLcode code)
{
	const bool is_unverified = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;

	end_http_transfer(c, t, code);
	if (is_unverified && !t->omits_ca_directory)
		c->ca_cache.needs_directory = false; /* it has not helped */
	if (!is_unverified || !t->omits_ca_directory)
		return;
	c->ca_cache.needs_directory = true;
	http_response_fini(t->response);
	(void)begin_http_transfer(c, t);
}

/* Make progress without blocking, and end the transfers that are complete. False: libcurl has failed. */
static bool perform_http_transfers(struct http_client *c)
{
	int unused;
	const bool ok = libcurl.curl_multi_perform(c->multi, &unused) == CURLM_OK;

	for (const CURLMsg *done; (done = libcurl.curl_multi_info_read(c->multi, &unused)) != NULL;) {
		char *transfer = NULL;

		(void)libcurl.curl_easy_getinfo(done->easy_handle, CURLINFO_PRIVATE, &transfer);
		conclude_http_transfer(c, (void *)transfer, done->data.result);
	}
	return ok;
}

/* Make progress without blocking, and end the transfers that are complete or cancelled. Returns how many still run;
 * *WAIT_MS_R is the longest time until the next call. */
static size_t advance_http_transfers(struct http_client *c, struct http_transfer *all, size_t count, int *wait_ms_r)
{
	const bool is_broken = !perform_http_transfers(c);
	size_t running = 0;

	*wait_ms_r = DEFAULT_CHECK_MS;
	for (struct http_transfer *t = all; t < all + count; t++) {
		const struct http_request *r = t->request;

		if (t->curl == NULL)
			continue;
		if (is_broken || c->is_cancelled || (r->is_cancelled != NULL && r->is_cancelled(r->arg))) {
			end_http_transfer(c, t, is_broken ? CURLE_RECV_ERROR : CURLE_ABORTED_BY_CALLBACK);
			continue;
		}
		if (r->is_overdue != NULL && r->is_overdue(r->arg, transferred_http_bytes(t))) {
			end_http_transfer(c, t, CURLE_OPERATION_TIMEDOUT);
			continue;
		}
		running++;
		if (r->check_ms != 0 && r->check_ms < (unsigned)*wait_ms_r)
			*wait_ms_r = (int)r->check_ms;
	}
	return running;
}

static bool is_http_client_cancelled(void *client)
{
	return ((struct http_client *)client)->is_cancelled;
}

/* The lookups run concurrently. */
static void resolve_cluster_hosts(struct http_client *c, const struct http_request *requests, struct http_transfer *all,
                                  size_t count)
{
	for (size_t i = 0; i < count; i++) {
		all[i].named_address = requests[i].is_in_cluster ? client_curl_named_address(requests[i].url) : NULL;
		if (all[i].named_address != NULL)
			host_lookup_start(all[i].named_address, HOST_FRESH_MS);
	}
	for (size_t i = 0; i < count; i++) {
		if (all[i].named_address != NULL)
			host_lookup_wait(all[i].named_address, is_http_client_cancelled, c);
	}
}

void http_client_send_all(struct http_client *c, const struct http_request *requests, struct http_response *responses_r,
                          size_t count)
{
	struct http_transfer *all = must_calloc(count + 1, sizeof(*all));
	size_t begun = 0, running = 0;
	int wait_ms = 0;

	resolve_cluster_hosts(c, requests, all, count);
	while (begun < count || running > 0) {
		if (begun == count || running == MAX_CONCURRENT_REQUESTS)
			(void)libcurl.curl_multi_poll(c->multi, NULL, 0, wait_ms, NULL);
		for (; begun < count && running < MAX_CONCURRENT_REQUESTS; begun++) {
			all[begun].request = &requests[begun];
			all[begun].response = &responses_r[begun];
			running += begin_http_transfer(c, &all[begun]);
		}
		if (running > 0)
			running = advance_http_transfers(c, all, begun, &wait_ms);
	}
	for (size_t i = 0; i < count; i++)
		free(all[i].named_address);
	free(all);
}

bool http_client_send(struct http_client *c, const struct http_request *request, struct http_response *response_r)
{
	struct http_client *temporary = c == NULL ? http_client_new() : NULL;

	http_client_send_all(c != NULL ? c : temporary, request, response_r, 1);
	http_client_free(&temporary);
	return response_r->result == HTTP_ANSWERED;
}

void http_client_start(struct http_client *c, const struct http_request *request, struct http_response *response_r)
{
	struct http_transfer *t = must_alloc(sizeof(*t));

	*t = (struct http_transfer){ .request = request, .response = response_r };
	list_push(&c->started, &t->in_client);
	(void)begin_http_transfer(c, t);
}

/* With ENDS_ANY, a transfer that still runs is cancelled. */
static struct http_response *take_ended_transfer(struct http_client *c, bool ends_any)
{
	LIST_EACH(m, &c->started)
	{
		struct http_transfer *t = LIST_OBJECT(m, struct http_transfer, in_client);
		struct http_response *response = t->response;

		if (t->curl != NULL && !ends_any)
			continue;
		if (t->curl != NULL)
			end_http_transfer(c, t, CURLE_ABORTED_BY_CALLBACK);
		list_remove(m);
		free(t);
		return response;
	}
	return NULL;
}

struct http_response *http_client_wait(struct http_client *c)
{
	struct http_response *response = take_ended_transfer(c, c->is_cancelled);

	if (response != NULL || c->is_cancelled)
		return response;
	if (c->multi == NULL) {
		thread_sleep_us(DEFAULT_CHECK_MS * 1000);
		return NULL;
	}
	(void)libcurl.curl_multi_poll(c->multi, NULL, 0, DEFAULT_CHECK_MS, NULL);
	return take_ended_transfer(c, !perform_http_transfers(c));
}

void http_client_wake(struct http_client *c)
{
	if (c->multi != NULL)
		(void)libcurl.curl_multi_wakeup(c->multi);
}

static bool has_url_part(CURLU *url, CURLUPart part)
{
	char *text = NULL;
	const bool has = libcurl.curl_url_get(url, part, &text, 0) == CURLUE_OK;

	libcurl.curl_free(text);
	return has;
}

bool http_url_parse(const char *url, struct http_url *url_r)
{
	CURLU *parsed = client_curl_load() ? libcurl.curl_url() : NULL;
	char *scheme = NULL, *host = NULL;
	bool ok;

	*url_r = (struct http_url){ 0 };
	if (parsed == NULL)
		return false;
	ok = libcurl.curl_url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK &&
	     libcurl.curl_url_get(parsed, CURLUPART_SCHEME, &scheme, 0) == CURLUE_OK &&
	     libcurl.curl_url_get(parsed, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
	     (strcmp(scheme, "https") == 0 || strcmp(scheme, "http") == 0);

	url_r->is_private = ok && (strcmp(scheme, "https") == 0 || net_address_is_loopback(bytes_of(host)));
	url_r->has_credentials = ok &&
	                         (has_url_part(parsed, CURLUPART_USER) || has_url_part(parsed, CURLUPART_PASSWORD));
	libcurl.curl_free(scheme);
	libcurl.curl_free(host);
	libcurl.curl_url_cleanup(parsed);
	return ok;
}

char *http_url_origin(const char *url)
{
	CURLU *parsed = client_curl_load() ? libcurl.curl_url() : NULL;
	char *scheme = NULL, *host = NULL, *port = NULL, *origin = NULL;

	if (parsed == NULL)
		return NULL;
	if (libcurl.curl_url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK &&
	    libcurl.curl_url_get(parsed, CURLUPART_SCHEME, &scheme, 0) == CURLUE_OK &&
	    libcurl.curl_url_get(parsed, CURLUPART_HOST, &host, 0) == CURLUE_OK) {
		(void)libcurl.curl_url_get(parsed, CURLUPART_PORT, &port, CURLU_NO_DEFAULT_PORT);
		origin = must_printf("%s://%s%s%s", scheme, host, port != NULL ? ":" : "", port != NULL ? port : "");
		bytes_lower((uint8_t *)origin, bytes_of(origin));
	}
	libcurl.curl_free(scheme);
	libcurl.curl_free(host);
	libcurl.curl_free(port);
	libcurl.curl_url_cleanup(parsed);
	return origin;
}
