/* login_sign_on.c - the requests to the issuer (OpenID Connect Core 1.0, sections 3.1.3 and 5.3). */
#include "login_sign_on.h"

#include <stdlib.h>

#include "alloc.h"
#include "base64.h"
#include "clock.h"
#include "json_get.h"
#include "login_http.h"
#include "login_private.h"
#include "oauth_discovery.h"
#include "utf8.h"

#define MAX_FRESH_LOGIN_AGE_S 120
/* The errors of the token endpoint that do not depend on the code. */
#define ERRORS_OF_SITE "invalid_client unauthorized_client unsupported_grant_type server_error temporarily_unavailable"

struct endpoint_search {
	struct work_item item;
	struct oauth_discovery *discovery;
	sign_on_endpoint_fn *fn;
	void *arg;
};

static void run_endpoint_search(struct work_item *w, struct worker *on)
{
	oauth_discovery_fetch(((struct endpoint_search *)w)->discovery, on);
}

static void finish_endpoint_search(struct work_item *w, bool was_run)
{
	struct endpoint_search *search = (struct endpoint_search *)w;
	struct fault why = { 0 };
	json_t *metadata = oauth_discovery_get(search->discovery, &why);

	if (!was_run)
		oauth_discovery_fetch(search->discovery, NULL);
	search->fn(search->arg, json_get_bytes(metadata, "authorization_endpoint"), &why);
	json_decref(metadata);
	free(search);
}

void sign_on_find_endpoint(struct login_service *s, sign_on_endpoint_fn *fn, void *arg)
{
	struct endpoint_search *search = must_alloc(sizeof(*search));

	*search = (struct endpoint_search){ .discovery = oauth_discovery_of(s->oauth), .fn = fn, .arg = arg };
	search->item = (struct work_item){ .run = run_endpoint_search,
		                           .done = finish_endpoint_search,
		                           .loop = loop_current(),
		                           .until_ms = clock_mono_ms() + s->timeout_ms };
	if (!oauth_discovery_claim(search->discovery))
		finish_endpoint_search(&search->item, true);
	else if (!workers_add(s->workers, &search->item))
		finish_endpoint_search(&search->item, false);
}

void sign_on_add_proof(const struct sign_on_flow *flow, struct bytes code, struct buffer *to)
{
	base64url_encode(to, code);
	buffer_add_u8(to, '.');
	buffer_add(to, flow->text);
}

/* The steps below fill it in turn. They fail with FAULT_CLIENT unless the failure concerns all users. */
struct code_exchange {
	const struct config *config;
	struct oauth *oauth;
	struct worker *on;
	struct sign_on_flow flow;
	struct buffer code;
	json_t *metadata, *tokens, *claims, *userinfo;
};

/* Basic authentication is the default. */
static bool wants_secret_in_form(const json_t *metadata)
{
	const json_t *methods = json_object_get(metadata, "token_endpoint_auth_methods_supported");

	for (size_t i = 0; i < json_array_size(methods); i++) {
		if (bytes_equal_str(bytes_of(json_string_value(json_array_get(methods, i))), "client_secret_basic"))
			return false;
	}
	return json_array_size(methods) > 0;
}

static bool explain_refused_code(struct bytes error, struct fault *why)
{
	if (error.n == 0)
		return false;
	if (bytes_has_word(BYTES_LIT(ERRORS_OF_SITE), error))
		return fault_context(why, "the issuer answers this site's client with %.*s", BYTES_FMT(error));
	return fault_set(why, FAULT_CLIENT, "the issuer has refused the code, which has expired or was already used");
}

static bool request_tokens(struct code_exchange *e, struct fault *why)
{
	const char *id = config_string(e->config, "oauth_sso_client_id");
	const char *secret = config_string(e->config, "oauth_sso_client_secret");
	struct http_request r = { .url = json_get_text(e->metadata, "token_endpoint"), .is_post = true };
	struct buffer form = { 0 };
	bool ok;

	sign_on_flow_add_form(&e->flow, buffer_bytes(&e->code), &form);
	if (secret != NULL && !wants_secret_in_form(e->metadata)) {
		r.user = id;
		r.password = secret;
	} else {
		sign_on_add_parameter(&form, "client_id", bytes_of(id));
		if (secret != NULL)
			sign_on_add_parameter(&form, "client_secret", bytes_of(secret));
	}
	r.body = buffer_bytes(&form);
	ok = login_http_json(e->config, &r, e->on, &e->tokens, why);
	login_wipe(&form);
	return ok || explain_refused_code(json_get_bytes(e->tokens, "error"), why);
}

static bool verify_id_token(struct code_exchange *e, struct fault *why)
{
	const struct bytes token = json_get_bytes(e->tokens, "id_token");
	struct buffer nonce = { 0 };

	if (token.n == 0)
		return fault_set(why, FAULT_CLIENT, "the issuer has sent no ID token");
	sign_on_flow_add_nonce(&e->flow, &nonce);
	e->claims = oauth_verify_id_token(e->oauth, token, buffer_bytes(&nonce), e->on, why);
	buffer_fini(&nonce);
	return e->claims != NULL;
}

/* The browser can remove `prompt` from the URL, and can backdate a flow of its own making. */
static bool check_fresh_login(const struct code_exchange *e, struct fault *why)
{
	const double login_s = json_number_value(json_object_get(e->claims, "auth_time"));
	const double latest_s = login_s + (double)oauth_rules(e->oauth)->leeway_s;

	if (!config_switch(e->config, "oauth_sso_reauthenticate"))
		return true;
	if (login_s <= 0)
		return fault_set(
			why, FAULT_CLIENT,
			"the issuer does not report the time of the login (auth_time); see oauth_sso_reauthenticate");
	if (latest_s >= (double)e->flow.began_s && latest_s >= (double)(clock_wall_s() - MAX_FRESH_LOGIN_AGE_S))
		return true;
	return fault_set(why, FAULT_CLIENT,
	                 "the issuer has not asked for the credentials again, or its clock differs from this server's");
}

static bool request_userinfo(struct code_exchange *e, struct fault *why)
{
	const char *token = json_get_text(e->tokens, "access_token");
	struct http_request r = { .url = json_get_text(e->metadata, "userinfo_endpoint") };
	char *authorization;
	bool ok;

	if (!utf8_is_printable(bytes_of(token)))
		return fault_set(why, FAULT_OPERATOR, "the issuer has sent a malformed access token");
	r.headers[1] = authorization = must_printf("Authorization: Bearer %s", token);
	ok = login_http_json(e->config, &r, e->on, &e->userinfo, why);
	free(authorization);
	return ok && (json_equal(json_object_get(e->userinfo, "sub"), json_object_get(e->claims, "sub")) ||
	              fault_set(why, FAULT_OPERATOR, "the issuer's userinfo is about another user"));
}

/* An issuer may keep the claims about the user out of the ID token (section 5.4). */
static bool find_signed_on_user(struct code_exchange *e, struct buffer *name_r, struct fault *why)
{
	const struct jwt_rules *rules = oauth_rules(e->oauth);

	if (json_get_value(e->claims, rules->name_claim) != NULL ||
	    json_get_value(e->metadata, "userinfo_endpoint") == NULL)
		return jwt_read_user(e->claims, rules, name_r, why);
	return request_userinfo(e, why) && jwt_read_user(e->userinfo, rules, name_r, why);
}

static bool exchange_code(struct code_exchange *e, struct bytes proof, struct buffer *name_r, struct fault *why)
{
	struct oauth_discovery *discovery = oauth_discovery_of(e->oauth);
	bool ok;

	if (!base64url_decode(&e->code, bytes_cut(&proof, '.')) || !sign_on_flow_parse(proof, &e->flow))
		return fault_set(why, FAULT_CLIENT, "the code is malformed");
	if (oauth_discovery_claim(discovery))
		oauth_discovery_fetch(discovery, e->on);
	e->metadata = oauth_discovery_get(discovery, why);
	if (e->metadata == NULL)
		return false;
	ok = request_tokens(e, why) && verify_id_token(e, why) && (!e->flow.is_again || check_fresh_login(e, why)) &&
	     find_signed_on_user(e, name_r, why);
	if (ok || why->kind != FAULT_CLIENT)
		login_http_report("sign-on", ok ? NULL : why);
	return ok;
}

enum oauth_result sign_on_verify(struct login_service *s, struct bytes proof, struct worker *on, struct buffer *name_r,
                                 struct fault *why)
{
	struct code_exchange e = { .config = s->config, .oauth = s->oauth, .on = on };
	const bool ok = exchange_code(&e, proof, name_r, why);

	login_wipe(&e.code);
	json_decref(e.metadata);
	json_decref(e.tokens);
	json_decref(e.claims);
	json_decref(e.userinfo);
	return ok ? OAUTH_RIGHT : why->kind == FAULT_CLIENT ? OAUTH_WRONG : OAUTH_UNAVAILABLE;
}
