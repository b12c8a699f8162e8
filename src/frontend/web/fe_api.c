/* fe_api.c - refuses requests from other origins, and checks the password, token or cookie of all others. */
#include "fe_api.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "api_token.h"
#include "audit_event.h"
#include "fe_api_networks.h"
#include "clock.h"
#include "factor_check.h"
#include "fe_factor.h"
#include "fe_pause.h"
#include "fe_reset_link.h"
#include "fe_sign_on.h"
#include "fe_web.h"
#include "http_relay.h"
#include "http_url.h"
#include "log.h"
#include "on_demand.h"
#include "policy.h"
#include "registry.h"
#include "registry_disk.h"
#include "registry_position.h"
#include "separation.h"
#include "web_session.h"
#include "words.h"

#define MAX_LOGIN_BODY 8192
#define CONFIRMATION_US INT64_C(300000000)

struct api_port {
	const char *letter;
	const char *cookie;       /* browsers send a host's cookies to all its ports */
	const char *confirmation; /* the purpose of its confirmations, which have the form of cookies */
};

static const struct api_port admin_port = { API_ADMIN_PORT, "roost-console", "confirm-console" },
			     user_port = { API_USER_PORT, "roost-account", "confirm-account" };

/* Where and how a request has arrived. */
struct api_arrival {
	struct frontend *fe;
	const struct api_port *port;
	bool has_missed_barrier;
	bool had_awaited_servers; /* before the barrier, which may not cover what they have reported since */
};

static bool is_api_request(const struct http_request *r, const char *method, const char *path)
{
	return bytes_equal_str(r->method, method) && bytes_equal_str(bytes_from(r->path, strlen(API_PREFIX)), path);
}

static bool is_from_other_origin(const struct frontend *fe, const struct api_port *port, struct http_exchange *x)
{
	const struct bytes site = http_field(x, "Sec-Fetch-Site");

	return (site.n > 0 && !bytes_has_word(BYTES_LIT("same-origin none"), site)) ||
	       !fe_web_is_from_own_origin(fe, x, port == &user_port);
}

/* A browser would answer a challenge with a dialog of its own, in front of the page's form. */
static bool wants_challenge(struct http_exchange *x)
{
	return http_field(x, "X-Requested-With").n == 0;
}

static void refuse_unauthenticated(struct http_exchange *x, const char *detail)
{
	http_add_field(x, "WWW-Authenticate",
	               bytes_of(wants_challenge(x) ? "Basic realm=\"Roost\", charset=\"UTF-8\""
	                                           : "Bearer realm=\"Roost\""));
	http_respond_problem(x, 401, "%s", detail);
}

/* Origin shows the browser's scheme behind a proxy that reports none. */
static void add_cookie_attributes(struct http_exchange *x, struct buffer *cookie)
{
	const bool is_https = fe_web_claims_https(x) || bytes_starts(http_field(x, "Origin"), BYTES_LIT("https://"));

	buffer_addf(cookie, "; Path=" API_PREFIX "; HttpOnly; SameSite=Strict%s", is_https ? "; Secure" : "");
}

static struct web_session_context open_session_context(const struct api_arrival *a)
{
	return (struct web_session_context){ registry_read(), a->fe->config, a->fe->users, a->port->cookie };
}

void fe_api_begin_session(struct frontend *fe, struct http_exchange *x, bool is_console, const char *user,
                          const struct web_login *login, struct buffer *set_cookie)
{
	const struct api_arrival a = { .fe = fe, .port = is_console ? &admin_port : &user_port };
	struct web_session_context context = open_session_context(&a);

	buffer_addf(set_cookie, "%s=", a.port->cookie);
	web_session_begin(&context, user, login, set_cookie);
	add_cookie_attributes(x, set_cookie);
	registry_end(&context.registry);
}

/* WHO names the caller. */
static void forward_to_worker(const struct api_arrival *a, struct http_exchange *x, struct api_message who,
                              struct bytes set_cookie)
{
	if (!fe_api_network_admits(a->fe, x, who.at[API_FIELD_CALLER], a->port == &admin_port))
		return;
	who.at[API_FIELD_PORT] = bytes_of(a->port->letter);
	who.at[API_FIELD_HAS_MISSED_BARRIER] = bytes_of(a->has_missed_barrier ? "yes" : "");
	if (a->had_awaited_servers || locations_has_awaited(a->fe->locations))
		who.at[API_FIELD_HAS_AWAITED_SERVERS] = BYTES_LIT("yes");
	fe_api_recheck_and_forward(a->fe, x, &who, set_cookie);
}

static bool is_enrolling(const struct web_login *login)
{
	return login->kind == CREDENTIAL_SECOND_FACTOR && strcmp(login->id, FACTOR_ENROLLING) == 0;
}

static void make_confirmation(const struct api_arrival *a, const char *user, const struct web_login *login,
                              struct buffer *ticket)
{
	struct web_session_context context = open_session_context(a);

	context.purpose = a->port->confirmation;
	web_session_begin(&context, user, login, ticket);
	registry_end(&context.registry);
}

/* The first factor ends the sessions that rest on the password alone. Its id is chosen here, so that the response can
 * carry a cookie and a confirmation that rest on the factor. SESSION is NULL if the request has none. */
static void forward_for_user(const struct api_arrival *a, struct http_exchange *x, struct api_message who,
                             const struct web_login *session)
{
	struct web_login next = { .kind = CREDENTIAL_SECOND_FACTOR };
	struct buffer cookie = { 0 }, ticket = { 0 };

	if (is_api_request(http_request_of(x), "POST", API_FACTORS_PATH)) {
		char *user = bytes_to_str(who.at[API_FIELD_CALLER]);

		account_new_id(next.id);
		who.at[API_FIELD_NEW_FACTOR] = bytes_of(next.id);
		if (session != NULL && (session->kind == CREDENTIAL_PASSWORD || is_enrolling(session))) {
			fe_api_begin_session(a->fe, x, a->port == &admin_port, user, &next, &cookie);
			make_confirmation(a, user, &next, &ticket);
			who.at[API_FIELD_TICKET] = buffer_bytes(&ticket);
		}
		free(user);
	}
	forward_to_worker(a, x, who, buffer_bytes(&cookie));
	buffer_fini(&cookie);
	buffer_fini(&ticket);
}

/* A copy of A for the callback of a login, which frees it. It is also freed if X ends before that. */
static struct api_arrival *keep_arrival(const struct api_arrival *a, struct http_exchange *x)
{
	struct api_arrival *copy = must_alloc(sizeof(*copy));

	*copy = *a;
	http_on_abort(x, free, copy);
	return copy;
}

static void continue_with_password(struct http_exchange *x, const struct identity *identity, void *arrival)
{
	http_on_abort(x, NULL, NULL);
	forward_for_user(arrival, x, (struct api_message){ .at = { [API_FIELD_CALLER] = bytes_of(identity->user) } },
	                 NULL);
	free(arrival);
}

static bool is_login_form(const struct http_request *r)
{
	return is_api_request(r, "POST", "/login") || is_api_request(r, "POST", "/login/confirmation") ||
	       is_api_request(r, "POST", "/login/webmail");
}

/* The cookie or ticket is sent only if the worker lets USER use this port. */
static void complete_login_form(struct http_exchange *x, const char *user, const struct web_login *login, void *arrival)
{
	const struct api_arrival *a = arrival;
	struct api_message who = { .at = { [API_FIELD_CALLER] = bytes_of(user) } };
	struct buffer cookie = { 0 }, ticket = { 0 };

	if (is_api_request(http_request_of(x), "POST", "/login"))
		fe_api_begin_session(a->fe, x, a->port == &admin_port, user, login, &cookie);
	if (!is_api_request(http_request_of(x), "POST", "/login/webmail"))
		make_confirmation(a, user, login, &ticket);
	else if (login->kind == CREDENTIAL_SECOND_FACTOR && !is_enrolling(login))
		factor_webmail_ticket(a->fe->config, user, login->id, &ticket);
	who.at[API_FIELD_TICKET] = buffer_bytes(&ticket);
	who.at[API_FIELD_MUST_ENROL] = bytes_of(is_enrolling(login) ? "yes" : "");
	forward_to_worker(a, x, who, buffer_bytes(&cookie));
	buffer_fini(&cookie);
	buffer_fini(&ticket);
}

static void continue_with_factor(struct http_exchange *x, const struct identity *identity, void *arrival)
{
	struct api_arrival *a = arrival;

	fe_factor_check(a->fe->config, a->fe->login_service, x, identity, complete_login_form, a);
}

static void log_in_with_body(const struct api_arrival *a, struct http_exchange *x)
{
	const struct bytes body = http_request_of(x)->body;
	json_t *given = body.n <= MAX_LOGIN_BODY
	                        ? json_loadb((const char *)body.p, body.n, JSON_REJECT_DUPLICATES, NULL)
	                        : NULL;
	const char *name, *password;

	if (json_unpack(given, "{s:s s:s}", "name", &name, "password", &password) == 0)
		http_login_before_factor(x, bytes_of(name), bytes_of(password), continue_with_factor,
		                         keep_arrival(a, x));
	else
		http_respond_problem(x, 400, "the body must be a JSON object with the strings name and password");
	json_decref(given);
}

static void authenticate_by_password(const struct api_arrival *a, struct http_exchange *x, struct bytes authorization)
{
	struct buffer secret = { 0 };
	struct bytes name, password;

	if (http_basic_credentials(authorization, &secret, &name, &password))
		http_login(x, name, password, wants_challenge(x), continue_with_password, keep_arrival(a, x));
	else
		refuse_unauthenticated(x, "the field Authorization must have a Basic password or a Bearer token");
	if (secret.p != NULL)
		explicit_bzero(secret.p, secret.cap);
	buffer_fini(&secret);
}

void fe_api_refuse_token(struct http_exchange *x, struct bytes id, const struct fault *why)
{
	const char *peer = http_request_of(x)->peer;
	struct registry_txn *t = registry_read();
	const json_t *record = id.n > 0 ? registry_peek(t, TOKEN_RECORDS, id) : NULL;

	log_event(LOG_INFO, "api.token.refused", LOG_STR("peer", peer), LOG_BYTES("token", id), LOG_FAULT(why));
	audit_event(&(struct audit_event){ .operation = "logIn",
	                                   .summary = "Log in",
	                                   .caller = bytes_of(api_token_owner(t, record)),
	                                   .address = bytes_of(peer),
	                                   .token = id,
	                                   .protocol = BYTES_LIT("api"),
	                                   .error = bytes_of(why->what),
	                                   .is_failed_login = true });
	registry_end(&t);
	http_add_field(x, "WWW-Authenticate", BYTES_LIT("Bearer realm=\"Roost\", error=\"invalid_token\""));
	http_respond_problem(x, 401, "%s", why->what);
}

static void authenticate_by_token(const struct api_arrival *a, struct http_exchange *x, struct bytes secret)
{
	struct registry_txn *t = registry_read();
	struct fault why;
	const struct api_message who = { .at = { [API_FIELD_CALLER] = bytes_of(
							 api_token_verify(t, a->fe->config, secret, &why)),
		                                 [API_FIELD_TOKEN] = api_token_id(secret) } };

	if (who.at[API_FIELD_CALLER].n > 0) {
		forward_to_worker(a, x, who, BYTES_NONE);
	} else if (!registry_is_certain(t, REGISTRY_TO_REFUSE)) {
		http_respond_problem(x, 503, "this frontend has not loaded the tokens yet");
	} else {
		fe_api_refuse_token(x, who.at[API_FIELD_TOKEN], &why);
	}
	registry_end(&t);
}

static struct bytes find_cookie(struct bytes cookies, const char *name)
{
	while (cookies.n > 0) {
		const struct bytes pair = bytes_cut(&cookies, ';');
		const size_t equals = bytes_find(pair, '=');

		if (bytes_equal_str(bytes_trim(bytes_sub(pair, 0, equals)), name))
			return bytes_trim(bytes_from(pair, equals + 1));
	}
	return BYTES_NONE;
}

/* The frontend that has accepted LOGIN may have a clock that is ahead. */
static bool is_recent_login(const struct web_login *login)
{
	return llabs(clock_wall_us() - (int64_t)login->began_us) < CONFIRMATION_US;
}

/* How the USER of SESSION can prove their credentials again. It is empty if they have just done so. A single sign-on
 * has an id only if it counts as such a proof. */
static struct bytes way_to_confirm(const struct api_arrival *a, struct http_exchange *x,
                                   struct web_session_context context, struct bytes user,
                                   const struct web_login *session)
{
	struct buffer confirmed = { 0 };
	struct web_login login;
	bool is_confirmed;

	context.purpose = a->port->confirmation;
	is_confirmed = web_session_verify(&context, http_field(x, "Roost-Confirmation"), &confirmed, &login) &&
	               bytes_equal(buffer_bytes(&confirmed), user) && is_recent_login(&login);
	buffer_fini(&confirmed);
	if (is_confirmed)
		return BYTES_NONE;
	if (session->kind != CREDENTIAL_SINGLE_SIGN_ON)
		return BYTES_LIT("password");
	return session->id[0] != '\0' && is_recent_login(session) ? BYTES_NONE : BYTES_LIT("provider");
}

static void forward_for_session(const struct api_arrival *a, struct http_exchange *x,
                                const struct web_session_context *context, struct bytes user,
                                const struct web_login *session)
{
	struct api_message who = { .at = { [API_FIELD_CALLER] = user } };
	struct buffer began = { 0 };

	buffer_add_u64(&began, session->began_us);
	who.at[API_FIELD_SESSION] = buffer_bytes(&began);
	who.at[API_FIELD_CREDENTIAL] = bytes_of(credential_name(session->kind));
	who.at[API_FIELD_CREDENTIAL_ID] = bytes_of(session->id);
	who.at[API_FIELD_CONFIRM_BY] = way_to_confirm(a, x, *context, user, session);
	who.at[API_FIELD_MUST_ENROL] = bytes_of(is_enrolling(session) ? "yes" : "");
	forward_for_user(a, x, who, session);
	buffer_fini(&began);
}

static void authenticate_by_cookie(const struct api_arrival *a, struct http_exchange *x, struct bytes cookie)
{
	struct web_session_context context = open_session_context(a);
	struct buffer user = { 0 }, removal = { 0 };
	struct web_login login;
	const bool is_valid = web_session_verify(&context, cookie, &user, &login);

	if (is_api_request(http_request_of(x), "DELETE", "/login")) {
		buffer_addf(&removal, "%s=; Max-Age=0", a->port->cookie);
		add_cookie_attributes(x, &removal);
		http_add_field(x, "Set-Cookie", buffer_bytes(&removal));
	}
	if (!is_valid && registry_has_failed(context.registry, NULL))
		http_respond_problem(x, 503, "the session cannot be checked now; try again later");
	else if (!is_valid)
		refuse_unauthenticated(x, "the session has ended; log in again");
	else
		forward_for_session(a, x, &context, buffer_bytes(&user), &login);
	registry_end(&context.registry);
	buffer_fini(&user);
	buffer_fini(&removal);
}

static void dispatch_api(const struct api_arrival *a, struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);
	const struct bytes authorization = http_field(x, "Authorization"), bearer = BYTES_LIT("Bearer ");
	const struct bytes cookie = find_cookie(http_field(x, "Cookie"), a->port->cookie);

	if (is_api_request(r, "GET", "/openapi.json") || is_api_request(r, "HEAD", "/openapi.json"))
		forward_to_worker(a, x, (struct api_message){ 0 }, BYTES_NONE);
	else if (is_from_other_origin(a->fe, a->port, x))
		http_respond_problem(x, 403, "requests from pages of other origins are refused");
	else if (!http_accepts_secrets(x))
		http_respond_problem(x, 403, "the API needs HTTPS, except from this host or with allowplaintext");
	else if (is_login_form(r))
		log_in_with_body(a, x);
	else if (fe_reset_link_serves(r))
		fe_reset_link_serve(a->fe, x, a->port == &admin_port);
	else if (fe_sign_on_serves(r))
		fe_sign_on_serve(a->fe, x, a->port == &admin_port,
		                 find_cookie(http_field(x, "Cookie"), fe_sign_on_cookie(a->port == &admin_port)));
	else if (bytes_starts_nocase(authorization, bearer))
		authenticate_by_token(a, x, bytes_trim(bytes_from(authorization, bearer.n)));
	else if (authorization.n > 0)
		authenticate_by_password(a, x, authorization);
	else if (cookie.n > 0)
		authenticate_by_cookie(a, x, cookie);
	else
		refuse_unauthenticated(x, "send a password or a token in the field Authorization, or log in");
}

/* A request first passes a barrier, so that it sees changes that no command has confirmed, such as an XFER. It then
 * waits while the copy of the registry is behind. The workers read that copy, so the interim copy cannot stand in for
 * it. */
struct held_request {
	struct api_arrival arrival;
	struct http_exchange *x;
	struct on_demand_wait wait;
	struct fe_pause pause;
};

static void free_held_request(void *arg)
{
	struct held_request *h = arg;

	fe_pause_cancel(&h->pause);
	free(h);
}

static void try_held_request(void *arg)
{
	struct held_request *h = arg;
	const uint64_t mark = on_demand_mark();
	enum on_demand_result result;

	if (h->arrival.port == &admin_port && fe_api_network_is_pending(h->arrival.fe, h->x)) {
		fe_pause_for(&h->pause, NETWORK_LIST_POLL_MS);
		return;
	}
	/* Workers read the copy's file. */
	if (registry_is_behind() || registry_disk_stalled_ms() > 0 ||
	    registry_lacks_position(http_relay_position(h->x), h->wait.since_ms))
		on_demand_count_miss();
	result = on_demand_check(&h->wait, mark);
	if (result == ON_DEMAND_RETRY) {
		fe_pause_for(&h->pause, h->wait.delay_ms);
		return;
	}
	h->arrival.has_missed_barrier = !h->pause.has_passed_barrier;
	http_on_abort(h->x, NULL, NULL);
	if (result == ON_DEMAND_COMPLETE)
		dispatch_api(&h->arrival, h->x);
	else
		http_respond_problem(h->x, 503, "this frontend's copy of the accounts is behind; see `roost status`");
	free_held_request(h);
}

static void serve_api(struct frontend *fe, const struct api_port *port, struct http_exchange *x)
{
	struct held_request *h;

	if (has_login_process(fe->config)) {
		fe_api_relay(fe, x, port == &admin_port);
		return;
	}
	h = must_alloc(sizeof(*h));
	*h = (struct held_request){ .arrival = { .fe = fe, .port = port }, .x = x };
	h->arrival.had_awaited_servers = locations_has_awaited(fe->locations);
	h->pause = (struct fe_pause){ .fe = fe, .fn = try_held_request, .arg = h };
	http_on_abort(x, free_held_request, h);
	fe_pause_to_refresh(&h->pause);
}

void fe_api_continue_as(struct frontend *fe, struct http_exchange *x, bool is_console, const char *user,
                        struct bytes set_cookie)
{
	const struct api_arrival a = { .fe = fe, .port = is_console ? &admin_port : &user_port };

	forward_to_worker(&a, x, (struct api_message){ .at = { [API_FIELD_CALLER] = bytes_of(user) } }, set_cookie);
}

void fe_api_serve_admin(struct frontend *fe, struct http_exchange *x)
{
	serve_api(fe, &admin_port, x);
}

void fe_api_serve_user(struct frontend *fe, struct http_exchange *x)
{
	serve_api(fe, &user_port, x);
}

static bool has_cluster_admin(const struct config *c)
{
	struct bytes admins = config_words(c, "admins"), name;

	while (words_next(&admins, &name)) {
		if (auth_is_admin(c, name))
			return true;
	}
	return false;
}

bool fe_api_check_config(const struct config *c, struct fault *why)
{
	const char *key = config_is_set(c, "api_listen")     ? "api_listen"
	                  : config_is_set(c, "https_listen") ? "https_listen"
	                                                     : "http_listen";
	const char *proxy = config_string(c, "proxy_authname");

	if (!config_is_set(c, key) || proxy == NULL || has_login_process(c))
		return true;
	if (!config_is_set(c, "proxy_password") || !auth_is_proxy(c, bytes_of(proxy)))
		return config_fault(c, key, why,
		                    "needs proxy_password and `proxyservers: %s`, because the API logs in here as %s",
		                    proxy, proxy);
	return has_cluster_admin(c) ||
	       config_fault(c, key, why, "needs `admins`, because the API acts as the first of them");
}
