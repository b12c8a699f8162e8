/* sign_on_flow.h - the state of one login by OpenID Connect, from the redirection to the return. Any thread.
 *
 * The browser keeps the flow in a cookie, so any frontend can complete it, and nothing is stored for strangers. The
 * flow has 256 random bits. It is the key of three HMACs: the state, the nonce and the verifier of PKCE (RFC 7636). A
 * code is therefore useless without the unchanged cookie. A browser can make up a flow, but gains nothing that the
 * issuer does not confirm. */
#ifndef ROOST_LOGIN_SIGN_ON_FLOW_H
#define ROOST_LOGIN_SIGN_ON_FLOW_H

#include "buffer.h"
#include "config.h"

#define SIGN_ON_MAX_REDIRECT_URI 512 /* bytes */
/* The id in the cookie of a session for which the issuer has asked for the credentials again. */
#define SIGN_ON_FRESH_ID "again"

/* It borrows TEXT. */
struct sign_on_flow {
	struct bytes text;
	struct bytes redirect_uri; /* base64url */
	uint64_t began_s;
	bool is_again; /* the user has to present their credentials at the issuer, even if they have a session there */
};

/* Append the text of a new flow. It consists of base64url and dots. */
void sign_on_flow_begin(struct bytes redirect_uri, bool is_again, struct buffer *to);
bool sign_on_flow_parse(struct bytes text, struct sign_on_flow *flow_r);
bool sign_on_flow_has_state(const struct sign_on_flow *flow, struct bytes state);
void sign_on_flow_add_nonce(const struct sign_on_flow *flow, struct buffer *to);
/* Append the URL to which the browser is sent. */
void sign_on_flow_add_url(const struct sign_on_flow *flow, const struct config *c, struct bytes endpoint,
                          struct buffer *to);
/* Append the form that exchanges CODE for tokens, without the client's credentials. */
void sign_on_flow_add_form(const struct sign_on_flow *flow, struct bytes code, struct buffer *to);
/* Append "&NAME=VALUE". */
void sign_on_add_parameter(struct buffer *to, const char *name, struct bytes value);

#endif
