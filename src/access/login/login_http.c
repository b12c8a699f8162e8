/* login_http.c - each worker keeps an HTTP client, and with it its connections. */
#include "login_http.h"

#include <stdlib.h>

#include "groups_problems.h"
#include "http_url.h"

#define MAX_ISSUER_JSON (64 * 1024) /* bytes */
#define ISSUER_IN_STATUS "the OAuth issuer"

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

/* RFC 6749 section 2.3.1: a client's name and secret are encoded before they are joined. VALUE may be NULL. */
static char *encode_client_credential(const char *value)
{
	struct buffer text = { 0 };

	if (value == NULL)
		return NULL;
	http_percent_encode(&text, bytes_of(value));
	buffer_add_u8(&text, '\0');
	return (char *)text.p;
}

bool login_http(const struct http_request *r, struct worker *on, struct buffer *to, struct fault *why)
{
	void **client = worker_own(on, free_http_client);
	char *user = encode_client_credential(r->user), *password = encode_client_credential(r->password);
	struct http_request request = *r;
	struct http_response response;

	if (*client == NULL)
		*client = http_client_new();
	request.headers[0] = "Accept: application/json";
	request.is_cancelled = is_worker_stopping;
	request.arg = on;
	request.user = user;
	request.password = password;
	(void)http_client_send(*client, &request, &response);
	free(user);
	free(password);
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

bool login_http_json(const struct config *c, const struct http_request *r, struct worker *on, json_t **answer_r,
                     struct fault *why)
{
	struct http_request request = *r;
	struct buffer body = { 0 };
	bool ok;

	request.tls.ca_file = config_string(c, "oauth_ca_file");
	request.timeout_ms = config_number(c, "login_check_timeout_ms");
	request.max_body = MAX_ISSUER_JSON;
	ok = login_http(&request, on, &body, why);
	*answer_r = body.n > 0 ? json_loadb((const char *)body.p, body.n, JSON_REJECT_DUPLICATES, NULL) : NULL;
	buffer_fini(&body);
	return ok && (json_is_object(*answer_r) ||
	              fault_set(why, FAULT_TRANSIENT, "%.*s: the answer is not JSON", BYTES_FMT(site_of(r->url))));
}

void login_http_report(const char *subject, const struct fault *why)
{
	if (why != NULL)
		groups_problem_set(ISSUER_IN_STATUS, bytes_of(subject), why, false);
	else
		groups_problem_clear(ISSUER_IN_STATUS, bytes_of(subject));
}
