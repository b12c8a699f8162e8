/* login_http.c - each worker keeps an HTTP client, and with it its connections. */
#include "login_http.h"

static bool is_worker_stopping(void *worker)
{
	return worker_is_stopping(worker);
}

static void free_http_client(void *arg)
{
	struct http_client *client = arg;

	http_client_free(&client);
}

/* "https://host:port", without the path, which may hold what is nobody's business. */
static struct bytes site_of(const char *url)
{
	struct bytes all = bytes_of(url);
	size_t begin = bytes_search(all, BYTES_LIT("://")) + 3, end = begin + bytes_find(bytes_from(all, begin), '/');
	size_t at = bytes_rfind(bytes_sub(all, 0, end), '@');

	/* It is logged: without a password that stands in it. */
	return at < end ? bytes_sub(all, at + 1, end - at - 1) : bytes_sub(all, 0, end);
}

bool login_http(const struct http_request *r, struct worker *on, struct buffer *to, struct fault *why)
{
	void **client = worker_own(on, free_http_client);
	struct http_request request = *r;
	struct http_response response;

	if (*client == NULL)
		*client = http_client_new();
	request.headers[0] = "Accept: application/json";
	request.is_cancelled = is_worker_stopping;
	request.arg = on;
	(void)http_client_send(*client, &request, &response);
	buffer_add(to, buffer_bytes(&response.body));
	http_response_fini(&response);
	if (response.result == HTTP_TOO_LARGE)
		return fault_set(why, FAULT_TRANSIENT, "%.*s: an answer of more than %zu octets",
		                 BYTES_FMT(site_of(r->url)), r->max_body);
	if (response.result != HTTP_ANSWERED)
		return fault_set(why, FAULT_TRANSIENT, "%.*s: %s", BYTES_FMT(site_of(r->url)), response.detail);
	return response.status == 200 ||
	       fault_set(why, FAULT_TRANSIENT, "%.*s: HTTP %ld", BYTES_FMT(site_of(r->url)), response.status);
}
