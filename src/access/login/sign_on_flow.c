/* sign_on_flow.c - a flow is BEGAN.KIND.REDIRECT-URI.RANDOM. */
#include "sign_on_flow.h"

#include <openssl/sha.h>
#include <stdlib.h>

#include "base64.h"
#include "clock.h"
#include "http_url.h"
#include "url_token.h"

void sign_on_flow_begin(struct bytes redirect_uri, bool is_again, struct buffer *to)
{
	uint8_t random[URL_KEY_SIZE];

	if (!url_key_make(random))
		abort();
	buffer_add_u64(to, (uint64_t)clock_wall_s());
	buffer_add_str(to, is_again ? ".again." : ".login.");
	base64url_encode(to, redirect_uri);
	buffer_add_u8(to, '.');
	buffer_add_hex(to, bytes_make(random, sizeof(random)));
}

bool sign_on_flow_parse(struct bytes text, struct sign_on_flow *flow_r)
{
	struct bytes rest = text;
	const struct bytes began = bytes_cut(&rest, '.');
	const struct bytes kind = bytes_cut(&rest, '.');
	const struct bytes uri = bytes_cut(&rest, '.');

	*flow_r =
		(struct sign_on_flow){ .text = text, .redirect_uri = uri, .is_again = bytes_equal_str(kind, "again") };
	return bytes_to_u64(began, INT64_MAX, &flow_r->began_s) && uri.n <= 2 * SIGN_ON_MAX_REDIRECT_URI &&
	       rest.n == 2 * URL_KEY_SIZE;
}

bool sign_on_flow_has_state(const struct sign_on_flow *flow, struct bytes state)
{
	return url_token_is_right(flow->text, BYTES_LIT("state"), state);
}

void sign_on_flow_add_nonce(const struct sign_on_flow *flow, struct buffer *to)
{
	url_token_write(flow->text, BYTES_LIT("nonce"), to);
}

void sign_on_add_parameter(struct buffer *to, const char *name, struct bytes value)
{
	buffer_addf(to, "&%s=", name);
	http_percent_encode(to, value);
}

static void add_derived_parameter(const struct sign_on_flow *flow, const char *name, struct buffer *to)
{
	buffer_addf(to, "&%s=", name);
	url_token_write(flow->text, bytes_of(name), to);
}

static void add_redirect_uri(const struct sign_on_flow *flow, struct buffer *to)
{
	struct buffer uri = { 0 };

	if (base64url_decode(&uri, flow->redirect_uri))
		sign_on_add_parameter(to, "redirect_uri", buffer_bytes(&uri));
	buffer_fini(&uri);
}

static void add_code_challenge(const struct sign_on_flow *flow, struct buffer *to)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct buffer verifier = { 0 };

	url_token_write(flow->text, BYTES_LIT("code_verifier"), &verifier);
	buffer_add_str(to, "&code_challenge_method=S256&code_challenge=");
	base64url_encode(to, bytes_make(SHA256(verifier.p, verifier.n, digest), sizeof(digest)));
	buffer_fini(&verifier);
}

void sign_on_flow_add_url(const struct sign_on_flow *flow, const struct config *c, struct bytes endpoint,
                          struct buffer *to)
{
	buffer_add(to, endpoint);
	buffer_addf(to, "%cresponse_type=code", bytes_find(endpoint, '?') < endpoint.n ? '&' : '?');
	sign_on_add_parameter(to, "client_id", bytes_of(config_string(c, "oauth_sso_client_id")));
	sign_on_add_parameter(to, "scope", config_words(c, "oauth_sso_scope"));
	add_redirect_uri(flow, to);
	add_derived_parameter(flow, "state", to);
	add_derived_parameter(flow, "nonce", to);
	add_code_challenge(flow, to);
	/* max_age obliges the issuer to report auth_time. Some issuers treat 0 as a missing value. */
	if (flow->is_again && config_switch(c, "oauth_sso_reauthenticate"))
		buffer_add_str(to, "&prompt=login&max_age=60");
}

void sign_on_flow_add_form(const struct sign_on_flow *flow, struct bytes code, struct buffer *to)
{
	buffer_add_str(to, "grant_type=authorization_code");
	sign_on_add_parameter(to, "code", code);
	add_redirect_uri(flow, to);
	add_derived_parameter(flow, "code_verifier", to);
}
