/* etcd_call.c - one HTTP exchange: endpoints, login, errors. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "base64.h"
#include "etcd_private.h"
#include "json.h"

static char *copy_or_null(const char *s)
{
	return s == NULL ? NULL : must_strdup(s);
}

/* Split the words of OPTIONS into e->endpoints. */
static bool take_endpoints(struct etcd *e, struct bytes words, struct fault *why)
{
	words = bytes_trim(words);
	while (words.n > 0) {
		size_t n = 0;
		struct bytes url;

		while (n < words.n && words.p[n] != ' ' && words.p[n] != '\t')
			n++;
		url = bytes_sub(words, 0, n);
		words = bytes_trim(bytes_from(words, n));
		if (!bytes_starts(url, BYTES_LIT("http://")) && !bytes_starts(url, BYTES_LIT("https://")))
			return fault_set(why, FAULT_OPERATOR,
			                 "endpoint %zu is no URL of an etcd: it begins with http:// or https://",
			                 e->endpoint_count + 1);
		if (e->endpoint_count == ETCD_ENDPOINTS_MAX)
			return fault_set(why, FAULT_OPERATOR, "more than %d endpoints", ETCD_ENDPOINTS_MAX);
		while (url.n > 0 && url.p[url.n - 1] == '/')
			url.n--;
		e->endpoints[e->endpoint_count++] = bytes_to_str(url);
	}
	if (e->endpoint_count == 0)
		return fault_set(why, FAULT_OPERATOR, "no endpoint is named");
	return true;
}

struct etcd *etcd_open(const struct etcd_options *o, struct fault *why)
{
	struct etcd *e = must_calloc(1, sizeof(*e));

	e->ca_file = copy_or_null(o->ca_file);
	e->cert_file = copy_or_null(o->cert_file);
	e->key_file = copy_or_null(o->key_file);
	e->user = copy_or_null(o->user);
	e->password = copy_or_null(o->password);
	e->timeout_ms = o->timeout_ms;
	e->http = http_client_new();
	if (!take_endpoints(e, o->endpoints, why))
		etcd_close(&e);
	return e;
}

void etcd_close(struct etcd **ep)
{
	struct etcd *e = *ep;

	if (e == NULL)
		return;
	*ep = NULL;
	http_client_free(&e->http);
	for (size_t i = 0; i < e->endpoint_count; i++)
		free(e->endpoints[i]);
	free(e->ca_file);
	free(e->cert_file);
	free(e->key_file);
	free(e->user);
	free(e->password);
	free(e->token);
	free(e);
}

const char *etcd_endpoint(const struct etcd *e)
{
	const char *url = e->endpoints[e->at];
	const char *at = strrchr(url, '@');

	return at == NULL ? url : at + 1; /* it is logged: without a password that stands in it */
}

void etcd_switch(struct etcd *e)
{
	e->at = (e->at + 1) % e->endpoint_count;
}

bool etcd_post(struct etcd *e, const char *path, struct http_request request, struct http_response *response_r)
{
	char *url = must_printf("%s%s", e->endpoints[e->at], path);
	char *authorization = e->token != NULL ? must_printf("Authorization: %s", e->token) : NULL;
	bool ok;

	request.url = url;
	request.is_in_cluster = true;
	request.is_post = request.body.n > 0;
	request.avoids_http2 = true; /* a peer port takes HTTP/2 for gRPC */
	request.headers[0] = "Content-Type: application/json";
	request.headers[1] = authorization;
	request.tls = (struct client_tls){ .ca_file = e->ca_file, .cert_file = e->cert_file, .key_file = e->key_file };
	request.timeout_ms = e->timeout_ms;
	request.max_body = ETCD_ANSWER_MAX;
	ok = http_client_send(e->http, &request, response_r);
	/* A duration in the text would make each failure look like a new one, which is then logged. */
	if (!ok && strstr(response_r->detail, " after ") != NULL)
		(void)snprintf(response_r->detail, sizeof(response_r->detail), "%s", response_r->error);
	free(url);
	free(authorization);
	return ok;
}

int64_t etcd_int(const json_t *object, const char *key)
{
	const json_t *v = json_object_get(object, key);

	if (json_is_integer(v))
		return json_integer_value(v);
	return json_is_string(v) ? strtoll(json_string_value(v), NULL, 10) : 0;
}

bool etcd_bytes(const json_t *object, const char *key, struct buffer *to)
{
	const json_t *v = json_object_get(object, key);

	/* An empty string is left out. */
	if (v == NULL)
		return true;
	return json_is_string(v) && base64_decode(to, bytes_make(json_string_value(v), json_string_length(v)));
}

void etcd_add_bytes(struct buffer *to, const char *key, struct bytes value)
{
	json_key(to, key);
	buffer_add_u8(to, '"');
	base64_encode(to, value);
	buffer_add_u8(to, '"');
}

void etcd_add_int(struct buffer *to, const char *key, int64_t value)
{
	json_key(to, key);
	buffer_addf(to, "\"%" PRId64 "\"", value);
}

/* One exchange with the present endpoint. *SENT_R: the request may have arrived. */
static enum etcd_result exchange(struct etcd *e, const char *path, struct bytes body, bool is_write, json_t **answer_r,
                                 bool *sent_r, struct fault *why)
{
	/* A write that was applied twice would look like another client's. */
	const struct http_request request = { .body = body, .is_never_repeated = is_write };
	enum etcd_result result = ETCD_OK;
	struct http_response r;

	*answer_r = NULL;
	if (!etcd_post(e, path, request, &r)) {
		(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s: %s", etcd_endpoint(e), r.detail);
		result = ETCD_UNKNOWN;
	} else if ((*answer_r = json_loadb((const char *)r.body.p, r.body.n, 0, NULL)) == NULL) {
		result = etcd_not_json(e, r.status, buffer_bytes(&r.body), why);
	} else if (r.status != 200) {
		result = etcd_error(e, r.status, *answer_r, why);
		json_decref(*answer_r);
		*answer_r = NULL;
	}
	*sent_r = r.result != HTTP_NOT_SENT && r.result != HTTP_UNTRUSTED;
	http_response_fini(&r);
	return result;
}

enum etcd_result etcd_login(struct etcd *e, struct fault *why)
{
	struct buffer body = { 0 };
	json_t *answer;
	bool sent;
	enum etcd_result result;

	e->wants_login = false;
	if (e->user == NULL || e->token != NULL || e->is_open)
		return ETCD_OK;
	buffer_add_u8(&body, '{');
	json_key_string(&body, "name", bytes_of(e->user));
	json_key_string(&body, "password", bytes_of(e->password == NULL ? "" : e->password));
	buffer_add_u8(&body, '}');
	result = exchange(e, "/v3/auth/authenticate", buffer_bytes(&body), false, &answer, &sent, why);
	buffer_fini(&body);
	/* Who has not switched authentication on yet needs no token. */
	e->is_open = result == ETCD_REFUSED && strstr(why->what, "authentication is not enabled") != NULL;
	if (e->is_open)
		return ETCD_OK;
	if (result != ETCD_OK)
		return result;
	e->token = copy_or_null(json_string_value(json_object_get(answer, "token")));
	json_decref(answer);
	if (e->token != NULL)
		return ETCD_OK;
	(void)fault_set(why, FAULT_OPERATOR, "etcd at %s gave no token", etcd_endpoint(e));
	return ETCD_REFUSED;
}

enum etcd_result etcd_call(struct etcd *e, const char *path, struct bytes body, bool is_write, json_t **answer_r,
                           struct fault *why)
{
	enum etcd_result result = ETCD_UNKNOWN;

	*answer_r = NULL;
	for (size_t i = 0; i < e->endpoint_count; i++) {
		bool sent = false;

		result = etcd_login(e, why);
		if (result == ETCD_OK) {
			result = exchange(e, path, body, is_write, answer_r, &sent, why);
			if (result == ETCD_REFUSED && e->wants_login) {
				/* Nothing was done: once more with a new token. */
				result = etcd_login(e, why);
				if (result == ETCD_OK)
					result = exchange(e, path, body, is_write, answer_r, &sent, why);
			}
		}
		if (result != ETCD_UNKNOWN)
			return result;
		etcd_switch(e);
		if (is_write && sent)
			return result;
	}
	return result;
}
