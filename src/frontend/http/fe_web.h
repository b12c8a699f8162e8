/* fe_web.h - a frontend's HTTP ports: http_listen and https_listen for users, and api_listen for administrators. */
#ifndef ROOST_FRONTEND_WEB_FE_WEB_H
#define ROOST_FRONTEND_WEB_FE_WEB_H

#include "frontend_private.h"
#include "http_server.h"

/* Before the first connection, on the main thread. */
void fe_web_begin(struct frontend *fe);
void fe_web_accept_user(struct conn *c, void *frontend);
void fe_web_accept_admin(struct conn *c, void *frontend);
/* The frontend stops. On the shard's loop. */
void fe_web_end_sessions(struct fe_shard *shard);
/* Any thread. */
uint64_t fe_web_connections(struct frontend *fe);

/* fe_web_origin.c */
/* Append the scheme, host and port by which the client of X reaches the site, as in "https://mail.example.org". */
void fe_web_add_origin(const struct frontend *fe, struct http_exchange *x, struct buffer *to);
/* Whether the request has no Origin, or is from a page at the address that it was sent to. At the port for users, the
 * site's public origin counts too. */
bool fe_web_is_from_own_origin(const struct frontend *fe, struct http_exchange *x, bool is_for_users);
/* Whether the client claims to use HTTPS. Anybody can, so this may only shape the response to that client. */
bool fe_web_claims_https(struct http_exchange *x);

/* fe_web_pages.c: the handlers for the files of src/web/. */
void fe_web_serve_console(struct frontend *fe, struct http_exchange *x);
void fe_web_serve_account(struct frontend *fe, struct http_exchange *x);
/* The root leads browsers to the account page, and is a collection for DAV's methods. */
void fe_web_serve_root(struct frontend *fe, struct http_exchange *x);
void fe_web_redirect_to_dav(struct frontend *fe, struct http_exchange *x);

/* fe_web_tls.c */
void fe_web_serve_mta_sts(struct frontend *fe, struct http_exchange *x);
void fe_web_add_hsts(const struct frontend *fe, struct http_exchange *x);

/* fe_web_oauth.c. The path of a resource follows this one. */
#define FE_RESOURCE_METADATA "/.well-known/oauth-protected-resource"
void fe_web_serve_resource_metadata(struct frontend *fe, struct http_exchange *x);
/* Append the URL of the metadata for the path of X, if it has any. */
void fe_web_add_metadata_url(const struct frontend *fe, struct http_exchange *x, struct buffer *to);

/* fe_acme.c */
void fe_web_serve_acme_challenge(struct frontend *fe, struct http_exchange *x);

/* fe_autoconfig.c: for Thunderbird, Apple's devices and Outlook. */
void fe_web_serve_autoconfig(struct frontend *fe, struct http_exchange *x);
void fe_web_serve_apple_profile(struct frontend *fe, struct http_exchange *x);
void fe_web_serve_autodiscover(struct frontend *fe, struct http_exchange *x);
void fe_web_serve_autodiscover_json(struct frontend *fe, struct http_exchange *x);

/* Returns whether the method is GET or HEAD. Otherwise it responds with status 405 and DETAIL. */
bool fe_web_require_get(struct http_exchange *x, const char *detail);

/* In a login process: the input of C begins with a complete WIRE_HTTP. */
void fe_web_accept_relayed(struct frontend *fe, struct conn *c, bool is_console);

#endif
