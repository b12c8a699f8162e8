/* fe_sign_on.c - begins and completes a flow of single sign-on. */
#include "fe_sign_on.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_api.h"
#include "fe_web.h"
#include "http_url.h"
#include "log.h"
#include "login_sign_on.h"

#define SIGN_ON_PATH API_PREFIX "/login/sso"
#define SIGN_ON_OFFER_PATH SIGN_ON_PATH "/offer"
#define FLOW_LIFETIME_S 1800
#define MAX_SIGN_ON_BODY (2 * SIGN_ON_MAX_CODE)

struct sign_on_request {
	struct frontend *fe;
	struct http_exchange *x; /* NULL: the client has left */
	struct bytes flow;       /* from the cookie; borrowed from X */
	bool is_console, is_again;
};

static struct sign_on_request *keep_sign_on_request(const struct sign_on_request *r, loop_fn *on_abort)
{
	struct sign_on_request *copy = must_alloc(sizeof(*copy));

	*copy = *r;
	http_on_abort(r->x, on_abort, copy);
	return copy;
}

const char *fe_sign_on_cookie(bool is_console)
{
	return is_console ? "roost-console-sso" : "roost-account-sso";
}

static const char *sign_on_page(const struct sign_on_request *r)
{
	return r->is_console ? "/" : "/account/";
}

/* An empty FLOW removes the cookie. URL has the scheme that the browser uses. */
static void set_flow_cookie(const struct sign_on_request *r, struct bytes flow, struct bytes url)
{
	struct buffer cookie = { 0 };

	buffer_addf(&cookie, "%s=", fe_sign_on_cookie(r->is_console));
	buffer_add(&cookie, flow);
	buffer_addf(&cookie, "; Max-Age=%d; Path=" SIGN_ON_PATH "; HttpOnly; SameSite=Strict%s",
	            flow.n > 0 ? FLOW_LIFETIME_S : 0, bytes_starts(url, BYTES_LIT("https://")) ? "; Secure" : "");
	http_add_field(r->x, "Set-Cookie", buffer_bytes(&cookie));
	buffer_fini(&cookie);
}

/* The page names its origin, because a proxy may hide it. The issuer accepts only registered URIs. */
static void add_page_url(const struct sign_on_request *r, struct buffer *to)
{
	const struct http_request *request = http_request_of(r->x);

	if (!http_percent_decode(http_query_value(request->query, "origin"), true, to) || to->n == 0) {
		buffer_clear(to);
		if (r->is_console)
			buffer_addf(to, "%s://%.*s", fe_web_claims_https(r->x) ? "https" : "http",
			            BYTES_FMT(request->host));
		else
			fe_web_add_origin(r->fe, r->x, to);
	}
	buffer_add_str(to, sign_on_page(r));
}

static void redirect_sign_on(struct http_exchange *x, struct buffer *url)
{
	http_add_field(x, "Location", buffer_bytes(url));
	http_respond(x, 303, NULL, BYTES_NONE);
	buffer_fini(url);
}

static void send_to_issuer(const struct sign_on_request *r, struct bytes endpoint)
{
	struct buffer page = { 0 }, text = { 0 }, url = { 0 };
	struct sign_on_flow flow;

	add_page_url(r, &page);
	sign_on_flow_begin(buffer_bytes(&page), r->is_again, &text);
	if (page.n <= SIGN_ON_MAX_REDIRECT_URI && sign_on_flow_parse(buffer_bytes(&text), &flow)) {
		sign_on_flow_add_url(&flow, r->fe->config, endpoint, &url);
		set_flow_cookie(r, flow.text, buffer_bytes(&page));
		redirect_sign_on(r->x, &url);
	} else {
		http_respond_problem(r->x, 400, "the page's URL is longer than %d bytes", SIGN_ON_MAX_REDIRECT_URI);
	}
	buffer_fini(&page);
	buffer_fini(&text);
}

/* The page gets the error that the issuer itself would send (RFC 6749 section 4.1.2.1). */
static void send_back_to_page(const struct sign_on_request *r, const struct fault *why)
{
	struct buffer url = { 0 };

	log_event(LOG_WARNING, "login.issuer.unavailable", LOG_FAULT(why));
	buffer_addf(&url, "%s?error=temporarily_unavailable", sign_on_page(r));
	redirect_sign_on(r->x, &url);
}

static void continue_with_endpoint(void *arg, struct bytes endpoint, const struct fault *why)
{
	struct sign_on_request *r = arg;

	if (r->x != NULL) {
		http_on_abort(r->x, NULL, NULL);
		if (endpoint.n > 0)
			send_to_issuer(r, endpoint);
		else
			send_back_to_page(r, why);
	}
	free(r);
}

static void detach_sign_on_request(void *arg)
{
	((struct sign_on_request *)arg)->x = NULL;
}

static void begin_sign_on(struct sign_on_request *r)
{
	r->is_again = bytes_equal_str(http_query_value(http_request_of(r->x)->query, "again"), "1");
	sign_on_find_endpoint(r->fe->login_service, continue_with_endpoint,
	                      keep_sign_on_request(r, detach_sign_on_request));
}

/* The worker decides whether the user may use this port. The cookie is sent only if so. */
static void begin_signed_on_session(struct http_exchange *x, const struct identity *identity, void *arg)
{
	struct sign_on_request *r = arg;
	struct web_login login = { .kind = CREDENTIAL_SINGLE_SIGN_ON };
	struct buffer cookie = { 0 };

	if (r->is_again || !config_switch(r->fe->config, "oauth_sso_reauthenticate"))
		memcpy(login.id, SIGN_ON_FRESH_ID, sizeof(SIGN_ON_FRESH_ID));
	fe_api_begin_session(r->fe, x, r->is_console, identity->user, &login, &cookie);
	http_on_abort(x, NULL, NULL);
	fe_api_continue_as(r->fe, x, r->is_console, identity->user, buffer_bytes(&cookie));
	buffer_fini(&cookie);
	free(r);
}

static void log_in_with_code(struct sign_on_request *r, struct bytes code, struct bytes state)
{
	struct buffer proof = { 0 };
	struct sign_on_flow flow;

	if (!sign_on_flow_parse(r->flow, &flow) || !sign_on_flow_has_state(&flow, state)) {
		http_respond_problem(
			r->x, 401,
			"this login was already used, has expired, or was begun in another window; log in again");
		return;
	}
	r->is_again = flow.is_again;
	sign_on_add_proof(&flow, code, &proof);
	set_flow_cookie(r, BYTES_NONE, http_field(r->x, "Origin"));
	http_login_by_sign_on(r->x, buffer_bytes(&proof), begin_signed_on_session, keep_sign_on_request(r, free));
	buffer_fini(&proof);
}

static void complete_sign_on(struct sign_on_request *r)
{
	const struct bytes body = http_request_of(r->x)->body;
	json_t *given = body.n <= MAX_SIGN_ON_BODY
	                        ? json_loadb((const char *)body.p, body.n, JSON_REJECT_DUPLICATES, NULL)
	                        : NULL;
	const struct bytes code = json_get_bytes(given, "code");

	if (code.n > 0 && code.n <= SIGN_ON_MAX_CODE)
		log_in_with_code(r, code, json_get_bytes(given, "state"));
	else
		http_respond_problem(r->x, 400,
		                     "the body must be a JSON object with a state, and a code of 1 to %d bytes",
		                     SIGN_ON_MAX_CODE);
	json_decref(given);
}

bool fe_sign_on_serves(const struct http_request *r)
{
	if (bytes_equal_str(r->path, SIGN_ON_PATH))
		return bytes_has_word(BYTES_LIT("GET POST"), r->method);
	return bytes_equal_str(r->path, SIGN_ON_OFFER_PATH) && bytes_equal_str(r->method, "GET");
}

void fe_sign_on_serve(struct frontend *fe, struct http_exchange *x, bool is_console, struct bytes flow)
{
	const bool is_offered = config_string(fe->config, "oauth_sso_client_id") != NULL;
	struct sign_on_request r = { .fe = fe, .x = x, .flow = flow, .is_console = is_console };

	if (bytes_equal_str(http_request_of(x)->path, SIGN_ON_OFFER_PATH))
		http_respond(x, 200, "application/json",
		             bytes_of(is_offered ? "{\"offered\":true}" : "{\"offered\":false}"));
	else if (!is_offered)
		http_respond_problem(x, 404, "this frontend has no single sign-on (oauth_sso_client_id)");
	else if (bytes_equal_str(http_request_of(x)->method, "GET"))
		begin_sign_on(&r);
	else
		complete_sign_on(&r);
}
